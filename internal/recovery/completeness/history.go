package completeness

import (
	"errors"
	"fmt"

	"sierradb/core"
	"sierradb/core/event"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

// ErrOnlyEvents says that a restored database has as many events as the old nodes, and that nothing else can be proved.
var ErrOnlyEvents = errors.New("the ends prove only the events, because the restore has changed bucket.count without " +
	"a split: deletions and retention policies that the source of the restore lacks are undone")

// ErrUndone says that a restored database has all entries of the old nodes, but that an undo has changed some of them.
var ErrUndone = errors.New("the ends prove the events and erasures, but not the trims and retention policies, " +
	"because a restore with --undo-since, --until or --before has made the database or its source. So events that " +
	"the old nodes have trimmed may be back. Repeat the right deletions among those that this restore has listed as " +
	"undone. If you have meant no undo, restore again from the old nodes' own archive or directories")

// Prove returns an error unless the restored directory in fs has every change of the old nodes. restored is the result
// of [ReadRestored] for that directory.
func Prove(fs vfs.FS, id core.Identity, restored Directory, old []Directory) error {
	best, err := compareEvents(restored, old)
	if err != nil {
		return err
	}
	for _, r := range best {
		var has bool
		if restored.Buckets == old[0].Buckets {
			has, err = logHas(fs, id, &r)
		} else {
			has, err = outlineHas(fs, id, &old[0], &r)
		}
		if err != nil {
			return err
		}
		if !has {
			return fmt.Errorf("the database lacks a deletion, or another change of a client, that the old nodes have in "+
				"bucket %d. %s", r.Bucket, repeatAdvice)
		}
	}
	return compareUndos(&restored, &old[0])
}

// compareUndos compares the revisions of two stores, since an undo changes no checksum.
func compareUndos(restored, old *Directory) error {
	switch revision := core.RevisionOf(restored.Cluster); {
	case revision == core.RevisionOf(old.Cluster):
		return nil
	case revision != "":
		return ErrUndone
	}
	return errors.New("the database lacks an undo that the old nodes have had, so it lacks the events which that has " +
		"brought back. Its source is from before the undo: restore from the old nodes' own archive or directories")
}

// logHas reports whether a store with the same buckets has the last change of an old log.
func logHas(fs vfs.FS, id core.Identity, r *Replica) (bool, error) {
	if r.LastChange == 0 {
		return true, nil
	}
	crc, found, err := inspect.FrameCRC(fs, id, r.Bucket, r.LastChange)
	return found && crc == r.LastChangeCRC, err
}

// outlineHas reports whether the source of a split had the last change of an old log.
func outlineHas(fs vfs.FS, id core.Identity, old *Directory, r *Replica) (bool, error) {
	ancestor, outline, err := inspect.ReadOutline(fs, id, r.Bucket, event.ClusterOf(old.Cluster))
	switch {
	case err != nil:
		return false, err
	case ancestor.Buckets == 0:
		return false, ErrOnlyEvents
	case r.LastChange == 0:
		return true, nil
	}
	return outline.Has(r.LastChange, r.LastChangeCRC)
}
