package wire

import (
	"encoding/binary"
	"math"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/codec"
	"sierradb/internal/base/varint"
)

// Forward is what a follower sends to the leader: appends of its clients, in order.
type Forward struct {
	Stream
	Oldest  uint64 // number of the oldest append that still waits for an answer
	Appends []Numbered
}

// Stream says which appends the numbers count: those of one life of a replica to the leader of one
// term. Numbers begin at 1.
type Stream struct {
	Replica uint64 // Raft id: a replica that takes the place of a lost one on its node begins its lives anew
	Life    uint64
	Term    uint64
}

// Numbered is one append of a stream.
type Numbered struct {
	Number uint64
	Left   actor.Instant // time until the client gets an answer in any case
	Append *event.Append // only its Transaction
	// HasHeavySender says that its client has many bytes in flight, so that a full queue refuses it.
	HasHeavySender bool
}

// An append is encoded as
//
//	number
//	left         in milliseconds
//	flags        u8       appendHome | appendImported
//	partition
//	key          16
//	transaction  16
//	count        of events
//	events
//
// and an event as
//
//	flags        u8       eventGivenID | eventGivenTime | kind of expectation << 2 | eventTagged | eventUnless |
//	                      eventDue
//	expected     the version, absent unless the kind is event.Exact
//	id           16
//	timestamp
//	stream id, name, metadata, payload: each with its length before it
//	tags         with their length before them; only with eventTagged
//	due          only with eventDue
//	from, filter the condition of the append; only with eventUnless, which only the first event may have
//
// A zero and the tick of each append follow the last one. A byte for each append may follow those: 1 if it has a heavy
// sender.
const (
	eventGivenID = 1 << iota
	eventGivenTime

	eventTagged = 1 << 4
	eventUnless = 1 << 5
	eventDue    = 1 << 6 // only in format 8, since version 12 refuses it

	appendHome     = 1 << 0 // the partition key is derived from the stream id
	appendImported = 1 << 1 // only in format 8, since version 12 takes it for appendHome

	eventKindShift = 2
	eventMin       = 1 + 16 + 1 + 4 // fewest bytes of an event
)

// AppendForward appends the head of a Forward to dst. AppendNumbered adds the appends.
func AppendForward(dst []byte, s Stream, oldest uint64) []byte {
	dst = appendStream(dst, s)
	return binary.AppendUvarint(dst, oldest)
}

func appendStream(dst []byte, s Stream) []byte {
	dst = binary.AppendUvarint(dst, s.Replica)
	dst = binary.AppendUvarint(dst, s.Life)
	return binary.AppendUvarint(dst, s.Term)
}

// AppendNumbered appends one append of a Forward to dst.
func AppendNumbered(dst []byte, number uint64, left actor.Instant, t *event.Transaction) []byte {
	dst = binary.AppendUvarint(dst, number)
	dst = binary.AppendUvarint(dst, uint64(max(left, 0)/actor.Millisecond))
	appendFlags := byte(0)
	if t.Home {
		appendFlags |= appendHome
	}
	if t.Imported {
		appendFlags |= appendImported
	}
	dst = append(dst, appendFlags)
	dst = binary.AppendUvarint(dst, uint64(t.Partition))
	dst = append(dst, t.Key[:]...)
	dst = append(dst, t.ID[:]...)
	dst = binary.AppendUvarint(dst, uint64(len(t.Events)))
	for i := range t.Events {
		flags := len(dst)
		dst = appendEvent(dst, &t.Events[i])
		if i == 0 && t.Unless != nil {
			dst[flags] |= eventUnless
			c := codec.Writer(varint.Append(dst, uint64(t.Unless.From)))
			filter(c, &t.Unless.Filter)
			dst = c.Out
		}
	}
	return dst
}

// AppendTicks ends a Forward with the ticks of its appends.
func AppendTicks(dst []byte, ticks []uint64) []byte { return varint.Append(append(dst, 0), ticks...) }

// AppendHeavySenders adds to the ticks which appends have heavy senders, if any has.
func AppendHeavySenders(dst []byte, heavy []bool) []byte {
	if !slices.Contains(heavy, true) {
		return dst
	}
	for _, is := range heavy {
		dst = appendFlag(dst, is)
	}
	return dst
}

