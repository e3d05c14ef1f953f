// Package deletion knows what is deleted in a bucket.
//
// Each deletion is a [Record]: an event in the bucket's own partition, an extra partition that no client writes to. So
// a deletion is committed, replicated, backed up and restored like any other event. Records name what is deleted in
// absolute numbers. That makes a record idempotent, and lets every reader of the records reach the same [State] without
// an index.
package deletion

import (
	"encoding/binary"
	"math"

	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/internal/base/varint"
)

// Stream has the records of a bucket, in its own partition.
var Stream = event.StreamKey{Key: route.HomeOf(streamID), ID: streamID}

const streamID = "deletions"

// Kind is the name of the event that a record is.
type Kind string

// The kinds. A record of an unknown one means nothing.
const (
	Trim    Kind = "trim"    // Firsts: the streams begin there from now on
	Erase   Kind = "erase"   // Event loses its content
	Expire  Kind = "expire"  // Expiry says what is trimmed
	Keep    Kind = "keep"    // Rule takes the place of the one with its prefix
	Applied Kind = "applied" // each rule before it has been applied once
	Hurry   Kind = "hurry"   // what is deleted so far is to leave the files at once
	Seal    Kind = "seal"    // its entry begins a segment, so that the one before it can be compacted
	Upgrade Kind = "upgrade" // only says that transactions have commit times from here on

	KeepStream Kind = "keepstream" // as Keep, for a Rule that is exact

	// These records are about the archive.

	Purge   Kind = "purge"   // the deletions up to Archival.Purged are to leave the archive, and can't be undone
	History Kind = "history" // in bucket 0: the archive goes on in the directory of Archival.History

	TrimErase   Kind = "trimerase"   // as Trim, and an erasure of all events before the Firsts, even of trimmed ones
	PurgeErased Kind = "purgeerased" // the erasures up to Archival.Erased are to leave the archive and the files

	// The records about time have no payload: their stored time is what they say. See [Timeline].

	Hold   Kind = "hold"   // the leader does not know the time: commit times from here on are decided later
	Clock  Kind = "clock"  // the leader knows the time, and what is held counts as stored now
	Accept Kind = "accept" // the same, because an operator has said that the clock is right
	Rewind Kind = "rewind" // the same, and no earlier transaction counts as stored later than now
)

// SetsRule says whether a record of the kind has a Rule.
func (k Kind) SetsRule() bool { return k == Keep || k == KeepStream }

// Trims says whether a record of the kind has Firsts.
func (k Kind) Trims() bool { return k == Trim || k == TrimErase }

// Erases says whether a record of the kind is an erasure: a deletion that no restore undoes.
func (k Kind) Erases() bool { return k == Erase || k == TrimErase }

// SetsTime says whether a record of the kind ends a [Hold].
func (k Kind) SetsTime() bool { return k == Clock || k == Accept || k == Rewind }

// Record is a deletion, or something that concerns deletions. Its kind says which other field counts.
type Record struct {
	Kind   Kind
	Firsts []First
	Event  Numbered
	Expiry Expiry
	Rule   event.Rule
	// OfSnapshots says that a Trim lets snapshots expire under the retention policy for Expiry.Prefix. That changes
	// nothing in the state, but an undo takes the record back together with the expiry of the events.
	OfSnapshots bool

	Archival Archival
}

// Archival is what records say about the archive.
type Archival struct {
	Purged  Mark
	History uint64
	Erased  Mark
}

// RuleRecord returns the record that sets a retention policy, or ends it.
func RuleRecord(rule event.Rule) *Record {
	if rule.Exact {
		return &Record{Kind: KeepStream, Rule: rule}
	}
	return &Record{Kind: Keep, Rule: rule}
}

// First is the first version of a stream that is kept. It may be that of its next event.
type First struct {
	Partition event.PartitionID
	Stream    event.StreamKey
	Version   event.Version
}

// Numbered names an event.
type Numbered struct {
	Partition event.PartitionID
	Sequence  event.Sequence
}

// Expiry says that clients' streams whose ids begin with Prefix have lost their events up to a frame of the log.
type Expiry struct {
	Prefix  string
	Through Mark
}

// Mark is the place of a frame as one number, in the order of the log. The zero Mark is before all frames.
type Mark uint64

// Never is behind all frames.
const Never Mark = math.MaxUint64

// MarkOf returns the mark of the frame at a place.
func MarkOf(p event.Place) Mark { return Mark(p.Segment<<32 | uint64(p.Offset/8)) }

// Segment returns the number of the mark's segment.
func (m Mark) Segment() uint64 { return uint64(m >> 32) }

