package main

import (
	"context"
	"fmt"
	"strconv"
)

// A replicationRow has the samples of one load with one number of buckets.
type replicationRow struct {
	load       shape
	buckets    int
	one, three series
	before     series // one node of the older server
}

// replicationTable compares the same appends on one node and on three.
func (b *bench) replicationTable(ctx context.Context) (string, error) {
	var rows []replicationRow
	loads := orElse(b.loads, oneClient, manyClients, pipelining)
	for _, buckets := range orElse(b.buckets, 4, 32) {
		more, err := b.replicationRows(ctx, buckets, loads)
		if err != nil {
			return "", fmt.Errorf("%d buckets: %w", buckets, err)
		}
		rows = append(rows, more...)
		loads = orElse(b.loads, manyClients) // this load shows best what further buckets cost
	}
	if b.before != "" {
		fmt.Fprintln(b.stdout, olderReplication(rows))
	}
	return replicationGrid(rows), nil
}

func (b *bench) replicationRows(ctx context.Context, buckets int, loads []shape) (rows []replicationRow, err error) {
	three, err := b.startNodes(ctx, 3, withBuckets(buckets)...)
	if err != nil {
		return nil, err
	}
	one, err := b.startNodes(ctx, 1, withBuckets(buckets)...)
	if err != nil {
		return nil, err
	}
	before, err := b.startBefore(ctx, withBuckets(buckets)...)
	if err != nil {
		return nil, err
	}
	if err := three.awaitBalance(ctx); err != nil {
		return nil, err
	}
	if err := b.warmUp(ctx, one, three, before); err != nil {
		return nil, err
	}
	for _, load := range loads {
		all, err := b.appendInTurns(ctx, b.rounds, load, one, three, before)
		if err != nil {
			return nil, err
		}
		rows = append(rows, replicationRow{load: load, buckets: buckets, one: all[0], three: all[1], before: all[2]})
	}
	return rows, b.stopAll()
}

func replicationGrid(rows []replicationRow) string {
	g := newGrid("three nodes", "buckets", "processor time over one node", "µs", "appends a second")
	for _, row := range rows {
		g.add(row.load.String(), strconv.Itoa(row.buckets), spread(ratios(row.three.costs(), row.one.costs())),
			medians(row.three.costs()), medians(row.three.rates()))
	}
	return g.String()
}

// olderReplication compares one node and three with one node of the older server.
func olderReplication(rows []replicationRow) string {
	g := newGrid("over one node of --before", "buckets", "processor time of three", "of one", "rate of three", "of one")
	for _, row := range rows {
		costs := row.before.costs()
		rates := row.before.rates()
		g.add(row.load.String(), strconv.Itoa(row.buckets),
			spread(ratios(row.three.costs(), costs)), spread(ratios(row.one.costs(), costs)),
			spread(ratios(row.three.rates(), rates)), spread(ratios(row.one.rates(), rates)))
	}
	return g.String()
}
