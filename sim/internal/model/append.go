package model

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/plan"
)

// Outcome is what a client knows about a request.
type Outcome uint8

// The outcomes.
const (
	Pending Outcome = iota // no answer yet
	Done                   // answered without an error
	NotDone                // answered with an error that says that nothing changed
	Unknown                // it may have happened: the connection was lost, or an error says so
)

// Attempt is a request that writes. The model needs only a few facts about it, and knows neither its connection nor
// its machine.
type Attempt interface {
	// Facts returns what is known of the request now.
	Facts() Facts
	// Name names the request in messages.
	Name() string
}

// Facts are what the model may know of an [Attempt].
type Facts struct {
	CallAt   actor.Instant
	Outcome  Outcome
	Reply    *resp3.Value
	Unless   *Condition // of an append; nil: it has none
	Deletion *Deletion  // nil: the request is an append
	IsImport bool       // it was sent on a connection with the name of the tool import
}

// Append is a transaction that a client wants in the log: one or more requests with the
// same content, of which at most one may succeed.
type Append struct {
	N         int
	Key       uuid.UUID
	Partition event.PartitionID
	Events    []event.NewEvent
	Multi     bool       // EMAPPEND or ETAPPEND
	Unless    *Condition // the condition that generated attempts get
	Attempts  []Attempt

	// Variants have the same number and event names and differ in one thing. Of all of
	// them only one may land.
	Variants []*Append
	Variant  int // index in Variants, from 1 on; 0: this is no variant

	Landed           []*Record // nil: not in the log
	Index            uint64    // of its entry
	Step             uint64    // when it landed
	Position         string    // with which the append was acknowledged; "": not acknowledged yet
	LostToCorruption bool      // the append was in the log, and corruption has destroyed it
}

// HasAllIDs says whether the client chose all event ids. Only then a retry is safe.
func (ap *Append) HasAllIDs() bool {
	for i := range ap.Events {
		if !ap.Events[i].GivenID {
			return false
		}
	}
	return true
}

// FirstSentAt is when a client first sent the append.
func (ap *Append) FirstSentAt() actor.Instant {
	if len(ap.Attempts) == 0 {
		return 0
	}
	return ap.Attempts[0].Facts().CallAt
}

// AllRefused says whether all attempts were answered that nothing was done.
func (ap *Append) AllRefused() bool {
	for _, req := range ap.Attempts {
		if req.Facts().Outcome != NotDone {
			return false
		}
	}
	return len(ap.Attempts) > 0
}

// HasTags says whether some event of the append has tags.
func (ap *Append) HasTags() bool {
	for i := range ap.Events {
		if ap.Events[i].Tags != "" {
			return true
		}
	}
	return false
}

// Label is the append in messages: "append #17".
func (ap *Append) Label() string {
	if ap.Variant > 0 {
		return fmt.Sprintf("append #%d variant %d", ap.N, ap.Variant)
	}
	return fmt.Sprintf("append #%d", ap.N)
}

// String names the append and its requests.
func (ap *Append) String() string {
	s := ap.Label()
	for _, req := range ap.Attempts {
		s += " " + req.Name()
	}
	return s
}

// HasVariantWith says whether an append or one of its variants has some tags at an event, perhaps in another order.
func (ap *Append) HasVariantWith(i int, tags event.Tags) bool {
	for known := range ap.WithVariants {
		if i < len(known.Events) && known.Events[i].Tags.Equal(tags) {
			return true
		}
	}
	return false
}

// RegisterVariant registers a variant of an append. If one with the same content is
// known already, it returns that: then this is a retry.
func (m *Model) RegisterVariant(of, ap *Append) *Append {
	for known := range of.WithVariants {
		if known.SameContent(ap) {
			return known
		}
	}
	ap.N = of.N
	ap.Partition = of.Partition
	ap.Variant = len(of.Variants) + 1
	of.Variants = append(of.Variants, ap)
	m.noteNames(ap)
	return ap
}

// SameContent says whether two appends differ in nothing but their expectations.
func (ap *Append) SameContent(other *Append) bool {
	return ap.Key == other.Key && ap.Multi == other.Multi &&
		slices.EqualFunc(ap.Events, other.Events, func(a, b event.NewEvent) bool {
			return a.Stream == b.Stream && a.Name == b.Name && a.ID == b.ID && a.GivenID == b.GivenID &&
				a.Timestamp == b.Timestamp && a.GivenTime == b.GivenTime && a.Tags == b.Tags && a.Due == b.Due &&
				bytes.Equal(a.Payload, b.Payload) && bytes.Equal(a.Metadata, b.Metadata)
		})
}

