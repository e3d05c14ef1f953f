package bucket_test

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// deletingLog is a bucket with the streams "a" and "b", whose events take turns in partition 1.
type deletingLog struct {
	*bucket.Bucket
	t   *testing.T
	fs  *vfs.Mem
	log []segment.Entry // as it was appended
}

const (
	eachStream = 40
	week       = 7 * 24 * 3600 * 1000
	firstFile  = dir + "/0000000001.seg"
)

func keyOf(id string) event.StreamKey { return event.StreamKey{Key: route.HomeOf(id), ID: id} }

func contentOf(id string, v int) []byte { return fmt.Appendf(nil, "secret %s %d.%100s", id, v, "") }

func newDeletingLog(t *testing.T) *deletingLog {
	f := &deletingLog{t: t, fs: vfs.NewMem(vfs.MemOptions{})}
	f.Bucket = open(t, f.fs)
	t.Cleanup(func() { must(t, f.Close()) })
	for i := range 2 * eachStream {
		id := "ab"[i%2:][:1]
		f.commit(event.Transaction{Key: keyOf(id).Key, Partition: 1,
			Events: []event.NewEvent{{Stream: id, Name: "n", Payload: contentOf(id, i/2)}}}, segment.CommitTime{})
	}
	return f
}

func (f *deletingLog) commit(txn event.Transaction, commitTime segment.CommitTime) {
	i := f.LastIndex() + 1
	v, err := f.NextVersion(txn.Partition, event.StreamKey{Key: txn.Key, ID: txn.Events[0].Stream})
	must(f.t, err)
	var assigned []event.Assigned
	for n := range txn.Events {
		id := uuid.UUID{byte(i), byte(n), byte(i >> 8)}
		assigned = append(assigned, event.Assigned{ID: id, Version: v + event.Version(n), Timestamp: txn.Events[n].Timestamp})
	}
	e := segment.Entry{Kind: segment.Transaction, Term: 1, Index: i,
		Data: commitTime.AppendBody(nil, &txn, f.NextSequence(txn.Partition), assigned, i, i-1)}
	must(f.t, f.SaveState(segment.State{Term: 1, Commit: i - 1}, false))
	must(f.t, f.Append([]segment.Entry{e}))
	syncAll(f.t, f.fs, f.Bucket)
	must(f.t, errors.Join(f.Apply(e), f.SaveState(segment.State{Term: 1, Commit: i}, true)))
	f.log = append(f.log, e)
}

// record commits records, at the time 1000.
func (f *deletingLog) record(records ...deletion.Record) {
	for _, r := range records {
		f.commit(r.Transaction(partitions), segment.CommitTime{Stored: 1000})
	}
}

func trim(id string, v event.Version) deletion.Record {
	return deletion.Record{Kind: deletion.Trim, Firsts: []deletion.First{{Partition: 1, Stream: keyOf(id), Version: v}}}
}

var hurry, seal = deletion.Record{Kind: deletion.Hurry}, deletion.Record{Kind: deletion.Seal}

// work does all that is due at a time, and returns how many segments were compacted.
func (f *deletingLog) work(wall int64) (compacted int, err error) {
	for err == nil {
		w := f.Compactor().Next(wall, week)
		if w == nil {
			break
		}
		for first := true; w != nil; first = false {
			for done := false; !done && err == nil; {
				done, err = w.Step(500)
			}
			if w, err = f.Compactor().End(w, err); !first {
				compacted++
			}
		}
	}
	if broken := f.Broken(); broken != "" {
		f.t.Fatal(broken)
	}
	return compacted, err
}

func (f *deletingLog) wantCompacted(wall int64, want int) {
	f.t.Helper()
	if n, err := f.work(wall); n != want || err != nil {
		f.t.Fatalf("%d segments were swept, want %d: %v", n, want, err)
	}
}

func (f *deletingLog) reopen() {
	must(f.t, f.Close())
	f.Bucket = open(f.t, f.fs)
}

// inFiles says whether any file has the content of an event.
func (f *deletingLog) inFiles(id string, v int) bool {
	names, err := f.fs.List(dir)
	must(f.t, err)
	return slices.ContainsFunc(names, func(name string) bool {
		data, err := vfs.ReadFile(packed.FS(f.fs), dir+"/"+name, math.MaxInt64)
		must(f.t, err)
		return bytes.Contains(data, contentOf(id, v))
	})
}

// wantGone checks that just the first events of "a" are trimmed, and whether they are in the files.
func (f *deletingLog) wantGone(n int, compacted bool) {
	f.t.Helper()
	positions, err := f.PartitionPositions(nil, 1, 0, event.NoVersion, 2*eachStream, false)
	must(f.t, err)
	var cursor segment.Cursor
	for _, p := range positions {
		var ev event.Event
		must(f.t, cursor.Event(p, &ev))
		gone := ev.Stream == "a" && int(ev.Version) < n
		if gone != (ev.Fate == event.Trimmed) || !gone && !bytes.Equal(ev.Payload, contentOf(ev.Stream, int(ev.Version))) {
			f.t.Fatalf("version %d of %s is read as %+v", ev.Version, ev.Stream, ev)
		}
	}
	through, why := f.Compacted()
	if (through == deletion.MarkOf(f.End())) != compacted || (why == "") != compacted || f.inFiles("a", 0) == compacted ||
		!f.inFiles("b", 0) || len(positions) != 2*eachStream {
		f.t.Fatalf("swept through %x of %x, %q; in the files: %v", through, deletion.MarkOf(f.End()), why, f.inFiles("a", 0))
	}
}
