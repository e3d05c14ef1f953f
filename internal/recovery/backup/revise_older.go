package backup

import (
	"errors"
	"fmt"
	"slices"

	"sierradb/core"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
)

// Which older sources may supply content. A restore can lose erasures and purge records, so a source from before it
// may have content that the store no longer knows to be gone for good.

// checkOlder refuses a source of another store, and one from before a restore. It accepts an archive that a restore has
// replaced, if the store has all its erasures and purges: the new archive may lack trimmed events, because a restored
// server compacts before it has shipped its logs.
func (p *Plan) checkOlder(older []Source) error {
	var ids, archives []core.Identity
	for _, s := range older {
		id, _, err := core.ReadIdentity(s.FS)
		if err != nil {
			return fmt.Errorf("%s: %w", s.Name, err)
		}
		if !id.Same(p.Identity) {
			return fmt.Errorf("%s is a backup of another database: name an older backup of the same one", s.Name)
		}
		ids = append(ids, id)
		if s.isArchive() {
			archives = append(archives, id)
		}
	}
	for i, s := range older {
		if ids[i].Cluster == p.Identity.Cluster {
			continue
		}
		var err error
		if !s.isArchive() || !descends(p.Identity, ids[i], archives) {
			err = errors.New("it is not the archive that the last restore has replaced, nor one that the restore of " +
				"another named archive has replaced")
		}
		for b := 0; b < ids[i].Buckets && err == nil; b++ {
			err = p.checkHasFinal(s, ids[i], event.BucketID(b))
		}
		if err != nil {
			return fmt.Errorf("there was a restore between %s and the other sources, and %w: name only backups from "+
				"after the restore, or only those from before it", s.Name, err)
		}
	}
	return nil
}

// descends says whether a chain of restores leads from an ancestor to a store. Each store in between must be among the
// archives, since it may have had erasures that the next restore has lost.
func descends(store, ancestor core.Identity, archives []core.Identity) bool {
	for range len(archives) {
		if core.IsRestoredFrom(store, ancestor) {
			return true
		}
		i := slices.IndexFunc(archives, func(id core.Identity) bool { return core.IsRestoredFrom(store, id) })
		if i < 0 {
			return false
		}
		store = archives[i]
	}
	return false
}

// checkHasFinal returns an error unless the chosen log of a bucket has the last erasure or purge record of an older
// source. It then has all earlier ones, since checksums chain the frames.
func (p *Plan) checkHasFinal(older Source, id core.Identity, b event.BucketID) error {
	var want uint32
	log := p.oldLog(b)
	index, err := inspect.FindLast(older.FS, id, b, func(f *segment.Frame) bool {
		if partition, ok := f.Entry.Partition(); !ok || !event.IsOwn(partition, id.Partitions) {
			return false
		}
		body, err := segment.DecodeBody(f.Entry.Index, f.Entry.Data)
		if err == nil {
			record, _ := log.recordOf(&body)
			if !record.Kind.Erases() && record.Kind != deletion.Purge {
				return false
			}
		}
		want = f.CRC
		return true
	})
	if err != nil {
		return fmt.Errorf("its erasures can't be read (%w)", err)
	}
	if index == 0 || log.FS == nil {
		return nil
	}
	crc, found, err := inspect.FrameCRC(log.FS, log.id, b, index)
	if err == nil && (!found || crc != want) {
		err = errors.New("it has later erasures or purges than the moment of that restore")
	}
	return err
}
