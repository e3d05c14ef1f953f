package backup_test

import (
	"errors"
	"slices"
	"testing"

	"sierradb/core/backup"
	"sierradb/core/inspect"
	"sierradb/vfs"
)

// What a backup keeps of an older one that is damaged itself.

// TestCopy_OlderEndDamaged: the end of the older backup is damaged, and the store has lost more than that.
func TestCopy_OlderEndDamaged(t *testing.T) {
	s := newStore(t)
	earlier := s.FS.Clone()
	if err := errors.Join(s.Append(20, 0), s.SaveCommits()); err != nil {
		t.Fatal(err)
	}
	out := vfs.NewMem(vfs.MemOptions{})
	run(t, s.FS, out, backup.Options{}, nil)
	files, err := inspect.Segments(out, 0)
	if err != nil {
		t.Fatal(err)
	}
	name := inspect.SegmentPath(0, files[len(files)-1])
	data, err := out.ReadFile(name)
	if err := errors.Join(err, out.Corrupt(name, int64(len(data))-16, make([]byte, 16))); err != nil {
		t.Fatal(err)
	}
	if b := run(t, earlier, out, backup.Options{}, nil).Buckets[0]; b.Err == nil {
		t.Errorf("the only copy of entries is replaced: %+v", b)
	}
	if b := run(t, s.FS, out, backup.Options{}, nil).Buckets[0]; b.Err != nil || b.Entries != s.Commits()[0] {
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
		s := newStore(t)
		earlier := s.FS.Clone()
		if err := errors.Join(s.Append(20, 0), s.SaveCommits()); err != nil {
			t.Fatal(err)
		}
		out := vfs.NewMem(vfs.MemOptions{})
		run(t, s.FS, out, backup.Options{}, nil)
		files, err := inspect.Segments(out, 0)
		if err != nil || spoil(out, files[len(files)-1]) != nil {
			t.Fatal(err)
		}
		if b := run(t, earlier, out, backup.Options{}, nil).Buckets[0]; b.Err == nil {
			t.Errorf("without %s, the only copy of entries is replaced: %+v", name, b)
		}
	}
}

// TestCopy_Displaced: the older backup has entries where a misdirected write had put them, and the store has lost two
// of them since.
func TestCopy_Displaced(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	s := newStore(t)
	must(errors.Join(s.Append(20, 0), s.SaveCommits()))
	out := vfs.NewMem(vfs.MemOptions{})
	run(t, s.FS, out, backup.Options{}, nil)
	whole := entries(t, out.Clone())
	files, err := inspect.Segments(out, 0)
	must(err)
	name := inspect.SegmentPath(0, files[len(files)-1])
	data, err := out.ReadFile(name)
	must(err)

	damage := func(fs *vfs.Mem, off int64) inspect.Damage {
		must(fs.FlipBit(name, off, 1))
		return run(t, fs, vfs.NewMem(vfs.MemOptions{}), backup.Options{}, nil).Buckets[0].Damage[0].Damage
	}
	fs := s.FS.Clone()
	first := damage(fs, 300)
	damage(fs, first.To+30) // the next frame, too
	for _, gap := range []int64{first.From, first.To} {
		older := out.Clone()
		must(vfs.WriteFile(older, name, slices.Concat(data[:gap], make([]byte, 512), data[gap:])))
		if b := run(t, fs, older, backup.Options{}, nil).Buckets[0]; len(b.Damage) != 1 || !b.Damage[0].Right {
			t.Errorf("with a gap at %d: %+v", gap, b)
		}
		samePrefix(t, whole, entries(t, older), s.Commits())
	}
}
