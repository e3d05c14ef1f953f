package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"
)

const (
	volumeRows   = "volume"
	largePayload = 4 << 10
	// volumeWindow is the least length of a sample. A shorter one would often miss the drain of the journal.
	volumeWindow = time.Second
)

var volumeLoads = []shape{oneClient, {8, 1, payloadBytes}, manyClients, {64, 1, largePayload}, pipelining}

// A volumeServer is a single server with a network volume of its own.
type volumeServer struct {
	*cluster // nil if there is no such server
	disks    slowDisks
}

// A volumeRow has the samples of one load and one count of buckets.
type volumeRow struct {
	load                            shape
	buckets                         int
	sierra, before, redis, postgres series
}

// volumeTable compares durable appends on a network volume with Redis and PostgreSQL.
func (b *bench) volumeTable(ctx context.Context) (string, error) {
	if b.redis != "" {
		b.beside = append(b.beside, redisVersion(b.redis))
	}
	if b.postgres != "" {
		b.beside = append(b.beside, postgresVersion(b.postgres))
	}
	return b.isolated(ctx, func(ctx context.Context) (string, error) {
		rows, err := b.measureVolumes(ctx)
		if err = errors.Join(err, b.stopAll()); err != nil {
			return "", err
		}
		if err := b.addPostgresOnVolume(ctx, rows); err != nil {
			return "", err
		}
		if b.before != "" {
			fmt.Fprintln(b.stderr, olderOnVolume(rows)) // the output of this process goes into the manual
		}
		return volumeGrid(rows), nil
	})
}

// measureVolumes lets all servers but PostgreSQL take turns.
func (b *bench) measureVolumes(ctx context.Context) (rows []volumeRow, _ error) {
	theirs, err := b.startOnVolume(ctx, b.redis, redis)
	if err != nil {
		return nil, err
	}
	servers := []volumeServer{theirs}
	counts := orElse(b.buckets, 4, 32)
	for _, buckets := range counts {
		for _, binary := range []string{b.binary, b.before} {
			s, err := b.startOnVolume(ctx, binary, sierra, withBuckets(buckets)...)
			if err != nil {
				return nil, err
			}
			servers = append(servers, s)
		}
	}
	for _, load := range orElse(b.loads, volumeLoads...) {
		var cells []measurement
		for _, s := range servers {
			cells = append(cells, b.appendingOn(ctx, s, load))
		}
		all, err := alternate(b.readRounds(), cells...)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", load, err)
		}
		for i, buckets := range counts {
			rows = append(rows, volumeRow{load: load, buckets: buckets, redis: all[0], sierra: all[1+2*i], before: all[2+2*i]})
		}
	}
	return rows, nil
}

// startOnVolume starts a server unless binary is "", and slows its disk down once the server has made its files.
func (b *bench) startOnVolume(ctx context.Context, binary string, k kind, settings ...string) (volumeServer, error) {
	if binary == "" {
		return volumeServer{}, nil
	}
	c := b.newCluster(binary, settings...)
	disks, err := b.mountUnder(ctx, c, 1, networkVolume)
	if err != nil {
		return volumeServer{}, err
	}
	if k == redis {
		err = c.startRedis(ctx, false)
	} else {
		err = c.startSingle(ctx)
	}
	if err != nil {
		return volumeServer{}, err
	}
	return volumeServer{c, disks}, errors.Join(b.warmUp(ctx, c), disks.slowDown())
}

// appendingOn returns the measurement of appends, or nil without a server. It counts what the volume writes.
func (b *bench) appendingOn(ctx context.Context, s volumeServer, shape shape) measurement {
	if s.cluster == nil {
		return nil
	}
	return func() (*sample, error) {
		l := load{nodes: s.nodes, shape: shape, window: max(b.window(), volumeWindow), script: b.newAppends(s.cluster, shape)}
		before := s.disks.written()
		got, err := l.run(ctx)
		if err != nil {
			return nil, err
		}
		awaitIdle(ctx, s.nodes, 20*time.Millisecond, time.Second)
		appends := float64(got.count) + float64(shape.conns*shape.depth) // each connection warms up with one batch
		got.written = (s.disks.written() - before) / appends
		return got, nil
	}
}

// addPostgresOnVolume measures PostgreSQL after the others, since it goes on with its appends in the background.
func (b *bench) addPostgresOnVolume(ctx context.Context, rows []volumeRow) error {
	if b.postgres == "" {
		return nil
	}
	pg, disks, err := b.startPostgresOn(ctx, networkVolume)
	if err != nil {
		return err
	}
	// A server that has run for a while recycles the files of its log, and no longer has to fill new ones with zeros.
	const recycled = `ALTER SYSTEM SET min_wal_size = '1GB';
SELECT pg_reload_conf();
DO $$ BEGIN FOR i IN 1..48 LOOP PERFORM txid_current(), pg_switch_wal(); COMMIT; END LOOP; END $$;
CHECKPOINT;`
	if err := errors.Join(pg.create(ctx, appendsDatabase, streamTable("bytea")+recycled), disks.slowDown()); err != nil {
		return err
	}
	measured := make(map[shape]series)
	for i, row := range rows {
		if measured[row.load] == nil {
			all, err := alternate(b.readRounds(), func() (*sample, error) { return pg.appends(ctx, row.load) })
			if err != nil {
				return err
			}
			measured[row.load] = all[0]
		}
		rows[i].postgres = measured[row.load]
	}
	return nil
}

// amplifications returns the bytes that the volume has written for one byte of payload.
func (r volumeRow) amplifications(of series) []float64 {
	return of.each(func(s *sample) float64 { return s.written / float64(r.load.payload) })
}

func volumeGrid(rows []volumeRow) string {
	g := newGrid("appends a second", "buckets", sierraColumn, overRedis, overPostgres,
		"99th percentile, ms: SierraDB / Redis / PostgreSQL", "bytes written for one of payload")
	for _, r := range rows {
		rates := r.sierra.rates()
		g.add(r.load.String(), strconv.Itoa(r.buckets), medians(rates), spread(ratios(rates, r.redis.rates())),
			figure(median(rates)/median(r.postgres.rates())),
			medians(r.sierra.tails(), r.redis.tails(), r.postgres.tails()), medians(r.amplifications(r.sierra)))
	}
	return g.String()
}

// olderOnVolume compares the server with the older one.
func olderOnVolume(rows []volumeRow) string {
	g := newGrid("over --before", "buckets", "rate", "processor time", "its 99th percentile", "its bytes written")
	for _, r := range rows {
		g.add(r.load.String(), strconv.Itoa(r.buckets), spread(ratios(r.sierra.rates(), r.before.rates())),
			spread(ratios(r.sierra.costs(), r.before.costs())), medians(r.before.tails()), medians(r.amplifications(r.before)))
	}
	return g.String()
}
