package backup_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"sierradb/core"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
)

// A history writes a store event by event. Each transaction takes a millisecond, by its commit time and by its tick.
type history struct {
	*storetest.Store
	t       *testing.T
	buckets int
	last    map[string]storetest.Written // by stream
	name    string                       // of the next events
}

func newHistory(t *testing.T, buckets int) *history {
	t.Helper()
	s, err := storetest.New(1, buckets, 8)
	must(t, err)
	t.Cleanup(func() { s.Close() })
	return &history{Store: s, t: t, buckets: buckets, last: make(map[string]storetest.Written), name: "Noted"}
}

// payloadOf is so long that a dozen events fill a segment.
func payloadOf(stream string, version event.Version) []byte {
	return fmt.Appendf(nil, "<%s/%d>%300s", stream, version, "")
}

// append appends n events to a stream, and returns the last one.
func (h *history) append(stream string, n int, tags ...string) storetest.Written {
	h.t.Helper()
	for range n {
		ev := event.NewEvent{Stream: stream, Name: h.name, Payload: payloadOf(stream, 0)}
		if last, known := h.last[stream]; known {
			ev.Payload = payloadOf(stream, last.Version+1)
		}
		for _, tag := range tags {
			ev.Tags += event.Tags(append([]byte{byte(len(tag))}, tag...))
		}
		h.SetTick((h.Now() + 1) * 1e6)
		w, err := h.AppendEvent(ev)
		must(h.t, err)
		w.Payload = ev.Payload
		h.last[stream] = w
	}
	return h.last[stream]
}

// streamPerBucket returns the id of a stream of each bucket.
func (h *history) streamPerBucket() []string {
	streams := make([]string, h.buckets)
	for n := 0; slices.Contains(streams, ""); n++ {
		id := fmt.Sprint("s", n)
		streams[route.BucketOf(route.PartitionOf(route.HomeOf(id), 8), h.buckets)] = id
	}
	return streams
}

func (h *history) record(b event.BucketID, r deletion.Record) event.Place {
	h.t.Helper()
	at, err := h.Delete(b, r)
	must(h.t, err)
	return at
}

// trim lets streams of one bucket begin at a version.
func (h *history) trim(first event.Version, streams ...string) {
	h.t.Helper()
	r := deletion.Record{Kind: deletion.Trim}
	for _, id := range streams {
		w := h.last[id]
		r.Firsts = append(r.Firsts,
			deletion.First{Partition: w.Partition, Stream: event.StreamKey{Key: w.Key, ID: id}, Version: first})
	}
	h.record(h.last[streams[0]].Bucket, r)
}

// trimAndErase is ETRIM with MINVERSION and ERASE.
func (h *history) trimAndErase(first event.Version, stream string) {
	h.t.Helper()
	w := h.last[stream]
	h.record(w.Bucket, deletion.Record{Kind: deletion.TrimErase, Firsts: []deletion.First{
		{Partition: w.Partition, Stream: event.StreamKey{Key: w.Key, ID: stream}, Version: first},
	}})
}

func (h *history) erase(w storetest.Written) {
	h.t.Helper()
	h.record(w.Bucket,
		deletion.Record{Kind: deletion.Erase, Event: deletion.Numbered{Partition: w.Partition, Sequence: w.Sequence}})
}

// expire lets all events with a prefix expire.
func (h *history) expire(prefix string) {
	h.t.Helper()
	for b := range event.BucketID(h.buckets) {
		through := deletion.MarkOf(h.record(b, deletion.Record{Kind: deletion.Hurry}))
		h.record(b, deletion.Record{Kind: deletion.Expire, Expiry: deletion.Expiry{Prefix: prefix, Through: through}})
	}
}

func (h *history) keep(rule event.Rule) {
	h.t.Helper()
	for b := range event.BucketID(h.buckets) {
		h.record(b, *deletion.RuleRecord(rule))
	}
}

// pause lets ten seconds pass, and returns the time in their middle.
func (h *history) pause() int64 {
	h.MoveClock(10_000)
	return h.Now() - 5000
}

// compact compacts all segments that have an event so far.
func (h *history) compact() {
	h.t.Helper()
	for b := range event.BucketID(h.buckets) {
		h.record(b, deletion.Record{Kind: deletion.Seal})
	}
	must(h.t, h.Compact())
}

// sources returns a copy of the store as it is now.
func (h *history) sources() []backup.Source {
	return []backup.Source{{Name: fmt.Sprint("copy of ", h.Now()), FS: h.FS.Clone()}}
}

// wantStreams checks a store. Each event is a letter: k if it is kept, e if it is erased, t if it is trimmed and a
// tombstone, and u if it is trimmed and still has its content. No file may have the content of a tombstone. It returns
// the retention policies of bucket 0.
func wantStreams(t *testing.T, fs *vfs.Mem, want map[string]string) []event.Rule {
	t.Helper()
	id, _, err := core.ReadIdentity(fs)
	must(t, err)
	entries(t, fs.Clone()) // a server can open it
	got := make(map[string]string)
	logs := readLogs(t, fs)
	for b, log := range logs {
		report, err := inspect.Verify(fs, id, event.BucketID(b), nil)
		if err != nil || len(report.Corruption) > 0 {
			t.Fatalf("bucket %d: %v %v", b, report.Corruption, err)
		}
		frames, err := inspect.Open(fs, id, event.BucketID(b))
		must(t, err)
		must(t, frames.Walk(&clientEvents{partitions: id.Partitions, each: func(ev *event.Event, at event.Place) {
			holders, err := storetest.Holders(fs, payloadOf(ev.Stream, ev.Version))
			must(t, err)
			letter, hasContent := "ket"[ev.Fate], ev.Fate == event.Kept
			fate := log.Fate(ev, at)
			if hasContent != (len(holders) == 1) || hasContent && fate == event.Erased {
				t.Errorf("version %d of %s has the fate %d, and is in %v", ev.Version, ev.Stream, ev.Fate, holders)
			}
			if hasContent && fate == event.Trimmed {
				letter = 'u'
			}
			got[strings.Clone(ev.Stream)] += string(letter)
		}}))
	}
	if !maps.Equal(got, want) {
		t.Errorf("the streams are %v, want %v", got, want)
	}
	return logs[0].Rules()
}

// clientEvents is an [inspect.Visitor] that shows the events of clients.
type clientEvents struct {
	partitions int
	each       func(*event.Event, event.Place)
	segment    uint64
}

func (*clientEvents) Corruption(c *inspect.Corruption) error { return &c.CorruptionError }

func (c *clientEvents) Segment(s *inspect.Segment) error {
	c.segment = s.Number
	return nil
}

func (c *clientEvents) Frame(off int64, f *segment.Frame) error {
	if p, ok := f.Entry.Partition(); !ok || event.IsOwn(p, c.partitions) {
		return nil
	}
	body, err := segment.DecodeBody(f.Entry.Index, f.Entry.Data)
	for ev := new(event.Event); err == nil && body.Next(ev); {
		c.each(ev, event.Place{Segment: c.segment, Offset: off})
	}
	return err
}

// refusal returns the error of a plan, which must have the type E.
func refusal[E error](t *testing.T, o backup.PlanOptions, from []backup.Source) E {
	t.Helper()
	_, err := backup.NewPlan(from, o)
	var want E
	if !errors.As(err, &want) {
		t.Fatalf("got %v, want a %T", err, want)
	}
	return want
}
