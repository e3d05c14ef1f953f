package model

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
)

// Record is one event in the model's log, with what has happened to the event since. It is unrelated to a
// deletion.Record, which is an instruction that a node stores in a bucket's own partition.
type Record struct {
	event.Event
	Index  uint64        // of its entry
	Step   uint64        // when it was first visible
	At     actor.Instant // time at which it was first visible
	Stored int64         // the stored time: the commit time as written in the frame, in milliseconds; 0: none
	Append *Append       // nil in a bucket's own partition

	ordering
	Subject         *Record // if this event stores the reason why a worker failed another event: that event
	Erased, Trimmed Deleter
	TrimErased      Deleter // by ETRIM with ERASE, which may follow the trim
	Commit          int64   // the commit time: Stored, unless a hold or rewind record has corrected it
	CorrectedAt     uint64  // the step of the last such correction
}

func (r *Record) String() string {
	return fmt.Sprintf("%s@%d=%s of entry %d", streamText(r.Stream), r.Version, r.Name, r.Index)
}

// StreamKey returns the stream of the event.
func (r *Record) StreamKey() event.StreamKey { return event.StreamKey{Key: r.Key, ID: r.Stream} }

// Ref returns the partition and the sequence of the event.
func (r *Record) Ref() event.Ref { return event.Ref{Partition: r.Partition, Sequence: r.Sequence} }

// RecordOf returns the event at a place in a partition, or nil.
func (m *Model) RecordOf(ref event.Ref) *Record {
	if int(ref.Partition) >= len(m.Partitions) || int(ref.Sequence) >= len(m.Partitions[ref.Partition].Records) {
		return nil
	}
	return m.Partitions[ref.Partition].Records[ref.Sequence]
}

// RecordsOf returns the records of the stream or partition that a query is about.
func (m *Model) RecordsOf(a *event.Selection) []*Record {
	switch a.Kind {
	case event.ScanPartition, event.LastSequence:
		return m.Partitions[a.Partition].Records
	}
	if s := m.Streams[a.Stream]; s != nil {
		return s.Records
	}
	return nil
}

// InRange returns the records that a scan asks for, in the order of reading.
func InRange(records []*Record, s *event.Selection) []*Record {
	n := uint64(len(records))
	if s.From >= n || s.From > s.To {
		return nil
	}
	records = records[s.From:min(s.To+1, n)]
	if s.Reverse {
		records = slices.Clone(records)
		slices.Reverse(records)
	}
	return records
}

// VersionAt is the next version of a stream when its partition had length events.
func (m *Model) VersionAt(name event.StreamKey, length event.Sequence) event.Version {
	s := m.Streams[name]
	if s == nil {
		return 0
	}
	n := len(s.Records)
	for n > 0 && s.Records[n-1].Sequence >= length {
		n--
	}
	return event.Version(n)
}

// Candidates returns the events that a search for an id may find.
func (m *Model) Candidates(s *event.Selection) []*Record {
	return slices.DeleteFunc(slices.Clone(m.ByID[s.ID]), func(r *Record) bool {
		return s.InPartition && r.Partition != s.Partition
	})
}

// MeetsDeleted says whether a read asks for an event that was deleted at any time. The answer to such a read depends on
// more than the length of the partition.
func (m *Model) MeetsDeleted(s *event.Selection) bool {
	switch s.Kind {
	case event.GetEvent:
		return slices.ContainsFunc(m.ByID[s.ID], (*Record).IsDeleted)
	case event.ScanStream, event.ScanPartition:
		return slices.ContainsFunc(InRange(m.RecordsOf(s), s), (*Record).IsDeleted)
	}
	return false
}

// SkipsAfterLoss says whether a check, or a request for it, is left out because the model has lost events, so that
// places in the log have moved. It counts that as an excuse.
func (m *Model) SkipsAfterLoss() bool {
	hasLost := m.lostOwn || slices.ContainsFunc(m.Partitions, func(p *PartitionLog) bool { return p.hasLost })
	return hasLost && m.Excuse("numbers reused after a loss")
}

// SkipsAfterLossIn is SkipsAfterLoss for a check that concerns only one partition.
func (m *Model) SkipsAfterLossIn(id event.PartitionID) bool {
	return m.Partitions[id].hasLost && m.Excuse("numbers reused after a loss")
}

// TagPattern finds the key in braces in the id of a stream.
var TagPattern = regexp.MustCompile(`^[^{]*\{([^}]+)\}`)

// HomeOf returns the default partition key of a stream.
func HomeOf(stream string) uuid.UUID {
	if tag := TagPattern.FindStringSubmatch(stream); tag != nil {
		return route.KeyOf(tag[1])
	}
	return route.KeyOf(stream)
}

// noteNames notes which streams of an append live under a key of their own.
func (m *Model) noteNames(ap *Append) {
	for i := range ap.Events {
		if id := ap.Events[i].Stream; HomeOf(id) != ap.Key {
			m.Namesakes[id] = true
		}
	}
}

// Namesake returns the first step at which a namesake of a stream had a visible event, or 0. A namesake is a stream
// with the same id under another partition key.
func (m *Model) Namesake(name event.StreamKey) (step uint64) {
	if !m.Namesakes[name.ID] {
		return 0
	}
	for other, s := range m.Streams { //det:ok the lowest
		if other.ID == name.ID && other.Key != name.Key && len(s.Records) > 0 && (step == 0 || s.Records[0].Step < step) {
			step = s.Records[0].Step
		}
	}
	return step
}
