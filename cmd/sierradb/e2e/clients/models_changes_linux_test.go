package clients

import (
	"fmt"
	"maps"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
)

// lastRelease is 0.11.0, whose read models select their events by name, as those that ignore other types do.
const lastRelease = "482eb942"

// The old release of an application handles the type One, and the new one also Two.
var (
	oldExhaustive = modelRequest{Cases: []string{"One"}}
	oldIgnoring   = modelRequest{Cases: []string{"One"}, Ignored: []string{"Two"}}
	oldByName     = modelRequest{Cases: []string{"One"}, IgnoreOthers: true}
	newExhaustive = modelRequest{Cases: []string{"One", "Two"}}
)

// deploymentOrders returns orders in which the old release runs twice, the new one once, and a writer appends a Two.
func deploymentOrders() []string {
	return strings.Fields("oonw oown onow onwo owon owno noow nowo nwoo woon wono wnoo")
}

// A deployment is one read model, with a process for each of two releases.
type deployment struct {
	*testing.T
	programs         modelPrograms
	driver, database string
	address          string
	db               *client.Client
	old, new         *modelProgram
	model            string
	written          []string
}

// runModelChanges adds an event type to a running application, with each client as its new release.
func runModelChanges(t *testing.T, programs modelPrograms, pg *postgresServer) {
	programs = maps.Clone(programs)
	programs["released"] = append([]string{"env", "PYTHONPATH=" + releasedPython(t)}, programs["python_psycopg"]...)
	events := e2e.Start(t, "")
	admin := programs.start(t, "go_sql")
	admin.must(t, modelRequest{Do: "execute", Database: pg.url("postgres"), SQL: createCheckpoints})
	var drivers sync.WaitGroup
	defer drivers.Wait()
	for _, driver := range clientDrivers {
		drivers.Go(func() {
			t.Run(driver, func(t *testing.T) {
				d := &deployment{T: t, programs: programs, driver: driver, database: pg.url("postgres"),
					address: events.Addr}
				d.db = newModelWriter(t, events.Addr)
				current, released := d.launch(driver), d.launch("released")
				d.new = d.launch(driver)
				for _, order := range deploymentOrders() {
					d.old = current
					d.runOrder("exhaustive", oldExhaustive, order, nil)
					d.runOrder("moved", oldExhaustive, order, released)
					d.runOrder("ignoring", oldIgnoring, order, nil)
					d.old = released
					d.runOrder("released", oldByName, order, nil)
				}
				d.old = current
				d.runSideBySide()
			})
		})
	}
}

// releasedPython returns a folder with the Python client of that release.
func releasedPython(t *testing.T) string {
	const script = `cp -r clients/python/src "$OUT"`
	out, err := exec.Command("../../../../.ci/released", lastRelease, "python", "sh", "-c", script).Output()
	if err != nil {
		t.Fatalf("get the client of %s: %v", lastRelease, err)
	}
	return strings.TrimSpace(string(out))
}

func (d *deployment) launch(driver string) *modelProgram {
	p := d.programs.start(d.T, driver)
	p.must(d.T, modelRequest{Do: "connect", Address: d.address})
	return p
}

func (d *deployment) begin(name string) {
	d.model = d.driver + "_" + name
	d.written = nil
	create := "CREATE TABLE " + d.model + " (stream TEXT, version INT, name TEXT)"
	d.new.must(d.T, modelRequest{Do: "execute", Database: d.database, SQL: create})
	d.write("One")
}

func (d *deployment) define(p *modelProgram, r modelRequest) {
	r.Do, r.Database, r.Model, r.Prefix = "define", d.database, d.model, d.model+"-"
	p.must(d.T, r)
}

// write appends to a new stream, so that the events lie in several buckets.
func (d *deployment) write(name string) {
	stream := fmt.Sprint(d.model, "-", len(d.written))
	if _, err := d.db.Append(d.Context(),
		client.NewEvent{Stream: stream, Name: name, Payload: []byte("{}")}); err != nil {
		d.Fatal(err)
	}
	d.written = append(d.written, stream+":"+name)
}

