package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"sierradb/commands/resp3"
)

const fairnessRows = "fairness"

// ways are the two ways to serve connections, as settings: the default, and goroutines.
var ways = [2][]string{nil, {"threads.loops=-1"}}

// A neighbour keeps a server busy until ctx ends.
type neighbour struct {
	name string
	run  func(ctx context.Context, s *server) error
}

var neighbours = []neighbour{
	{"nobody", func(context.Context, *server) error { return nil }},
	{"16 clients that each scan 16 pages at once", func(ctx context.Context, s *server) error {
		list := s.streamScans(s.data.mixed)
		l := load{addr: s.addr, resp3: true, conns: 16, depth: 16, window: time.Hour,
			script: func(conn int) script { return newReads(list, scanEvents, conn) }}
		_, err := l.run(ctx)
		return err
	}},
	{"a client that reads its pages at 3 MB/s", func(ctx context.Context, s *server) error {
		return s.flood(ctx, bytes.Join(s.streamScans(s.data.mixed), nil), 20*time.Millisecond)
	}},
	{"a pipeline of appends without end", func(ctx context.Context, s *server) error {
		command := resp3.AppendCommand(nil, "EAPPEND", "flood", "Happened", "PAYLOAD", strings.Repeat("x", payloadBytes))
		return s.flood(ctx, bytes.Repeat(command, 1000), 0)
	}},
}

// flood sends commands again and again without waiting for replies, and pauses after each reply.
func (s *server) flood(ctx context.Context, commands []byte, pause time.Duration) error {
	c, err := greet(s.addr)
	if err != nil {
		return err
	}
	var sending sync.WaitGroup
	defer sending.Wait()
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	sending.Go(func() {
		for c.Send(commands) == nil { // the reader learns why it ends
		}
	})
	for {
		b, err := c.Frame()
		if err != nil {
			return err
		}
		if rep := summarize(b); rep.failed != "" {
			return errors.New(rep.failed)
		}
		if pause > 0 {
			wait(ctx, pause)
		}
	}
}

// fairness measures what clients cost each other, and returns the table.
func (b *bench) fairness(ctx context.Context, where string) (_ string, err error) {
	// The system shares the cores, or the quiet client would wait for its neighbours in this process.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(32))
	var servers [len(ways)]*server
	var idle [len(ways)]float64
	for i, way := range ways {
		dir, dirErr := os.MkdirTemp(b.dir, "fairness-")
		if dirErr != nil {
			return "", fmt.Errorf("make a directory for the server: %w", dirErr)
		}
		if servers[i], err = startSierra(ctx, b.binary, dir, slices.Concat(b.settings, way)); err != nil {
			return "", err
		}
		defer func() { err = errors.Join(err, servers[i].stop(), os.RemoveAll(dir)) }()
		if idle[i], err = servers[i].idleBytes(b.idle); err != nil {
			return "", err
		}
		if err = servers[i].preload(); err != nil {
			return "", err
		}
	}
	var text strings.Builder
	fmt.Fprintf(&text, "`%s` on %s.\n\nMilliseconds that one client waits for an append, p50 / p99, "+
		"median of the rounds:\n\n| beside | default | %s |\n| --- | --- | --- |\n", b.command, where, ways[1][0])
	for _, n := range neighbours {
		var r result
		for turn := range b.rounds * len(ways) {
			who := (turn + turn/len(ways)) % len(ways)
			s, err := b.beside(ctx, servers[who], n)
			r.add(who, s, err)
			if r.problems[who] != "" {
				return "", fmt.Errorf("beside %s: %s", n.name, r.problems[who])
			}
		}
		fmt.Fprintf(&text, "| %s | %s | %s |\n", n.name, r.latency(0), r.latency(1))
	}
	fmt.Fprintf(&text, "\nEach of %s idle connections takes %.1f KiB, and %.1f KiB with `%s`.\n",
		thousands(float64(b.idle)), idle[0]/1024, idle[1]/1024, ways[1][0])
	return text.String(), nil
}

// beside measures one client that appends while a neighbour is at work.
func (b *bench) beside(ctx context.Context, s *server, n neighbour) (*sample, error) {
	busy, stop := context.WithCancel(ctx)
	defer stop()
	failed := make(chan error, 1)
	go func() {
		if err := n.run(busy, s); busy.Err() == nil {
			failed <- err
		}
		close(failed)
	}()
	b.runs++
	l := load{addr: s.addr, resp3: true, conns: 1, depth: 1, warm: b.warm(), window: b.window(),
		script: appendScripts(s, b.runs)}
	sample, err := l.run(ctx)
	stop()
	return sample, errors.Join(err, <-failed)
}

// idleBytes returns how much memory each of n connections takes that have said HELLO; 0 where that is unknown.
func (s *server) idleBytes(n int) (float64, error) {
	before, _ := s.Memory(ownMemory)
	for range n {
		c, err := greet(s.addr)
		if err != nil {
			return 0, fmt.Errorf("open %d connections: %w", n, err)
		}
		defer c.Close()
	}
	after, _ := s.Memory(ownMemory)
	return float64(after-before) / float64(n), nil
}
