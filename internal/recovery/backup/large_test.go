package backup_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/google/uuid"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/internal/recovery/archive/archivefs"
	"sierradb/internal/recovery/backup"
	"sierradb/vfs"
)

// largeStore returns a store with one segment, and the id of its last event. Each of its 36 transactions has so many
// events of a size.
func largeStore(t *testing.T, events, size int) (fs *vfs.Mem, last uuid.UUID) {
	fs, r := newDisk(), actor.NewRand(1)
	s, err := core.Open(fs, core.Options{Buckets: 1, Partitions: 2, SegmentSize: 8 << 20, Rand: r})
	must(t, err)
	b, err := s.Bucket(0)
	must(t, err)
	const transactions = 36
	must(t, b.SaveState(segment.State{Term: 1}, false))
	for n := range uint64(transactions) {
		txn := event.Transaction{ID: event.NewTransactionID(r)}
		var assigned []event.Assigned
		for i := range events {
			payload := bytes.Repeat([]byte{byte(n + 1)}, size)
			txn.Events = append(txn.Events, event.NewEvent{Stream: fmt.Sprint(n, "/", i), Name: "Filled", Payload: payload})
			last = event.NewTransactionID(r)
			assigned = append(assigned, event.Assigned{ID: last})
		}
		at := segment.CommitTime{Stored: int64(n + 1), Tick: int64(n+1) * 1e6}
		data := at.AppendBody(nil, &txn, event.Sequence(int(n)*events), assigned, n+1, n)
		must(t, b.Append([]segment.Entry{{Kind: segment.Transaction, Term: 1, Index: n + 1, Data: data}}))
	}
	must(t, b.SaveState(segment.State{Term: 1, Commit: transactions}, true), s.Close())
	setFormat(t, fs, segment.Format7)
	return fs, last
}

// A segment may have a gigabyte, so each kind of copy writes it in portions, and reports its progress meanwhile.
func TestLargeSegment_IsWrittenInPortions(t *testing.T) {
	store, last := largeStore(t, 1, 100_000)
	name, size := lastSegment(t, store)
	want := readFile(t, store, name)
	f := func(what string, out *vfs.Mem, write func(to vfs.FS, progress func(int64))) {
		t.Helper()
		var largest, passed, steps int64
		write(vfs.Inject(out, beforeChanges(func(op vfs.Op) { largest = max(largest, int64(op.Size)) })), func(n int64) {
			largest = max(largest, n)
			passed += n
			steps++
		})
		if largest > size/2 || passed < size*9/10 || passed > size*11/10 || steps > 10 {
			t.Errorf("%s: %d of %d bytes have passed in %d steps, and up to %d at once", what, passed, size, steps, largest)
		}
	}
	backUp := func(to vfs.FS, progress func(int64)) { run(t, store, to, backup.Options{Progress: progress}, nil) }
	out := newDisk()
	f("a backup", out, backUp)
	must(t, out.FlipBit(name, size*3/4, 1))
	f("a backup that replaces the segment", out, backUp)
	wantSameSegments(t, out, store)

	directory := []backup.Source{{FS: store}}
	for what, c := range map[string]struct {
		from []backup.Source
		o    backup.PlanOptions
	}{
		"an archive": {openArchive(t, ship(t, store), archivefs.Options{}), backup.PlanOptions{}},
		"a moment":   {directory, backup.PlanOptions{Until: &backup.Until{Before: &last}}},
	} {
		out := newDisk()
		f(what, out, func(to vfs.FS, progress func(int64)) {
			p, err := backup.NewPlan(c.from, c.o)
			must(t, err)
			_, _, err = p.Restore(to, actor.NewRand(1), progress)
			must(t, err)
		})
		if got := readFile(t, out, name); len(got) < len(want)*9/10 || !bytes.HasPrefix(want, got) {
			t.Errorf("%s: the segment differs, with %d of %d bytes", what, len(got), len(want))
		}
	}
}

// A split reads each log twice, and reports both readings.
func TestLargeSegment_SplitReportsItsProgress(t *testing.T) {
	store, _ := largeStore(t, 1, 100_000)
	p, err := backup.NewPlan([]backup.Source{{FS: store}}, backup.PlanOptions{Buckets: 2})
	must(t, err)
	var passed int64
	_, _, err = p.Restore(newDisk(), actor.NewRand(1), func(n int64) { passed += n })
	if err != nil || passed < p.Bytes*9/10 || passed > p.Bytes {
		t.Errorf("%d of %d bytes have passed; %v", passed, p.Bytes, err)
	}
}

// A new log writes index files as it goes, and a backup copies files of more than a megabyte.
func TestLargeIndex(t *testing.T) {
	store, _ := largeStore(t, 1000, 0)
	_, restored := restore(t, backup.PlanOptions{Buckets: 2}, backup.Source{FS: store})
	out := newDisk()
	must(t, tryCopy(restored, out))
	var largest int
	names := namesEnding(restored, index.Ext)
	for _, name := range names {
		want := readFile(t, restored, name)
		largest = max(largest, len(want))
		if !bytes.Equal(readFile(t, out, name), want) {
			t.Errorf("%s differs", name)
		}
	}
	if largest <= 1<<20 {
		t.Errorf("the largest of %q has only %d bytes", names, largest)
	}
}
