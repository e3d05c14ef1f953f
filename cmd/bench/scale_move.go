package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"sierradb/cmd/process"
)

const (
	// eventBytes is about what an event of [appends] takes in a log.
	eventBytes = 340
	// moveConns append at the leader while a copy moves, each once in movePace: they should feel the move, and not
	// compete with it.
	moveConns, movePace = 4, 10 * time.Millisecond
)

// move measures how the copy of a follower moves to an empty node, and how long appends take before and meanwhile.
func (s *scaling) move(ctx context.Context) (string, error) {
	c, err := s.found(ctx, s.binary, 1, 0, 1)
	defer c.stop()
	if err == nil {
		err = c.nodes[0].fill(ctx, int(s.moveBytes/eventBytes)+1)
	}
	if err == nil {
		err = c.join(ctx, 3)
	}
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, settleMax)
	defer cancel()
	state, err := c.await(ctx, c.nodes[0], func(state *process.Cluster) error { return state.AtRest(len(c.nodes)) })
	if err != nil {
		return "", err
	}
	b := &state.Buckets[0]
	leader, from, to := c.nodes[b.Leader], 0, 0
	for i := range c.nodes {
		if !b.Has(i) {
			to = i
		} else if i != b.Leader {
			from = i
		}
	}
	calm, err := s.latencyDuring(leader, func() error { wait(ctx, s.window()); return ctx.Err() })
	if err != nil {
		return "", err
	}
	if _, err := process.Ask(leader.addr, "ECLUSTER", "DRAIN", strconv.Itoa(from)); err != nil {
		return "", fmt.Errorf("drain node %d: %w", from, err)
	}
	if _, err := c.await(ctx, leader, func(state *process.Cluster) error {
		if !state.Buckets[0].Has(to) {
			return errors.New("no move has begun")
		}
		return nil
	}); err != nil {
		return "", err
	}
	began, before := time.Now(), c.cpuTimes()
	moving, err := s.latencyDuring(leader, func() (err error) {
		state, err = c.await(ctx, leader, func(state *process.Cluster) error { return state.AtRest(len(c.nodes)) })
		return err
	})
	took, used := time.Since(began), c.cpuSince(before)
	if err != nil {
		return "", err
	}
	copying, err := copyTime(ctx, filepath.Join(c.dir, fmt.Sprint(to)), filepath.Join(c.dir, "copy"))
	if err != nil {
		return "", err
	}
	var text strings.Builder
	followers := -used[b.Leader] - used[to]
	for _, t := range used {
		followers += t
	}
	mib := float64(state.Nodes[to].Bytes) / (1 << 20)
	fmt.Fprintf(&text, "A replica of %.0f MiB moves in %.1f s, which is %.0f MiB a second, or %.2f of the rate of "+
		"`cp` and `sync`. It takes %.1f s of processor time on the two followers, %.1f s on the leader and %.1f s on the "+
		"node that gets it. Appends of %d connections, each once in %s:\n\n"+
		"| | appends | median ms | 99 of 100 | worst |\n| --- | --- | --- | --- | --- |\n",
		mib, took.Seconds(), mib/took.Seconds(), copying.Seconds()/took.Seconds(), followers.Seconds(),
		used[b.Leader].Seconds(), used[to].Seconds(), moveConns, movePace)
	for i, h := range []*histogram{calm, moving} {
		fmt.Fprintf(&text, "| %s | %s | %.1f | %.1f | %.1f |\n", []string{"before", "during the move"}[i],
			thousands(float64(h.n)), inMillis(h.quantile(0.5)), inMillis(h.quantile(0.99)), inMillis(h.max))
	}
	return text.String(), nil
}

// copyTime returns how long it takes to copy a directory and to sync the copy.
func copyTime(ctx context.Context, from, to string) (time.Duration, error) {
	var began time.Time
	for i, words := range [][]string{{"sync"}, {"cp", "-R", from, to}, {"sync"}} {
		if i == 1 {
			began = time.Now()
		}
		if out, err := exec.CommandContext(ctx, words[0], words[1:]...).CombinedOutput(); err != nil {
			return 0, fmt.Errorf("%s: %w: %s", words[0], err, out)
		}
	}
	return time.Since(began), nil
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
