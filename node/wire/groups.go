package wire

import (
	"math"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/codec"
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
	OpExtend                       // of Receipts: their leases begin again
	OpUpdate                       // to the timeout Time and Count tries, of catalog version Skip
	OpRevive                       // the parked events of Receipts are handed out again
	OpDiscard                      // the parked events of Receipts, or without any all, are given up
	OpPending                      // Count leased and delayed events, without the first Skip
	OpRetry                        // the delays of Receipts, or without any all delays, end
	OpConsumers                    // who holds events, or has asked for some
	OpPostpone                     // as OpReturn, and the events come again after Time
	OpPeek                         // as OpDeal, but it only tells whether there are events

	// These need format 8, so all nodes know them.
	OpRefresh // read the group's settings from the catalog again
	OpTime    // the latest time that it may be; it names no group
	OpPreview // what a move to Target would do, or its filter
	OpJob     // what the group has done with the event of the only receipt
)

// GroupAsk is a request about a group.
type GroupAsk struct {
	Op           GroupOp
	Group        uint32 // its ID
	Holder, Call uint64 // a connection, and one of its requests; OpUpdate: Call is a new filter's Revision, or 0
	Consumer     string
	Count, Bytes int
	First, Park  bool // First: the reply of the consumer has no events yet
	Orderly      bool // OpLeave: its node stops in order, and the consumer may go on at another one
	Time         actor.Instant
	Skip         uint64
	Receipts     []event.Receipt
	Reason       string      // OpFail
	Target       *MoveTarget // OpPreview
}

// MoveTarget is a move of a group, as far as it concerns one bucket, or else a new filter of the group.
type MoveTarget struct {
	Place          event.Place
	DueStart       int64
	Again, Discard bool
	Filter         *event.Filter // if set, the answer counts as Skipped the unfinished jobs that it does not select
}

func (m *GroupAsk) layout(c *codec.Coder) {
	codec.Fixed(c, &m.Op)
	c.Bits(&m.First, &m.Park, &m.Orderly)
	codec.Texts(c, &m.Consumer)
	codec.Numbers(c, &m.Group)
	codec.Numbers(c, &m.Holder, &m.Call)
	codec.UpTo(c, event.DealMax, &m.Count)
	codec.UpTo(c, math.MaxInt32, &m.Bytes)
	codec.UpTo(c, math.MaxInt32*uint64(actor.Millisecond), &m.Time)
	codec.Numbers(c, &m.Skip)
	codec.List(c, &m.Receipts, 5, func(r *event.Receipt) { receipt(c, r) })
	if c.More(m.Reason != "" || m.Op == OpPreview) {
		codec.Texts(c, &m.Reason)
	}
	if m.Op == OpPreview {
		target := codec.Alloc(c, &m.Target)
		place(c, &target.Place)
		codec.Numbers(c, &target.DueStart)
		hasFilter := target.Filter != nil
		c.Bits(&target.Again, &target.Discard, &hasFilter)
		if hasFilter {
			filter(c, codec.Alloc(c, &target.Filter))
		}
	}
	if m.Op == OpJob && len(m.Receipts) != 1 {
		c.Bad = true
	}
}

// GroupAnswer is the answer to a GroupAsk.
type GroupAnswer struct {
	Err   error
	Gone  bool // there is no such group
	Alone bool // OpDeal: the consumer must get no other event with this one
	// IsDone says that an OpRevive, OpDiscard or OpParked was carried out.
	IsDone bool
	// HasDetails says the same of an OpPending, OpRetry or OpConsumers, whose answers describe events and consumers.
	HasDetails bool
	// Count is, for OpWatch, the events that are ready; for OpParked, those from its number on; for OpPending, all;
	// for OpExtend, the timeout in milliseconds; for OpPostpone, 1; for OpPeek, 1 if there are no events; for OpTime,
	// milliseconds since 1970; for OpJob, an [event.JobState]; else the events that were concerned.
	Count   uint64
	Dealt   []event.Dealt // for OpExtend: those that the consumer still has, each with the Tries of the group
	State   event.GroupState
	Through *event.Place       // OpState: all events up to it are done or parked
	Preview *event.MovePreview // OpPreview
}

