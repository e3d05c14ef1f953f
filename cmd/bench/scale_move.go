package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"sierradb/cmd/process"
)

const (
	// eventBytes is about what an event of [appends] takes in a log.
	eventBytes = 340
	// moveConns append while replicas move, each once in movePace: they should feel the move, and not compete with it.
	moveConns, movePace = 4, 10 * time.Millisecond
	// moveBuckets is the default of bucket.count.
	moveBuckets = 4
	// moveMemory is far less than a store, so that a transfer which held its files in memory would show.
	moveMemory = "256MiB"
	// moveRoundTrip is the distance between the nodes in the second row.
	moveRoundTrip = 10 * time.Millisecond
	// survivors is how many of the three nodes stay in all rounds.
	survivors = 2
)

// moved is what the replacement of a node has taken.
type moved struct {
	bytes         int64
	took, copying time.Duration // the second: of cp and sync
	calm, moving  *histogram
	memory        int64 // the most that a node has had
}

// moveColumns are the figures of a replacement.
var moveColumns = []struct {
	title, format string
	of            func(moved) float64
}{
	{"MiB a second", "%.0f", func(m moved) float64 { return float64(m.bytes) / (1 << 20) / m.took.Seconds() }},
	{"of `cp` and `sync`", "%.2f", func(m moved) float64 { return m.copying.Seconds() / m.took.Seconds() }},
	{"p99 of appends meanwhile, ms", "%.1f", func(m moved) float64 { return inMillis(m.moving.quantile(0.99)) }},
	{"times that at rest", "%.1f", func(m moved) float64 {
		return float64(m.moving.quantile(0.99)) / float64(m.calm.quantile(0.99))
	}},
	{"slowest append, ms", "%.0f", func(m moved) float64 { return inMillis(m.moving.max) }},
	{"most memory of a node, MiB", "%.0f", func(m moved) float64 { return float64(m.memory) / (1 << 20) }},
}

// move measures how a new node gets the replicas of a lost one, and how long appends take before and meanwhile.
func (s *scaling) move(ctx context.Context) (string, error) {
	distant := filepath.Join(s.dir, "sierradb-distant")
	overlay, err := longLinks(moveRoundTrip).Overlay(ctx, s.dir, "")
	if err == nil {
		err = process.Build(ctx, distant, process.Server, "-overlay", overlay)
	}
	if err != nil {
		return "", err
	}
	var text strings.Builder
	text.WriteString("Median [least..most] of the rounds:\n\n| round trip")
	for _, column := range moveColumns {
		text.WriteString(" | " + column.title)
	}
	text.WriteString(" |\n| ---" + strings.Repeat(" | ---:", len(moveColumns)) + " |\n")
	for i, binary := range []string{s.binary, distant} {
		rounds, err := s.replaceNodes(ctx, binary)
		if err != nil {
			return "", err
		}
		text.WriteString("| " + []string{"loopback", moveRoundTrip.String()}[i])
		for _, column := range moveColumns {
			var v []float64
			for _, m := range rounds {
				v = append(v, column.of(m))
			}
			f := column.format
			fmt.Fprintf(&text, " | "+f+" ["+f+".."+f+"]", median(v), slices.Min(v), slices.Max(v))
		}
		text.WriteString(" |\n")
	}
	return text.String(), nil
}

// replaceNodes fills a cluster of three nodes, and replaces its third node once in each round.
func (s *scaling) replaceNodes(ctx context.Context, binary string) (rounds []moved, err error) {
	limited := *s
	limited.settings = append([]string{"limits.memory=" + moveMemory}, s.settings...)
	c, err := limited.found(ctx, binary, 1, 0, moveBuckets)
	defer c.stop()
	if err == nil {
		err = c.nodes[0].fill(ctx, int(s.moveBytes/eventBytes)+1)
	}
	if err == nil {
		err = c.join(ctx, survivors)
	}
	for round := 0; round < s.rounds && err == nil; round++ {
		var m moved
		m, err = s.replaceNode(ctx, c, survivors+round)
		rounds = append(rounds, m)
	}
	return rounds, err
}

