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
	"sync/atomic"
	"time"

	"sierradb/internal/testkit/servertest"
)

const (
	// eventBytes is about what an event of [appends] takes in a log.
	eventBytes = 340
	// moveConns append while replicas move, each once in movePace: they should feel the move, and not compete with it.
	moveConns, movePace = 4, 10 * time.Millisecond
	// moveMemory is far less than a store, so that a transfer which held its files in memory would show.
	moveMemory = "256MiB"
	// moveMax is how long the replicas may take to get to their places.
	moveMax = 20 * time.Minute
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

// moveRows are the figures of a replacement.
var moveRows = []struct {
	title string
	of    func(moved) float64
}{
	{"MiB a second", func(m moved) float64 { return float64(m.bytes) / (1 << 20) / m.took.Seconds() }},
	{"rate over that of `cp` and `sync`", func(m moved) float64 { return m.copying.Seconds() / m.took.Seconds() }},
	{"p99 of appends meanwhile, ms", func(m moved) float64 { return inMillis(m.moving.quantile(0.99)) }},
	{"over that at rest", func(m moved) float64 {
		return float64(m.moving.quantile(0.99)) / float64(m.calm.quantile(0.99))
	}},
	{"slowest append, ms", func(m moved) float64 { return inMillis(m.moving.max) }},
	{"most memory of a node, MiB", func(m moved) float64 { return float64(m.memory) / (1 << 20) }},
}

// moveTable measures how a new node gets the replicas of a lost one, and how long appends take before and meanwhile.
func (b *bench) moveTable(ctx context.Context) (string, error) {
	c := b.newCluster(b.binary, "limits.memory="+moveMemory)
	joining, err := b.growToThree(ctx, c)
	if err != nil {
		return "", err
	}
	values := make([][]float64, len(moveRows))
	for round := range b.rounds {
		m, err := b.replaceNode(ctx, c, survivors+round, joining)
		if err != nil {
			return "", err
		}
		for i, row := range moveRows {
			values[i] = append(values[i], row.of(m))
		}
	}
	g := newGrid("a new node replaces a lost one", "median")
	for i, row := range moveRows {
		g.add(row.title, spread(values[i]))
	}
	return g.String(), nil
}

// growToThree fills the first node of a cluster, and lets two more join. It returns the settings of a node that joins.
func (b *bench) growToThree(ctx context.Context, c *cluster) (joining []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, moveMax)
	defer cancel()
	first, err := servertest.FreeAddresses(1)
	if err != nil {
		return nil, err
	}
	if err := c.startSingle(ctx, "network.cluster_address="+first[0]); err != nil {
		return nil, err
	}
	scripts := func(conn int) script { return newAppends(0, conn, payloadBytes) }
	err = fill(ctx, c.nodes, int(b.moveBytes/eventBytes)+1, scripts)
	if err != nil {
		return nil, err
	}
	joining = []string{"network.cluster_address=127.0.0.1:0", "cluster.join=" + first[0]}
	for index := 1; index <= survivors; index++ { // one by one, so that the cluster gives them these indexes
		if err := c.start(index, joining...); err != nil {
			return nil, err
		}
		if err := c.nodes[index].Await(ctx, c.nodes[index].ping); err != nil {
			return nil, err
		}
	}
	return joining, c.awaitRest(ctx)
}

// replaceNode kills the node that has joined last, and drains it to a new one.
func (b *bench) replaceNode(ctx context.Context, c *cluster, lostNode int, joining []string) (m moved, err error) {
	ctx, cancel := context.WithTimeout(ctx, moveMax)
	defer cancel()
	at, newNode := c.nodes[0], lostNode+1
	c.nodes[survivors].Kill()
	c.nodes = c.nodes[:survivors]
	if err := os.RemoveAll(c.nodeDir(lostNode)); err != nil {
		return m, err
	}
	until := func(what string, is func(*servertest.Cluster) bool) error {
		return c.await(ctx, at, func(state *servertest.Cluster) error {
			if !is(state) {
				return errors.New("expected that " + what)
			}
			m.bytes = state.Nodes[len(state.Nodes)-1].Bytes
			return nil
		})
	}
	if err = c.start(newNode, joining...); err == nil {
		err = until("the new node has joined", func(state *servertest.Cluster) bool { return hasSpareNode(state, lostNode) })
	}
	if err == nil { // both cp and the move then read from the page cache
		m.copying, err = copyTime(ctx, filepath.Join(c.nodeDir(1), "data", "buckets"), filepath.Join(c.dir, "copy"))
	}
	if err == nil {
		m.calm, err = b.latencyDuring(ctx, at, func() error { wait(ctx, b.window()); return ctx.Err() })
	}
	if err == nil {
		_, err = servertest.Ask(at.addr, "ECLUSTER", "DRAIN", strconv.Itoa(lostNode))
	}
	if err == nil { // the planner first waits two seconds for further commands
		err = until("a move has begun", func(state *servertest.Cluster) bool {
			return slices.ContainsFunc(state.Buckets, func(b servertest.Bucket) bool { return b.Has(newNode) })
		})
	}
	if err != nil {
		return m, err
	}
	began := time.Now()
	m.moving, err = b.latencyDuring(ctx, at, func() error {
		return until("the new node votes in all buckets", func(state *servertest.Cluster) bool {
			for _, n := range c.nodes {
				now, _ := n.Memory(ownMemory) // 0 where it is unknown
				m.memory = max(m.memory, now)
			}
			return !slices.ContainsFunc(state.Buckets, func(b servertest.Bucket) bool {
				return !slices.Contains(b.Replicas, servertest.Replica{Node: newNode, State: "ok"})
			})
		})
	})
	m.took = time.Since(began)
	if err == nil {
		err = until("the new node has reported its size", func(state *servertest.Cluster) bool {
			return state.Nodes[newNode].Bytes >= state.Nodes[0].Bytes*9/10
		})
	}
	return m, err
}

// hasSpareNode says whether the cluster has noticed the loss of a node, has leaders again, and could use the new node.
func hasSpareNode(state *servertest.Cluster, lostNode int) bool {
	newNode := lostNode + 1
	return len(state.Nodes) > newNode && state.Nodes[lostNode].State != "up" && state.Nodes[newNode].State == "up" &&
		state.Nodes[newNode].Role != "joining" &&
		!slices.ContainsFunc(state.Buckets, func(b servertest.Bucket) bool { return b.Leader < 0 || b.Leader == lostNode })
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
func (b *bench) latencyDuring(ctx context.Context, at *server, do func() error) (*histogram, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	run := b.newRun()
	l := load{nodes: []*server{at}, shape: shape{moveConns, 1, payloadBytes}}
	l.script = func(conn int) script { return newAppends(run, conn, payloadBytes) }
	workers, err := l.connect(ctx)
	if err != nil {
		return nil, err
	}
	var isDone atomic.Bool
	result := make(chan error, 1)
	go func() {
		result <- do()
		isDone.Store(true)
	}()
	latencies := make([]histogram, len(workers))
	err = together(ctx, workers, func(i int, w *worker) error {
		for !isDone.Load() {
			began := time.Now()
			if err := w.exchange(1); err != nil {
				return err
			}
			latencies[i].record(time.Since(began))
			wait(ctx, movePace-time.Since(began))
		}
		return nil
	})
	all := new(histogram)
	for i := range latencies {
		all.merge(&latencies[i])
	}
	return all, errors.Join(err, <-result)
}
