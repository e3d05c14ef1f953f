package main

import (
	"context"
	"database/sql"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"sierradb/client"
	"sierradb/internal/testkit/memsql"
)

const (
	serviceHistory = 20 // events that each stream has at first
	serviceModels  = 10
	urlInstances   = 100
	// operationMax is how long an operation may take beyond its measurement.
	operationMax = 2 * time.Minute
)

// A service is the application of the tables scale and messages. It has an instance of the Go client at each node.
type service struct {
	nodes     []*server
	window    time.Duration
	streams   int
	instances []*client.Client
	models    []*client.ReadModel
	idle      clusterWork // in a second

	// These are of the present operation.
	readers          int64 // read models and groups, each of which gets every event
	calls, delivered atomic.Int64
	mu               sync.Mutex
	lags             []float64 // milliseconds from an append to a read model
}

// start connects the instances, defines the read models, and fills the streams.
func (s *service) start(ctx context.Context) (err error) {
	quiet := slog.New(slog.DiscardHandler) // each new read model would warn that it has no checkpoint
	if s.instances, err = s.connectEach(client.Options{Logger: quiet, DisableRoutedReads: true}); err != nil {
		return err
	}
	for i := range serviceModels {
		tables := new(memsql.Database).Open()
		context.AfterFunc(ctx, func() { tables.Close() })
		if _, err := tables.Exec(client.CheckpointTableSQL); err != nil {
			return err
		}
		model, err := client.NewReadModel(s.instances[(i+1)%len(s.nodes)], fmt.Sprint("model-", i), client.SQL(tables),
			client.Projection[*sql.Tx]{ApplyBatch: s.apply, IgnoreForgotten: true})
		if err != nil {
			return err
		}
		s.models = append(s.models, model)
	}
	return s.fill(ctx)
}

// fill gives each stream its history. The streams take turns in the log.
func (s *service) fill(ctx context.Context) error {
	db, err := client.New(client.Options{Addr: s.nodes[0].addr})
	if err != nil {
		return err
	}
	defer db.Close()
	for range serviceHistory {
		var transactions [][]client.NewEvent
		for stream := range s.streams {
			transactions = append(transactions, []client.NewEvent{timedEvent(serviceStream(stream))})
		}
		for _, reply := range db.PipelineAppends(ctx, transactions...) {
			if reply.Err != nil {
				return fmt.Errorf("fill the store: %w", reply.Err)
			}
		}
	}
	return nil
}

func serviceStream(n int) string { return fmt.Sprint("order-", n) }

func (s *service) anyStream() string { return serviceStream(rand.N(s.streams)) }

// timedEvent returns an event whose payload begins with the time.
func timedEvent(stream string) client.NewEvent {
	payload := make([]byte, 256)
	binary.BigEndian.PutUint64(payload, uint64(time.Now().UnixNano()))
	return client.NewEvent{Stream: stream, Name: "Changed", Payload: payload}
}

func (s *service) apply(_ context.Context, _ *sql.Tx, events []client.Event) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range events {
		appended := time.Unix(0, int64(binary.BigEndian.Uint64(e.Payload)))
		s.lags = append(s.lags, 1000*time.Since(appended).Seconds())
	}
	s.delivered.Add(int64(len(events)))
	return nil
}

func (s *service) handle(context.Context, client.Job) error {
	s.delivered.Add(1)
	return nil
}

func (s *service) connectEach(o client.Options) ([]*client.Client, error) {
	return newClients(len(s.nodes), func(i int) client.Options {
		o.Addr = s.nodes[i].addr
		return o
	})
}

func (s *service) connectRouted() ([]*client.Client, error) {
	return s.connectEach(client.Options{})
}

// withOneURL connects instances that all list the nodes in the same order. The clients of one process would agree on a
// node, so each instance has names of its own for the nodes, and chooses as a process of its own would.
func withOneURL(query string) func(*service) ([]*client.Client, error) {
	return func(s *service) ([]*client.Client, error) {
		return newClients(urlInstances, func(instance int) client.Options {
			var names []string
			addresses := map[string]string{}
			for i, n := range s.nodes {
				names = append(names, fmt.Sprintf("node-%d.instance-%d.invalid:9090", i, instance))
				addresses[names[i]] = n.addr
			}
			dial := func(ctx context.Context, network, name string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, network, addresses[name])
			}
			return client.Options{Addr: strings.Join(names, ",") + query, Dial: dial, DisableRoutedReads: true}
		})
	}
}

