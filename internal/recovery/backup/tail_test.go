package backup_test

import (
	"bytes"
	"errors"
	"reflect"
	"strings"
	"testing"

	"sierradb/core/segment"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/storetest"
	"sierradb/vfs"
)

// withTail returns a store whose log ends with two entries that are not known to be committed. Each of them has a
// segment of its own, and first is the number of the earlier one.
func withTail(t *testing.T, content byte) (s *storetest.Store, first uint64) {
	t.Helper()
	s, err := storetest.New(1, 1, 8)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	err = errors.Join(s.Append(20, 300), s.SaveCommits())
	for range 2 {
		_, changeErr := s.Change(bytes.Repeat([]byte{content}, storetest.SegmentSize-200))
		err = errors.Join(err, changeErr)
	}
	files, listErr := inspect.Segments(s.FS, 0)
	if err = errors.Join(err, listErr); err != nil {
		t.Fatal(err)
	}
	return s, files[len(files)-2]
}

// TestCopy_ReplacedTailInCorruptRange: the store has replaced the last entries of the older backup, and the segments of
// the new entries are corrupt. The old entries must not get later ones behind them, which would commit them.
func TestCopy_ReplacedTailInCorruptRange(t *testing.T) {
	zeros := make([]byte, storetest.SegmentSize-100)
	for name, spoil := range map[string]func(fs *vfs.Mem, first, second string) error{
		"zeros": func(fs *vfs.Mem, first, second string) error {
			return errors.Join(fs.Corrupt(first, 0, zeros), fs.Corrupt(second, 0, zeros))
		},
		"the first file": func(fs *vfs.Mem, first, _ string) error { return fs.Remove(first) },
		"missing files": func(fs *vfs.Mem, first, second string) error {
			return errors.Join(fs.Remove(first), fs.Remove(second))
		},
	} {
		t.Run(name, func(t *testing.T) {
			earlier, _ := withTail(t, 'a')
			out := vfs.NewMem(vfs.MemOptions{})
			run(t, earlier.FS, out, backup.Options{}, nil)
			before := entries(t, out.Clone())

			s, first := withTail(t, 'b')
			if err := errors.Join(s.Append(30, 300), s.SaveCommits()); err != nil {
				t.Fatal(err)
			}
			corrupt := s.FS.Clone()
			if err := spoil(corrupt, inspect.SegmentPath(0, first), inspect.SegmentPath(0, first+1)); err != nil {
				t.Fatal(err)
			}
			b := run(t, corrupt, out, backup.Options{}, nil).Buckets[0]
			if b.Err == nil || !strings.Contains(b.Err.Error(), "does not confirm the entries 21 to 22") {
				t.Errorf("the backup reports %+v", b)
			}
			if !reflect.DeepEqual(entries(t, out.Clone()), before) {
				t.Error("the older backup has changed")
			}

			if b := run(t, s.FS, out, backup.Options{}, nil).Buckets[0]; b.Err != nil || len(b.Corruption) > 0 {
				t.Errorf("after a repair, the backup reports %+v", b)
			}
			samePrefix(t, entries(t, s.FS.Clone()), entries(t, out), s.Commits())
		})
	}
}

// TestCopy_ReplacedTailBeforeCorruptRange: the entries that replaced the tail are smaller, so the store's missing
// segment had later entries than the older backup's segment of the same number.
func TestCopy_ReplacedTailBeforeCorruptRange(t *testing.T) {
	earlier, first := withTail(t, 'a')
	out := vfs.NewMem(vfs.MemOptions{})
	run(t, earlier.FS, out, backup.Options{}, nil)

	s, err := storetest.New(1, 1, 8)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	if err := errors.Join(s.Append(20, 300), s.Append(60, 300), s.SaveCommits()); err != nil {
		t.Fatal(err)
	}
	corrupt := s.FS.Clone()
	if err := corrupt.Remove(inspect.SegmentPath(0, first+1)); err != nil {
		t.Fatal(err)
	}
	b := run(t, corrupt, out, backup.Options{}, nil).Buckets[0]
	if b.Err == nil || !strings.Contains(b.Err.Error(), "does not confirm the entries 21 to 22") {
		t.Errorf("the backup reports %+v", b)
	}
	if files, err := inspect.Segments(out, 0); err != nil || files[len(files)-1] != first+1 {
		t.Errorf("the backup has the segments %v (%v), but none may follow the replaced one", files, err)
	}
}

// The store has lost the entries that were not committed, with their segments. They must not come back from the backup.
func TestCopy_RemovesSegmentsBehindTheEnd(t *testing.T) {
	for _, committed := range []int{0, 20} {
		s, err := storetest.New(1, 1, 8)
		must(t, err)
		must(t, s.Append(committed, 300), s.SaveCommits())
		shorter, out := s.FS.Clone(), newDisk()
		for range 2 {
			_, err := s.Change(make([]byte, storetest.SegmentSize-200))
			must(t, err)
		}
		must(t, tryCopy(s.FS, out), s.Close(), out.Remove("buckets/00000/reread"), tryCopy(shorter, out))
		if got := entries(t, out.Clone())[0]; len(got) != committed {
			t.Errorf("the backup has %d entries, want %d", len(got), committed)
		}
		if list := readFile(t, out, "buckets/00000/reread"); len(list) > 0 {
			t.Errorf("the next backup is to read the segments %q", list)
		}
	}
}

// The store has only the header of its last segment left, so the log ends with one that the backup passes over.
func TestCopy_EndsWithASegmentThatItKeeps(t *testing.T) {
	s, first := withTail(t, 'a')
	store, out := s.FS.Clone(), newDisk()
	must(t, tryCopy(store, out))
	name := inspect.SegmentPath(0, first+1)
	data := readFile(t, store, name)
	_, start, err := segment.DecodeHeader(segment.Seed(identityOf(t, store).Salt, 0, first+1), first+1, data)
	must(t, err, vfs.WriteFile(store, name, data[:start]), tryCopy(store, out))
	if got := entries(t, out)[0]; len(got) != 21 {
		t.Errorf("the backup has %d entries, want all but the last of 22", len(got))
	}
}
