package main

import (
	"context"
	"encoding/json"
	"strconv"
	"sync"

	"sierradb/client"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

// sierra has the workloads of SierraDB's client.
type sierra struct{ db *client.Client }

var workloads = map[string]func(*sierra, request){
	"append":         (*sierra).append,
	"append-typed":   (*sierra).appendTyped,
	"transaction":    (*sierra).transaction,
	"load":           func(s *sierra, r request) { s.load(r, total) },
	"load-snapshots": func(s *sierra, r request) { s.load(r, totalWithSnapshots) },
	"decide":         (*sierra).decide,
	"pages":          (*sierra).pages,
	"follow":         (*sierra).follow,
	"model-simple":   func(s *sierra, r request) { s.catchUp(r, simpleModel(r.Prefix)) },
	"model-batched":  func(s *sierra, r request) { s.catchUp(r, batchedModel(r.Prefix)) },
	"model-wait":     (*sierra).appendAndWait,
	"worker":         func(s *sierra, r request) { s.work(r, func(client.Job, order) {}) },
	"worker-once":    func(s *sierra, r request) { s.work(r, s.appendOnce) },
	"burst":          (*sierra).burst,
	"tags":           (*sierra).find,
}

var (
	ordered = client.EventType[order]{Name: "Ordered"}
	evolver = client.NewEvolver(client.Evolve(ordered, func(n int, e client.Typed[order]) int { return n + e.Data.Cents }))

	total              = client.Aggregate[int]{Evolve: evolver.Evolve}
	totalWithSnapshots = client.Aggregate[int]{
		Evolve: evolver.Evolve, Snapshots: client.Snapshots{Revision: "total-1", Every: 100},
	}
)

func connectSierra(address string) *sierra {
	return &sierra{must(client.New(client.Options{Addr: address}))}
}

func (s *sierra) close() {
	if s != nil {
		s.db.Close()
	}
}

func (s *sierra) append(r request) {
	r.measure(func(stream string) int {
		must(s.db.Append(ctx, client.NewEvent{Stream: stream, Name: ordered.Name, Payload: must(json.Marshal(sample))}))
		return 1
	})
}

func (s *sierra) appendTyped(r request) {
	r.measure(func(stream string) int {
		must(s.db.Append(ctx, ordered.New(stream, sample)))
		return 1
	})
}

func (s *sierra) transaction(r request) {
	r.measure(func(stream string) int {
		events := make([]client.NewEvent, transactionEvents)
		for i := range events {
			events[i] = ordered.New(stream, sample)
		}
		_, _, err := s.db.Commit(ctx, events...)
		check(err)
		return len(events)
	})
}

func (s *sierra) load(r request, a client.Aggregate[int]) {
	r.measure(func(stream string) int { return must(client.Load(ctx, s.db, client.StreamID{ID: stream}, a)).State })
}

func (s *sierra) decide(r request) {
	r.measure(func(stream string) int {
		decider := func(int) ([]client.NewEvent, error) { return []client.NewEvent{ordered.New(stream, sample)}, nil }
		must(client.DecideAggregate(ctx, s.db.OnceForRequest(uuid.New()), client.StreamID{ID: stream}, total, decider))
		return 1
	})
}

func (s *sierra) pages(r request) {
	r.measure(func(string) (events int) {
		for page, err := range s.db.Pages(ctx, client.All().UntilEnd(), client.Start) {
			events += len(must(page, err).Events)
		}
		return events
	})
}

func (s *sierra) follow(r request) {
	r.measure(func(string) (cents int) {
		for e, err := range s.db.Follow(ctx, client.All().UntilEnd(), client.Start) {
			cents += parse(must(e, err).Payload).Cents
		}
		return cents
	})
}

func (s *sierra) find(r request) {
	r.measure(func(tag string) int {
		q := client.Query{Prefixes: []string{"{school}"}, Items: []client.QueryItem{{Tags: []string{tag}}}}
		return len(must(s.db.Find(ctx, "{school}", q, 0)).Events)
	})
}

func projectionOf[Tx any](prefix string, apply func(Tx, client.Typed[order]) error) client.Projection[Tx] {
	handle := func(_ context.Context, tx Tx, e client.Typed[order]) error { return apply(tx, e) }
	return client.NewProjection([]string{prefix}, client.On(ordered, handle), client.Ignore[Tx](client.Forgotten))
}

func simpleModel(prefix string) client.Projection[pgx.Tx] {
	return projectionOf(prefix, func(tx pgx.Tx, e client.Typed[order]) error {
		_, err := tx.Exec(ctx, upsert, e.Stream, e.Data.Cents)
		return err
	})
}

func batchedModel(prefix string) client.Projection[pgx.Tx] {
	cases := projectionOf(prefix, func(changed rows, e client.Typed[order]) error {
		changed[e.Stream] += e.Data.Cents
		return nil
	})
	load := func(_ context.Context, tx pgx.Tx, events []client.Event) (rows, error) {
		var streams []string
		for _, e := range events {
			streams = append(streams, e.Stream)
		}
		return loadRows(tx, streams), nil
	}
	return client.Batched(cases, load, func(_ context.Context, tx pgx.Tx, changed rows, _ []client.Event) error {
		saveRows(tx, changed)
		return nil
	})
}

func (s *sierra) catchUp(r request, p client.Projection[pgx.Tx]) {
	r.measureTable(func(i int) {
		check(must(client.NewReadModel(s.db, r.Name+strconv.Itoa(i), client.Pgx(pool()), p)).CatchUp(ctx))
	})
}

func (s *sierra) appendAndWait(r request) {
	model := must(client.NewReadModel(s.db, r.Name, client.Pgx(pool()), simpleModel(r.Prefix)))
	running, stop := context.WithCancel(ctx)
	var runner sync.WaitGroup
	runner.Go(func() { checkUnlessStopped(running, model.Run(running)) })
	check(model.Wait(ctx))
	r.measureTable(func(i int) {
		must(s.db.Append(ctx, ordered.New(r.stream(i), sample)))
		check(model.Wait(ctx))
	})
	stop()
	runner.Wait()
}

func (s *sierra) appendOnce(job client.Job, o order) {
	must(s.db.Once(job).Commit(ctx, ordered.New("done-"+job.Stream, o)))
}

// workerOf returns the worker of a crew.
func workerOf(c *crew, name string, work func(client.Job, order)) client.Worker {
	handler := client.NewHandler(client.On(ordered, func(_ context.Context, job client.Job, e client.Typed[order]) error {
		work(job, e.Data)
		c.finishJob()
		return nil
	}))
	return client.Worker{Group: c.Name, Name: name, Handle: handler.Handle}
}

func (s *sierra) work(r request, work func(client.Job, order)) {
	c := newCrew(r)
	c.measure(func(name string) {
		w := workerOf(c, name, work)
		w.UntilEnd = true
		check(s.db.Work(ctx, w))
	})
}

func (s *sierra) burst(r request) {
	running, stop := context.WithCancel(ctx)
	c := newCrew(r)
	c.start(func(name string) {
		checkUnlessStopped(running, s.db.Work(running, workerOf(c, name, func(client.Job, order) {})))
	})
	timed(c.awaitJobs)
	stop()
	c.running.Wait()
}

func checkUnlessStopped(running context.Context, err error) {
	if running.Err() == nil {
		check(err)
	}
}
