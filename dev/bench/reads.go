package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"sierradb/core/actor"
)

const (
	scanRow       = "`ESCAN` of 100 events, "
	packedRow     = "`EREAD PACKED` of 100 events, "
	subscriberRow = "one subscriber, `EPSUB * FROM 0`"
	pagesRow      = "the Go client's `Pages`"
	sierraColumn  = "SierraDB"
	overRedis     = "over Redis"
	overPostgres  = "over PostgreSQL"
)

var manyReaders = shape{16, 1, payloadBytes}

// A readServer is a server with commands that read its events.
type readServer struct {
	*cluster            // nil if there is no such server
	scans, packed, gets [][]byte
}

// A readRow says how a row is measured.
type readRow struct {
	label   string
	inRedis bool // Redis can do the same
	measure func(readServer) (*sample, error)
}

// of returns the row's measurement of a server, or nil if it has none.
func (r readRow) of(s readServer) measurement {
	if s.cluster == nil || s.nodes[0].kind == redis && !r.inRedis {
		return nil
	}
	return func() (*sample, error) { return r.measure(s) }
}

// readTable compares the cached reads of one server with those of Redis.
func (b *bench) readTable(ctx context.Context) (_ string, err error) {
	var theirs, ours, before readServer
	if theirs.cluster, err = b.startRedis(ctx, false); err != nil {
		return "", err
	}
	if ours.cluster, err = b.startNodes(ctx, 1); err != nil {
		return "", err
	}
	if before.cluster, err = b.startBefore(ctx); err != nil {
		return "", err
	}
	d := b.streamsOf(shortPage, func(*actor.Rand) string { return payload })
	for _, s := range []*readServer{&theirs, &ours, &before} {
		if err := s.preload(ctx, d); err != nil {
			return "", fmt.Errorf("store what will be read: %w", err)
		}
	}
	g := newGrid("events a second", "Redis", sierraColumn, overRedis)
	older := newGrid("over --before", "time", "processor time")
	for _, row := range b.readRows(ctx) {
		all, err := alternate(b.rounds, row.of(theirs), row.of(ours), row.of(before))
		if err != nil {
			return "", fmt.Errorf("%s: %w", row.label, err)
		}
		rates := all[1].rates()
		g.add(row.label, medians(all[0].rates()), medians(rates), spread(ratios(rates, all[0].rates())))
		older.add(row.label, spread(ratios(all[2].rates(), rates)), spread(ratios(all[1].costs(), all[2].costs())))
	}
	if b.before != "" {
		fmt.Fprintln(b.stdout, older.String())
	}
	return g.String(), nil
}

func (b *bench) readRows(ctx context.Context) (rows []readRow) {
	for _, load := range []shape{oneClient, manyReaders} {
		rows = append(rows, readRow{scanRow + load.String(), true, func(s readServer) (*sample, error) {
			return inEvents(b.choosing(ctx, s.cluster, load, s.scans, shortPage)())
		}})
	}
	for _, load := range []shape{oneClient, manyReaders} {
		rows = append(rows, readRow{packedRow + load.String(), true, func(s readServer) (*sample, error) {
			return inEvents(b.choosing(ctx, s.cluster, load, s.packed, shortPage)())
		}})
	}
	for _, load := range []shape{oneClient, pipelining} {
		rows = append(rows, readRow{"`EGET`, " + load.String(), true, func(s readServer) (*sample, error) {
			items := int64(-1)
			if s.nodes[0].kind == redis {
				items = 1
			}
			return b.choosing(ctx, s.cluster, load, s.gets, items)()
		}})
	}
	return append(rows,
		readRow{subscriberRow, false, func(s readServer) (*sample, error) { return s.nodes[0].catchUp(ctx, b.events) }},
		readRow{pagesRow, false, func(s readServer) (*sample, error) {
			return pageReader{size: longPage}.read(ctx, s.nodes[0], b.events, time.Minute)
		}},
		// These are so few that they don't share the pages of their events.
		readRow{"the first 16 `ESCAN`s after a start", false, func(s readServer) (*sample, error) {
			return inEvents(s.firstReads(ctx, spaced(s.scans, 16), shortPage))
		}},
		readRow{"the first 300 `EGET`s after a start", false, func(s readServer) (*sample, error) {
			return s.firstReads(ctx, spaced(s.gets, 300), -1)
		}})
}

// choosing returns the measurement of the script [choices], or nil without a cluster.
func (b *bench) choosing(ctx context.Context, c *cluster, s shape, commands [][]byte, items int64) measurement {
	return b.loading(ctx, c, s, func() scriptMaker {
		return func(conn int) script { return newChoices(commands, items, conn) }
	})
}

// inEvents makes a sample of scans count their events.
func inEvents(scans *sample, err error) (*sample, error) {
	if err == nil {
		scans.count *= shortPage
	}
	return scans, err
}

// spaced returns n of some commands, at equal distances.
func spaced(commands [][]byte, n int) (some [][]byte) {
	for i := range n {
		some = append(some, commands[i*len(commands)/n])
	}
	return some
}

// preload stores the events, makes the commands, and reads each stream once.
func (s *readServer) preload(ctx context.Context, d dataset) (err error) {
	if s.cluster == nil {
		return nil
	}
	s.scans = d.scans(s.nodes[0].kind)
	s.packed = d.packedReads(s.nodes[0].kind)
	if s.gets, err = d.store(ctx, s.nodes[0]); err != nil || s.nodes[0].kind == redis {
		return err
	}
	_, err = s.firstReads(ctx, s.scans, int64(d.length))
	return err
}

// firstReads measures some commands after a restart, with all files in the page cache.
func (s readServer) firstReads(ctx context.Context, commands [][]byte, items int64) (*sample, error) {
	if err := s.reopen(ctx); err != nil {
		return nil, err
	}
	for _, path := range s.files() { // a start evicts the segments that it recovers
		f, err := os.Open(path)
		if err == nil {
			_, err = io.Copy(io.Discard, f)
			f.Close()
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) { // index files are merged meanwhile
			return nil, err
		}
	}
	return s.readEach(ctx, commands, items, 1)
}

// reopen restarts the server, which leaves its whole index in files, and waits until it is idle.
func (s readServer) reopen(ctx context.Context) error {
	_, err := s.restart(ctx)
	if err == nil {
		awaitIdle(ctx, s.nodes, 20*time.Millisecond, 2*time.Second)
	}
	return err
}

// files returns the paths of the server's segments and index files.
func (s readServer) files() []string {
	paths, _ := filepath.Glob(filepath.Join(s.nodeDir(0), "data", "buckets", "*", "*.*"))
	return paths
}

// readEach measures one connection that sends each command once, in pipelines of a depth that divides their number.
func (s readServer) readEach(ctx context.Context, commands [][]byte, items int64, depth int) (*sample, error) {
	conn, err := s.nodes[0].connect(ctx)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	w := worker{conn: conn, script: &sequence{choices{commands: commands, items: items}}}
	m := startMeter(s.nodes[0].pid())
	for range len(commands) / depth {
		if err := w.exchange(depth); err != nil {
			return nil, err
		}
	}
	return m.sample(uint64(len(commands))), nil
}
