package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"sierradb/core/event"
	"sierradb/internal/testkit/servertest"
	"sierradb/sim/linear"
)

// What a slow disk costs the clients of the other nodes. Two clusters run side by side and get their appends by turns,
// so that other work on the machine delays both alike. The last node of one has slow syncs, that of the other is
// stopped.

const (
	slowSync = 2 * time.Second
	// slowRatioMax is how many times higher the p99 may be beside the slow node than beside the stopped one.
	slowRatioMax = 2
)

// takeSlowDisk checks --slow-disk, and sets what follows from it.
func (o *options) takeSlowDisk() error {
	switch {
	case o.slowDisk == 0:
		return nil
	case o.slowDisk < time.Second:
		return fmt.Errorf("--slow-disk must be at least 1s, got %s", o.slowDisk)
	case len(o.scale) > 0 || len(o.only) > 0 || len(o.bugs) > 0 || o.recovery > 0:
		return errors.New("--slow-disk takes the place of --scale, --faults, --bugs and --recovery")
	case o.buckets < o.nodes:
		return fmt.Errorf("--slow-disk needs a bucket for each node to lead: raise --buckets to %d", o.nodes)
	}
	o.only = []string{noFaults}
	o.set = append([]string{"append.timeout_ms=10000"}, o.set...) // a short one would hide long waits
	return nil
}

// A trial is one of the two clusters, with the latencies of its appends.
type trial struct {
	*round
	name      string
	latencies []time.Duration // under round.mu
}

// measureSlowDisk prints the latencies in both clusters, and returns true if an append fails or the target is missed.
func (o *options) measureSlowDisk(ctx context.Context) (missed bool, err error) {
	slow, stopped := &trial{name: "slow"}, &trial{name: "stopped"}
	trials := []*trial{slow, stopped}
	last := o.nodes - 1
	for _, t := range trials {
		t.round, err = newRound(ctx, o, max(o.seed, 1), filepath.Join(o.dir, t.name))
		if err != nil {
			return false, err
		}
		defer t.cluster.close()
		if err := t.awaitLeading(ctx, last, true); err != nil {
			return false, err
		}
	}
	delayed := slow.cluster.servers[last]
	if err := delayed.tamper(ctx, fmt.Sprint("delay_enter=", slowSync.Microseconds())); err != nil {
		return false, fmt.Errorf("--slow-disk needs strace: %w", err)
	}
	tracer := delayed.tracer
	if err := stopped.cluster.servers[last].stop(); err != nil {
		return false, err
	}
	err = errors.Join(slow.awaitLeading(ctx, last, false), stopped.awaitLeading(ctx, last, false))
	if err == nil {
		o.appendByTurns(ctx, trials, slow.cluster.others(last))
	} else {
		slow.violate("%v", err)
	}
	if tracer.Ended(0) {
		return false, errors.Join(fmt.Errorf("strace has ended: %s", tracer.LastWords()), slow.cluster.died())
	}
	if ctx.Err() != nil {
		return false, ctx.Err()
	}
	if err == nil {
		o.compare(slow, stopped)
	}
	delayed.release()
	for _, t := range trials {
		if err := t.cluster.died(); err != nil {
			t.violate("%v", err)
		}
		t.end()
	}
	return len(slow.violations)+len(stopped.violations) > 0, errors.Join(slow.report(o.out), stopped.report(o.out))
}

// awaitLeading waits until all buckets have leaders, and a node is among them or is not. It appends meanwhile, since a
// replica finds out by its own syncs that it is slow.
func (r *round) awaitLeading(ctx context.Context, node int, leads bool) error {
	ctx, cancel := context.WithTimeout(ctx, wholeMax)
	defer cancel()
	asked := r.cluster.servers[r.cluster.after(node)]
	for rest(ctx, surveyEvery) {
		var probes sync.WaitGroup
		for b := range r.buckets {
			probes.Go(func() { r.probe(ctx, r.history.start, asked.index, b) })
		}
		probes.Wait()
		state, err := servertest.Survey(asked.client)
		if err != nil {
			return err
		}
		isLeader := func(node int) bool {
			return slices.ContainsFunc(state.Buckets, func(b servertest.Bucket) bool { return b.Leader == node })
		}
		if !isLeader(-1) && isLeader(node) == leads {
			return nil
		}
	}
	return fmt.Errorf("the leadership has not moved to or from node %d within %s\n%s", node, wholeMax,
		servertest.Describe(asked.client))
}

// appendByTurns appends to each bucket through each of some nodes, alternately in each cluster.
func (o *options) appendByTurns(ctx context.Context, trials []*trial, nodes []int) {
	period := time.Duration(float64(len(nodes)*o.buckets) / o.rate * float64(time.Second))
	gap := period / time.Duration(len(nodes)*o.buckets*len(trials))
	first := time.Now()
	var writers sync.WaitGroup
	for bucket := range o.buckets {
		for n, node := range nodes {
			for _, t := range trials {
				c := newClient(t.round, bucket*len(nodes)+n)
				c.node = node
				due := first
				writers.Go(func() { t.write(ctx, c, bucket, due, period) })
				first = first.Add(gap)
			}
		}
	}
	writers.Wait()
}

// write appends to a bucket once in each period. An append that has to wait for the one before it counts from the
// moment at which it was due; otherwise a stall of seconds would show in one latency only.
func (t *trial) write(ctx context.Context, c *client, bucket int, due time.Time, period time.Duration) {
	defer c.disconnect()
	for end := due.Add(t.slowDisk); due.Before(end) && ctx.Err() == nil; due = due.Add(period) {
		began := due
		if wait := time.Until(due); wait > 0 {
			rest(ctx, wait)
			began = time.Now()
		}
		op := attempt(t.history.newAppend(t.keys[bucket], []event.NewEvent{c.event("orders", false)}))
		c.do(op)
		took := time.Since(began)
		t.mu.Lock()
		t.latencies = append(t.latencies, took)
		t.mu.Unlock()
		if op.Outcome != linear.Done {
			t.violate("an append failed beside the %s node: %s", t.name, op)
			return
		}
	}
}

// compare prints the latencies, and notes a violation if the target is missed.
func (o *options) compare(slow, stopped *trial) {
	const row = "%-10s %8v %9v %9v %9v\n"
	fmt.Fprintf(o.out, "appends through the other nodes, after the first failover\n"+row,
		"node", "appends", "median", "p99", "worst")
	for _, t := range []*trial{slow, stopped} {
		show := func(part float64) time.Duration { return quantile(t.latencies, part).Round(10 * time.Microsecond) }
		fmt.Fprintf(o.out, row, t.name, len(t.latencies), show(0.5), show(0.99), show(1))
	}
	ratio := float64(quantile(slow.latencies, 0.99)) / float64(quantile(stopped.latencies, 0.99))
	fmt.Fprintf(o.out, "ratio of the p99: %.2f\n", ratio)
	if ratio > slowRatioMax {
		slow.violate("the p99 is %.2f times that beside the stopped node, more than %d", ratio, slowRatioMax)
	}
}
