package clients

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"sierradb/client"
	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/servertest"
)

var (
	faultDrivers = append([]string{"go_sql"}, clientDrivers...)
	// isolationRoles are users of PostgreSQL, each with the isolation level of its name.
	isolationRoles = []string{"read_committed", "repeatable_read", "serializable"}
)

const faultIdleTimeout = 3 * time.Second

// A modelFaults has a read model for each driver and isolation level. Each transaction gives a multiple of three rows.
type modelFaults struct {
	*testing.T
	programs  modelPrograms
	pg        *postgresServer
	admin     *modelProgram // has one connection, and so keeps its advisory lock
	addresses string
	db        *client.Client
	tables    []string
	marks     int
}

// A modelFleet has one program for each driver, which is one instance of each read model.
type modelFleet []*modelProgram

func (fleet modelFleet) each(do func(*modelProgram)) {
	for _, p := range fleet {
		do(p)
	}
}

func (fleet modelFleet) awaitReplies(t *testing.T) {
	for _, p := range fleet {
		if reply := p.receive(); reply.Error != "" {
			t.Fatalf("%s: %s", p.driver, reply.Error)
		}
	}
}

func runModelFaults(t *testing.T, programs modelPrograms, pg *postgresServer) {
	c := e2e.NewCluster(t)
	var addresses []string
	for i := range c.Nodes {
		c.Launch(t, i, filepath.Join(t.TempDir(), "data"))
		addresses = append(addresses, c.Nodes[i].Addr)
	}
	f := &modelFaults{T: t, programs: programs, pg: pg, admin: programs.start(t, "go_sql")}
	f.addresses = strings.Join(addresses, ",")
	f.db = newModelWriter(t, f.addresses)
	f.createTables()
	a, b := f.newFleet(), f.newFleet()
	c.AwaitWell(t)
	stopLoad := f.startLoad()
	defer stopLoad()
	f.startModels(a)
	f.wantFresh(a, "the start")
	f.sql("execute", "ANALYZE sierradb_checkpoints") // from now on, the planner prefers to scan it

	f.insideTransactions(func() {
		a.each(func(p *modelProgram) { p.Signal(servertest.Suspend) })
		f.startModels(b)
	})
	f.wantFresh(b, fmt.Sprint("a freeze inside the transaction, with an idle timeout of ", faultIdleTimeout))
	f.append("order-large", 1500) // more than a page
	f.insideTransactions(func() {
		a.each(func(p *modelProgram) { p.Signal(servertest.Resume) })
		b.each((*modelProgram).Kill)
	})
	f.wantFresh(a, "a kill inside the transaction")
	b = f.newFleet()
	f.startModels(b)
	f.wantFresh(b, "a restart")

	c.Nodes[0].Kill() // all clients begin at this node
	f.wantFresh(a, "a kill of a node")
	c.LaunchBy(t, nil, 0, c.Nodes[0].Addr, c.Nodes[0].Dir)
	f.append("order-large", 1500)
	pg.Kill()
	pg.start(t)
	awaitModels(t, "the test has reconnected", func() bool {
		return f.admin.ask(f.request("query", "SELECT 1")).Error == ""
	})
	f.wantFresh(b, "a kill of PostgreSQL")

	a.each((*modelProgram).Kill)
	f.wantFresh(b, "a kill")
	stopLoad()
	for i, p := range b {
		p.send(modelRequest{Do: "forget", Stream: fmt.Sprint("order-mark-", i/2+1)}) // each stream twice
	}
	b.awaitReplies(t)
	f.wantFresh(b, "forget")
	f.wantTablesAsLog()
}

func (f *modelFaults) request(do, statement string) modelRequest {
	return modelRequest{Do: do, Database: f.pg.url("postgres"), SQL: statement}
}

func (f *modelFaults) sql(do, statement string) string {
	f.Helper()
	return f.admin.must(f.T, f.request(do, statement))
}

func (f *modelFaults) createTables() {
	f.sql("execute", createCheckpoints)
	for _, role := range isolationRoles {
		const form = `CREATE USER "%s" SUPERUSER; ALTER USER "%[1]s" SET default_transaction_isolation = '%s'`
		f.sql("execute", fmt.Sprintf(form, role, strings.ReplaceAll(role, "_", " ")))
		for _, driver := range faultDrivers {
			f.tables = append(f.tables, driver+"_"+role)
			f.sql("execute", "CREATE TABLE "+driver+"_"+role+" (stream TEXT, version INT, name TEXT, n SERIAL)")
		}
	}
}

func (f *modelFaults) newFleet() (fleet modelFleet) {
	for _, driver := range faultDrivers {
		fleet = append(fleet, f.programs.start(f.T, driver))
	}
	for _, p := range fleet {
		p.must(f.T, modelRequest{Do: "connect", Address: f.addresses})
		for _, role := range isolationRoles {
			p.must(f.T, modelRequest{
				Do: "define", Model: p.driver + "_" + role, Database: f.pg.url(role),
				Millis: faultIdleTimeout.Milliseconds(),
				Prefix: "order-", Names: []string{"Paid", "Execute"}, Handler: "batch", Notices: true,
			})
		}
	}
	return fleet
}

