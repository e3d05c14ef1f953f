package sim

import (
	"bytes"
	"slices"

	"sierradb/sim/plan"

	"github.com/google/uuid"
)

// The log has only what clients appended: unchanged, whole, and once.

// findAppend finds the append that made the records of one entry.
func (m *Model) findAppend(records []*Record) (*Append, *Violation) {
	m.checked("phantom")
	m.checked("D2 whole")
	n, _, ok := plan.ParseEventName(records[0].Name)
	if !ok && m.takesAny {
		return m.adopt(records), nil
	}
	if !ok || n >= len(m.appends) {
		return nil, violated("phantom", "an entry is visible that no client sent: stream %q event %q",
			records[0].Stream, records[0].Name)
	}
	ap := m.appends[n].whichLanded()
	if ap.Landed != nil {
		return nil, violated("D4 once", "%s landed, and its events are at entry %d and again at entry %d",
			ap, ap.Index, records[0].Index)
	}
	if v := m.checkContent(ap, records); v != nil {
		i := slices.IndexFunc(ap.Variants, func(other *Append) bool { return m.checkContent(other, records) == nil })
		if i < 0 {
			return nil, v
		}
		ap = ap.Variants[i]
	}
	m.checked("S11 transaction id")
	if single := len(records) == 1; single != (records[0].Transaction == records[0].ID) {
		return nil, violated("S11 transaction id", "%s of %d events has transaction id %s, its first event id %s",
			ap, len(records), records[0].Transaction, records[0].ID)
	}
	return ap, nil
}

// checkContent compares the records of one entry with an append.
func (m *Model) checkContent(ap *Append, records []*Record) *Violation {
	if len(records) != len(ap.Events) {
		return violated("D2 whole", "%s has %d events, but entry %d holds %d",
			ap, len(ap.Events), records[0].Index, len(records))
	}
	for i, r := range records {
		if v := m.checkEvent(ap, i, r); v != nil {
			return v
		}
		if r.Transaction != records[0].Transaction {
			return violated("D2 whole", "%s has events of two transactions", ap)
		}
	}
	return nil
}

// checkEvent compares one record with event i of an append.
func (m *Model) checkEvent(ap *Append, i int, r *Record) *Violation {
	want := &ap.Events[i]
	switch {
	case r.Name != want.Name || r.Stream != want.Stream:
		return violated("phantom", "%s event %d is %q in stream %q, sent was %q in %q",
			ap, i, r.Name, r.Stream, want.Name, want.Stream)
	case !bytes.Equal(r.Payload, want.Payload):
		return violated("phantom", "%s event %d has payload %q, sent was %q", ap, i, r.Payload, want.Payload)
	case !bytes.Equal(r.Metadata, want.Metadata):
		return violated("phantom", "%s event %d has metadata %q, sent was %q", ap, i, r.Metadata, want.Metadata)
	case r.Tags != want.Tags:
		return violated("phantom", "%s event %d has the tags %q, sent were %q", ap, i, r.Tags.List(), want.Tags.List())
	case want.GivenID && r.ID != want.ID:
		return violated("phantom", "%s event %d has id %s, sent was %s", ap, i, r.ID, want.ID)
	case r.ID == uuid.Nil && !want.GivenID:
		return violated("phantom", "%s event %d has no id", ap, i)
	case want.GivenTime && r.Timestamp != want.Timestamp:
		return violated("phantom", "%s event %d has timestamp %d, sent was %d", ap, i, r.Timestamp, want.Timestamp)
	case !want.GivenTime && !m.clockShowed(r.Timestamp, ap.firstSentAt()):
		return violated("phantom", "%s event %d has timestamp %d, which the wall clock did not show since it was sent",
			ap, i, r.Timestamp)
	}
	return nil
}
