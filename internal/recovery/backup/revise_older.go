package backup

import (
	"errors"
	"fmt"

	"sierradb/core"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
)

// Which older sources may supply content. A restore can lose erasures and purge records, so a source from before it
// may have content that the store no longer knows to be gone for good.

// checkOlder refuses a source of another store, and one from before a restore. It accepts the archive that the last
// restore has replaced, if the store has all its erasures and purges: the new archive may lack trimmed events, because
// a restored server compacts before it has shipped its logs.
func (p *Plan) checkOlder(s Source) error {
	id, _, err := core.ReadIdentity(s.FS)
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w", s.Name, err)
	case !id.Same(p.Identity):
		return fmt.Errorf("%s is a backup of another database: name an older backup of the same one", s.Name)
	case id.Cluster == p.Identity.Cluster:
		return nil
	case !s.isArchive() || !core.IsRestoredFrom(p.Identity, id):
		err = errors.New("it is not the archive that the last restore has replaced")
	}
	for b := 0; b < id.Buckets && err == nil; b++ {
		err = p.checkHasFinal(s, id, event.BucketID(b))
	}
	if err != nil {
		return fmt.Errorf("there was a restore between %s and the other sources, and %w: name only backups from after "+
			"the restore, or only those from before it", s.Name, err)
	}
	return nil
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
