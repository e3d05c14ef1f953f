package backup_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/segment"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/testkit/storetest"
	"sierradb/sim/mutants"
	"sierradb/vfs"

	"github.com/google/uuid"
)

// snapshotFiles returns the snapshot of deletions and its tables.
func snapshotFiles(fs *vfs.Mem) []string {
	return slices.DeleteFunc(fs.Names(), func(name string) bool {
		return !strings.HasSuffix(name, bucket.DeletionsName) && !strings.HasSuffix(name, deletion.TableExt)
	})
}

// withSnapshot returns a store whose trims and erasures are in a table, and a backup from before the deletions.
func withSnapshot(t *testing.T) (*storetest.Store, *vfs.Mem) {
	s, out := oneBucket(t, segment.Format7)
	_, _, err := s.DeleteSome()
	noError(t, errors.Join(err, s.SaveDeletions()))
	if files := snapshotFiles(s.FS); len(files) != 2 {
		t.Fatalf("the store has %v", files)
	}
	return s, out
}

func TestCopy_Deletions(t *testing.T) {
	s, out := withSnapshot(t)
	run(t, s.FS, out, backup.Options{}, nil)
	if c := run(t, s.FS, out, backup.Options{}, nil); c.Bytes != 0 {
		t.Errorf("without changes, %d bytes are written", c.Bytes)
	}
	restored := newDisk()
	run(t, out, restored, backup.Options{Node: uuid.UUID{15: 1}}, nil)
	opened, err := core.Open(restored, core.Options{Buckets: 1, Partitions: 4, Rand: actor.NewRand(1), Owner: "a test"})
	noError(t, err)
	defer opened.Close()
	b, err := opened.Bucket(0)
	noError(t, err)
	if files := snapshotFiles(restored); !slices.Equal(files, snapshotFiles(s.FS)) || b.DeletionBytes() > 0 {
		t.Errorf("the restored store has %v, and has applied %d bytes of records", files, b.DeletionBytes())
	}
}

func TestCopy_CorruptTableOfDeletions(t *testing.T) {
	s, out := withSnapshot(t)
	noError(t, s.FS.FlipBit(snapshotFiles(s.FS)[0], 10, 1))
	run(t, s.FS, out, backup.Options{}, nil)
	if files := snapshotFiles(out); len(files) > 0 {
		t.Errorf("the backup has %v", files)
	}
	wantAll(t, s, out)
}

func TestCopy_LeavesOutUnreadableFilesThatTheLogRebuilds(t *testing.T) {
	for _, end := range []string{".idx", deletion.TableExt, bucket.DeletionsName} {
		s, out := withSnapshot(t)
		noError(t, s.WriteIndex())
		bad := vfs.On(vfs.OpRead).In("*"+end).From(1, vfs.Verdict{Err: vfs.ErrIO})
		run(t, vfs.Inject(s.FS, bad), out, backup.Options{}, nil)
		isBad := func(name string) bool { return strings.HasSuffix(name, end) }
		if !slices.ContainsFunc(s.FS.Names(), isBad) || slices.ContainsFunc(out.Names(), isBad) {
			t.Errorf("%s: the store has %v, and the backup %v", end, s.FS.Names(), out.Names())
		}
		wantAll(t, s, out)
	}
}

// snapshotAfterRestore returns what a backup has of its snapshot once a restored store is backed up into it.
func snapshotAfterRestore(t *testing.T) []string {
	s, out := withSnapshot(t)
	run(t, s.FS, out, backup.Options{}, nil)
	restored := newDisk()
	run(t, out, restored, backup.Options{Node: uuid.UUID{15: 1}}, nil)
	run(t, restored, out, backup.Options{}, nil)
	return snapshotFiles(out)
}

// The restore may have undone records, which keep their checksums.
func TestCopy_DeletionsAfterRestore(t *testing.T) {
	if files := snapshotAfterRestore(t); len(files) > 0 {
		t.Errorf("the backup has %v", files)
	}
}

func TestCopy_DeletionsAfterRestoreMutant(t *testing.T) {
	mutants.Plant(t, "snapshot-survives-undo")
	if len(snapshotAfterRestore(t)) == 0 {
		t.Error("it was not noticed")
	}
}
