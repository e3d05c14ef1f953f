package bucket

import (
	"cmp"
	"errors"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/sorted"
)

// Stored returns the stored time of the last applied transaction, 0 if it has none. The stored time is the commit time
// as the frame has it, before any record corrects it (see Timeline).
func (b *Bucket) Stored() int64 { return b.stored }

// LastTick returns a tick that no transaction of the log exceeds, unless corruption hides it; 0 if none has a tick.
func (b *Bucket) LastTick() int64 { return b.tick }

// Timeline returns the commit times of the applied transactions.
func (b *Bucket) Timeline() deletion.Timeline { return b.deletions.state.Timeline() }

// Format returns the format of the store, also if another bucket has raised it.
func (b *Bucket) Format() segment.StoreFormat {
	if b.opts.CurrentFormat == nil {
		return b.opts.Format
	}
	return max(b.opts.Format, b.opts.CurrentFormat())
}

// raiseFormat raises the store to a format, unless the store has that format already.
func (b *Bucket) raiseFormat(to segment.StoreFormat) error {
	if to <= b.Format() || b.opts.RaiseFormat == nil {
		b.opts.Format = max(b.opts.Format, to)
		return nil
	}
	raise := b.opts.RaiseFormat
	return b.later(func() error { return raise(to) }, func(err error) error {
		if err == nil {
			b.opts.Format = max(b.opts.Format, to)
		}
		return err
	})
}

// own returns the bucket's own partition, which holds the bucket's records and no events of clients. used says whether
// the partition has any event, applied or not.
func (b *Bucket) own() (p event.PartitionID, used bool) {
	p, err := event.OwnPartition(b.opts.Partitions)
	return p, err == nil && b.nextSequences[p] > 0
}

// findCommitTimes finds the latest stored time and tick, which may be in the part of the log that recovery has skipped.
func (r *recovery) findCommitTimes() error {
	b := r.b
	_, used := b.own()
	lacksStored := (used || b.Format() >= segment.Format8) && b.stored == 0
	lacks := lacksStored || b.Format() >= segment.FormatUpgraded && b.tick == 0
	for i, step := b.applied, uint64(1); i > 0 && lacks; i -= min(i, step) {
		e, err := b.Entry(i)
		if err != nil { // a bad read must not make commit times go back
			e, err = b.Entry(i)
		}
		if err == nil && e.Kind != segment.Transaction {
			continue
		}
		if h, flaw := segment.DecodeHead(i, e.Data); err == nil && flaw == nil {
			b.stored, b.tick = cmp.Or(b.stored, h.Stored), max(b.tick, h.Tick)
			break
		}
		mayHaveSkipped := len(b.corruptRanges) == 0 && r.from < indexInMemory
		if errors.Is(err, sorted.ErrRebuildable) && mayHaveSkipped {
			return errIndexMismatch // the entry is intact, and only the index can't find it
		}
		if errors.Is(err, event.ErrCorrupt) && b.replicated() && mayHaveSkipped {
			// A recovery that reads the whole log finds the corrupt range, which the other replicas repair before this
			// replica leads.
			return errIndexMismatch
		}
		// The corruption is reported to whoever needs the entry. The time of an earlier entry is better than none. The
		// steps grow, since a corrupt range may be long.
		step = max((b.applied-i)/2, 1)
	}
	return nil
}

// recordOf decodes the record in an entry. ok is false if the entry holds no record.
func (b *Bucket) recordOf(e *segment.Entry) (r deletion.Record, ev event.Event, stored int64, ok bool) {
	return recordIn(e, b.opts.Partitions)
}

// recordIn is recordOf for any goroutine.
func recordIn(e *segment.Entry, partitions int) (r deletion.Record, ev event.Event, stored int64, ok bool) {
	if p, ok := e.Partition(); !ok || !event.IsOwn(p, partitions) {
		return r, ev, 0, false
	}
	body, err := segment.DecodeBody(e.Index, e.Data)
	if err != nil || !body.Next(&ev) || !deletion.IsRecord(&ev) {
		return r, ev, 0, false
	}
	return deletion.Decode(&ev), ev, body.Stored, true
}

// isSeal says whether an entry is a seal: a record that begins a new segment, so that the previous segment can be
// compacted.
func (b *Bucket) isSeal(e *segment.Entry) bool {
	if p, ok := e.Partition(); !ok || !event.IsOwn(p, b.opts.Partitions) {
		return false // recordOf knows that, too, but its results are large, and this is asked for each entry
	}
	r, _, _, _ := b.recordOf(e)
	return r.Kind == deletion.Seal
}
