package clients

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// TestExamples_RollingDeployment deploys the next release of each service, rolls it back, and deploys it again. It does
// that once for each change of [releaseEdits]. The harmless field must cause no error. At the two other changes, an old
// instance must refuse the requests for that course and stop its read model. No answer and no row may ever be wrong.
func TestExamples_RollingDeployment(t *testing.T) {
	slowtest.Long(t)
	for _, language := range exampleLanguages {
		t.Run(language, func(t *testing.T) {
			e2e.ClientTool(t, "POSTGRES")
			t.Parallel()
			d := startRollout(t, language)
			d.rollOutAndBack("a harmless field", d.reserveSeat)
			d.rollOutAndBack("a field that matters", d.resizeTo(10, 11))
			d.rollOutAndBack("a new event type", d.resizeTo(sharedSeats+1, sharedSeats+1))

			d.start(d.next)
			d.stop(d.old)
			d.serve("the next release is back")
			d.wantChangesStored()
			d.stop(d.next)
		})
	}
}

// A rollout has up to one instance of each release, on one store and one PostgreSQL, and knows the right answers.
//
// It pauses the group that releases unpaid seats, except at the start of a phase. So no payment comes too late, and the
// jobs of each phase go to the instances of the following one.
type rollout struct {
	t         *testing.T
	old, next *release
	store     *e2e.Server
	db        *client.Client
	pg        *postgresServer
	settings  []string
	customers [2]string
	courses   map[string]*expectedCourse // by id
	// isHarmless holds until a course has an event that the old release can't read.
	isHarmless bool
}

type release struct {
	exampleProgram
	instance *exampleService // nil while none runs
}

type expectedCourse struct {
	id                  string
	seats, paid, unpaid int
	needsNext           bool // the old release can't read its last event
}

func (c *expectedCourse) answer() string {
	const format = `{"id": %q, "title": "Knots", "seats": %d, "cents": 0, "taken": %d}`
	return fmt.Sprintf(format, c.id, c.seats, c.paid+c.unpaid)
}

func startRollout(t *testing.T, language string) *rollout {
	old, next := buildReleases(t, language)
	store, pg := e2e.Start(t, ""), startPostgres(t)
	d := &rollout{
		t: t, old: &release{exampleProgram: old}, next: &release{exampleProgram: next},
		store: store, db: newModelWriter(t, store.Addr), pg: pg,
		settings: []string{
			"SIERRADB=" + store.Addr, "DATABASE_URL=" + pg.url("postgres"), "SECRET=" + uuid.NewString(),
			"PAYMENT_SECONDS=1",
		},
		courses: make(map[string]*expectedCourse), isHarmless: true,
	}
	d.start(d.old)
	d.customers = [2]string{d.old.instance.register(t, "Ada"), d.old.instance.register(t, "Bob")}
	d.serve("only the old release")
	return d
}

// rollOutAndBack begins and ends with an instance of the old release. The next release changes a course twice: beside
// an old instance, and as its last act.
func (d *rollout) rollOutAndBack(name string, change func(*expectedCourse)) {
	d.start(d.next)
	change(d.openCourse(d.old))
	d.serve(name + ", both releases")

	d.stop(d.old)
	d.serve(name + ", only the next release")
	c := d.openCourse(d.next)
	d.wantCatalog(d.next)

	// The tables go back to this moment, as if the instance had ended before its read model got to the change.
	tables, rows := d.postgres(nil, "pg_dump", "--clean"), d.rows()
	change(c)
	d.stop(d.next)
	d.postgres(tables, "psql", "-Xv", "ON_ERROR_STOP=1")

	d.start(d.old)
	if !c.needsNext {
		d.serve(name + ", after the rollback")
		return
	}
	d.t.Log(name + ", after the rollback")
	d.wantCourses(d.old)
	d.old.instance.want(d.t, http.StatusServiceUnavailable, exampleRequest{line: "GET /courses"})
	awaitModels(d.t, "the read model reports that it has stopped", func() bool {
		return strings.Contains(d.old.log(), "STUCK the read model catalog")
	})
	wantRows(d.t, d.pg, courseRowsQuery, rows)

	// The courses that have no such event are still served, and so are their jobs.
	d.sellSeats(d.old, d.old)
	d.runJobs()
	d.wantCourses(d.old)
}

// serve is a phase in which the read model keeps up.
func (d *rollout) serve(phase string) {
	d.t.Log(phase)
	running := slices.DeleteFunc([]*release{d.old, d.next}, func(r *release) bool { return r.instance == nil })
	d.runJobs()
	for _, first := range running {
		for _, second := range running {
			d.sellSeats(first, second)
		}
	}
	for _, r := range running {
		d.wantCourses(r)
		d.wantCatalog(r)
	}
	if d.t.Failed() {
		d.t.FailNow()
	}
}

func (d *rollout) start(r *release) { r.instance = new(r.serve(d.t, d.settings...)) }

var loggedFailure = regexp.MustCompile(`(?i).*(fail|error|exception|unreadable|stuck|snapshot).*`)

// stop ends an instance, and checks its log, since a retry hides the failure of a job, a batch or a snapshot.
func (d *rollout) stop(r *release) {
	r.instance.stop(d.t)
	if line := loggedFailure.FindString(r.log()); line != "" && (d.isHarmless || r == d.next) {
		d.t.Errorf("an instance that can read all events has logged: %s", line)
	}
	r.instance = nil
}