// IsIgnored reports whether the leader has done nothing for an operation, although it has given no error. A node of
// 0.11.0 answers so while its store has a format before 7. Its peers refuse to be upgraded then, unless it is out of
// their reach when they start.
func (m *GroupAnswer) IsIgnored(op GroupOp) bool {
	if m.Err != nil || m.Gone {
		return false
	}
	switch op {
	case OpRevive, OpDiscard:
		return !m.IsDone
	case OpPending, OpRetry, OpConsumers:
		return !m.HasDetails
	}
	return op == OpPostpone && m.Count == 0
}

func (m *GroupAnswer) layout(c *codec.Coder) {
	hasRuns := slices.ContainsFunc(m.Dealt, func(d event.Dealt) bool { return d.Run != "" })
	hasPreview := m.Preview != nil
	c.Bits(&m.Gone, &m.Alone, &m.IsDone, &m.HasDetails, &hasRuns, &hasPreview)
	failure(c, &m.Err)
	codec.Numbers(c, &m.Count)
	codec.List(c, &m.Dealt, 6, func(d *event.Dealt) {
		receipt(c, &d.Receipt)
		codec.UpTo(c, math.MaxInt32, &d.Tries)
	})
	if hasRuns {
		codec.Each(m.Dealt, func(d *event.Dealt) { codec.Texts(c, &d.Run) })
	}
	if hasPreview {
		p := codec.Alloc(c, &m.Preview)
		codec.Numbers(c, &p.Repeated, &p.Skipped, &p.Parked)
		c.Bits(&p.More)
	}
	s := &m.State
	codec.Numbers(c, &s.Lag)
	codec.Numbers(c, &s.Oldest)
	codec.Numbers(c, &s.Pending, &s.Delayed, &s.Parked)
	codec.List(c, &s.Consumers, 2, func(consumer *event.Consumer) {
		codec.Texts(c, &consumer.Name)
		codec.Numbers(c, &consumer.Pending)
	})
	switch {
	case m.HasDetails: // pending events, and consumers
		codec.Each(m.Dealt, func(d *event.Dealt) {
			codec.Set(c, &d.Pending, true)
			codec.Fixed(c, &d.Cause)
			codec.Texts(c, &d.Reason, &d.Consumer)
			codec.Numbers(c, &d.Due)
		})
		codec.Each(s.Consumers, func(consumer *event.Consumer) { codec.Numbers(c, &consumer.Idle) })
	case len(m.Dealt) == 0: // more of the state
		if c.More(m.Through != nil || s.Age > 0) {
			codec.Numbers(c, &s.Age)
		}
		if c.More(m.Through != nil) {
			place(c, codec.Alloc(c, &m.Through))
			codec.Numbers(c, &s.Missed)
		}
		isWaiting := s.Paused > 0 || s.Held > 0 || s.DelayedAge > 0
		if c.More(m.Through != nil && (s.Due > 0 || s.Full > 0 || isWaiting)) {
			codec.Numbers(c, &s.Due)
			codec.Numbers(c, &s.Full)
		}
		if c.More(m.Through != nil && isWaiting) {
			codec.Numbers(c, &s.Paused, &s.Held)
			codec.Numbers(c, &s.DelayedAge)
		}
	case c.More(slices.ContainsFunc(m.Dealt, func(d event.Dealt) bool { return d.Number != 0 })):
		codec.Each(m.Dealt, func(d *event.Dealt) { // parked events
			codec.Numbers(c, &d.Number)
			codec.Fixed(c, &d.Cause)
			codec.Texts(c, &d.Reason)
		})
	}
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
	Term         uint64        // of asks: the term of the leader that they are for
}

func (m *Talk) layout(c *codec.Coder) {
	c.Bits(&m.IsAnswer)
	codec.Numbers(c, &m.Conversation, &m.Floor)
	for i, count := 0, c.Length(len(m.Numbers), 10); i < count && !c.Bad; i++ {
		c.Sized(func() {
			codec.Numbers(c, codec.Item(c, &m.Numbers, i))
			if m.IsAnswer {
				codec.Item(c, &m.Answers, i).layout(c)
			} else {
				codec.Item(c, &m.Asks, i).layout(c)
			}
		})
	}
	if c.More(m.Term > 0) {
		codec.Numbers(c, &m.Term)
	}
}

func receipt(c *codec.Coder, r *event.Receipt) {
	codec.Numbers(c, &r.Partition)
	codec.Numbers(c, &r.Sequence)
	codec.Numbers(c, &r.Group, &r.CRC, &r.Lease)
}
