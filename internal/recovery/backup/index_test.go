package backup_test

import (
	"bytes"
	"errors"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/testkit/storetest"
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

// The server writes index files and commit indexes behind each cut. The backup takes a second cut for the sake of the
// index, but does not give up the cut, and has nothing that names entries which it lacks.
func TestCopy_IndexBehindCut(t *testing.T) {
	s, out := oneBucket(t, segment.Format6)
	var writes int
	to := vfs.Inject(out, beforeChanges(func(op vfs.Op) {
		if op.Kind == vfs.OpMkdir { // a bucket begins, so the cut is taken
			must(t, s.Append(1, 0), s.WriteIndex())
			writes++
		}
	}))
	c := run(t, s.FS, to, backup.Options{}, nil)
	has := c.Buckets[0].Entries
	if found := corruptionOf(t, out); c.Uncut || writes != 2 || has != s.Commits()[0]-1 || len(found) > 0 {
		t.Errorf("after %d rounds, the backup has %d of %d entries, and %+v", writes, has, s.Commits()[0], found)
	}
	for _, name := range namesEnding(out, index.Ext) {
		if _, last, _ := index.ParseName(path.Base(name)); last > has {
			t.Errorf("the backup has %d entries, and %s", has, name)
		}
	}
}

// Whatever the older backup has in their place, a backup gets the files that spare a server the reading of its log.
func TestCopy_ReplacesTheFilesThatTheLogRebuilds(t *testing.T) {
	s, older := withSnapshot(t)
	must(t, s.WriteIndex(), tryCopy(s.FS, older))
	dir := core.BucketDir(0)
	snapshot, indexFile := dir+"/"+bucket.DeletionsName, namesEnding(older, index.Ext)[0]
	want, err := storetest.Files(older)
	must(t, err)
	f := func(what string, written int, change func(out *vfs.Mem) error) {
		t.Helper()
		out := older.Clone()
		must(t, change(out))
		c := run(t, s.FS, out, backup.Options{}, nil)
		got, err := storetest.Files(out)
		if names := storetest.Differences(got, want); err != nil || len(names) > 0 || c.Bytes != int64(written) {
			t.Errorf("%s: %q differ, and %d bytes are written, want %d; %v", what, names, c.Bytes, written, err)
		}
	}
	f("an older snapshot", len(want[snapshot]), func(out *vfs.Mem) error {
		data := []byte("older")
		return errors.Join(vfs.WriteFile(out, snapshot, data), vfs.WriteFile(out, dir+"/1"+deletion.TableExt, data))
	})
	_, indexBytes := storedBytes(t, older, 1)
	f("a backup that is not trusted", int(indexBytes), func(out *vfs.Mem) error {
		return errors.Join(out.FlipBit(indexFile, 100, 1), out.Remove(dir+"/reread"))
	})

	fs := s.FS.Clone()
	for _, name := range namesEnding(fs, index.Ext) {
		must(t, fs.Remove(name))
	}
	must(t, tryCopy(fs, older))
	if left := namesEnding(older, index.Ext); len(left) > 0 {
		t.Errorf("the store has no index, and the backup %q", left)
	}
}

// Unlike a bad sector, such an error says nothing about the file.
func TestCopy_FailsIfAnIndexFileCannotBeRead(t *testing.T) {
	s, out := oneBucket(t, segment.Format6)
	must(t, s.WriteIndex())
	busy := vfs.On(vfs.OpRead).In("*"+index.Ext).From(1, vfs.Verdict{Err: syscall.ENOMEM})
	if err := tryCopy(vfs.Inject(s.FS, busy), out); !errors.Is(err, syscall.ENOMEM) {
		t.Errorf("the error is %v", err)
	}
}

// A file without a valid footer may have any size.
func TestCopy_DoesNotCopyAnInvalidIndexFile(t *testing.T) {
	h := newHistory(t, 1)
	h.append("a", 3)
	must(t, h.WriteIndex())
	from := h.FS.Clone()
	names, err := from.List(core.BucketDir(0))
	must(t, err)
	const size = 1 << 20
	name := names[slices.IndexFunc(names, index.IsName)]
	must(t, vfs.WriteFile(from, core.BucketDir(0)+"/"+name, make([]byte, size)))
	if c := run(t, from, vfs.NewMem(vfs.MemOptions{}), backup.Options{}, nil); c.Bytes >= size {
		t.Errorf("%d bytes are copied", c.Bytes)
	}
}
