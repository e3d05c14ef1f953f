package clients

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
)

// A splitDrill is an application that runs while an operator follows the manual's steps. It has a read model in each
// client, and a worker. None of them is restarted.
type splitDrill struct {
	*modelFaults
	fleet modelFleet
	jobs  int // that were appended

	mu        sync.Mutex
	runs      map[string]int // how often each job was finished
	isAfter   bool           // no job is parked or put off any more
	postponed int
}

const (
	drillGroup = "mail"
	// laggingModel catches up only at the beginning and at the end.
	laggingModel = "lagging"
)

func runSplitDrill(t *testing.T, programs modelPrograms, pg *postgresServer) {
	d := &splitDrill{
		modelFaults: &modelFaults{T: t, programs: programs, pg: pg, admin: programs.start(t, "go_sql")},
		runs:        make(map[string]int),
	}
	ports := make(e2e.PagePorts)
	d.addresses = ports.Replace(t, "127.0.0.1:9090,127.0.0.1:9091,127.0.0.1:9092")
	e2e.NeedPrograms(t, "bash", "jq")
	sh := e2e.StartShell(t)
	do := func(script string) string { return sh.Run(t, ports.Replace(t, script)+"\n") }
	var steps []e2e.PageStep
	for _, page := range []string{"backup-and-restore.md", "more-buckets.md", "archive.md"} {
		steps = append(steps, e2e.ReadSteps(t, e2e.ReadPage(t, e2e.OperatingFolder+page))...)
	}
	do(splitRehearsal)
	d.before()
	do("OLD_ARCHIVE=$(archive); kill $(jobs -p); wait; sed -i s/=4$/=32/ node.toml")
	const split = "restore --set bucket.count=32"
	report := sh.Run(t, strings.Replace(e2e.StepWith(t, steps, "stats --ends").Script, "restore", split, 1))
	e2e.StepWith(t, steps, split).WantIn(t, report) // the manual shows the report for a single server
	sh.Run(t, e2e.StepWith(t, steps, "create-cluster").Script)
	do("for node in 0 1 2 3 4 5; do serve new $node; done; settle 6; NEW_ARCHIVE=$(archive)")
	if got := do(`db EREAD cart-1 FROM "$position" | jq -c '[.events[].event_name]'`); got != `["Ordered"]`+"\n" {
		t.Errorf("the position from before the split leads to %s", got)
	}
	d.after()
	got := do("rm -r old-0 old-1 old-2\n" + e2e.StepWith(t, steps, "sierradb prune").Script)
	if !strings.Contains(got, "nothing is deleted: with --yes, prune watches both archives") {
		t.Errorf("prune prints\n%s", got)
	}
}

// splitRehearsal starts the cluster that the drill splits: three nodes with 4 buckets, and an archive in a directory.
const splitRehearsal = `ports=(9090 9091 9092 9093 9094 9095)
peers=(7100 7101 7102 7103 7104 7105)
cat > node.toml <<END
network.cluster_address="127.0.0.1:7100"
cluster.join="127.0.0.1:7100"
cluster.secret_file="cluster.secret"
backup.to="offsite"
bucket.count=4
END
serve() {
  sierradb --config node.toml --dir "$1-$2" --client-address "127.0.0.1:${ports[$2]}" \
    --cluster-address "127.0.0.1:${peers[$2]}" 2>> "$1-$2.log" &
}
status() { sierradb status --address 127.0.0.1:9090 "$@" 2>&1; }
settle() { until status --wait 1h | grep -q "nodes up: $1 of $1" && status > /dev/null; do sleep 0.5; done; }
db() { redis-cli -3 --json -p 9090 "$@"; }
archive() { db ECLUSTER STATE | jq -r .backup.location; }
mkdir offsite && sierradb password cluster.secret && sierradb create-cluster --config node.toml --dir old-0 || exit
for node in 0 1 2; do serve old $node; done
settle 3
position=$(db EAPPEND cart-1 Filled WITHPOSITION | jq -r .position)
db EAPPEND cart-1 Ordered`