// Place returns the place behind the mark's frame, which has a crc.
func (m Mark) Place(crc uint32) event.Place {
	return event.Place{Segment: m.Segment(), Offset: int64(uint32(m)) * 8, Item: math.MaxUint16, CRC: crc}
}

// Transaction returns what is appended for a record, to the own partition of a bucket.
func (r *Record) Transaction(own event.PartitionID) event.Transaction {
	ev := event.NewEvent{Stream: Stream.ID, Name: string(r.Kind), Payload: r.appendTo(nil)}
	if r.OfSnapshots {
		ev.Metadata = varint.AppendBytes(nil, r.Expiry.Prefix)
	}
	return event.Transaction{Key: Stream.Key, Partition: own, Events: []event.NewEvent{ev}}
}

// appendTo appends the payload of a record. Numbers are uvarints, and a text has its length before it:
//
//	trim    for each stream: partition | key 16 | stream id | version; trimerase has the same
//	erase   partition | sequence
//	expire  prefix | mark
//	keep    prefix | age in milliseconds | length | 1, if snapshots expire; keepstream has a stream id for the prefix
//	purge   mark; purgeerased has the same
//	history number
func (r *Record) appendTo(b []byte) []byte {
	switch r.Kind {
	case Trim, TrimErase:
		for i := range r.Firsts {
			b = appendFirst(b, &r.Firsts[i])
		}
	case Erase:
		b = varint.Append(b, uint64(r.Event.Partition), uint64(r.Event.Sequence))
	case Expire:
		b = varint.Append(varint.AppendBytes(b, r.Expiry.Prefix), uint64(r.Expiry.Through))
	case Keep, KeepStream:
		b = appendRule(b, r.Rule)
	case Purge:
		b = varint.Append(b, uint64(r.Archival.Purged))
	case PurgeErased:
		b = varint.Append(b, uint64(r.Archival.Erased))
	case History:
		b = varint.Append(b, r.Archival.History)
	}
	return b
}

// FirstMax is the most bytes that a stream takes in a record, beside its id.
const FirstMax = 3 + 16 + 2 + binary.MaxVarintLen64

// IsRecord says whether an event of the own partition is a record.
func IsRecord(ev *event.Event) bool { return ev.Stream == Stream.ID && ev.Key == Stream.Key }

// Decode returns the record that an event of [Stream] is, which shares no memory with it. One that is cut short has no
// kind.
func Decode(ev *event.Event) Record {
	rec, r := Record{Kind: Kind([]byte(ev.Name))}, reader{varint.Reader{Rest: ev.Payload}}
	switch rec.Kind {
	case Trim, TrimErase:
		for len(r.Rest) > 0 {
			rec.Firsts = append(rec.Firsts, r.first())
		}
		if len(ev.Metadata) > 0 {
			policy := reader{varint.Reader{Rest: ev.Metadata}}
			rec.OfSnapshots, rec.Expiry.Prefix = true, policy.text()
		}
	case Erase:
		rec.Event = r.numbered()
	case Expire:
		rec.Expiry = Expiry{r.text(), Mark(r.Uint())}
	case Keep, KeepStream:
		rec.Rule = r.rule(rec.Kind == KeepStream)
	case Purge:
		rec.Archival.Purged = Mark(r.Uint())
	case PurgeErased:
		rec.Archival.Erased = Mark(r.Uint())
	case History:
		rec.Archival.History = r.Uint()
	}
	if r.Bad {
		return Record{}
	}
	return rec
}

func appendFirst(b []byte, f *First) []byte {
	b = append(varint.Append(b, uint64(f.Partition)), f.Stream.Key[:]...)
	return varint.Append(varint.AppendBytes(b, f.Stream.ID), uint64(f.Version))
}

func appendRule(b []byte, r event.Rule) []byte {
	return varint.Append(varint.AppendBytes(b, r.Prefix), uint64(r.MaxAge), r.MaxLength)
}

// reader reads the parts that records and states have in common.
type reader struct{ varint.Reader }

func (r *reader) text() string { return string(r.Bytes()) }

func (r *reader) first() (f First) {
	f.Partition = event.PartitionID(r.Uint())
	copy(f.Stream.Key[:], r.Take(16))
	f.Stream.ID, f.Version = r.text(), event.Version(r.Uint())
	return f
}

func (r *reader) numbered() Numbered {
	return Numbered{event.PartitionID(r.Uint()), event.Sequence(r.Uint())}
}

func (r *reader) rule(exact bool) event.Rule {
	return event.Rule{Prefix: r.text(), MaxAge: int64(r.Uint()), MaxLength: r.Uint(), Exact: exact}
}