func (d *deployment) want(p *modelProgram, do, failure string) {
	d.Helper()
	if got := p.ask(modelRequest{Do: do, Model: d.model}).Error; !regexp.MustCompile(failure).MatchString(got) {
		d.Fatalf("%s of %s in %s: got the error %q, want %q", do, d.model, p.driver, got, failure)
	}
}

func (d *deployment) wantAllRows() {
	d.Helper()
	query := "SELECT string_agg(stream || ':' || name, ' ') FROM " + d.model
	rows := d.new.must(d.T, modelRequest{Do: "query", Database: d.database, SQL: query})
	if got, want := summarizeRows(strings.Fields(rows)), summarizeRows(d.written); got != want {
		d.Fatalf("the rows are %s, want %s", got, want)
	}
}

// runOrder ends with a run of the new release. After each step, its wait must either ask for a rebuild, or the tables
// must have all events. A founder stores the first checkpoint, in place of the old release.
func (d *deployment) runOrder(kind string, old modelRequest, order string, founder *modelProgram) {
	const works, needsRebuild = "^$", `^INVALIDARG .*gained Two, .* has passed the event .*\(Two, .*rebuild`
	d.begin(kind + "_" + order)
	if founder != nil {
		d.define(founder, oldByName)
		d.want(founder, "catch_up", works)
	}
	d.define(d.old, old)
	d.define(d.new, newExhaustive)
	var isWaiting, isApplied, isSkipped bool // what has become of the Two
	for _, step := range "o" + order + "n" {
		if step == 'w' {
			d.write("Two")
			isWaiting = true
			continue
		}
		d.write("One")
		switch {
		case step == 'n' && isSkipped:
			d.want(d.new, "catch_up", needsRebuild)
		case step == 'n':
			d.want(d.new, "catch_up", works)
			isApplied, isWaiting = isApplied || isWaiting, false
		case isApplied && old.IgnoreOthers:
			d.want(d.old, "catch_up", "^INVALIDARG .*checkpoint of an exhaustive model")
			continue
		case isWaiting && !old.IgnoreOthers && old.Ignored == nil:
			d.want(d.old, "catch_up", "^STUCK .*Two.*has no case")
			continue
		default:
			d.want(d.old, "catch_up", works)
			isSkipped, isWaiting = isSkipped || isWaiting, false
		}
		if isSkipped {
			d.want(d.new, "wait", needsRebuild)
			d.want(d.new, "lag", needsRebuild)
		} else {
			d.want(d.new, "wait", works)
			d.wantAllRows()
		}
	}
}

// runSideBySide has a writer that comes first, a deployment, a kill with a rollback, and a second deployment.
func (d *deployment) runSideBySide() {
	d.begin("live")
	d.define(d.old, oldExhaustive)
	d.want(d.old, "start", "^$")
	d.want(d.old, "wait", "^$")
	for range 2 {
		d.write("Two")
		awaitModels(d.T, "the old instance is stuck", func() bool {
			reply := d.old.ask(modelRequest{Do: "wait", Model: d.model, Millis: 500})
			if !strings.HasPrefix(reply.Error, "BEHIND ") {
				d.Fatalf("the wait of an instance without a case gives the error %q", reply.Error)
			}
			return strings.Contains(reply.Error, "STUCK ")
		})
		d.new = d.launch(d.driver)
		d.define(d.new, newExhaustive)
		d.want(d.new, "start", "^$")
		for _, name := range []string{"One", "Two", "One"} {
			d.write(name)
			d.want(d.old, "wait", "^$")
			d.want(d.new, "wait", "^$")
			d.wantAllRows()
		}
		d.new.Kill()
		d.write("One")
		d.want(d.old, "wait", "^$")
	}
}
