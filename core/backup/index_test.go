package backup_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/backup"
	"sierradb/core/event"
	"sierradb/vfs"
)

// openCopy opens a store and closes it again. It returns which buckets did not need to read all of their log.
func openCopy(t *testing.T, fs vfs.FS, use func(*core.Store) error) (skipped []bool) {
	t.Helper()
	s, err := core.Open(fs, core.Options{Buckets: 2, Partitions: 8, Rand: actor.NewRand(1), Owner: "a test"})
	if err != nil {
		t.Fatal(err)
	}
	for b := range 2 {
		b, err := s.Bucket(event.BucketID(b))
		if err != nil {
			t.Fatal(err)
		}
		skipped = append(skipped, b.WasSkipped())
	}
	if use != nil {
		err = use(s)
	}
	if err = errors.Join(err, s.Close()); err != nil {
		t.Fatal(err)
	}
	return skipped
}

// TestCopy_Index: the copy has the index files of the original, but none that are corrupt there or that it has
// replaced.
func TestCopy_Index(t *testing.T) {
	s := newStore(t)
	if err := s.SaveCommits(); err != nil {
		t.Fatal(err)
	}
	from, out := s.FS.Clone(), vfs.NewMem(vfs.MemOptions{})
	openCopy(t, from, func(s *core.Store) error {
		b, _ := s.Bucket(0)
		c, _ := s.Bucket(1)
		return errors.Join(b.Finish(), c.Finish())
	})
	run(t, from, out, backup.Options{}, nil)
	if skipped := openCopy(t, out.Clone(), nil); !slices.Equal(skipped, []bool{true, true}) {
		t.Errorf("the buckets of the copy were opened from their index: %v", skipped)
	}
	isIndex := func(name string) bool { return strings.HasSuffix(name, ".idx") }
	name := from.Names()[slices.IndexFunc(from.Names(), isIndex)]
	if err := errors.Join(from.FlipBit(name, 100, 1), out.Remove(name)); err != nil {
		t.Fatal(err)
	}
	run(t, from, out, backup.Options{}, nil)
	if slices.Contains(out.Names(), name) {
		t.Errorf("%s is damaged and was copied", name)
	}
	if err := from.Remove(name); err != nil {
		t.Fatal(err)
	}
	if err := vfs.WriteFile(out, name, []byte("old")); err != nil {
		t.Fatal(err)
	}
	run(t, from, out, backup.Options{}, nil)
	if slices.Contains(out.Names(), name) {
		t.Errorf("%s is still in the copy, though not in the original", name)
	}
}

// An index file that was rebuilt keeps its name, and the older one may have the terms of deleted events.
func TestCopy_ReplacesAnotherIndexFileOfTheSameName(t *testing.T) {
	s, out := newStore(t), newDisk()
	noError(t, errors.Join(s.SaveCommits(), s.WriteIndex()))
	run(t, s.FS, out, backup.Options{}, nil)
	isIndex := func(name string) bool { return strings.HasSuffix(name, ".idx") }
	name := out.Names()[slices.IndexFunc(out.Names(), isIndex)]
	noError(t, vfs.WriteFile(out, name, []byte("older")))
	run(t, s.FS, out, backup.Options{}, nil)
	want, err := s.FS.ReadFile(name)
	got, otherErr := out.ReadFile(name)
	if err != nil || otherErr != nil || !bytes.Equal(got, want) {
		t.Errorf("the backup has %d bytes of %s, and the store %d; %v, %v", len(got), name, len(want), err, otherErr)
	}
}
