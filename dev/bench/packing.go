package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/index"
	"sierradb/internal/testkit/servertest"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

const (
	// packStreamEvents is the length of each stream.
	packStreamEvents = 20
	// packWaitMax is how long a server may take to compress its segments.
	packWaitMax = 10 * time.Minute
)

func packStream(n int) string { return "order-" + strconv.Itoa(n) }

// A payloadMaker returns a random payload.
type payloadMaker func(*actor.Rand) string

// reading returns a JSON event of about 230 bytes, with many constant fields.
func reading(r *actor.Rand) string {
	return fmt.Sprintf(`{"correlation_id":"%016x%016x","customer":{"id":%d,"country":"DE","segment":"retail"},`+
		`"items":[{"sku":"SKU-%06d","quantity":%d,"price":%d.%02d}],"currency":"EUR","channel":"web",`+
		`"note":"leave at the front desk","version":3}`,
		r.Uint64(), r.Uint64(), r.Intn(1e6), r.Intn(1e6), 1+r.Intn(9), r.Intn(500), r.Intn(100))
}

// packDataset returns the events of --pack-streams.
func (o *options) packDataset(payload payloadMaker) dataset {
	return dataset{streams: o.packStreams, length: packStreamEvents, payload: payload}
}

// packTable compares a store whose segments are all compressed with a plain one and with PostgreSQL.
func (b *bench) packTable(ctx context.Context) (_ string, err error) {
	var servers [2]*server // plain, and packed
	var dir string
	for i, after := range []string{"-1", "0"} {
		dir = b.newDir()
		settings := []string{bucketCount(1), "segment.size_bytes=16MiB", "pack.after_segments=" + after}
		if servers[i], err = startSierra(ctx, b.binary, dir, slices.Concat(settings, b.settings)); err != nil {
			return "", err
		}
		defer func() { err = errors.Join(err, servers[i].discard()) }()
		if _, err := b.packDataset(reading).store(ctx, servers[i]); err != nil {
			return "", err
		}
	}
	bucketDir := filepath.Join(dir, "data", "buckets", "00000")
	if err := packAll(ctx, servers[1].addr, bucketDir); err != nil {
		return "", err
	}
	var costs [2][]float64
	for range b.rounds {
		for i, s := range servers {
			s.awaitIdle(ctx)
			cost, err := b.streamCost(ctx, s)
			if err != nil {
				return "", err
			}
			costs[i] = append(costs[i], cost)
		}
	}
	if err := servers[1].stop(); err != nil { // it writes the index entries that it has only in memory
		return "", err
	}
	size, _, err := packedSize(bucketDir)
	if err != nil {
		return "", err
	}
	events := float64(b.packStreams * packStreamEvents)
	var text strings.Builder
	fmt.Fprintf(&text, "%s events:\n\n| what | packed | compared with | ratio |\n"+
		"| --- | ---: | ---: | ---: |\n", thousands(events))
	fmt.Fprintf(&text, "| processor time to read a stream of %d events | %.0f µs | plain: %.0f µs | %.1f |\n",
		packStreamEvents, median(costs[1]), median(costs[0]), median(costs[1])/median(costs[0]))
	if b.postgres == "" {
		return text.String(), nil
	}
	theirs, err := b.postgresSize(ctx)
	fmt.Fprintf(&text, "| disk for each event, with indexes | %.0f bytes | PostgreSQL: %.0f bytes | %.2f |\n",
		float64(size)/events, theirs/events, float64(size)/theirs)
	return text.String(), err
}

// packAll waits until all events are in compressed segments. The last segment is not full, so an erasure has it
// compacted.
func packAll(ctx context.Context, addr, bucketDir string) error {
	c, err := greet(addr)
	if err != nil {
		return err
	}
	defer c.Close()
	v, _, err := ask(c, resp3.AppendCommand(nil, "EAPPEND", "erased", "Recorded", "PAYLOAD", "{}"))
	if err == nil {
		v, _, err = ask(c, resp3.AppendCommand(nil, "EERASE", field(v, "event_id").Text()))
	}
	if err != nil {
		return err
	}
	question := resp3.AppendCommand(nil, "EDELETED", field(v, "position").Text(), "NOW")
	for end := time.Now().Add(packWaitMax); time.Now().Before(end) && ctx.Err() == nil; {
		if v, _, err = ask(c, question); err != nil {
			return err
		}
		done, _ := field(v, "done").Bool()
		if _, plain, err := packedSize(bucketDir); err != nil || done && plain <= 1 {
			return err
		}
		time.Sleep(100 * time.Millisecond)
	}
	return errors.Join(ctx.Err(), fmt.Errorf("the segments are not compressed after %s", packWaitMax))
}

// packedSize returns the bytes of a bucket's packed segments and index files, and how many segments are plain.
func packedSize(bucketDir string) (size int64, plain int, err error) {
	disk, err := vfs.OpenOS(bucketDir)
	if err != nil {
		return 0, 0, err
	}
	names, err := disk.List(".")
	if err != nil {
		return 0, 0, err
	}
	for _, name := range names {
		isSegment := filepath.Ext(name) == ".seg"
		if !isSegment && filepath.Ext(name) != index.Ext {
			continue
		}
		f, err := packed.Open(disk, name, vfs.Read)
		if errors.Is(err, vfs.ErrNotExist) { // index files are merged meanwhile
			continue
		} else if err != nil {
			return 0, 0, err
		}
		var stored int64
		if p, ok := f.(*packed.File); ok {
			stored = p.Stored()
		} else if isSegment {
			plain++
		} else {
			stored, err = f.Size()
		}
		if err := errors.Join(err, f.Close()); err != nil {
			return 0, 0, err
		}
		size += stored
	}
	return size, plain, nil
}

// streamCost returns the microseconds of processor time that a server takes to read a random stream. The reads are
// pipelined, so that waking the server counts little.
func (b *bench) streamCost(ctx context.Context, s *server) (float64, error) {
	const depth = 50
	c, err := greet(s.addr)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	chance, reads := actor.NewRand(uint64(b.newRun())), 0
	before := cpuTime(s.pid())
	for began := time.Now(); time.Since(began) < b.window(); reads += depth {
		for range depth {
			c.Add("ESCAN", packStream(chance.Intn(b.packStreams)), "-", "+")
		}
		if err := errors.Join(c.Flush(), ctx.Err(), expectStreams(c, depth)); err != nil {
			return 0, err
		}
	}
	return perUnit(cpuBetween(before, cpuTime(s.pid())), float64(reads)), nil
}

// expectStreams reads n replies, each of which must have a whole stream.
func expectStreams(c *servertest.Conn, n int) error {
	for range n {
		v, err := c.Result()
		if err != nil {
			return err
		}
		if got := len(field(v, "events").Elems); got != packStreamEvents {
			return fmt.Errorf("a stream has %d events, expected %d", got, packStreamEvents)
		}
	}
	return nil
}

// postgresSize returns the bytes of a table with the same events and of its indexes, without the write-ahead log.
func (b *bench) postgresSize(ctx context.Context) (size float64, err error) {
	pg, err := b.startPostgres(ctx)
	if err != nil {
		return 0, err
	}
	out, err := pg.sql(ctx, "postgres", b.packDataset(reading).sql("jsonb")+"SELECT pg_total_relation_size('events');")
	if err != nil {
		return 0, err
	}
	return strconv.ParseFloat(out, 64)
}
