package completeness

import (
	"slices"

	"sierradb/core"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

// Lacking counts the changes among the entries of an older store that its successor lacks.
type Lacking struct {
	Events  int // of clients
	Changes int // the other entries that a client would miss

	records [][]*inspect.Trim // the trim records among Changes
}

// Add takes an entry that the successor lacks.
func (l *Lacking) Add(entry *segment.Entry, partitions int) {
	e := effectOf(entry, partitions)
	l.Events += e.events
	if len(e.trims) > 0 {
		l.records = append(l.records, e.trims)
	}
	if len(e.trims) > 0 || e.isOther {
		l.Changes++
	}
}

// LeaveOutRepeated stops counting the trims that the successor in fs has made, too, or that its retention policies will
// make. That may read whole logs, so it does nothing if other changes are lacking anyway.
func (l *Lacking) LeaveOutRepeated(fs vfs.FS, id core.Identity) error {
	if l.Events > 0 || l.Changes > len(l.records) {
		return nil
	}
	byBucket := make([][]*inspect.Trim, id.Buckets)
	for _, t := range slices.Concat(l.records...) {
		b := route.BucketOf(t.Partition, id.Buckets)
		byBucket[b] = append(byBucket[b], t)
	}
	for b, trims := range byBucket {
		if err := inspect.JudgeTrims(fs, id, event.BucketID(b), trims); err != nil {
			return err
		}
	}
	isMissed := func(t *inspect.Trim) bool { return !t.IsDone && !t.IsOfPolicy }
	l.records = slices.DeleteFunc(l.records, func(r []*inspect.Trim) bool { return !slices.ContainsFunc(r, isMissed) })
	l.Changes = len(l.records)
	return nil
}
