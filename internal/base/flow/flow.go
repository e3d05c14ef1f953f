package flow

import (
	"sierradb/core/actor"
	"sierradb/core/event"
)

// The kinds of events.
const (
	// Credit returns credits to a session. Its Token is for [Credits.Return].
	Credit actor.Kind = iota + 18
	// Resume is from a gateway to itself: answers have made room for appends that wait.
	Resume
)

// Work is measured in what a small event costs a bucket.
const (
	// TurnWork is after how much work a replica leaves the evaluating of appends to its next turn, and likewise the
	// applying of entries (rule S31). So much takes a few milliseconds.
	TurnWork = 4096
	// workBytes of payloads and metadata count as one event.
	workBytes = 1 << 10
	// conditionWork is what a condition adds in the limit of a gateway. Most cost far less, and then the limit grows to
	// match. But a session can only estimate the cost, so the least limit must be safe for searches of milliseconds.
	conditionWork = 64
)

// Scale is the work of one event, with 0 for 1. The simulator raises it, to reach the limits with few events.
type Scale int

// Work returns the work of so many events, which have so many bytes together.
func (s Scale) Work(events, bytes int) int { return events*max(int(s), 1) + bytes/workBytes }

// WorkOf returns the work of a transaction, without that of its condition.
func (s Scale) WorkOf(t *event.Transaction) int {
	bytes := 0
	for i := range t.Events {
		bytes += len(t.Events[i].Payload) + len(t.Events[i].Metadata)
	}
	return s.Work(len(t.Events), bytes)
}

// SizeOf returns what an append counts in a queue: its bytes, plus an overhead for itself and for each event.
func SizeOf(a *event.Append) int64 {
	n := int64(128 + a.Transaction.Unless.Bytes())
	for i := range a.Transaction.Events {
		ev := &a.Transaction.Events[i]
		n += int64(len(ev.Stream) + len(ev.Name) + len(ev.Payload) + len(ev.Metadata) + len(ev.Tags) + 64)
	}
	return n
}

// Note is what a sender tells the gateway about an append. It travels as the Token of the request's event.
type Note struct {
	WantsCredit bool          // the gateway has to return the credits of the append, exactly once
	IsLight     bool          // the session has few appends open, and no further input
	SenderBytes int           // of all commands that the session has not answered
	Search      int           // the work that the session expects of the condition, and has paid credits for
	Patience    actor.Instant // for how long the call of an embedding program waits at most; 0: unknown
}

const (
	wantsCreditBit, lightBit   = 1 << 63, 1 << 62
	patienceShift, searchShift = 24, 48
	fieldMax                   = 1<<24 - 1 // of SenderBytes, and of Patience in milliseconds
)

// Token encodes the note.
func (n Note) Token() uint64 {
	patience := min(n.Patience/actor.Millisecond, fieldMax)
	token := uint64(n.Search)<<searchShift | uint64(patience)<<patienceShift | uint64(min(n.SenderBytes, fieldMax))
	if n.WantsCredit {
		token |= wantsCreditBit
	} else if n.IsLight {
		token |= lightBit
	}
	return token
}

// NoteOf decodes a note.
func NoteOf(token uint64) Note {
	return Note{
		WantsCredit: token&wantsCreditBit != 0,
		IsLight:     token&lightBit != 0,
		SenderBytes: int(token & fieldMax),
		Search:      int(token &^ (wantsCreditBit | lightBit) >> searchShift),
		Patience:    actor.Instant(token>>patienceShift&fieldMax) * actor.Millisecond,
	}
}

// Request is an append on its way through a gateway.
type Request struct {
	Note
	From     actor.ID
	Append   *event.Append
	Arrival  actor.Instant
	Deadline actor.Instant // a Queue postpones it while the bucket works
	Ticket   Ticket        // set when a Queue admits the append

	work int // with Search: what it costs in credits and in turns; set by a Queue
}

// weight is what the append counts in the limit.
func (r *Request) weight() int {
	if r.Append.Transaction.Unless != nil {
		return r.work + max(conditionWork-r.Search, 0)
	}
	return r.work
}

// Parts of the errors of appends. An earlier attempt with the same event ids may be stored even so.
const (
	NothingStored = "so this attempt stored nothing"
	// CausesOfDelay names all, because a node can't tell them apart: a busy leader also misses its heartbeats.
	CausesOfDelay      = "nodes or their disks are unreachable or too busy"
	NotTakenInTime     = "no leader took the append in time, " + NothingStored + ": " + CausesOfDelay
	NotConfirmedInTime = "no majority of the nodes confirmed it in time: " + CausesOfDelay
)
