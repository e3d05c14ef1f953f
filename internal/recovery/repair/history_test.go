package repair_test

import (
	"errors"
	"reflect"
	"slices"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/segment"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
)

// fourEntries returns a closed store with four committed entries, its identity, and the bytes of its segment.
func fourEntries(t *testing.T) (*storetest.Store, core.Identity, []byte) {
	t.Helper()
	s, err := storetest.New(1, 1, 4)
	if err == nil {
		err = errors.Join(s.Append(4, 50), s.SaveCommits(), s.Close())
	}
	id, _, idErr := core.ReadIdentity(s.FS)
	data, readErr := s.FS.ReadFile(first)
	if err = errors.Join(err, idErr, readErr); err != nil {
		t.Fatal(err)
	}
	return s, id, data
}

// TestRepair_OlderEnd: the backup has a last entry that corruption has cost the log since. The disk has written the
// entry that took its index to a wrong place, where it shows that the one of the backup is not what is missing.
func TestRepair_OlderEnd(t *testing.T) {
	s, id, data := fourEntries(t)
	backup, seed := copyOf(t, s.FS), segment.Seed(id.Salt, 0, 1)
	var last segment.Frame
	var at []int64 // of the frames
	for off := int64(segment.HeaderSize); off < int64(len(data)); off += segment.FrameAlign {
		if f, err := segment.DecodeFrame(seed, data[off:]); err == nil {
			last, at = f, append(at, off)
		}
	}
	f := func(misplaced segment.Entry, entries, left int) {
		t.Helper()
		fs := s.FS.Clone()
		frame, _ := segment.AppendFrame(nil, seed, last.PrevCRC, misplaced)
		st := segment.EncodeState(segment.Seed(id.Salt, 0, 0), segment.State{Term: 2, Vote: 1, Commit: 4})
		if err := errors.Join(fs.Corrupt(state, 0, st), fs.Corrupt(first, at[3], make([]byte, last.Size)),
			fs.Corrupt(first, at[0], frame)); err != nil {
			t.Fatal(err)
		}
		p := apply(t, fs, backup)
		want := kept(t, backup, 1<<20)
		if entries < 4 {
			delete(want, 4)
		}
		if got := kept(t, fs, 1<<20); len(p.Left) != left || !reflect.DeepEqual(got, want) {
			t.Errorf("term %d: %d entries, expected %d: %+v, left %+v", misplaced.Term, len(got), entries, p.Actions,
				p.Left)
		}
	}
	f(segment.Entry{Kind: segment.Empty, Term: 2, Index: 4}, 3, 1)
	f(last.Entry, 4, 0) // the log has not gone on in another way
}

// TestRepair_LaterTermBeforeTheEnd: the log has lost its end and gone on with a new entry 2. The backup is corrupt just
// there, so that only the terms show that its later entries don't belong behind that one.
func TestRepair_LaterTermBeforeTheEnd(t *testing.T) {
	s, id, data := fourEntries(t)
	backup, seed, at := copyOf(t, s.FS), segment.Seed(id.Salt, 0, 1), int64(segment.HeaderSize)
	var f segment.Frame
	for ; f.Entry.Index != 2; at += segment.FrameAlign {
		f, _ = segment.DecodeFrame(seed, data[at:])
	}
	at -= segment.FrameAlign
	end, _ := segment.AppendFrame(nil, seed, f.PrevCRC, segment.Entry{Kind: segment.Empty, Term: 2, Index: 2})
	st := segment.EncodeState(segment.Seed(id.Salt, 0, 0), segment.State{Term: 2, Vote: 1, Commit: 2})
	if err := errors.Join(s.FS.Corrupt(state, 0, st), s.FS.Corrupt(first, at, make([]byte, int64(len(data))-at)),
		s.FS.Corrupt(first, at, end), backup.Corrupt(first, at, make([]byte, f.Size))); err != nil {
		t.Fatal(err)
	}
	if p := apply(t, s.FS, backup); len(p.Actions) > 0 || len(p.Left) == 0 {
		t.Errorf("the repair does %+v, and leaves %+v", p.Actions, p.Left)
	}
}

// TestRepair_LaterTermInTheIndex: the log has lost its entries from some index on, has gone on in a later term, and has
// then lost those frames, too. Only its index files show whether the backup has the entries that are missing now.
func TestRepair_LaterTermInTheIndex(t *testing.T) {
	for i := range uint64(8) {
		replaced := 2 + i%4 // the first entry of the later term; 5: none
		isBackupCorrupt := i >= 4
		s, id, data := fourEntries(t)
		backup, seed := copyOf(t, s.FS), segment.Seed(id.Salt, 0, 1)
		var log []byte
		var lostFrom int64
		var prevCRC uint32
		for off := segment.HeaderSize; off < len(data); off += segment.FrameAlign {
			f, err := segment.DecodeFrame(seed, data[off:])
			if err != nil {
				continue
			}
			switch f.Entry.Index {
			case 1:
				log, prevCRC = slices.Clone(data[:off]), f.PrevCRC
			case 2:
				lostFrom = int64(len(log))
			}
			if f.Entry.Index >= replaced {
				f.Entry = segment.Entry{Kind: segment.Empty, Term: 2, Index: f.Entry.Index}
			}
			log, prevCRC = segment.AppendFrame(log, seed, prevCRC, f.Entry)
		}
		st := segment.EncodeState(segment.Seed(id.Salt, 0, 0), segment.State{Term: 2, Vote: 1, Commit: 4})
		err := errors.Join(s.FS.Corrupt(state, 0, st), s.FS.Corrupt(first, 0, make([]byte, len(data))),
			s.FS.Corrupt(first, 0, log))
		if err != nil {
			t.Fatal(err)
		}
		writeIndexFiles(t, s.FS)
		if err := s.FS.Corrupt(first, lostFrom, make([]byte, int64(len(log))-lostFrom)); err != nil {
			t.Fatal(err)
		}
		want := kept(t, backup, 1<<20)
		if isBackupCorrupt {
			delete(want, 2)
			if err := backup.Corrupt(first, lostFrom, make([]byte, segment.FrameHead)); err != nil {
				t.Fatal(err)
			}
		}
		p := apply(t, s.FS, backup)
		for index := replaced; index <= 4; index++ {
			delete(want, index)
		}
		if !reflect.DeepEqual(kept(t, s.FS, 1<<20), want) || (len(p.Left) == 0) != (len(want) == 4) {
			t.Errorf("case %d: the repair does %+v, and leaves %+v", i, p.Actions, p.Left)
		}
	}
}

func writeIndexFiles(t *testing.T, fs vfs.FS) {
	t.Helper()
	store, err := core.Open(fs, core.Options{Buckets: 1, Partitions: 4, Rand: actor.NewRand(1)})
	if err != nil {
		t.Fatal(err)
	}
	b, err := store.Bucket(0)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(b.Finish(), store.Close()); err != nil {
		t.Fatal(err)
	}
}