func appendEvent(dst []byte, ev *event.NewEvent) []byte {
	flags := byte(ev.Expected.Kind) << eventKindShift
	if ev.GivenID {
		flags |= eventGivenID
	}
	if ev.GivenTime {
		flags |= eventGivenTime
	}
	if ev.Tags != "" {
		flags |= eventTagged
	}
	if ev.Due != 0 {
		flags |= eventDue
	}
	dst = append(dst, flags)
	if ev.Expected.Kind == event.Exact {
		dst = binary.AppendUvarint(dst, uint64(ev.Expected.Version))
	}
	dst = append(dst, ev.ID[:]...)
	dst = binary.AppendUvarint(dst, uint64(ev.Timestamp))
	dst = varint.AppendBytes(dst, ev.Stream)
	dst = varint.AppendBytes(dst, ev.Name)
	dst = varint.AppendBytes(dst, ev.Metadata)
	dst = varint.AppendBytes(dst, ev.Payload)
	if ev.Tags != "" {
		dst = varint.AppendBytes(dst, string(ev.Tags))
	}
	if ev.Due != 0 {
		dst = binary.AppendUvarint(dst, uint64(ev.Due))
	}
	return dst
}

// DecodeForward decodes a Forward. Its events are as valid as those of a client's command.
func DecodeForward(b []byte) (Forward, error) {
	r := readerOf(b)
	f := Forward{Stream: r.stream(), Oldest: r.Uint()}
	for len(r.Rest) > 0 && r.Rest[0] != 0 { // a zero ends the list
		n := Numbered{Number: r.Uint(), Left: r.left(), Append: new(event.Append)}
		r.transaction(&n.Append.Transaction)
		f.Appends = append(f.Appends, n)
	}
	if len(r.Rest) > 1 {
		r.byte()
		for _, n := range f.Appends {
			n.Append.Transaction.Tick = int64(r.AtMost(math.MaxInt64))
		}
		for i := range min(len(f.Appends), len(r.Rest)) {
			f.Appends[i].HasHeavySender = r.byte() == 1
		}
	}
	return f, end(&r.Coder)
}

func (r *reader) stream() Stream {
	return Stream{Replica: r.Uint(), Life: r.Uint(), Term: r.Uint()}
}

// leftMax is the longest time that an append may ask for.
const leftMax = 24 * 3600 * actor.Second

func (r *reader) left() actor.Instant {
	return actor.Instant(min(r.Uint(), uint64(leftMax/actor.Millisecond))) * actor.Millisecond
}

func (r *reader) transaction(t *event.Transaction) {
	appendFlags := r.byte()
	t.Home, t.Imported = appendFlags&appendHome != 0, appendFlags&appendImported != 0
	partition := r.Uint()
	t.Partition = event.PartitionID(partition)
	t.Key, t.ID = r.id(), r.id()
	count := r.Count(eventMin)
	if count == 0 || count > event.EventsMax || uint64(t.Partition) != partition {
		r.Fail()
		return
	}
	t.Events = make([]event.NewEvent, count)
	for i := range t.Events {
		if flags := r.event(&t.Events[i]); flags&eventUnless != 0 {
			t.Unless = &event.AppendCondition{From: event.Sequence(r.Uint())}
			filter(&r.Coder, &t.Unless.Filter)
			if i > 0 || t.Unless.Check() != nil {
				r.Fail()
			}
		}
	}
}

func (r *reader) event(ev *event.NewEvent) (flags byte) {
	flags = r.byte()
	ev.GivenID, ev.GivenTime = flags&eventGivenID != 0, flags&eventGivenTime != 0
	ev.Expected.Kind = event.ExpectedKind(flags &^ (eventTagged | eventUnless | eventDue) >> eventKindShift)
	if ev.Expected.Kind == event.Exact {
		ev.Expected.Version = event.Version(r.Uint())
	}
	ev.ID = r.id()
	timestamp := r.Uint()
	ev.Timestamp = int64(timestamp)
	ev.Stream, ev.Name = r.text(), r.text()
	ev.Metadata, ev.Payload = r.Bytes(), r.Bytes()
	if flags&eventTagged != 0 {
		ev.Tags = event.Tags(r.text())
	}
	if flags&eventDue != 0 {
		ev.Due = int64(r.Uint())
		if event.CheckDue(ev.Due) != nil {
			r.Fail()
		}
	}
	if ev.Expected.Kind > event.Exact || timestamp > event.TimestampMax ||
		event.CheckStream(ev.Stream) != nil || event.CheckName(ev.Name) != nil || ev.Tags.Check() != nil {
		r.Fail()
	}
	return flags
}
