package backup_test

import (
	"errors"
	"slices"
	"testing"

	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

// What a backup keeps of an older one that is corrupt itself.

// backedUp is a store and its backup.
type backedUp struct {
	store   *vfs.Mem
	commits []uint64
	earlier *vfs.Mem // the store without its last 20 transactions
	out     *vfs.Mem
	last    uint64 // the number of the last segment of bucket 0
}

func newBackedUp(t *testing.T) backedUp {
	s := newStore(t)
	earlier, out := s.FS.Clone(), vfs.NewMem(vfs.MemOptions{})
	if err := errors.Join(s.Append(20, 0), s.SaveCommits()); err != nil {
		t.Fatal(err)
	}
	run(t, s.FS, out, backup.Options{}, nil)
	files, err := inspect.Segments(out, 0)
	if err != nil {
		t.Fatal(err)
	}
	return backedUp{store: s.FS, commits: s.Commits(), earlier: earlier, out: out, last: files[len(files)-1]}
}

// TestCopy_OlderEndCorrupt: the end of the older backup is corrupt, and the store has lost more than that.
func TestCopy_OlderEndCorrupt(t *testing.T) {
	s := newBackedUp(t)
	out, name := s.out, inspect.SegmentPath(0, s.last)
	data, err := out.ReadFile(name)
	if err := errors.Join(err, out.Corrupt(name, int64(len(data))-16, make([]byte, 16))); err != nil {
		t.Fatal(err)
	}
	if b := run(t, s.earlier, out, backup.Options{}, nil).Buckets[0]; b.Err == nil {
		t.Errorf("the only copy of entries is replaced: %+v", b)
	}
	if b := run(t, s.store, out, backup.Options{}, nil).Buckets[0]; b.Err != nil || b.Entries != s.commits[0] {
		t.Errorf("the store with all entries: %+v", b)
	}
}

// TestCopy_OlderHasMore: whatever else the older backup lacks, one whole entry that the store has lost protects it.
func TestCopy_OlderHasMore(t *testing.T) {
	for name, spoil := range map[string]func(out *vfs.Mem, last uint64) error{
		"raft.state": func(out *vfs.Mem, _ uint64) error { return out.Remove(inspect.StatePath(0)) },
		"its end and all earlier segments": func(out *vfs.Mem, last uint64) error {
			name := inspect.SegmentPath(0, last)
			data, err := out.ReadFile(name)
			for n := range last - 1 {
				err = errors.Join(err, out.Remove(inspect.SegmentPath(0, n+1)))
			}
			return errors.Join(err, out.Corrupt(name, int64(len(data))-16, make([]byte, 16)))
		},
	} {
		s := newBackedUp(t)
		if err := spoil(s.out, s.last); err != nil {
			t.Fatal(err)
		}
		if b := run(t, s.earlier, s.out, backup.Options{}, nil).Buckets[0]; b.Err == nil {
			t.Errorf("without %s, the only copy of entries is replaced: %+v", name, b)
		}
	}
}

// TestCopy_Displaced: the older backup has entries where a misdirected write had put them, and the store has lost two
// of them since. The older file stays.
func TestCopy_Displaced(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	s := newBackedUp(t)
	out, name := s.out, inspect.SegmentPath(0, s.last)
	data, err := out.ReadFile(name)
	must(err)

	corruption := func(fs *vfs.Mem, off int64) inspect.Corruption {
		must(fs.FlipBit(name, off, 1))
		return run(t, fs, vfs.NewMem(vfs.MemOptions{}), backup.Options{}, nil).Buckets[0].Corruption[0].Corruption
	}
	fs := s.store.Clone()
	first := corruption(fs, 300)
	corruption(fs, first.To+30) // the next frame, too
	for _, gap := range []int64{first.From, first.To} {
		older := out.Clone()
		want := slices.Concat(data[:gap], make([]byte, 512), data[gap:])
		must(vfs.WriteFile(older, name, want))
		if b := run(t, fs, older, backup.Options{}, nil).Buckets[0]; len(b.Corruption) != 1 || !b.Corruption[0].OlderKept {
			t.Errorf("with a gap at %d: %+v", gap, b)
		}
		if got, err := older.ReadFile(name); err != nil || !slices.Equal(got, want) {
			t.Errorf("with a gap at %d, the older file has changed; %v", gap, err)
		}
	}
}

// TestCopy_LaterFramesInThePlace: a misdirected write has put the end of a segment on top of earlier entries, which
// only the older backup has now.
func TestCopy_LaterFramesInThePlace(t *testing.T) {
	s := newBackedUp(t)
	name := inspect.SegmentPath(0, s.last)
	whole := entries(t, s.out.Clone())
	data, err := s.out.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	frameAround := func(off int64) inspect.Corruption {
		fs := s.store.Clone()
		if err := fs.FlipBit(name, off, 1); err != nil {
			t.Fatal(err)
		}
		return run(t, fs, vfs.NewMem(vfs.MemOptions{}), backup.Options{}, nil).Buckets[0].Corruption[0].Corruption
	}
	hit := frameAround(300)
	misplaced := data[hit.To:]
	if err := errors.Join(s.store.Corrupt(name, hit.To, make([]byte, len(misplaced))),
		s.store.Corrupt(name, hit.From+16, misplaced)); err != nil {
		t.Fatal(err)
	}
	if b := run(t, s.store, s.out, backup.Options{}, nil).Buckets[0]; len(b.Corruption) == 0 {
		t.Errorf("the backup reports no damage: %+v", b)
	}
	samePrefix(t, whole, entries(t, s.out), s.commits)
}

// TestCopy_CorruptionAcrossSegments: the corruption begins in one segment, and takes the first frames of the next.
func TestCopy_CorruptionAcrossSegments(t *testing.T) {
	for _, olderIsCorrupt := range []bool{false, true} {
		s := newBackedUp(t)
		first, second := inspect.SegmentPath(0, s.last-1), inspect.SegmentPath(0, s.last)
		end, err := s.out.ReadFile(first)
		if err != nil {
			t.Fatal(err)
		}
		want, err := s.out.ReadFile(second)
		err = errors.Join(err, s.store.FlipBit(first, int64(len(end))-20, 1), s.store.Corrupt(second, 0, make([]byte, 400)))
		if olderIsCorrupt {
			err = errors.Join(err, s.out.FlipBit(first, int64(len(end))-20, 1))
		}
		if err != nil {
			t.Fatal(err)
		}
		b := run(t, s.store, s.out, backup.Options{}, nil).Buckets[0]
		if len(b.Corruption) != 1 || b.Corruption[0].Next != s.last || b.Corruption[0].To == 0 ||
			b.Corruption[0].Right == olderIsCorrupt {
			t.Fatalf("the older backup is damaged: %t; the backup reports %+v", olderIsCorrupt, b)
		}
		if got, err := s.out.ReadFile(second); err != nil || !slices.Equal(got, want) {
			t.Errorf("the older backup is damaged: %t; its intact segment has changed (%v)", olderIsCorrupt, err)
		}
	}
}

// TestCopy_CorruptionBeyondOlder: the corruption begins in one segment, and in the next takes its header, or more
// frames than the older backup has intact. The older file stays as it is.
func TestCopy_CorruptionBeyondOlder(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	s := newBackedUp(t)
	first, second := inspect.SegmentPath(0, s.last-1), inspect.SegmentPath(0, s.last)
	end, err := s.out.ReadFile(first)
	must(err)
	must(errors.Join(s.store.FlipBit(first, int64(len(end))-20, 1), s.store.FlipBit(second, 20, 1)))
	check := func(out *vfs.Mem, right bool) inspect.Corruption {
		t.Helper()
		want, err := out.ReadFile(second)
		must(err)
		d := run(t, s.store, out, backup.Options{}, nil).Buckets[0].Corruption[0]
		got, err := out.ReadFile(second)
		if err != nil || !slices.Equal(got, want) || d.Right != right || d.OlderKept {
			t.Errorf("the second segment is unchanged: %t (%v), and the backup reports %+v", slices.Equal(got, want), err, d)
		}
		return d.Corruption
	}
	header := check(s.out.Clone(), true).To

	must(s.store.Corrupt(second, 0, make([]byte, header+20)))
	oneFrame := check(s.out.Clone(), true).To
	must(errors.Join(s.store.Corrupt(second, 0, make([]byte, oneFrame+20)), s.out.FlipBit(second, oneFrame+30, 1)))
	check(s.out, false)
}
