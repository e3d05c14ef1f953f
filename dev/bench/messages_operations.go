package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"sierradb/client"
)

// An operation is a row of the table messages, and a value of --operations.
type operation struct {
	name, label    string
	models, groups int // that run meanwhile; each group has a worker at each node

	connect func(*service) ([]*client.Client, error) // nil: the service has an instance at each node
	prepare func(*service, context.Context, []*client.Client) error
	pace    pace // nil: nothing is called, and the figures are for a second
	call    func(*service, context.Context, *client.Client) error
}

// idleOperation is always measured, because its work is subtracted from that of the others.
const idleOperation = "idle"

const busyCallers = 32

// operations are measured in this order. The appends come last, so that the read models have little to catch up with.
var operations = []operation{
	{name: idleOperation, label: "a second without clients"},
	{name: "idle-mix", label: "a second of the mix without cycles", models: 10, groups: 3},
	{name: "slow-mix", label: "a cycle of the mix, 1 a second at each node", models: 10, groups: 3,
		pace: atRate(1), call: (*service).cycle},
	{name: "mix", label: "the same, 20 a second", models: 10, groups: 3, pace: atRate(20), call: (*service).cycle},
	{name: "model", label: "a lone append, and 1 read model", models: 1, pace: stepByStep, call: (*service).append},
	{name: "models", label: "the same with 10", models: 10, pace: stepByStep, call: (*service).append},
	{name: "wait", label: "`Wait`, 1 caller", prepare: (*service).catchUp, pace: inAll(1), call: (*service).waitForAll},
	{name: "shared-wait", label: "the same, 16 callers", prepare: (*service).catchUp,
		pace: inAll(16), call: (*service).waitForAll},
	{name: "stream-wait", label: "`WaitStream`, 1 caller", prepare: (*service).catchUp,
		pace: inAll(1), call: (*service).waitForStream},
	{name: "read", label: "a read of a stream", pace: atEachNode(busyCallers), call: (*service).read},
	{name: "routed-read", label: "the same, routed",
		connect: (*service).connectRouted, prepare: (*service).learnRoutes,
		pace: atEachNode(busyCallers), call: (*service).read},
	{name: "one-url", label: "100 instances read, with one URL",
		connect: withOneURL(""), pace: inAll(urlInstances), call: (*service).read},
	{name: "spread", label: "the same with `spread=true`",
		connect: withOneURL("?spread=true"), pace: inAll(urlInstances), call: (*service).read},
	{name: "append", label: "an append", pace: atEachNode(busyCallers), call: (*service).append},
}

func operationNames() (names []string) {
	for _, op := range operations {
		names = append(names, op.name)
	}
	return names
}

// A pace makes the calls of a measurement. The number that it gives a call selects the instance.
type pace func(ctx context.Context, s *service, call func(int) error) error

// inAll lets some callers call as fast as they can.
func inAll(callers int) pace {
	return func(_ context.Context, s *service, call func(int) error) error {
		end := time.Now().Add(s.window)
		return inParallel(callers, func(i int) error {
			for {
				if err := call(i); err != nil || time.Now().After(end) {
					return err
				}
			}
		})
	}
}

func atEachNode(callers int) pace {
	return func(ctx context.Context, s *service, call func(int) error) error {
		return inAll(callers*len(s.nodes))(ctx, s, call)
	}
}

// atRate calls at random moments, so many times a second at each node.
func atRate(rate float64) pace {
	return func(ctx context.Context, s *service, call func(int) error) error {
		end := time.Now().Add(s.window)
		err := inParallel(max(int(rate*s.window.Seconds()), 1)*len(s.nodes), func(i int) error {
			wait(ctx, rand.N(s.window))
			return call(i)
		})
		wait(ctx, time.Until(end))
		return err
	}
}

// stepByStep makes each call when all readers wait again, so that a slow machine can't batch their work.
func stepByStep(ctx context.Context, s *service, call func(int) error) error {
	for i, end := 0, time.Now().Add(s.window); i == 0 || time.Now().Before(end); i++ {
		began := time.Now()
		if err := call(i); err != nil {
			return err
		}
		if err := s.awaitReaders(ctx); err != nil {
			return err
		}
		wait(ctx, 2*time.Since(began)+10*time.Millisecond)
	}
	return nil
}

func inParallel(count int, work func(int) error) error {
	errs := make([]error, count)
	var all sync.WaitGroup
	for i := range count {
		all.Go(func() { errs[i] = work(i) })
	}
	all.Wait()
	return cmp.Or(errs...)
}

func (s *service) append(ctx context.Context, db *client.Client) error {
	_, err := db.Append(ctx, timedEvent(s.anyStream()))
	return err
}

func (s *service) read(ctx context.Context, db *client.Client) error {
	_, err := readHistory(ctx, db, s.anyStream(), false)
	return err
}

// readHistory reads as many events of a stream as it had at first.
func readHistory(ctx context.Context, db *client.Client, stream string, backwards bool) ([]client.Event, error) {
	page, err := db.StreamPage(ctx, stream, client.ScanOptions{Limit: serviceHistory, Backwards: backwards})
	if err == nil && len(page.Events) != serviceHistory {
		err = fmt.Errorf("a stream has %d events, expected %d", len(page.Events), serviceHistory)
	}
	return page.Events, err
}

// cycle loads a stream, and appends an event at the version that it has read.
func (s *service) cycle(ctx context.Context, db *client.Client) error {
	stream := s.anyStream()
	count := client.Aggregate[int]{Evolve: func(n int, _ client.Event) (int, error) { return n + 1, nil }}
	decide := func(int) ([]client.NewEvent, error) { return []client.NewEvent{timedEvent(stream)}, nil }
	_, err := client.DecideAggregate(ctx, db, client.StreamID{ID: stream}, count, decide)
	return err
}

func (s *service) catchUp(ctx context.Context, _ []*client.Client) error {
	return s.models[0].CatchUp(ctx)
}

func (s *service) waitForAll(ctx context.Context, _ *client.Client) error {
	return s.models[0].Wait(ctx)
}

func (s *service) waitForStream(ctx context.Context, _ *client.Client) error {
	return s.models[0].WaitStream(ctx, client.StreamID{ID: s.anyStream()})
}

// learnRoutes reads until the clients have asked where the replicas are, and have connected to those nodes.
func (s *service) learnRoutes(ctx context.Context, instances []*client.Client) error {
	const callers, reads = 8, 40
	return inParallel(callers*len(instances), func(i int) error {
		for range reads {
			if err := s.read(ctx, instances[i%len(instances)]); err != nil {
				return err
			}
		}
		return nil
	})
}
