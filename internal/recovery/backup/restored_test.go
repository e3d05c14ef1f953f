package backup_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/core"
	"sierradb/core/segment"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

// TestCopy_RestoredIntoNewer: a restored store lacks what its original stored later. Nothing is wrong with it, so
// neither waiting nor a repair would help.
func TestCopy_RestoredIntoNewer(t *testing.T) {
	s := newStore(t)
	restored, newer := vfs.NewMem(vfs.MemOptions{}), vfs.NewMem(vfs.MemOptions{})
	run(t, s.FS, restored, backup.Options{Node: uuid.New()}, nil)
	if err := errors.Join(s.Append(20, 0), s.SaveCommits()); err != nil {
		t.Fatal(err)
	}
	run(t, s.FS, newer, backup.Options{}, nil)
	for attempt := range 2 {
		err := run(t, restored, newer, backup.Options{}, nil).Buckets[0].Err
		if err == nil || !strings.HasSuffix(err.Error(), "since a restore: back up to a new directory") {
			t.Errorf("attempt %d: %v", attempt, err)
		}
	}
}

// A backup takes the identity of a restored store, unless it may still have frames from before an undo.
func TestCopy_TakesTheIdentityOfARestoredStore(t *testing.T) {
	h := newHistory(t, 1)
	h.append("a", 30)
	undo := backup.PlanOptions{Undo: &backup.Undo{Since: h.pause()}}
	h.trim(1, "a")
	must(t, h.SaveCommits())
	older := newDisk()
	must(t, tryCopy(h.FS, older))
	f := func(o backup.PlanOptions, corrupt string, want bool) {
		t.Helper()
		p, store := restore(t, o, h.sources()...)
		if p.Choices[0].Stored != h.Now() {
			t.Errorf("the last commit time is %d, want %d", p.Choices[0].Stored, h.Now())
		}
		data := readFile(t, store, corrupt)
		must(t, store.Corrupt(corrupt, 0, make([]byte, len(data)/2)), store.FlipBit(corrupt, int64(len(data)/2+20), 1))
		out := older.Clone()
		b := run(t, store, out, backup.Options{}, nil).Buckets[0]
		if got := identityOf(t, out).Cluster == identityOf(t, store).Cluster; got != want || len(b.Corruption) == 0 {
			t.Errorf("with %+v and a corrupt %s, the backup has the new identity: %t; %+v", o, corrupt, got, b)
		}
	}
	f(backup.PlanOptions{}, inspect.SegmentPath(0, 2), true)
	f(undo, inspect.SegmentPath(0, 2), false)
	f(undo, inspect.StatePath(0), true)
}

// The format of a backup follows an upgrade that no frame needs yet. It never goes back, as the store of a node that
// has missed the upgrade would have it.
func TestCopy_HasTheHighestFormat(t *testing.T) {
	s, out := oneBucket(t, segment.Format6)
	for _, format := range []segment.StoreFormat{segment.Format7, segment.Format6} {
		store := s.FS.Clone()
		setFormat(t, store, format)
		must(t, tryCopy(store, out))
		if got := identityOf(t, out).Format; got != segment.Format7 {
			t.Errorf("after a store of format %d, the backup has format %d", format, got)
		}
	}
}

func setFormat(t *testing.T, fs vfs.FS, format segment.StoreFormat) {
	t.Helper()
	id := identityOf(t, fs)
	id.Format = format
	must(t, core.WriteIdentity(fs, id))
}

// An undo changes no checksum, so in each bucket the next backup has to compare all segments.
func TestCopy_FollowsAnUndoInEachBucket(t *testing.T) {
	h, out := newHistory(t, 2), newDisk()
	streams := h.streamPerBucket()
	undo := &backup.Undo{Since: h.pause()}
	for _, stream := range streams {
		h.append(stream, 2)
		h.trim(1, stream)
		h.append(stream, 30)
	}
	must(t, tryCopy(h.FS, out))
	_, undone := restore(t, backup.PlanOptions{Undo: undo}, h.sources()...)
	must(t, tryCopy(undone, out))
	wantSameSegments(t, out, undone)
}
