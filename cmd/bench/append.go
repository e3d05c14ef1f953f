package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
)

// appendTable compares durable appends to one server with Redis and PostgreSQL, and many buckets with few.
func (b *bench) appendTable(ctx context.Context) (string, error) {
	buckets := orElse(b.buckets, 4, 64)
	loads := orElse(b.loads, oneClient, manyClients, pipelining)
	rows, err := b.appendRows(ctx, buckets, loads)
	if err != nil {
		return "", err
	}
	if err := b.stopAll(); err != nil {
		return "", err
	}
	if err := b.addPostgres(ctx, rows); err != nil {
		return "", err
	}
	if len(rows[0].before) > 0 {
		fmt.Fprintln(b.stdout, olderAppends(buckets[0], rows))
	}
	return appendGrid(buckets, rows), nil
}

// An appendRow has the samples of one load.
type appendRow struct {
	load            shape
	redis, postgres series
	before          series   // with the first number of buckets
	sierra          []series // for each number of buckets
}

// appendRows measures all servers but PostgreSQL.
func (b *bench) appendRows(ctx context.Context, buckets []int, loads []shape) (rows []appendRow, err error) {
	redis, err := b.startRedis(ctx)
	if err != nil {
		return nil, err
	}
	var before *cluster
	if !slices.Contains(b.rows, "replication") { // that table has the same comparison
		if before, err = b.startBefore(ctx, withBuckets(buckets[0])...); err != nil {
			return nil, err
		}
	}
	clusters := []*cluster{before, redis}
	for _, n := range buckets {
		c, err := b.startNodes(ctx, 1, withBuckets(n)...)
		if err != nil {
			return nil, err
		}
		clusters = append(clusters, c)
	}
	if err := b.warmUp(ctx, clusters...); err != nil {
		return nil, err
	}
	for _, load := range loads {
		all, err := b.appendInTurns(ctx, b.rounds, load, clusters...)
		if err != nil {
			return nil, err
		}
		rows = append(rows, appendRow{load: load, before: all[0], redis: all[1], sierra: all[2:]})
	}
	return rows, nil
}

// addPostgres measures PostgreSQL, if it is there. Its rounds take seconds, so it does not take turns with the others.
func (b *bench) addPostgres(ctx context.Context, rows []appendRow) error {
	pg, err := b.startPostgres(ctx)
	if pg == nil || err != nil {
		return err
	}
	if err := pg.create(ctx, appendsDatabase, streamTable("bytea")); err != nil {
		return err
	}
	for i, row := range rows {
		all, err := alternate(b.slowRounds(), func() (*sample, error) { return pg.appends(ctx, row.load) })
		if err != nil {
			return err
		}
		rows[i].postgres = all[0]
	}
	return nil
}

func appendGrid(buckets []int, rows []appendRow) string {
	heads := []string{"appends a second", "Redis", "PostgreSQL"}
	costHead := "µs: Redis"
	for _, n := range buckets {
		heads = append(heads, fmt.Sprint(n, " buckets"))
		costHead += " / " + strconv.Itoa(n)
	}
	heads = append(heads, fmt.Sprint(buckets[0], " over Redis"))
	for _, n := range buckets[1:] {
		heads = append(heads, fmt.Sprint(n, " over ", buckets[0]))
	}
	g := newGrid(append(heads, costHead)...)
	for _, row := range rows {
		cells := []string{row.load.String(), medians(row.redis.rates()), medians(row.postgres.rates())}
		costs := [][]float64{row.redis.costs()}
		for _, s := range row.sierra {
			cells = append(cells, medians(s.rates()))
			costs = append(costs, s.costs())
		}
		few := row.sierra[0].rates()
		cells = append(cells, spread(ratios(few, row.redis.rates())))
		for _, s := range row.sierra[1:] {
			cells = append(cells, spread(ratios(s.rates(), few)))
		}
		g.add(append(cells, medians(costs...))...)
	}
	return g.String()
}

// olderAppends compares the server with the older one.
func olderAppends(buckets int, rows []appendRow) string {
	g := newGrid(fmt.Sprint("one node, ", buckets, " buckets"), "rate over --before", "processor time over --before")
	for _, row := range rows {
		now := row.sierra[0]
		g.add(row.load.String(), spread(ratios(now.rates(), row.before.rates())),
			spread(ratios(now.costs(), row.before.costs())))
	}
	return g.String()
}
