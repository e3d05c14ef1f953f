package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"sierradb/commands/resp3"
)

const (
	// scanStreams is the number of streams that are scanned. They take turns in the log.
	scanStreams = 64
	// scanLength is the number of events in each of them. It is above shortPage, so no scan reaches the end.
	scanLength = 128
)

// The labels that the README's table refers to.
const (
	subscriberRow = "one subscriber, `EPSUB * FROM 0`"
	pagesRow      = "the Go client's `Pages`"
	sierraColumn  = "SierraDB"
)

// A readServer is a server with commands that read its events.
type readServer struct {
	*cluster    // nil if there is no such server
	scans, gets [][]byte
}

// readTable compares the reads of one server with those of Redis.
func (b *bench) readTable(ctx context.Context) (string, error) {
	var theirs, ours readServer
	var err error
	if theirs.cluster, err = b.startRedis(ctx); err != nil {
		return "", err
	}
	if ours.cluster, err = b.startNodes(ctx, 1); err != nil {
		return "", err
	}
	for _, s := range []*readServer{&theirs, &ours} {
		if err := s.preload(ctx); err != nil {
			return "", fmt.Errorf("store what will be read: %w", err)
		}
	}
	if err := fill(ctx, ours.nodes, b.events, scatteredAppends()); err != nil {
		return "", err
	}
	awaitIdle(ctx, ours.nodes, 100*time.Millisecond, 2*time.Second)

	g := newGrid("events a second", "Redis", sierraColumn, "over Redis")
	for _, row := range b.readRows(ctx, theirs, ours) {
		all, err := alternate(b.readRounds(), row.redis, row.sierra)
		if err != nil {
			return "", fmt.Errorf("%s: %w", row.label, err)
		}
		g.add(row.label, medians(all[0].rates()), medians(all[1].rates()), spread(ratios(all[1].rates(), all[0].rates())))
	}
	return g.String(), nil
}

// A readRow says how a row is measured. Redis has no measurement where it can't do the same.
type readRow struct {
	label         string
	redis, sierra measurement
}

func (b *bench) readRows(ctx context.Context, theirs, ours readServer) (rows []readRow) {
	for _, load := range []shape{oneClient, {16, 1}} {
		rows = append(rows, readRow{"`ESCAN` of 100 events, " + load.String(),
			inEvents(shortPage, b.choosing(ctx, theirs.cluster, load, theirs.scans, shortPage)),
			inEvents(shortPage, b.choosing(ctx, ours.cluster, load, ours.scans, shortPage))})
	}
	for _, load := range []shape{oneClient, pipelining} {
		rows = append(rows, readRow{"`EGET`, " + load.String(),
			b.choosing(ctx, theirs.cluster, load, theirs.gets, 1), b.choosing(ctx, ours.cluster, load, ours.gets, -1)})
	}
	s := ours.nodes[0]
	events := b.events + scanStreams*scanLength
	return append(rows,
		readRow{label: subscriberRow, sierra: func() (*sample, error) { return s.catchUp(ctx, events) }},
		readRow{label: pagesRow, sierra: func() (*sample, error) {
			return pageReader{size: longPage}.read(ctx, s, events, time.Minute)
		}})
}

// choosing returns the measurement of the script [choices], or nil without a cluster.
func (b *bench) choosing(ctx context.Context, c *cluster, s shape, commands [][]byte, items int64) measurement {
	return b.loading(ctx, c, s, func() scriptMaker {
		return func(conn int) script { return newChoices(commands, items, conn) }
	})
}

// inEvents makes a measurement count events, of which each reply has so many.
func inEvents(each uint64, measure measurement) measurement {
	if measure == nil {
		return nil
	}
	return func() (*sample, error) {
		got, err := measure()
		if err == nil {
			got.count *= each
		}
		return got, err
	}
}

// preload stores the streams that are scanned, and makes the commands.
func (s *readServer) preload(ctx context.Context) error {
	if s.cluster == nil {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c, err := s.nodes[0].connect(ctx)
	if err != nil {
		return err
	}
	isRedis := s.nodes[0].kind == redis
	var streams []string
	var appends []byte // one for each stream
	for i := range scanStreams {
		stream := fmt.Sprint("scanned-", i)
		streams = append(streams, stream)
		scan := "ESCAN"
		if isRedis {
			scan = "XRANGE"
			appends = resp3.AppendCommand(appends, "XADD", stream, "*", "payload", payload)
		} else {
			appends = append(appends, appendTo(stream)...)
		}
		s.scans = append(s.scans, resp3.AppendCommand(nil, scan, stream, "-", "+", "COUNT", strconv.Itoa(shortPage)))
	}
	for range scanLength {
		if err := c.Send(appends); err != nil {
			return err
		}
		for _, stream := range streams {
			v, err := c.Result()
			if err != nil {
				return err
			}
			if isRedis {
				s.gets = append(s.gets, resp3.AppendCommand(nil, "XRANGE", stream, v.Text(), v.Text()))
			} else {
				s.gets = append(s.gets, resp3.AppendCommand(nil, "EGET", field(v, "event_id").Text()))
			}
		}
	}
	return nil
}