func (r *release) log() string { return r.instance.Log.String() + r.instance.Stdout.String() }

func (d *rollout) openCourse(r *release) *expectedCourse {
	id := r.instance.create(d.t, post("/courses", `{"title": "Knots", "seats": %d, "cents": 0}`, sharedSeats))
	d.courses[id] = &expectedCourse{id: id, seats: sharedSeats}
	return d.courses[id]
}

// sellSeats lets two instances take turns on a new course. Each gets the repeat of a request to the other.
func (d *rollout) sellSeats(first, second *release) {
	c := d.openCourse(first)
	ofAda, ofBob := reservation(c.id, d.customers[0]), reservation(c.id, d.customers[1])
	first.instance.create(d.t, ofAda)
	second.instance.create(d.t, ofAda)
	second.instance.want(d.t, http.StatusConflict, reservation(c.id, d.customers[0]))
	second.instance.want(d.t, http.StatusNoContent, payment(c.id, ofAda.key))
	second.instance.create(d.t, ofBob)
	first.instance.create(d.t, ofBob)
	c.paid, c.unpaid = 1, 1
}

func (d *rollout) reserveSeat(c *expectedCourse) {
	d.next.instance.create(d.t, reservation(c.id, d.customers[0]))
	c.unpaid++
}

func (d *rollout) resizeTo(asked, given int) func(*expectedCourse) {
	return func(c *expectedCourse) {
		d.next.instance.want(d.t, http.StatusNoContent, resizing(c.id, asked))
		c.seats, c.needsNext = given, true
		d.isHarmless = false
	}
}

func resizing(course string, seats int) exampleRequest {
	return exampleRequest{line: "PATCH /courses/" + course, body: fmt.Sprintf(`{"seats": %d}`, seats), ifMatch: "*"}
}

// runJobs lets the workers release all unpaid seats.
func (d *rollout) runJobs() {
	admin := e2e.Dial(d.t, d.store.Addr)
	admin.Must(d.t, "EGROUP", "RESUME", "release")
	awaitModels(d.t, "the workers have done all jobs", func() bool {
		unpaid := readSchoolLog(d.t, d.db).unpaid
		state, err := d.db.GroupState(d.t.Context(), "release")
		if err != nil || state.Delayed > 0 || state.Parked > 0 {
			d.t.Fatalf("a job has failed: %+v, %v", state, err)
		}
		return state.Lag == 0 && unpaid == 0
	})
	admin.Must(d.t, "EGROUP", "PAUSE", "release")
	for _, c := range d.courses {
		c.unpaid = 0
	}
}

// wantCourses checks what an instance computes from the events. Where it can't, it must store no event or snapshot.
func (d *rollout) wantCourses(r *release) {
	before := storedEvents(d.t, d.store)
	for id, c := range d.courses {
		if r == d.next || !c.needsNext {
			r.instance.wantJSON(d.t, "/courses/"+id, "%s", c.answer())
			continue
		}
		r.instance.want(d.t, http.StatusServiceUnavailable, exampleRequest{line: "GET /courses/" + id})
		r.instance.want(d.t, http.StatusServiceUnavailable, reservation(id, d.customers[0]))
		r.instance.want(d.t, http.StatusServiceUnavailable, resizing(id, 1))
	}
	if after := storedEvents(d.t, d.store); after != before {
		d.t.Errorf("reads and refused requests have stored %d events or snapshots", after-before)
	}
}

func (d *rollout) wantCatalog(r *release) {
	var answers []string
	for _, id := range slices.Sorted(maps.Keys(d.courses)) {
		answers = append(answers, d.courses[id].answer())
	}
	r.instance.wantJSON(d.t, "/courses", "[%s]", strings.Join(answers, ","))
}

const courseRowsQuery = "SELECT id, seats, taken FROM courses"

// rows returns the right result of courseRowsQuery.
func (d *rollout) rows() map[string]string {
	rows := make(map[string]string)
	for id, c := range d.courses {
		rows[id] = fmt.Sprintf("%d|%d", c.seats, c.paid+c.unpaid)
	}
	return rows
}

// postgres runs a program of PostgreSQL on the database, and returns its output.
func (d *rollout) postgres(input []byte, program string, args ...string) []byte {
	var log e2e.LogBuffer
	cmd := d.pg.command(program, append(args, d.pg.url("postgres"))...)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), &log
	output, err := cmd.Output()
	if err != nil {
		d.t.Fatalf("%s: %v\n%s", program, err, log.String())
	}
	return output
}

// wantChangesStored makes sure that the edits of the releases have taken effect.
func (d *rollout) wantChangesStored() {
	var log strings.Builder
	for e, err := range d.db.Follow(d.t.Context(), client.All().UntilEnd(), client.Start) {
		if err != nil {
			d.t.Fatal(err)
		}
		fmt.Fprintf(&log, "%s %s %s\n", e.Name, e.Payload, e.Metadata)
	}
	for _, text := range []string{`"web"`, `"$skippable"`, `"spare"`, "SeatAdded", "Snapshot"} {
		if !strings.Contains(log.String(), text) {
			d.t.Errorf("no event has %s", text)
		}
	}
}
