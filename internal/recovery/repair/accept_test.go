package repair_test

import (
	"errors"
	"fmt"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/recovery/repair"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
)

// TestRepair_AcceptLoss: what nothing brings back is given up. All partitions take appends then, and all other
// entries are there.
func TestRepair_AcceptLoss(t *testing.T) {
	whole := newStore(t, 1)
	segments, err := inspect.Segments(whole, 0)
	if err != nil {
		t.Fatal(err)
	}
	last := inspect.SegmentPath(0, segments[len(segments)-1])
	for name, corruption := range map[string]func(fs *vfs.Mem) error{
		"a frame": func(fs *vfs.Mem) error { return fs.Corrupt(second, 2000, []byte("xxxx")) },
		"two places": func(fs *vfs.Mem) error {
			return errors.Join(fs.Corrupt(first, 2000, []byte("xxxx")), fs.Corrupt(second, 1000, []byte("xxxx")))
		},
		"a segment":        func(fs *vfs.Mem) error { return fs.Remove(second) },
		"the last segment": func(fs *vfs.Mem) error { return fs.Remove(last) },
		"a frame and the last": func(fs *vfs.Mem) error {
			return errors.Join(fs.Corrupt(first, 2000, []byte("xxxx")), fs.Remove(last))
		},
		"the middle of the last": func(fs *vfs.Mem) error {
			return fs.Corrupt(last, segment.HeaderSize+200, make([]byte, 2000))
		},
	} {
		t.Run(name, func(t *testing.T) {
			fs := whole.Clone()
			if err := corruption(fs); err != nil {
				t.Fatal(err)
			}
			if p := apply(t, fs, nil); len(p.Left) == 0 || !p.Acceptable {
				t.Fatalf("repaired without a loss: %+v", p.Actions)
			}
			missing := uint64(0)
			p, err := repair.New(fs, repair.Options{AcceptLoss: true})
			if err == nil {
				err = applyDurably(fs, p)
			}
			if err != nil || len(p.Left) > 0 {
				t.Fatalf("left %+v, %v", p.Left, err)
			}
			for _, a := range p.Actions {
				missing += a.Entries
			}
			goOn(t, fs)
			goOn(t, fs)
			before, after := entriesOf(t, whole), entriesOf(t, fs)
			if after != before-missing+2*8 || missing == 0 {
				t.Errorf("%d entries are left of %d, %d were given up and %d appended", after, before, missing, 2*8)
			}
			if again, err := repair.New(fs, repair.Options{}); err != nil || len(again.Actions)+len(again.Left) > 0 {
				t.Errorf("a second repair finds %+v, left %+v, %v", again.Actions, again.Left, err)
			}
		})
	}
}

// goOn appends an event to each partition, as a server that was started.
func goOn(t *testing.T, fs vfs.FS) {
	t.Helper()
	s, err := core.Open(fs, core.Options{
		Buckets: 2, Partitions: 8, SegmentSize: storetest.SegmentSize, Rand: actor.NewRand(7), Owner: "a test",
	})
	if err != nil {
		t.Fatal(err)
	}
	for p := range event.PartitionID(8) {
		b, err := s.Bucket(route.BucketOf(p, 2))
		if err != nil || b.Frozen() != nil || len(b.CorruptRanges()) > 0 {
			t.Fatalf("%v, frozen %v, holes %+v", err, b.Frozen(), b.CorruptRanges())
		}
		for _, e := range b.Unapplied() {
			if err := b.Apply(e); err != nil {
				t.Fatal(err)
			}
		}
		key := event.StreamKey{Key: route.KeyOf("goes-on"), ID: "goes-on"}
		version, lost := b.NextVersion(p, key)
		if corrupt, atEnd := b.CorruptRange(p); corrupt != nil || atEnd || lost != nil {
			t.Fatalf("partition %d still waits for what is lost: %v, %v", p, corrupt, lost)
		}
		txn := event.Transaction{
			ID: event.NewTransactionID(actor.NewRand(b.LastIndex())), Key: key.Key, Partition: p,
			Events: []event.NewEvent{{Stream: key.ID, Name: "Happened"}},
		}
		at := []event.Assigned{{ID: txn.ID, Version: version, Timestamp: 1}}
		index, term := b.LastIndex()+1, b.HardState().Term
		e := segment.Entry{
			Kind: segment.Transaction, Term: term, Index: index,
			Data: segment.AppendBody(nil, &txn, b.NextSequence(p), at, index, b.Applied()),
		}
		if err := errors.Join(b.Append([]segment.Entry{e}), b.Apply(e)); err != nil {
			t.Fatal(fmt.Errorf("partition %d: %w", p, err))
		}
		files, dirs := b.Unsynced(nil, nil)
		for _, f := range files {
			err = errors.Join(err, f.Sync())
		}
		for _, d := range dirs {
			err = errors.Join(err, fs.SyncDir(d))
		}
		if err = errors.Join(err, b.SaveState(segment.State{Term: term, Vote: 1, Commit: index}, true)); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

// entriesOf counts the valid entries of a store, in which nothing may be corrupt.
func entriesOf(t *testing.T, fs vfs.FS) (n uint64) {
	t.Helper()
	id, _, err := core.ReadIdentity(fs)
	if err != nil {
		t.Fatal(err)
	}
	for b := range event.BucketID(2) {
		r, err := inspect.Verify(fs, id, b, nil)
		if err != nil || len(r.Corruption)+len(r.Lost) > 0 {
			t.Fatalf("bucket %d: %v, %+v, %+v", b, err, r.Corruption, r.Lost)
		}
		n += r.Entries
	}
	return n
}
