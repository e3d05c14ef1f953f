package completeness

import (
	"slices"

	"sierradb/core"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

// A change is a log entry that a client would miss. A server appends other entries until it stops, so no archive has
// them all. Both the proof of a restore and that of prune leave those out.

// An effect is what a log entry means to clients. The zero effect is that of an entry which is no change.
type effect struct {
	events  int  // of clients
	isOther bool // the entry is another change, whatever the retention policies are
	// trims make the entry a change, unless retention policies repeat them all.
	trims []*inspect.Trim
}

// effectOf takes an entry that can't be decoded, and a record of an unknown kind, for a change. The progress of groups
// is none, since their jobs can run again.
func effectOf(e *segment.Entry, partitions int) effect {
	if e.Kind == segment.Empty || e.Kind == segment.ConfChange {
		return effect{}
	}
	body, err := segment.DecodeBody(e.Index, e.Data)
	var ev event.Event
	switch {
	case err != nil || !body.Next(&ev):
		return effect{isOther: true}
	case !event.IsOwn(body.Partition, partitions):
		return effect{events: body.Count}
	case !deletion.IsRecord(&ev):
		return effect{isOther: ev.Stream == group.CatalogStream}
	}
	record := deletion.Decode(&ev)
	if record.Kind != deletion.Trim {
		return effect{isOther: !slices.Contains(routineKinds, record.Kind)}
	}
	if record.OfSnapshots {
		return effect{} // an expiry, as in routineKinds
	}
	var trims []*inspect.Trim
	for _, f := range record.Firsts {
		if !event.IsOwn(f.Partition, partitions) {
			trims = append(trims, &inspect.Trim{First: f, Stored: body.Stored})
		}
	}
	return effect{trims: trims}
}

// routineKinds are the records that are no change. A server makes an expiry again from its retention policy, whose own
// record is a change. The records of EDELETED only hasten the removal of what is deleted already.
var routineKinds = []deletion.Kind{
	deletion.Expire, deletion.Applied, deletion.Seal, deletion.Upgrade, deletion.History, deletion.Hold, deletion.Clock,
	deletion.Hurry, deletion.Purge, deletion.PurgeErased,
}

// A logEntry names an entry, and with it all earlier ones, since checksums chain the frames.
type logEntry struct {
	index uint64
	crc   uint32
}

// findLastChange returns the last change of a log, or the zero value. The trims behind the last other change are judged
// by the end of the log: a store that has this other change has the same streams and retention policies.
func findLastChange(fs vfs.FS, id core.Identity, b event.BucketID) (last logEntry, _ error) {
	type trimRecord struct {
		logEntry
		trims []*inspect.Trim
	}
	var records []trimRecord
	_, err := inspect.FindLast(fs, id, b, func(f *segment.Frame) bool {
		entry, e := logEntry{f.Entry.Index, f.CRC}, effectOf(&f.Entry, id.Partitions)
		if len(e.trims) > 0 {
			records = append(records, trimRecord{entry, e.trims})
		}
		if e.events == 0 && !e.isOther {
			return false
		}
		last = entry
		return true
	})
	if err != nil {
		return last, err
	}
	var trims []*inspect.Trim
	for _, r := range records {
		if r.index > last.index {
			trims = append(trims, r.trims...)
		}
	}
	err = inspect.JudgeTrims(fs, id, b, trims)
	for _, r := range records {
		if r.index > last.index && slices.ContainsFunc(r.trims, func(t *inspect.Trim) bool { return !t.IsOfPolicy }) {
			last = r.logEntry
		}
	}
	return last, err
}
