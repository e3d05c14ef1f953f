package model

import (
	"cmp"
	"slices"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// Each bucket has a partition of its own, for what the nodes have to remember. No client sends these events and none
// may get them, so the model keeps them apart from all others.

// isOwn says whether a partition is that of a bucket itself.
func (m *Model) isOwn(p event.PartitionID) bool { return int(p) == m.PartitionCount }

// landOwn adds the events of a new entry of a bucket's own partition.
func (m *Model) landOwn(bucket int, records []*Record) *Violation {
	b := m.Buckets[bucket]
	for _, r := range records {
		m.Checked("D4 once")
		if slices.ContainsFunc(b.Own, func(o *Record) bool { return o.ID == r.ID }) {
			return Violated("D4 once", "event id %s is in the own partition of bucket %d twice", r.ID, bucket)
		}
		version := len(b.ownStream(r.Stream))
		if int(r.Sequence) != len(b.Own) || int(r.Version) != version {
			return Violated("D3 gapless", "an own event of bucket %d got sequence %d and version %d in stream %q, "+
				"expected %d and %d", bucket, r.Sequence, r.Version, r.Stream, len(b.Own), version)
		}
		if r.Key != HomeOf(r.Stream) {
			return Violated("routing", "the own stream %q of bucket %d has the key %s", r.Stream, bucket, r.Key)
		}
		b.Own = append(b.Own, r)
		if v := cmp.Or(m.landRecord(bucket, r), m.landReason(b, r)); v != nil {
			return v
		}
	}
	return nil
}

// ownStream returns the events of one of the bucket's own streams, by version.
func (b *BucketLog) ownStream(id string) []*Record {
	return slices.DeleteFunc(slices.Clone(b.Own), func(r *Record) bool { return r.Stream != id })
}

// storedBefore returns the stored time of the last transaction before an entry, and whether there is a transaction.
func (b *BucketLog) storedBefore(index uint64) (stored int64, isFound bool) {
	for _, e := range slices.Backward(b.Entries[:index-1]) {
		if e.Records != nil {
			return e.Records[0].Stored, true
		}
	}
	return 0, false
}

// checkFirstCommitTime checks the first event of a client's transaction in a bucket that has no commit times yet. In
// the newest format, they begin with the first append that is no import. If the bucket has events, a record comes
// first.
func (m *Model) checkFirstCommitTime(bucket int, r *Record, ap *Append) *Violation {
	last, hasEvents := m.Buckets[bucket].storedBefore(r.Index)
	if last > 0 || m.Formats == nil {
		return nil
	}
	m.Checked("D11 stamps")
	wasOld, mayBeNew := m.Formats()
	hasAttempt := func(isImport bool) bool {
		return slices.ContainsFunc(ap.Attempts, func(a Attempt) bool { return a.Facts().IsImport == isImport })
	}
	var fault string
	switch {
	case r.Stored == 0 && !wasOld && !hasAttempt(true):
		fault = "has no stamp, and is no import"
	case r.Stored == 0:
	case !mayBeNew:
		fault = "has a stamp in the old format, before any own event"
	case !wasOld && hasAttempt(true) && !hasAttempt(false):
		fault = "is an import, and has the first stamp"
	case hasEvents && !(m.WasCorrupt() && m.Excuse("stamp hidden by damage")):
		fault = "has the first stamp after other events, and no record comes before it"
	}
	if fault == "" {
		return nil
	}
	return Violated("D11 stamps", "entry %d of bucket %d %s", r.Index, bucket, fault)
}

// checkCommitTime checks the first event of a new transaction: from a bucket's first commit time or own event on, each
// has the time at which it was stored, and that goes back only with a rewind record.
func (m *Model) checkCommitTime(bucket int, r *Record) *Violation {
	last, _ := m.Buckets[bucket].storedBefore(r.Index)
	if r.Stored == 0 && last == 0 && !m.isOwn(r.Partition) {
		return nil
	}
	m.Checked("D11 stamps")
	if r.Stored < last && r.Stored > 0 && m.WasCorrupt != nil && m.WasCorrupt() && m.Excuse("stamp hidden by damage") {
		return nil
	}
	if r.Stored == 0 || r.Stored < last && kindOf(r) != deletion.Rewind {
		return Violated("D11 stamps", "entry %d of bucket %d has the stamp %d, the one before it %d",
			r.Index, bucket, r.Stored, last)
	}
	return m.TrueCommitTime(r)
}

// IsEntry says whether some bytes are those of an entry, but for the content of events that are deleted.
func (m *Model) IsEntry(e *logEntry, index uint64, data []byte) bool {
	if string(e.Data) == string(data) {
		return true
	}
	body, err := segment.DecodeBody(index, data)
	if err != nil || len(e.Records) == 0 || len(data) != len(e.Data) || body.Stored != e.Records[0].Stored {
		return false
	}
	m.Checked("D11 kept")
	var ev event.Event
	tombstones := 0
	for _, r := range e.Records {
		if !body.Next(&ev) || !r.mayBe(&ev) {
			return false
		}
		if ev.Fate != event.Kept {
			tombstones++
		}
	}
	return tombstones > 0 && !body.Next(&ev)
}

// mayBe says whether an event of a frame is the record, or the tombstone that its deletion leaves.
func (r *Record) mayBe(ev *event.Event) bool {
	if ev.Fate == event.Erased && !r.Erased.Happened() || ev.Fate == event.Trimmed && !r.Trimmed.Happened() {
		return false
	}
	return r.Is(ev)
}

// Is says whether an event of a frame is the record, or any tombstone of it.
func (r *Record) Is(ev *event.Event) bool {
	if ev.ID != r.ID || ev.Key != r.Key || ev.Transaction != r.Transaction || ev.Partition != r.Partition ||
		ev.Stream != r.Stream || ev.Version != r.Version || ev.Sequence != r.Sequence {
		return false
	}
	return ev.Fate != event.Kept || r.hasContentOf(&event.NewEvent{
		Name: ev.Name, Metadata: ev.Metadata, Payload: ev.Payload, Timestamp: ev.Timestamp, GivenTime: true, Tags: ev.Tags,
		Due: ev.Due,
	})
}

// landReason takes a new own event. A reason is tied to its subject, and a record deletes it with that.
func (m *Model) landReason(b *BucketLog, r *Record) *Violation {
	if !deletion.IsReason(r.Stream) {
		for _, o := range b.Own {
			if o.Subject != nil && (o.Subject.Erased.Holds() || o.Subject.Trimmed.Holds()) {
				o.Trimmed.note(r)
			}
		}
		return nil
	}
	s, _ := deletion.DecodeSubject(r.Metadata)
	r.Subject = m.RecordOf(event.Ref(s.Numbered))
	if r.Subject == nil || r.Subject.Erased.Holds() ||
		r.Subject.Trimmed.Holds() {
		return Violated("D11 swept", "entry %d has a reason for %v, which is deleted or no event", r.Index, s.Numbered)
	}
	return nil
}
