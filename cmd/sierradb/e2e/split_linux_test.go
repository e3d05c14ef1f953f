package e2e

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"sierradb/client"
)

// A splitDrill is an application that runs while an operator follows the manual's drill. It has a read model in each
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
	ports := make(pagePorts)
	d.addresses = ports.replace(t, "127.0.0.1:9090,127.0.0.1:9091,127.0.0.1:9092")
	followPageWith(t, "../../../docs/operating/more-buckets.md", ports, func(script string) {
		switch {
		case strings.Contains(script, "settle 3"):
			d.before()
		case strings.Contains(script, "settle 6"):
			d.after()
		}
	})
	if !d.isAfter {
		t.Error("the page has not reached six nodes")
	}
}

func (d *splitDrill) before() {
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

func (d *splitDrill) createGroup() { d.egroup("CREATE", "PREFIX", "order-", "EVENTS", "Paid") }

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
