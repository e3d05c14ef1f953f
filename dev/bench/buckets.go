package main

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"sierradb/internal/testkit/servertest"
)

// manyPartitions is the number of partitions of all stores whose buckets are compared.
const manyPartitions = 320

// bucketCosts are the values of --costs. The first four need one node, and the others three.
var bucketCosts = []string{"pages", "positions", "long-pages", "start", "idle", "latency"}

// A bucketComparison is the table of stores that differ only in their number of buckets.
type bucketComparison struct {
	*bench
	counts []int
	grid   *grid
}

// bucketTable measures the costs that may grow with the number of buckets.
func (b *bench) bucketTable(ctx context.Context) (string, error) {
	t := &bucketComparison{bench: b, counts: orElse(b.buckets, 4, 64, manyPartitions)}
	heads := []string{"cost"}
	for _, n := range t.counts {
		heads = append(heads, fmt.Sprint(n, " buckets"))
	}
	for _, n := range t.counts[1:] {
		heads = append(heads, fmt.Sprint(n, " over ", t.counts[0]))
	}
	t.grid = newGrid(heads...)
	if t.wants("pages", "positions", "long-pages", "start") {
		if err := t.oneNode(ctx); err != nil {
			return "", err
		}
	}
	if t.wants("idle", "latency") {
		if err := t.threeNodes(ctx); err != nil {
			return "", err
		}
	}
	return t.grid.String(), nil
}

// wants reports whether any of some costs is selected.
func (t *bucketComparison) wants(costs ...string) bool {
	return slices.ContainsFunc(costs, func(cost string) bool { return slices.Contains(t.costs, cost) })
}

// startStores starts a cluster for each number of buckets, with events all over its buckets.
func (t *bucketComparison) startStores(ctx context.Context, nodes, events int) (clusters []*cluster, err error) {
	for _, n := range t.counts {
		c, err := t.startNodes(ctx, nodes, bucketCount(n), fmt.Sprint("partition.count=", manyPartitions))
		if err == nil && nodes > 1 {
			err = c.awaitBalance(ctx)
		}
		if err == nil {
			err = fill(ctx, c.nodes, events, scatteredAppends())
		}
		if err != nil {
			return nil, fmt.Errorf("%d buckets: %w", n, err)
		}
		clusters = append(clusters, c)
	}
	return clusters, nil
}

// add adds a row with the values of the rounds for each number of buckets.
func (t *bucketComparison) add(label string, values [][]float64) {
	cells := []string{label}
	for _, v := range values {
		cells = append(cells, medians(v))
	}
	for _, v := range values[1:] {
		cells = append(cells, spread(ratios(v, values[0])))
	}
	t.grid.add(cells...)
}

// compare measures the clusters in turns, and adds a row with one value of each sample.
func (t *bucketComparison) compare(
	label string, rounds int, clusters []*cluster, measure func(*cluster) (*sample, error), value func(*sample) float64,
) error {
	var cells []measurement
	for _, c := range clusters {
		cells = append(cells, func() (*sample, error) { return measure(c) })
	}
	all, err := alternate(rounds, cells...)
	if err != nil {
		return fmt.Errorf("%s: %w", label, err)
	}
	var values [][]float64
	for _, s := range all {
		values = append(values, s.each(value))
	}
	t.add(label, values)
	return nil
}

// oneNode measures reads of the whole store, and starts.
func (t *bucketComparison) oneNode(ctx context.Context) error {
	clusters, err := t.startStores(ctx, 1, t.events)
	if err != nil {
		return err
	}
	for _, c := range clusters {
		awaitIdle(ctx, c.nodes, 100*time.Millisecond, 2*time.Second)
	}
	for _, row := range []struct {
		cost, label string
		reader      pageReader
	}{
		{"pages", "a read in pages of 100, µs for an event", pageReader{size: shortPage}},
		{"positions", "the same with a position for each event", pageReader{size: shortPage, positions: true}},
		{"long-pages", "a read in pages of 1,000, without those positions", pageReader{size: longPage}},
	} {
		if !t.wants(row.cost) {
			continue
		}
		read := func(c *cluster) (*sample, error) { return row.reader.read(ctx, c.nodes[0], t.events, 2*t.window()) }
		if err := t.compare(row.label, t.readRounds(), clusters, read, (*sample).cost); err != nil {
			return err
		}
	}
	if t.wants("start") {
		restart := func(c *cluster) (*sample, error) { return c.restart(ctx) }
		took := func(s *sample) float64 { return inMillis(s.elapsed) }
		if err := t.compare("a start, ms", t.slowRounds(), clusters, restart, took); err != nil {
			return err
		}
	}
	return t.stopAll()
}

// restart stops a single server, and measures its next start until it has answered a read of all buckets.
func (c *cluster) restart(ctx context.Context) (*sample, error) {
	if err := c.nodes[0].stop(); err != nil {
		return nil, err
	}
	c.nodes = nil
	began := time.Now()
	if err := c.start(0); err != nil {
		return nil, err
	}
	_, err := c.nodes[0].ready(ctx, startMax, func() error {
		_, err := servertest.Ask(c.nodes[0].addr, "EPREAD", "*", "FROM", "0", "COUNT", "1")
		return err
	})
	return &sample{elapsed: time.Since(began)}, err
}

// threeNodes measures idle clusters, and the latency of a subscriber.
func (t *bucketComparison) threeNodes(ctx context.Context) error {
	// A bucket that has been used may cost more than one that never was.
	clusters, err := t.startStores(ctx, 3, 8*slices.Max(t.counts))
	if err != nil {
		return err
	}
	if t.wants("idle") {
		t.idle(ctx, clusters)
	}
	if !t.wants("latency") {
		return ctx.Err()
	}
	deliver := func(c *cluster) (*sample, error) { return t.deliveries(ctx, c.nodes[0], c.nodes[1]) }
	latency := func(s *sample) float64 { return inMillis(s.latency.quantile(0.5)) }
	return t.compare("three nodes: from an append to a subscriber, ms", t.rounds, clusters, deliver, latency)
}

// idle adds the processor time and the memory of clusters that have had no client for a while. It measures all of them
// at once and in one piece, since the median of short rounds would leave out what a node does every few seconds.
func (t *bucketComparison) idle(ctx context.Context, clusters []*cluster) {
	span := time.Duration(t.rounds) * t.window()
	wait(ctx, 2*span)
	var meters []meter
	for _, c := range clusters {
		meters = append(meters, startMeter(pids(c.nodes)...))
	}
	wait(ctx, span)
	var shares, memory [][]float64
	for i, c := range clusters {
		used := meters[i].sample(0)
		shares = append(shares, []float64{100 * perUnit(used.cpu, micros(used.elapsed))})
		memory = append(memory, []float64{c.meanMemory() / (1 << 20)})
	}
	t.add("three idle nodes, % of a core", shares)
	t.add("memory of one of them, MiB", memory)
}

// meanMemory returns the bytes that a node has without mapped files, or NaN if that is unknown.
func (c *cluster) meanMemory() float64 {
	var sum int64
	for _, n := range c.nodes {
		bytes, err := n.Memory(ownMemory)
		if err != nil {
			return math.NaN()
		}
		sum += bytes
	}
	return float64(sum) / float64(len(c.nodes))
}
