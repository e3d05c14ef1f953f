package wire

import (
	"math"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/varint"
)

// GroupOp is what is asked of the coordinator on the node that leads a bucket.
type GroupOp uint8

// The operations. The numbers are part of the protocol.
const (
	OpDeal      GroupOp = iota + 1 // hand out events
	OpWatch                        // answer when there are some, at the latest after Time
	OpUnwatch                      // end the watch of Holder with Call
	OpAck                          // of Receipts
	OpFail                         // of Receipts: they come again after Time, or are parked
	OpReturn                       // of Receipts: their events have not reached the consumer
	OpLeave                        // the connection Holder is closed; it names no group
	OpState                        // how far the group is
	OpParked                       // Count parked events, from the number Call on, without the first Skip
	OpReplay                       // hand them out again
	OpDropped                      // the group is gone
	OpPass                         // of Receipts: their events are trimmed
	OpExtend                       // of Receipts: their leases begin again; since version 6
	OpUpdate                       // to the timeout Time and Count tries, of catalog version Skip; since version 6
	OpRevive                       // the parked events of Receipts are handed out again; since version 6
	OpDiscard                      // the parked events of Receipts, or without any all, are given up; since version 6
	OpPending                      // Count leased and delayed events, without the first Skip; since version 7
	OpRetry                        // the delays of Receipts, or without any all delays, end; since version 7
	OpConsumers                    // who holds events, or has asked for some; since version 7
	OpPostpone                     // as OpReturn, and the events come again after Time; since version 8
	OpPeek                         // as OpDeal, but it only tells whether there are events; since version 8
)

// GroupAsk is a request about a group.
type GroupAsk struct {
	Op           GroupOp
	Group        uint32 // its ID
	Holder, Call uint64 // a connection, and one of its requests; OpUpdate: Call is a new filter's Revision, or 0
	Consumer     string
	Count, Bytes int
	First, Park  bool // First: the reply of the consumer has no events yet
	Orderly      bool // OpLeave: its node stops in order, and the consumer may go on at another one; since version 6
	Time         actor.Instant
	Skip         uint64
	Receipts     []event.Receipt
	Reason       string // OpFail; since version 6
}

// GroupAnswer is the answer to a GroupAsk.
type GroupAnswer struct {
	Err   error
	Gone  bool // there is no such group
	Alone bool // OpDeal: the consumer must get no other event with this one
	// Upgraded says that the store is of format 5, without which no OpRevive or OpDiscard is carried out. OpParked sets
	// it, too.
	Upgraded bool
	// Format6 says that an OpPending, OpRetry or OpConsumers was carried out, which needs that format.
	Format6 bool
	// Count is, for OpWatch, the events that are ready; for OpParked, those from its number on; for OpPending, all;
	// for OpExtend, the timeout in milliseconds, or 0 from an older node; for OpPostpone, 1 if the store has the format
	// for it; for OpPeek, 1 if there are no events; else the events that were concerned.
	Count   uint64
	Dealt   []event.Dealt // for OpExtend: those that the consumer still has
	State   event.GroupState
	Through *event.Place // OpState: all events up to it are done or parked; nil before version 6
}

// Talk is a message between two coordinators: asks, or answers to such. The asks of a conversation are numbered from 1,
// and each is carried out once, in order.
type Talk struct {
	Conversation uint64
	IsAnswer     bool
	Floor        uint64 // of asks: all with lower numbers have their answers
	Numbers      []uint64
	Asks         []GroupAsk    // by index in Numbers, or else
	Answers      []GroupAnswer // the same
	Term         uint64        // of asks: the term of the leader that they are for; 0 before version 6
}

// Encode returns the message.
func (t *Talk) Encode() []byte {
	b := varint.Append([]byte{flags(t.IsAnswer)}, t.Conversation, t.Floor, uint64(len(t.Numbers)))
	var item []byte
	for i, n := range t.Numbers {
		item = varint.Append(item[:0], n)
		if t.IsAnswer {
			item = appendGroupAnswer(item, &t.Answers[i])
		} else {
			item = appendGroupAsk(item, &t.Asks[i])
		}
		b = varint.AppendBytes(b, item)
	}
	if t.Term > 0 {
		b = varint.Append(b, t.Term)
	}
	return b
}

// DecodeTalk decodes a Talk. It shares no memory with b.
func DecodeTalk(b []byte) (t Talk, err error) {
	r := readerOf(b)
	r.flags(&t.IsAnswer)
	t.Conversation, t.Floor = r.Uint(), r.Uint()
	for range r.Count(10) {
		item := readerOf(r.Bytes())
		t.Numbers = append(t.Numbers, item.Uint())
		if t.IsAnswer {
			t.Answers = append(t.Answers, item.groupAnswer())
		} else {
			t.Asks = append(t.Asks, item.groupAsk())
		}
		if item.Bad {
			return t, ErrMalformed
		}
	}
	if len(r.Rest) > 0 {
		t.Term = r.Uint()
	}
	return t, r.end()
}

func appendGroupAsk(b []byte, a *GroupAsk) []byte {
	b = varint.AppendBytes(append(b, byte(a.Op), flags(a.First, a.Park, a.Orderly)), a.Consumer)
	b = varint.Append(b, uint64(a.Group), a.Holder, a.Call, uint64(a.Count), uint64(a.Bytes), uint64(a.Time), a.Skip)
	b = varint.Append(b, uint64(len(a.Receipts)))
	for i := range a.Receipts {
		b = appendReceipt(b, &a.Receipts[i])
	}
	if a.Reason != "" {
		b = varint.AppendBytes(b, a.Reason)
	}
	return b
}

