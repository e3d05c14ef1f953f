package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"sierradb/core/actor"
)

const (
	volumeReaders = 16
	volumeStreams = 128 // that the readers load in a round
	volumeLength  = 64  // of a stream
	volumePause   = 10 * time.Millisecond
)

// volumeBulk is a load whose bytes exceed what a network volume can write.
var volumeBulk = shape{16, 256, largePayload}

// fullVolume measures appends on network volumes that other clients keep busy: by cold reads, and by a bulk load.
func (t *trial) fullVolume(ctx context.Context) error {
	c := t.newCluster(t.binary)
	disks, err := t.startOnSlowDisks(ctx, c, networkVolume)
	if err != nil {
		return err
	}
	if err := t.coldStreams(ctx, c, disks); err != nil {
		return err
	}
	bulk := load{nodes: c.nodes[:1], shape: volumeBulk, window: t.pace(rateSeconds), script: t.newAppends(c, volumeBulk)}
	w := &watch{cluster: c}
	var got *sample
	err = w.appendBeside(ctx, new(tally), volumePause, func() (err error) {
		got, err = bulk.run(ctx)
		return err
	})
	if err == nil {
		t.add("a bulk load of 4,096 bytes, on the volume", thousands(got.rate())+" events/s", w)
	}
	return err
}

// coldStreams compares appends alone, cold reads alone, and both together.
func (t *trial) coldStreams(ctx context.Context, c *cluster, disks slowDisks) error {
	event := string(newPayload(0, largePayload))
	d := dataset{streams: 2 * volumeStreams, length: volumeLength, payload: func(*actor.Rand) string { return event }}
	if _, err := d.store(ctx, c.nodes[0]); err != nil {
		return err
	}
	scans := spaced(d.scans(sierra), volumeStreams) // neighbours share pages
	w := &watch{cluster: c}
	var alone tally
	cool := func() error {
		return errors.Join(disks.speedUp(), evict(c.nodes[0].pid(), readServer{cluster: c}.files()), disks.slowDown())
	}
	readAlone := func() (*sample, error) {
		if err := cool(); err != nil {
			return nil, err
		}
		return loadStreams(ctx, c.nodes[0], scans)
	}
	readBeside := func() (got *sample, err error) {
		if err := cool(); err != nil {
			return nil, err
		}
		err = w.appendBeside(ctx, &alone, volumePause, func() (err error) {
			got, err = loadStreams(ctx, c.nodes[0], scans)
			return err
		})
		return got, err
	}
	all, err := alternate(t.slowRounds(), readAlone, readBeside)
	if err != nil {
		return err
	}
	beside := all[1]
	result := fmt.Sprintf("%s; the readers get %s events/s, %s of their rate alone",
		w.slowdown(&alone), medians(beside.rates()), medians(ratios(beside.rates(), all[0].rates())))
	t.add("16 clients with cold streams, on the volume", result, w)
	return nil
}

// loadStreams lets several clients share some scans, and counts their events.
func loadStreams(ctx context.Context, s *server, scans [][]byte) (*sample, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	l := load{nodes: []*server{s}, shape: shape{conns: volumeReaders}, script: func(int) script { return nil }}
	readers, err := l.connect(ctx)
	if err != nil {
		return nil, err
	}
	var taken atomic.Int64
	m := startMeter()
	err = together(ctx, readers, func(_ int, reader *worker) error {
		for n := int(taken.Add(1)); n <= len(scans); n = int(taken.Add(1)) {
			reader.script = &sequence{choices{commands: scans[n-1 : n], items: volumeLength}}
			if err := reader.exchange(1); err != nil {
				return err
			}
		}
		return nil
	})
	return m.sample(uint64(len(scans) * volumeLength)), err
}
