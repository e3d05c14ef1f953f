package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"sierradb/internal/testkit/servertest"
)

// silenceMax is how long a server may take to reply.
const silenceMax = 30 * time.Second

// A shape says how many connections there are, how many commands each of them sends at once, and how many bytes the
// payload of an append has.
type shape struct{ conns, depth, payload int }

var (
	oneClient   = shape{1, 1, payloadBytes}
	manyClients = shape{64, 1, payloadBytes}
	pipelining  = shape{64, 16, payloadBytes}
)

// parseShape parses a value of --loads.
func parseShape(text string) (shape, error) {
	const most, payloadMax = 1024, 1 << 20
	left, rest, _ := strings.Cut(text, "x")
	middle, right, hasSize := strings.Cut(rest, "x")
	s := shape{payload: payloadBytes}
	s.conns, _ = strconv.Atoi(left) // 0 if it is no number
	s.depth, _ = strconv.Atoi(middle)
	if hasSize {
		s.payload, _ = strconv.Atoi(right)
	}
	if min(s.conns, s.depth, s.payload) < 1 || max(s.conns, s.depth) > most || s.payload > payloadMax {
		return shape{}, fmt.Errorf("--loads %s: expected connections and a pipeline of 1 to %d, and optionally "+
			"a payload of up to %d bytes, as in 64x16 or 64x1x4096", text, most, payloadMax)
	}
	return s, nil
}

// String returns the label of a row.
func (s shape) String() string {
	label := "1 connection"
	if s.conns > 1 {
		label = fmt.Sprint(s.conns, " connections")
	}
	if s.depth > 1 {
		label += fmt.Sprint(", pipeline ", s.depth)
	}
	if s.payload != payloadBytes {
		label += ", " + thousands(float64(s.payload)) + " bytes"
	}
	return label
}

// A load is a closed loop: each connection writes a batch of commands, reads their replies, and starts again.
type load struct {
	shape
	nodes  []*server     // the connections are spread over them
	warm   time.Duration // load before the measurement starts
	window time.Duration // the last batches of the measurement begin within this time
	script scriptMaker
}

// run connects, loads the nodes and returns the sample. No command is in flight when the measurement begins or ends, so
// the replies that it counts are exactly those for which the nodes have used the processor time.
func (l *load) run(ctx context.Context) (*sample, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	workers, err := l.connect(ctx)
	if err != nil {
		return nil, err
	}
	if _, err := l.runFor(ctx, workers, l.warm); err != nil {
		return nil, err
	}
	m := startMeter(pids(l.nodes)...)
	count, err := l.runFor(ctx, workers, l.window)
	got := m.sample(count)
	for _, w := range workers {
		got.latency.merge(&w.latency)
	}
	return got, err
}

// connect opens the connections, which are closed when ctx ends.
func (l *load) connect(ctx context.Context) (workers []*worker, err error) {
	for i := range l.conns {
		conn, err := l.nodes[i%len(l.nodes)].connect(ctx)
		if err != nil {
			return nil, err
		}
		workers = append(workers, &worker{conn: conn, script: l.script(i)})
	}
	return workers, nil
}

// runFor lets each worker send batches for some time, at least one, and returns the number of replies.
func (l *load) runFor(ctx context.Context, workers []*worker, d time.Duration) (replies uint64, err error) {
	end := time.Now().Add(d)
	counts := make([]uint64, len(workers))
	err = together(ctx, workers, func(i int, w *worker) error {
		w.latency = histogram{}
		for now := time.Now(); counts[i] == 0 || now.Before(end); {
			if err := w.exchange(l.depth); err != nil {
				return err
			}
			took := time.Since(now)
			now = now.Add(took)
			w.latency.record(took)
			counts[i] += uint64(l.depth)
		}
		return nil
	})
	for _, n := range counts {
		replies += n
	}
	return replies, err
}

// together runs a function for all workers at once, and returns the error of the first one that has failed.
func together(ctx context.Context, workers []*worker, work func(i int, w *worker) error) error {
	errs := make([]error, len(workers))
	var running sync.WaitGroup
	for i, w := range workers {
		running.Go(func() { errs[i] = work(i, w) })
	}
	running.Wait()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	for i, err := range errs {
		if err != nil {
			return fmt.Errorf("connection %d: %w", i, err)
		}
	}
	return nil
}

// fill sends exactly n commands to some nodes, as fast as possible.
func fill(ctx context.Context, nodes []*server, n int, scripts scriptMaker) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	l := load{nodes: nodes, shape: shape{16, 64, payloadBytes}, script: scripts}
	workers, err := l.connect(ctx)
	if err != nil {
		return err
	}
	return together(ctx, workers, func(i int, w *worker) error {
		for left := (n + i) / l.conns; left > 0; left -= l.depth {
			if err := w.exchange(min(left, l.depth)); err != nil {
				return fmt.Errorf("fill the store: %w", err)
			}
		}
		return nil
	})
}

// wait waits for d, or until ctx ends.
func wait(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// A worker runs a script on one connection.
type worker struct {
	conn    *servertest.Conn
	script  script
	out     []byte
	latency histogram // of the batches of the last [load.runFor]
}

// exchange writes a batch of commands, and checks their replies.
func (w *worker) exchange(depth int) error {
	w.out = w.script.batch(w.out[:0], depth)
	if err := w.conn.Send(w.out); err != nil {
		return fmt.Errorf("write %d commands: %w", depth, err)
	}
	for range depth {
		frame, err := w.conn.Frame()
		if err != nil {
			return fmt.Errorf("read a reply: %w", err)
		}
		if problem := w.script.check(summarize(frame)); problem != "" {
			return errors.New(problem)
		}
	}
	return nil
}