func newClients(count int, options func(int) client.Options) (all []*client.Client, err error) {
	for i := range count {
		db, err := client.New(options(i))
		if err != nil {
			closeClients(all)
			return nil, err
		}
		all = append(all, db)
	}
	return all, nil
}

func closeClients(all []*client.Client) {
	for _, db := range all {
		db.Close()
	}
}

// measure returns the work for one call of an operation, or for one second if it makes none.
func (s *service) measure(ctx context.Context, op operation) (_ clusterWork, err error) {
	ctx, cancel := context.WithTimeout(ctx, 4*s.window+operationMax)
	defer cancel()
	instances := s.instances
	if op.connect != nil {
		if instances, err = op.connect(s); err != nil {
			return nil, err
		}
		defer closeClients(instances)
	}
	for _, db := range instances {
		if _, err := db.Hello(ctx); err != nil {
			return nil, err
		}
	}
	if op.prepare != nil {
		if err := op.prepare(s, ctx, instances); err != nil {
			return nil, err
		}
	}
	stopReaders, err := s.startReaders(ctx, op)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, stopReaders()) }()
	if op.pace == nil {
		return s.measureRest(ctx)
	}
	work, elapsed, err := workDuring(ctx, s.nodes, func() error {
		err := op.pace(ctx, s, func(i int) error {
			s.calls.Add(1)
			return op.call(s, ctx, instances[i%len(instances)])
		})
		if err != nil {
			return err
		}
		return s.awaitReaders(ctx)
	})
	if err != nil {
		return nil, err
	}
	return work.less(s.idle, float64(s.calls.Load())/elapsed), nil
}

// measureRest lets the replicas fall asleep, and returns the work of a second.
func (s *service) measureRest(ctx context.Context) (clusterWork, error) {
	wait(ctx, s.window*3/2)
	work, _, err := workDuring(ctx, s.nodes, func() error {
		wait(ctx, s.window)
		return ctx.Err()
	})
	if s.readers == 0 {
		s.idle = work
	}
	return work, err
}

// startReaders starts the read models and workers of an operation at the end of the store.
func (s *service) startReaders(ctx context.Context, op operation) (stop func() error, err error) {
	groupName := func(i int) string { return fmt.Sprint(op.name, "-", i) }
	if err := inParallel(op.models, func(i int) error { return s.models[i].CatchUp(ctx) }); err != nil {
		return nil, err
	}
	for i := range op.groups {
		if err := s.instances[0].CreateGroup(ctx, client.Group{Name: groupName(i), From: client.Latest}); err != nil {
			return nil, err
		}
	}
	s.readers, s.lags = int64(op.models+op.groups), nil
	s.calls.Store(0)
	s.delivered.Store(0)
	running, cancel := context.WithCancelCause(ctx)
	var readers sync.WaitGroup
	for _, model := range s.models[:op.models] {
		readers.Go(func() { cancel(model.Run(running)) })
	}
	for i := range op.groups {
		for _, db := range s.instances {
			readers.Go(func() { cancel(db.Work(running, client.Worker{Group: groupName(i), Handle: s.handle})) })
		}
	}
	if s.readers > 0 {
		wait(ctx, s.window*3/4) // until the first BLOCK of a read model has ended, and its connection keeps cursors
	}
	return func() error {
		err := context.Cause(running) // of a reader that has ended by itself
		cancel(nil)
		readers.Wait()
		for i := range op.groups {
			_, failure := s.instances[0].Do(ctx, "EGROUP", "DROP", groupName(i))
			err = errors.Join(err, failure)
		}
		return err
	}, nil
}

// awaitReaders waits until each read model and each group has got the events of all calls.
func (s *service) awaitReaders(ctx context.Context) error {
	for want := s.calls.Load() * s.readers; s.delivered.Load() < want; wait(ctx, 2*time.Millisecond) {
		if ctx.Err() != nil {
			return fmt.Errorf("the readers have got %d of %d events: %w", s.delivered.Load(), want, ctx.Err())
		}
	}
	return nil
}
