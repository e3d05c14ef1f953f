package model

import (
	"bytes"
	"math"
	"slices"

	"github.com/google/uuid"

	"sierradb/core/deletion"
	"sierradb/sim/plan"
)

// The log has only what clients appended: unchanged, whole, and once.

// findAppend finds the append that made the records of one entry.
func (m *Model) findAppend(records []*Record) (*Append, *Violation) {
	m.Checked("phantom")
	m.Checked("D2 whole")
	n, _, ok := plan.ParseEventName(records[0].Name)
	if !ok && m.TakesAny {
		return m.adopt(records), nil
	}
	if !ok || n >= len(m.Appends) {
		return nil, Violated("phantom", "an entry is visible that no client sent: stream %q event %q",
			records[0].Stream, records[0].Name)
	}
	ap := m.Appends[n].WhichLanded()
	if ap.Landed != nil {
		return nil, Violated("D4 once", "%s landed, and its events are at entry %d and again at entry %d",
			ap, ap.Index, records[0].Index)
	}
	if v := m.checkContent(ap, records); v != nil {
		i := slices.IndexFunc(ap.Variants, func(other *Append) bool { return m.checkContent(other, records) == nil })
		if i < 0 {
			return nil, v
		}
		ap = ap.Variants[i]
	}
	m.Checked("S11 transaction id")
	if single := len(records) == 1; single != (records[0].Transaction == records[0].ID) {
		return nil, Violated("S11 transaction id", "%s of %d events has transaction id %s, its first event id %s",
			ap, len(records), records[0].Transaction, records[0].ID)
	}
	return ap, nil
}

// checkContent compares the records of one entry with an append.
func (m *Model) checkContent(ap *Append, records []*Record) *Violation {
	if len(records) != len(ap.Events) {
		return Violated("D2 whole", "%s has %d events, but entry %d holds %d",
			ap, len(ap.Events), records[0].Index, len(records))
	}
	for i, r := range records {
		if v := m.checkEvent(ap, i, r); v != nil {
			return v
		}
		if r.Transaction != records[0].Transaction {
			return Violated("D2 whole", "%s has events of two transactions", ap)
		}
	}
	return nil
}

// checkEvent compares one record with event i of an append.
func (m *Model) checkEvent(ap *Append, i int, r *Record) *Violation {
	want := &ap.Events[i]
	switch {
	case r.Name != want.Name || r.Stream != want.Stream:
		return Violated("phantom", "%s event %d is %q in stream %q, sent was %q in %q",
			ap, i, r.Name, r.Stream, want.Name, want.Stream)
	case !bytes.Equal(r.Payload, want.Payload):
		return Violated("phantom", "%s event %d has payload %q, sent was %q", ap, i, r.Payload, want.Payload)
	case !bytes.Equal(r.Metadata, want.Metadata):
		return Violated("phantom", "%s event %d has metadata %q, sent was %q", ap, i, r.Metadata, want.Metadata)
	case r.Tags != want.Tags:
		return Violated("phantom", "%s event %d has the tags %q, sent were %q", ap, i, r.Tags.List(), want.Tags.List())
	case r.Due != want.Due:
		return Violated("phantom", "%s event %d is due at %d, sent was %d", ap, i, r.Due, want.Due)
	case want.GivenID && r.ID != want.ID:
		return Violated("phantom", "%s event %d has id %s, sent was %s", ap, i, r.ID, want.ID)
	case r.ID == uuid.Nil && !want.GivenID:
		return Violated("phantom", "%s event %d has no id", ap, i)
	case want.GivenTime && r.Timestamp != want.Timestamp:
		return Violated("phantom", "%s event %d has timestamp %d, sent was %d", ap, i, r.Timestamp, want.Timestamp)
	case !want.GivenTime && !m.ClockShowed(r.Timestamp, ap.FirstSentAt()):
		return Violated("phantom", "%s event %d has timestamp %d, which the wall clock did not show since it was sent",
			ap, i, r.Timestamp)
	}
	return nil
}

// ordering is what the model knows of the order of an event.
type ordering struct {
	Rank  int64     // 0: its transaction has none
	Shown []Showing // the first time in each life of a node
}

// Showing says that a node has sent an event to a client.
type Showing struct {
	Node int // its index
	Life int
	Step uint64
}

// checkTick checks the first event of a new transaction. Ranks ascend in a log, where an own event may repeat the last
// one.
func (m *Model) checkTick(b *BucketLog, r *Record) *Violation {
	least := int64(0)
	for _, e := range slices.Backward(b.Entries[:r.Index-1]) {
		if len(e.Records) > 0 {
			least = e.Records[0].Rank
			break
		}
	}
	if !m.isOwn(r.Partition) {
		least++
	}
	if least == 0 || m.orderLost {
		return nil
	}
	m.Checked("D13 ticks")
	if r.Rank >= least {
		return nil
	}
	m.orderLost = m.WasCorrupt != nil && m.WasCorrupt() && m.Excuse("tick hidden by damage")
	if m.orderLost {
		return nil
	}
	return Violated("D13 ticks", "entry %d has the tick %d, expected at least %d", r.Index, r.Rank, least)
}

// SkipsOrder says whether a check of the order across buckets is left out, because ticks have gone back or the model
// has lost events. It counts that as an excuse.
func (m *Model) SkipsOrder() bool {
	return m.orderLost && m.Excuse("tick hidden by damage") || m.SkipsAfterLoss()
}

// BeginsEntry says whether an event is the first one of its entry.
func (m *Model) BeginsEntry(r *Record) bool {
	entries := m.Buckets[m.BucketOf(r.Partition)].Entries
	return r.Index <= uint64(len(entries)) && slices.Index(entries[r.Index-1].Records, r) == 0
}

// LastStored returns the stored time of the last transaction, or 0 if it has none.
func (b *BucketLog) LastStored() int64 {
	for _, e := range slices.Backward(b.Entries) {
		if len(e.Records) > 0 {
			return e.Records[0].Stored
		}
	}
	return 0
}

// landTime gives the events of a new entry their commit time, and corrects those before it if it is a record of time.
func (b *BucketLog) landTime(records []*Record) {
	first, kind := records[0], kindOf(records[0])
	if kind == deletion.Rewind || b.held && kind.SetsTime() {
		for r := range b.Events {
			if r.Commit > first.Stored {
				r.Commit, r.CorrectedAt = first.Stored, first.Step
			}
		}
	}
	b.held = kind == deletion.Hold || b.held && !kind.SetsTime()
	for _, r := range records {
		r.Commit = r.Stored
		if b.held {
			r.Commit = math.MaxInt64
		}
	}
}

// redoTimes computes the commit times anew, because records of time may have been lost with the end of the log.
func (b *BucketLog) redoTimes() {
	b.held = false
	for _, e := range b.Entries {
		if len(e.Records) > 0 {
			b.landTime(e.Records)
		}
	}
}

// kindOf returns the kind of the record that an event is, "" if it is none.
func kindOf(r *Record) deletion.Kind {
	if r.Append != nil || !deletion.IsRecord(&r.Event) {
		return ""
	}
	return deletion.Kind(r.Name)
}