func (f *modelFaults) startModels(fleet modelFleet) {
	for _, p := range fleet {
		for _, role := range isolationRoles {
			p.must(f.T, modelRequest{Do: "start", Model: p.driver + "_" + role})
		}
	}
}

func (f *modelFaults) append(stream string, paid int) {
	pair := []client.NewEvent{{Stream: stream, Name: "Paid"}, {Stream: stream, Name: "Skipped"}}
	if _, err := f.db.AppendAll(f.Context(), slices.Repeat(pair, paid)...); err != nil {
		f.Errorf("append to %s: %v", stream, err)
	}
}

// startLoad appends steadily, and looks for parts of transactions in the tables.
func (f *modelFaults) startLoad() (stop func()) {
	ctx, cancel := context.WithCancel(f.Context())
	var running sync.WaitGroup
	every := func(interval time.Duration, do func(i int)) {
		running.Go(func() {
			for i, tick := 0, time.Tick(interval); ctx.Err() == nil; i++ {
				do(i)
				<-tick
			}
		})
	}
	every(300*time.Millisecond, func(i int) { f.append(fmt.Sprint("order-", i%10), 3) })
	observer, looks := f.programs.start(f.T, "go_sql"), 0
	query := "SELECT concat(''"
	for _, table := range f.tables {
		query += fmt.Sprintf(", (SELECT '%s ' FROM %[1]s HAVING count(*) %% 3 <> 0)", table)
	}
	every(100*time.Millisecond, func(int) {
		if torn, isAnswered := observer.ask(f.request("query", query+")")).Gives.(string); torn != "" {
			f.Errorf("a query has seen part of a transaction in %s", torn)
		} else if isAnswered {
			looks++
		}
	})
	return func() {
		cancel()
		running.Wait()
		if looks == 0 {
			f.Error("no query for parts of transactions has succeeded")
		}
	}
}

// insideTransactions calls fault while a handler of each read model waits for a lock.
func (f *modelFaults) insideTransactions(fault func()) {
	f.sql("execute", "SELECT pg_advisory_lock(1)")
	const lock = "SELECT pg_advisory_xact_lock_shared(1)"
	gate := client.NewEvent{Stream: "order-gate", Name: "Execute", Payload: []byte(lock)}
	if _, err := f.db.Append(f.Context(), gate); err != nil {
		f.Fatal(err)
	}
	awaitModels(f.T, "all handlers wait", func() bool {
		const waiting = "SELECT count(*)::text FROM pg_locks WHERE locktype = 'advisory' AND NOT granted"
		return f.sql("query", waiting) == fmt.Sprint(len(f.tables))
	})
	fault()
	f.sql("execute", "SELECT pg_advisory_unlock(1)")
}

// wantFresh appends, and wants each table to have those events as soon as its wait has returned.
func (f *modelFaults) wantFresh(fleet modelFleet, after string) {
	began := time.Now()
	f.marks++
	stream := fmt.Sprint("order-mark-", f.marks)
	f.append(stream, 3)
	times := make([]string, len(fleet))
	var waits sync.WaitGroup
	for i, p := range fleet {
		waits.Go(func() {
			for _, role := range isolationRoles {
				r := modelRequest{Do: "wait", Model: p.driver + "_" + role, Database: f.pg.url(role)}
				f.insist(p, r)
				r.Do = "query"
				r.SQL = fmt.Sprintf("SELECT count(*)::text FROM %s WHERE stream = '%s'", r.Model, stream)
				if rows := f.insist(p, r); rows != "3" {
					f.Errorf("after %s and a wait, %s has %v of 3 rows", after, r.Model, rows)
					return
				}
			}
			times[i] = fmt.Sprintf("%s %.1f s", p.driver, time.Since(began).Seconds())
		})
	}
	waits.Wait()
	if f.Failed() {
		f.FailNow()
	}
	f.Logf("caught up after %s: %s", after, strings.Join(times, ", "))
}

// insist repeats a request that fails, since a pool may lend connections that a fault has broken.
func (f *modelFaults) insist(p *modelProgram, r modelRequest) any {
	for began, tick := time.Now(), time.Tick(50*time.Millisecond); ; <-tick {
		reply := p.ask(r)
		if reply.Error == "" {
			return reply.Gives
		}
		if p.Ended(0) || time.Since(began) > modelsPatience {
			f.Errorf("%s of %s: %s", r.Do, r.Model, reply.Error)
			return nil
		}
	}
}

// wantTablesAsLog wants each event once, and those of a stream in order.
func (f *modelFaults) wantTablesAsLog() {
	streams := map[string][]string{}
	for e, err := range f.db.Follow(f.Context(), client.All().Events("Paid").UntilEnd(), client.Start) {
		if err != nil {
			f.Fatal(err)
		}
		streams[e.Stream] = append(streams[e.Stream], fmt.Sprint(e.Stream, "@", e.Version))
	}
	var want []string
	for _, stream := range slices.Sorted(maps.Keys(streams)) {
		want = append(want, streams[stream]...)
	}
	for _, table := range f.tables {
		rows := f.sql("query", "SELECT string_agg(stream || '@' || version, ' ' ORDER BY stream, n) FROM "+table)
		if got := strings.Fields(rows); !slices.Equal(got, want) {
			f.Errorf("the %d rows of %s differ from the %d events of the log", len(got), table, len(want))
		}
	}
}