func (d *splitDrill) before() {
	d.sql("execute", createCheckpoints)
	d.db = newModelWriter(d.T, d.addresses)
	for _, driver := range clientDrivers {
		p := d.programs.start(d.T, driver)
		d.fleet = append(d.fleet, p)
		p.must(d.T, modelRequest{Do: "connect", Address: d.addresses})
		d.define(p, driver)
		p.must(d.T, modelRequest{Do: "start", Model: driver})
	}
	d.define(d.fleet[0], laggingModel)
	d.createGroup()
	d.startWorker()
	d.appendJobs()
	d.fleet[0].must(d.T, modelRequest{Do: "catch_up", Model: laggingModel})
	d.appendJobs()
	d.append("order-parked", 1)
	d.append("order-later", 1)
	d.awaitApplication(1)
}

func (d *splitDrill) after() {
	d.createGroup()
	d.appendJobs()
	d.awaitApplication(1)
	d.mu.Lock()
	d.isAfter = true
	d.mu.Unlock()
	d.jobs += 2
	d.egroup("REPLAY")
	d.egroup("RETRY", "ALL")
	d.awaitApplication(0)
	d.fleet[0].must(d.T, modelRequest{Do: "catch_up", Model: laggingModel})
	d.wantTablesAsLog()
	d.mu.Lock()
	defer d.mu.Unlock()
	for job, runs := range d.runs {
		if runs != 1 {
			d.Errorf("%s has run %d times", job, runs)
		}
	}
	if d.postponed != 2 {
		d.Errorf("the parked job and the delayed one were handed out %d times before their turn, want 2", d.postponed)
	}
}

func (d *splitDrill) define(p *modelProgram, model string) {
	d.tables = append(d.tables, model)
	d.sql("execute", "CREATE TABLE "+model+" (stream TEXT, version INT, name TEXT, n SERIAL)")
	p.must(d.T, modelRequest{
		Do: "define", Model: model, Database: d.pg.url("postgres"), Prefix: "order-", Names: []string{"Paid"},
		Handler: "batch",
	})
}

func (d *splitDrill) createGroup() {
	d.egroup("CREATE", "FROM", "0", "PREFIX", "order-", "EVENTS", "Paid")
}

func (d *splitDrill) egroup(verb string, words ...any) client.Value {
	reply, err := d.db.Do(d.Context(), append([]any{"EGROUP", verb, drillGroup}, words...)...)
	if err != nil {
		d.Fatalf("EGROUP %s: %v", verb, err)
	}
	return reply
}

func (d *splitDrill) appendJobs() {
	for i := range 50 {
		d.append(fmt.Sprint("order-", i), 2)
		d.jobs += 2
	}
}

func (d *splitDrill) startWorker() {
	var working sync.WaitGroup
	d.Cleanup(working.Wait)
	db := newModelWriter(d.T, d.addresses)
	working.Go(func() {
		err := db.Work(d.Context(), client.Worker{Group: drillGroup, Handle: d.handle})
		if !errors.Is(d.Context().Err(), context.Canceled) {
			d.Errorf("the worker has ended: %v", err)
		}
	})
}

func (d *splitDrill) handle(_ context.Context, job client.Job) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	later := client.Later(time.Now().Add(time.Hour))
	postpone := map[string]error{"order-parked": client.ErrPark, "order-later": later}[job.Stream]
	if postpone != nil && !d.isAfter {
		d.postponed++
		return postpone
	}
	d.runs[fmt.Sprint(job.Stream, "@", job.Version)]++
	return nil
}

// awaitApplication waits for the running models, and until only so many jobs are parked, and as many delayed.
func (d *splitDrill) awaitApplication(postponed int64) {
	for _, p := range d.fleet {
		p.must(d.T, modelRequest{Do: "wait", Model: p.driver})
	}
	awaitModels(d.T, "the worker has finished its jobs", func() bool {
		state := d.egroup("STATE")
		lag, _ := state.Get("lag")
		parked, _ := state.Get("parked")
		delayed, _ := state.Get("delayed")
		d.mu.Lock()
		defer d.mu.Unlock()
		return len(d.runs) == d.jobs && lag.Int == 0 && parked.Int == postponed && delayed.Int == postponed
	})
}
