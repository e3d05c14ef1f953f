package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

const (
	coldPipeline = 16
	// warmStreams are read after each start, so that a sample does not include the opening of files. They are the last
	// streams, and the measured ones are of the first half, so the two share no page of events.
	warmStreams = 16
)

// A coldRow is a request whose events are not in the page cache.
type coldRow struct {
	label      string
	isGet      bool // a pipeline of EGETs, in place of a scan
	isRepeated bool // the server has read the same events before they were evicted
}

var coldRows = []coldRow{
	{label: "a stream of 100 events"},
	{label: "the same, read before and evicted since", isRepeated: true},
	{label: "a pipeline of 16 `EGET`s", isGet: true},
}

// coldTable measures reads from a slow disk, beside those of PostgreSQL.
func (b *bench) coldTable(ctx context.Context) (string, error) {
	if b.postgres != "" {
		b.beside = append(b.beside, postgresVersion(b.postgres))
	}
	return b.isolated(ctx, b.coldGrid)
}

func (b *bench) coldGrid(ctx context.Context) (string, error) {
	d := b.streamsOf(shortPage, reading)
	ours, err := b.startCold(ctx, b.binary, d)
	if err != nil {
		return "", err
	}
	before, err := b.startCold(ctx, b.before, d)
	if err != nil {
		return "", err
	}
	theirs, err := b.coldPostgres(ctx, d)
	if err != nil {
		return "", err
	}
	g := newGrid("ms for a request", "PostgreSQL", sierraColumn, overPostgres,
		"pages for an event: PostgreSQL / SierraDB")
	older := newGrid("cold reads", "time over --before", "ms of --before", "its pages for an event")
	for _, row := range coldRows {
		all, err := alternate(b.rounds, theirs, ours.reading(ctx, row), before.reading(ctx, row))
		if err != nil {
			return "", fmt.Errorf("%s: %w", row.label, err)
		}
		times := all[1].millis()
		g.add(row.label, medians(all[0].millis()), medians(times), spread(ratios(times, all[0].millis())),
			medians(all[0].pages(), all[1].pages()))
		older.add(row.label, spread(ratios(times, all[2].millis())), medians(all[2].millis()), medians(all[2].pages()))
		theirs = nil // PostgreSQL has only the first row
	}
	if before != nil {
		fmt.Fprintln(b.stderr, older.String()) // the output of this process goes into the manual
	}
	return g.String(), nil
}

// A coldServer is SierraDB with its events on a slow disk.
type coldServer struct {
	readServer
	disks slowDisks
}

// startCold returns nil if binary is "".
func (b *bench) startCold(ctx context.Context, binary string, d dataset) (s *coldServer, err error) {
	if binary == "" {
		return nil, nil
	}
	s = new(coldServer)
	s.cluster = b.newCluster(binary)
	single := trial{bench: b, nodes: 1}
	if s.disks, err = single.startOnSlowDisks(ctx, s.cluster, slowReads); err != nil {
		return nil, err
	}
	return s, s.preload(ctx, d)
}

// reading returns the measurement of a row, or nil without a server. Each sample reads other events.
func (s *coldServer) reading(ctx context.Context, row coldRow) measurement {
	if s == nil {
		return nil
	}
	round := 0
	return func() (*sample, error) {
		round++
		n := coldStream(round, len(s.scans))
		warm := s.scans[len(s.scans)-warmStreams:]
		request := s.scans[n : n+1]
		items := int64(shortPage)
		if row.isGet {
			warm = spaced(s.gets[:len(s.gets)/2], 256)
			request = spaced(s.gets[len(s.gets)/2+n:], coldPipeline)
			items = -1
		}
		if row.isRepeated {
			warm = slices.Concat(warm, request, request) // the second read uses the mapping
		}
		if err := s.reopen(ctx); err != nil {
			return nil, err
		}
		if _, err := s.readEach(ctx, warm, items, 1); err != nil {
			return nil, err
		}
		return s.disks.readCold(s.nodes[0].pid(), s.files(), func() (*sample, error) {
			got, err := s.readEach(ctx, request, items, len(request))
			if row.isGet {
				return got, err
			}
			return inEvents(got, err)
		})
	}
}

// coldStream returns the number of the stream that a round reads.
func coldStream(round, streams int) int { return streams/4 + round%(streams/4) }

// readCold evicts the files of a process, and takes a sample while the disks are slow.
func (all slowDisks) readCold(pid int, files []string, read measurement) (*sample, error) {
	if err := errors.Join(all.slowDown(), evict(pid, files)); err != nil {
		return nil, err
	}
	before := all.pages()
	got, err := read()
	if err != nil {
		return nil, err
	}
	got.pages = all.pages() - before
	if got.pages < float64(got.count) { // no two of the events share a page
		return nil, fmt.Errorf("the disk has read %g pages for %d events, so some were still cached", got.pages, got.count)
	}
	return got, all.speedUp()
}

// coldPostgres stores the events on a slow disk, and returns the measurement of a stream, or nil without PostgreSQL.
func (b *bench) coldPostgres(ctx context.Context, d dataset) (measurement, error) {
	if b.postgres == "" {
		return nil, nil
	}
	pg, disks, err := b.startPostgresOn(ctx, slowReads)
	if err != nil {
		return nil, err
	}
	// With this setting, PostgreSQL asks for all pages of a stream at once.
	files, err := pg.sql(ctx, "postgres", d.sql("json")+`ALTER SYSTEM SET effective_io_concurrency = 200;
SELECT current_setting('data_directory') || '/' || pg_relation_filepath(oid) FROM pg_class
	WHERE relname LIKE 'events%';`)
	if err != nil {
		return nil, err
	}
	var warm strings.Builder
	for i := range warmStreams {
		warm.WriteString(selectStream(d.stream(d.streams - 1 - i)))
	}
	round := 0
	return func() (*sample, error) {
		round++
		if err := pg.restart(ctx); err != nil { // which empties its own cache
			return nil, err
		}
		if _, err := pg.sql(ctx, "postgres", warm.String()); err != nil {
			return nil, err
		}
		return disks.readCold(pg.Cmd.Process.Pid, strings.Split(files, "\n"), func() (*sample, error) {
			return pg.timeStream(ctx, d, coldStream(round, d.streams))
		})
	}, nil
}