// WhichLanded is the variant that is in the log, or the append itself when none is.
func (ap *Append) WhichLanded() *Append {
	for known := range ap.WithVariants {
		if known.Landed != nil {
			return known
		}
	}
	return ap
}

// WithVariants yields an append and its variants.
func (ap *Append) WithVariants(yield func(*Append) bool) {
	if !yield(ap) {
		return
	}
	for _, v := range ap.Variants {
		if !yield(v) {
			return
		}
	}
}

// AllAppends yields all that clients wanted to append.
func (m *Model) AllAppends(yield func(*Append) bool) {
	for _, ap := range m.Appends {
		for v := range ap.WithVariants {
			if !yield(v) {
				return
			}
		}
	}
}

// adopt makes an append of an entry that a command of a scenario has stored. The scenario judges its content.
func (m *Model) adopt(records []*Record) *Append {
	ap := &Append{N: -1, Key: records[0].Key, Partition: records[0].Partition}
	for _, r := range records {
		ap.Events = append(ap.Events, event.NewEvent{
			ID: r.ID, Stream: r.Stream, Name: r.Name, Payload: r.Payload, Metadata: r.Metadata, Tags: r.Tags, Due: r.Due,
		})
	}
	m.noteNames(ap)
	m.Largest.Add(ap)
	return ap
}

// IsAdopted says whether the append is that of a scenario, which the model has learned from the log.
func (ap *Append) IsAdopted() bool { return ap.N < 0 }

// RegisterScripted registers an append under the number in the name of its first event,
// and returns the one that it repeats if there is one.
func (m *Model) RegisterScripted(ap *Append) *Append {
	n, _, ok := plan.ParseEventName(ap.Events[0].Name)
	if !ok {
		return nil
	}
	for len(m.Appends) <= n {
		m.Appends = append(m.Appends, &Append{N: len(m.Appends)})
	}
	if of := m.Appends[n]; len(of.Events) > 0 {
		return m.RegisterVariant(of, ap)
	}
	ap.N = n
	ap.Partition = route.PartitionOf(ap.Key, m.PartitionCount)
	m.Appends[n] = ap
	m.noteNames(ap)
	return ap
}

// Sizes are the sizes of what clients appended.
type Sizes struct {
	LargestAppend int64 // of an append, as a replica counts it
	LargestEvent  int   // of an event in a reply
	AllEvents     int   // of all events in replies, retries included
	LargestReply  int   // of the reply to an append, or SmallReplyMax

	places int // what the positions of an event and of its page take for the buckets beyond four
}

// EventOverhead is more than an event takes in a reply in addition to its stream id,
// name, metadata and payload.
const EventOverhead = 600

// What an append and each of its events take in addition to their texts: in a replica's queue, and in the reply.
const (
	queuedAppendOverhead = 128
	queuedEventOverhead  = 64
	replyOverhead        = 256
	replyEventOverhead   = 200
)

// Add takes account of an append that a client may send.
func (s *Sizes) Add(ap *Append) {
	size := int64(queuedAppendOverhead)
	for i := range ap.Events {
		ev := &ap.Events[i]
		n := len(ev.Stream) + max(len(ev.Name), len(plan.EventName(ap.N, i))) + len(ev.Payload) + len(ev.Metadata)
		n += len(ev.Tags)
		size += int64(n) + queuedEventOverhead
		n += s.places
		s.LargestEvent = max(s.LargestEvent, n+EventOverhead)
		s.AllEvents += n + EventOverhead
	}
	for _, req := range ap.Attempts {
		s.LargestAppend = max(s.LargestAppend, size+req.Facts().Unless.bytes())
	}
	s.LargestAppend = max(s.LargestAppend, size)
	reply := replyOverhead
	for i := range ap.Events {
		reply += replyEventOverhead + len(ap.Events[i].Stream)
	}
	s.LargestReply = max(s.LargestReply, SmallReplyMax, reply)
}

// What a client can make a session hold is bounded by settings (rules D7, S21, S22). It is
// checked after each Step, by the session's own account.

// SmallReplyMax is more than any reply has that shows no events and answers no large
// transaction.
const SmallReplyMax = 16 << 10
