package ends

import (
	"fmt"
	"slices"

	"sierradb/core"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/inspect"
	"sierradb/node/group"
	"sierradb/vfs"
)

// Deletions, retention policies and the settings of groups have no sequences that survive a split. So their proof is
// the index of the last entry that a client may have caused, which the source of the restore must have reached.

// isOfClient reports whether a client may have caused a transaction that begins with an event. The server's own records
// don't count, because it appends them until it stops, but the trims of a retention policy look like those of a client.
// The progress of groups does not count either, since their jobs can run again.
func isOfClient(ev *event.Event, partitions int) bool {
	if !event.IsOwn(ev.Partition, partitions) || ev.Stream == group.CatalogStream {
		return true
	}
	if !deletion.IsRecord(ev) {
		return false
	}
	record := deletion.Decode(ev)
	trimsClient := func(f deletion.First) bool { return !event.IsOwn(f.Partition, partitions) }
	return record.Kind.Erases() || record.Kind.SetsRule() || slices.ContainsFunc(record.Firsts, trimsClient)
}

// CompareChanges returns an error if the restored directory in fs lacks a change that is no event. Call it after
// [Compare]. It proves nothing of a restore to a number of buckets that is no split.
func CompareChanges(fs vfs.FS, id core.Identity, restored Directory, old []Directory) error {
	best, err := bestReplicas(old)
	if err != nil {
		return err
	}
	for _, r := range best {
		reached, isKnown, err := sourceEnd(fs, id, restored, &old[0], r.Bucket)
		if err != nil {
			return fmt.Errorf("bucket %d: %w", r.Bucket, err)
		}
		if isKnown && reached < r.LastChange {
			return fmt.Errorf("the database lacks a deletion, or a change of a retention policy or a consumer group, "+
				"that the old nodes have in bucket %d. %s", r.Bucket, repeatAdvice)
		}
	}
	return nil
}

// sourceEnd returns the last entry of an old bucket that a restore has taken.
func sourceEnd(
	fs vfs.FS, id core.Identity, restored Directory, old *Directory, b event.BucketID,
) (index uint64, isKnown bool, _ error) {
	if restored.Buckets == old.Buckets {
		i := slices.IndexFunc(restored.Replicas, func(r Replica) bool { return r.Bucket == b })
		if i < 0 {
			return 0, true, nil
		}
		return restored.Replicas[i].Index, true, nil
	}
	if restored.Buckets%old.Buckets != 0 {
		return 0, false, nil
	}
	ancestor, outline, err := inspect.ReadOutline(fs, id, b, event.ClusterOf(old.Cluster))
	if err != nil || ancestor.Buckets == 0 {
		return 0, false, err
	}
	index, err = outline.LastIndex()
	return index, true, err
}
