package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// An appendRow has the samples of one load in one setup.
type appendRow struct {
	load                    shape
	setup                   setup
	sierra, redis, postgres series
	before                  series // the older server in the same setup
}

// appendTable compares durable appends to one server with Redis and PostgreSQL, in several setups.
func (b *bench) appendTable(ctx context.Context) (string, error) {
	loads := orElse(b.loads, oneClient, manyClients, pipelining)
	inTurns := slices.DeleteFunc(b.selectedSetups(), func(s setup) bool { return s.isSustained })
	rows, err := b.appendRows(ctx, inTurns, loads)
	if err = errors.Join(err, b.stopAll()); err != nil {
		return "", err
	}
	if b.before != "" {
		fmt.Fprintln(b.stdout, olderAppends(rows))
	}
	for _, s := range b.selectedSetups() {
		if !s.isSustained {
			continue
		}
		more, err := b.sustainedRows(ctx, s, loads)
		if err != nil {
			return "", fmt.Errorf("%s: %w", s.label, err)
		}
		rows = append(rows, more...)
	}
	return appendGrid(rows), nil
}

// appendRows lets all servers take turns. The rows are ordered by their setup, and those of the first have PostgreSQL.
func (b *bench) appendRows(ctx context.Context, setups []setup, loads []shape) ([]appendRow, error) {
	var clusters []*cluster
	redisAt := make(map[bool]int)        // in clusters, with TLS and without
	sierraAt := make([]int, len(setups)) // the older server follows
	for i, s := range setups {
		if _, ok := redisAt[s.isSecure]; !ok {
			c, err := b.startRedis(ctx, s.isSecure)
			if err != nil {
				return nil, err
			}
			redisAt[s.isSecure] = len(clusters)
			clusters = append(clusters, c)
		}
		sierraAt[i] = len(clusters)
		for _, binary := range []string{b.binary, b.before} {
			c, err := b.startSetup(ctx, binary, s)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", s.label, err)
			}
			clusters = append(clusters, c)
		}
	}
	if err := b.warmUp(ctx, clusters...); err != nil {
		return nil, err
	}
	pg, err := b.startPostgresFor(ctx, setups)
	if err != nil {
		return nil, err
	}
	rows := make([][]appendRow, len(setups))
	for _, load := range loads {
		var cells []measurement
		for _, c := range clusters {
			cells = append(cells, b.appending(ctx, c, load))
		}
		all, err := alternate(b.rounds, append(cells, pg.appending(ctx, load))...)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", load, err)
		}
		for i, s := range setups {
			at := sierraAt[i]
			row := appendRow{load: load, setup: s, sierra: all[at], before: all[at+1], redis: all[redisAt[s.isSecure]]}
			if i == 0 {
				row.postgres = all[len(clusters)]
			}
			rows[i] = append(rows[i], row)
		}
	}
	return slices.Concat(rows...), nil
}

// sustainedRows runs each load for two intervals of the archive, and measures the second.
func (b *bench) sustainedRows(ctx context.Context, s setup, loads []shape) (rows []appendRow, _ error) {
	c, err := b.startSetup(ctx, b.binary, s)
	if err != nil {
		return nil, err
	}
	for _, shape := range loads {
		l := load{nodes: c.nodes, shape: shape, warm: b.archiveInterval, window: b.archiveInterval}
		l.script = b.newAppends(c, shape)
		got, err := l.run(ctx)
		if err != nil {
			return nil, err
		}
		rows = append(rows, appendRow{load: shape, setup: s, sierra: series{got}})
	}
	return rows, b.stopAll()
}

// startPostgresFor starts PostgreSQL with the table for appends. It returns nil if there is no PostgreSQL, or if the
// first setup has TLS.
func (b *bench) startPostgresFor(ctx context.Context, setups []setup) (*postgres, error) {
	if len(setups) == 0 || setups[0].isSecure {
		return nil, nil
	}
	pg, err := b.startPostgres(ctx)
	if pg == nil || err != nil {
		return nil, err
	}
	// A vacuum would run during the turns of the other servers.
	return pg, pg.create(ctx, appendsDatabase, streamTable("bytea")+"ALTER TABLE events SET (autovacuum_enabled = off);")
}

// appending returns the measurement of appends, or nil without a server.
func (p *postgres) appending(ctx context.Context, s shape) measurement {
	if p == nil {
		return nil
	}
	return func() (*sample, error) {
		got, err := p.appends(ctx, s)
		if err == nil {
			_, err = p.sql(ctx, appendsDatabase, "CHECKPOINT") // which would otherwise slow the turn of another server
		}
		return got, err
	}
}

func appendGrid(rows []appendRow) string {
	g := newGrid("appends a second", "setup", sierraColumn, overRedis, overPostgres, "µs: SierraDB / Redis")
	for _, row := range rows {
		rates := row.sierra.rates()
		g.add(row.load.String(), row.setup.label, medians(rates), spread(ratios(rates, row.redis.rates())),
			spread(ratios(rates, row.postgres.rates())), medians(row.sierra.costs(), row.redis.costs()))
	}
	return g.String()
}

// olderAppends compares the server with the older one.
func olderAppends(rows []appendRow) string {
	g := newGrid("over --before", "setup", "rate", "processor time")
	for _, row := range rows {
		g.add(row.load.String(), row.setup.label, spread(ratios(row.sierra.rates(), row.before.rates())),
			spread(ratios(row.sierra.costs(), row.before.costs())))
	}
	return g.String()
}