func (r *reader) groupAsk() GroupAsk {
	a := GroupAsk{Op: GroupOp(r.byte())}
	r.flags(&a.First, &a.Park, &a.Orderly)
	a.Consumer = string(r.Bytes())
	a.Group = r.uint32()
	a.Holder = r.Uint()
	a.Call = r.Uint()
	a.Count, a.Bytes = int(r.AtMost(event.DealMax)), int(r.AtMost(math.MaxInt32))
	a.Time, a.Skip = actor.Instant(r.AtMost(math.MaxInt32*uint64(actor.Millisecond))), r.Uint()
	for range r.Count(5) {
		a.Receipts = append(a.Receipts, r.receipt())
	}
	if len(r.Rest) > 0 {
		a.Reason = string(r.Bytes())
	}
	return a
}

func appendGroupAnswer(b []byte, a *GroupAnswer) []byte {
	b = appendError(append(b, flags(a.Gone, a.Alone, a.Upgraded, a.Format6)), a.Err)
	b = varint.Append(b, a.Count, uint64(len(a.Dealt)))
	for i := range a.Dealt {
		b = varint.Append(appendReceipt(b, &a.Dealt[i].Receipt), uint64(a.Dealt[i].Tries))
	}
	s := &a.State
	b = varint.Append(b, s.Lag, uint64(s.Oldest), s.Pending, s.Delayed, s.Parked, uint64(len(s.Consumers)))
	for _, c := range s.Consumers {
		b = varint.Append(varint.AppendBytes(b, c.Name), c.Pending)
	}
	// Since version 6, an answer ends with the numbers and causes of its parked events, or else with more of the state.
	switch {
	case a.Format6:
		b = appendPending(b, a)
	case slices.ContainsFunc(a.Dealt, func(d event.Dealt) bool { return d.Number != 0 }):
		for i := range a.Dealt {
			d := &a.Dealt[i]
			b = varint.AppendBytes(append(varint.Append(b, d.Number), byte(d.Cause)), d.Reason)
		}
	case len(a.Dealt) > 0:
	case a.Through != nil:
		b = varint.Append(appendPlace(varint.Append(b, uint64(s.Age)), *a.Through), s.Missed)
		if s.Due > 0 || s.Full > 0 {
			b = varint.Append(b, uint64(s.Due), s.Full)
		}
	case s.Age > 0:
		b = varint.Append(b, uint64(s.Age))
	}
	return b
}

func (r *reader) groupAnswer() (a GroupAnswer) {
	r.flags(&a.Gone, &a.Alone, &a.Upgraded, &a.Format6)
	a.Err, a.Count = r.error(), r.Uint()
	for range r.Count(6) {
		a.Dealt = append(a.Dealt, event.Dealt{Receipt: r.receipt(), Tries: int(r.AtMost(math.MaxInt32))})
	}
	s := &a.State
	s.Lag, s.Oldest = r.Uint(), int64(r.AtMost(math.MaxInt64))
	s.Pending = r.Uint()
	s.Delayed = r.Uint()
	s.Parked = r.Uint()
	for range r.Count(2) {
		s.Consumers = append(s.Consumers, event.Consumer{Name: string(r.Bytes()), Pending: r.Uint()})
	}
	if a.Format6 {
		r.pending(&a)
		return a
	}
	if len(r.Rest) > 0 && len(a.Dealt) > 0 {
		for i := range a.Dealt {
			d := &a.Dealt[i]
			d.Number = r.Uint()
			d.Cause = event.Cause(r.byte())
			d.Reason = string(r.Bytes())
		}
		return a
	}
	if len(r.Rest) > 0 {
		s.Age = int64(r.AtMost(math.MaxInt64))
	}
	if len(r.Rest) > 0 {
		through := r.place()
		a.Through, s.Missed = &through, r.Uint()
	}
	if len(r.Rest) > 0 { // since version 8
		s.Due = int64(r.AtMost(math.MaxInt64))
		s.Full = r.Uint()
	}
	return a
}

// appendPending appends the end of an answer that has Format6: more about each event, and about each consumer.
func appendPending(b []byte, a *GroupAnswer) []byte {
	for i := range a.Dealt {
		d := &a.Dealt[i]
		b = varint.AppendBytes(append(b, byte(d.Cause)), d.Reason)
		b = varint.Append(varint.AppendBytes(b, d.Consumer), uint64(d.Due))
	}
	for _, c := range a.State.Consumers {
		b = varint.Append(b, uint64(c.Idle))
	}
	return b
}

func (r *reader) pending(a *GroupAnswer) {
	for i := range a.Dealt {
		d := &a.Dealt[i]
		d.Pending = true
		d.Cause = event.Cause(r.byte())
		d.Reason = string(r.Bytes())
		d.Consumer = string(r.Bytes())
		d.Due = actor.Instant(r.AtMost(math.MaxInt64))
	}
	for i := range a.State.Consumers {
		a.State.Consumers[i].Idle = actor.Instant(r.AtMost(math.MaxInt64))
	}
}

func appendReceipt(b []byte, c *event.Receipt) []byte {
	return varint.Append(b, uint64(c.Partition), uint64(c.Sequence), uint64(c.Group), uint64(c.CRC), uint64(c.Lease))
}

func (r *reader) receipt() event.Receipt {
	ref := event.Ref{Partition: r.partition(), Sequence: event.Sequence(r.Uint())}
	return event.Receipt{Ref: ref, Group: r.uint32(), CRC: r.uint32(), Lease: r.uint32()}
}

func (r *reader) uint32() uint32 { return uint32(r.AtMost(math.MaxUint32)) }
