package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"sierradb/cmd/process"
)

// A load is one measurement: conns connections, each of which writes depth commands at once,
// reads their replies and starts again (a closed loop).
type load struct {
	addr   string
	resp3  bool // its connections ask for RESP3
	conns  int
	depth  int
	warm   time.Duration // load before the measurement starts
	window time.Duration // length of the measurement
	script func(conn int) script
	pid    int // of the server; 0: unknown
}

// A sample is the result of a load. A batch counts if its last reply arrived within the window.
type sample struct {
	ops       uint64 // replies
	items     uint64 // elements of the arrays in them
	bytes     uint64 // of the replies
	elapsed   time.Duration
	latency   histogram     // of whole batches
	serverCPU time.Duration // processor time during the window; -1: unknown
	clientCPU time.Duration // the same for this process
	usage     usage         // of a cluster during the window
	errors    uint64        // replies that were not as expected, warm-up included
	problem   string        // the first of these errors
}

// silenceMax is how long a server may take to reply.
const silenceMax = 30 * time.Second

// run connects, loads the server and returns the measurement.
func (l *load) run(ctx context.Context) (*sample, error) {
	workers := make([]*worker, l.conns)
	for i := range workers {
		w, err := l.dial(i)
		if err != nil {
			return nil, err
		}
		defer w.conn.Close()
		workers[i] = w
	}
	stop := context.AfterFunc(ctx, func() {
		for _, w := range workers {
			w.conn.Close()
		}
	})
	defer stop()

	from := time.Now().Add(l.warm)
	to := from.Add(l.window)
	var running sync.WaitGroup
	for _, w := range workers {
		running.Go(func() { w.err = w.loop(from, to, l.depth) })
	}
	server, client := l.meter(ctx, from, to)
	running.Wait()

	s := &sample{elapsed: l.window, serverCPU: server, clientCPU: client}
	for _, w := range workers {
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if w.err != nil {
			return nil, fmt.Errorf("connection %d: %w", w.id, w.err)
		}
		s.add(&w.sample)
	}
	return s, nil
}

// meter waits until the window has passed and returns the processor time that the server and
// this process used during it.
func (l *load) meter(ctx context.Context, from, to time.Time) (server, client time.Duration) {
	wait(ctx, time.Until(from))
	server, client = cpuTime(l.pid), cpuTime(ownPID)
	wait(ctx, time.Until(to))
	return cpuBetween(server, cpuTime(l.pid)), cpuBetween(client, cpuTime(ownPID))
}

// wait waits for d, or until ctx ends.
func wait(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// add adds the counts of one connection.
func (s *sample) add(w *sample) {
	s.ops += w.ops
	s.items += w.items
	s.bytes += w.bytes
	s.latency.merge(&w.latency)
	s.errors += w.errors
	if s.problem == "" {
		s.problem = w.problem
	}
}

// A worker runs the load on one connection.
type worker struct {
	id     int
	conn   *process.Conn
	script script
	out    []byte
	sample sample
	err    error
}

// dial opens a connection and creates its script.
func (l *load) dial(id int) (*worker, error) {
	dial := greet
	if !l.resp3 {
		dial = func(addr string) (*process.Conn, error) { return process.Dial(addr, silenceMax) }
	}
	conn, err := dial(l.addr)
	if err != nil {
		return nil, err
	}
	return &worker{id: id, conn: conn, script: l.script(id)}, nil
}

// loop runs batches until one ends after the window.
func (w *worker) loop(from, to time.Time, depth int) error {
	for {
		w.out = w.script.batch(w.out[:0], depth)
		begin := time.Now()
		items, size, err := w.exchange(depth)
		if err != nil {
			return err
		}
		end := time.Now()
		if end.After(to) {
			return nil
		}
		if end.Before(from) {
			continue
		}
		s := &w.sample
		s.latency.record(end.Sub(begin))
		s.ops += uint64(depth)
		s.items += items
		s.bytes += size
	}
}

// exchange writes the batch and reads its replies. It returns the number of elements in them, and their size.
func (w *worker) exchange(depth int) (items, size uint64, err error) {
	if err := w.conn.Send(w.out); err != nil {
		return 0, 0, fmt.Errorf("write %d commands: %w", depth, err)
	}
	for range depth {
		b, err := w.conn.Frame()
		if err != nil {
			return 0, 0, fmt.Errorf("read a reply: %w", err)
		}
		rep := summarize(b)
		items += uint64(max(rep.items, 0))
		size += uint64(len(b))
		if problem := w.script.check(rep); problem != "" {
			w.sample.errors++
			if w.sample.problem == "" {
				w.sample.problem = problem
			}
		}
	}
	return items, size, nil
}