// replaceNode kills the node that has joined last, and drains it to a new one.
func (s *scaling) replaceNode(ctx context.Context, c *cluster, lostNode int) (m moved, err error) {
	ctx, cancel := context.WithTimeout(ctx, settleMax)
	defer cancel()
	at, newNode := c.nodes[0], lostNode+1
	c.nodes[survivors].Kill()
	c.nodes = c.nodes[:survivors]
	if err := os.RemoveAll(filepath.Join(c.dir, strconv.Itoa(lostNode))); err != nil {
		return m, err
	}
	until := func(what string, is func(*process.Cluster) bool) (err error) {
		_, err = c.await(ctx, at, func(state *process.Cluster) error {
			if !is(state) {
				return errors.New("expected that " + what)
			}
			m.bytes = state.Nodes[len(state.Nodes)-1].Bytes
			return nil
		})
		return err
	}
	if err = c.startIn(strconv.Itoa(newNode), c.joining()...); err == nil {
		err = until("the new node has joined", func(state *process.Cluster) bool { return hasSpareNode(state, lostNode) })
	}
	if err == nil { // both cp and the move then read from the page cache
		m.copying, err = copyTime(ctx, filepath.Join(c.dir, "1", "data", "buckets"), filepath.Join(c.dir, "copy"))
	}
	if err == nil {
		m.calm, err = s.latencyDuring(at, func() error { wait(ctx, s.window()); return ctx.Err() })
	}
	if err == nil {
		_, err = process.Ask(at.addr, "ECLUSTER", "DRAIN", strconv.Itoa(lostNode))
	}
	if err == nil { // the planner first waits two seconds for further commands
		err = until("a move has begun", func(state *process.Cluster) bool {
			return slices.ContainsFunc(state.Buckets, func(b process.Bucket) bool { return b.Has(newNode) })
		})
	}
	if err != nil {
		return m, err
	}
	began := time.Now()
	m.moving, err = s.latencyDuring(at, func() error {
		return until("the new node votes in all buckets", func(state *process.Cluster) bool {
			for _, n := range c.nodes {
				now, _ := n.Memory(ownMemory) // 0 where it is unknown
				m.memory = max(m.memory, now)
			}
			return !slices.ContainsFunc(state.Buckets, func(b process.Bucket) bool {
				return !slices.Contains(b.Replicas, process.Replica{Node: newNode, State: "ok"})
			})
		})
	})
	m.took = time.Since(began)
	if err == nil {
		err = until("the new node has reported its size", func(state *process.Cluster) bool {
			return state.Nodes[newNode].Bytes >= state.Nodes[0].Bytes*9/10
		})
	}
	return m, err
}

// hasSpareNode says whether the cluster has noticed the loss of a node, has leaders again, and could use the new node.
func hasSpareNode(state *process.Cluster, lostNode int) bool {
	newNode := lostNode + 1
	return len(state.Nodes) > newNode && state.Nodes[lostNode].State != "up" && state.Nodes[newNode].State == "up" &&
		state.Nodes[newNode].Role != "joining" &&
		!slices.ContainsFunc(state.Buckets, func(b process.Bucket) bool { return b.Leader < 0 || b.Leader == lostNode })
}

// copyTime returns how long it takes to copy a directory and to sync the copy, as the median of three times.
func copyTime(ctx context.Context, from, to string) (time.Duration, error) {
	var times []time.Duration
	for range 3 {
		var began time.Time
		for i, words := range [][]string{{"sync"}, {"cp", "-R", from, to}, {"sync"}} {
			if i == 1 {
				began = time.Now()
			}
			if err := runProgram(ctx, words...); err != nil {
				return 0, err
			}
		}
		times = append(times, time.Since(began))
		if err := os.RemoveAll(to); err != nil {
			return 0, err
		}
	}
	slices.Sort(times)
	return times[1], runProgram(ctx, "sync")
}

func runProgram(ctx context.Context, words ...string) error {
	if out, err := exec.CommandContext(ctx, words[0], words[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", words[0], err, out)
	}
	return nil
}

// latencyDuring measures appends at a node until something is done.
func (s *scaling) latencyDuring(at *server, do func() error) (*histogram, error) {
	l := s.appendLoad(moveConns, 1)
	l.addr, l.resp3 = at.addr, true
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var workers []*worker
	var running sync.WaitGroup
	for i := range l.conns {
		w, err := l.dial(i)
		if err != nil {
			return nil, err
		}
		defer w.conn.Close()
		workers = append(workers, w)
		running.Go(func() {
			for ctx.Err() == nil && w.err == nil {
				began := time.Now()
				w.err = w.append(context.Background(), 1)
				w.sample.latency.record(time.Since(began))
				wait(ctx, movePace-time.Since(began))
			}
		})
	}
	err := do()
	cancel()
	running.Wait()
	var total sample
	for _, w := range workers {
		total.add(&w.sample)
		err = errors.Join(err, w.err)
	}
	if err == nil && total.errors > 0 {
		err = fmt.Errorf("%d appends failed, the first: %s", total.errors, total.problem)
	}
	return &total.latency, err
}
