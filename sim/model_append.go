package sim

import (
	"fmt"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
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
	Unless   *condition // of an append; nil: it has none
	Deletion *Deletion  // nil: the request is an append
}

// Append is a transaction that a client wants in the log: one or more requests with the
// same content, of which at most one may succeed.
type Append struct {
	N         int
	Key       uuid.UUID
	Partition event.PartitionID
	Events    []event.NewEvent
	Multi     bool       // EMAPPEND or ETAPPEND
	Unless    *condition // that generated attempts have
	Attempts  []Attempt

	// Variants have the same number and event names and differ in one thing. Of all of
	// them only one may land.
	Variants []*Append
	variant  int // index in Variants, from 1 on; 0: this is no variant

	Landed       []*Record // nil: not in the log
	Index        uint64    // of its entry
	Step         uint64    // when it landed
	position     string    // that it was acknowledged with, "" before
	LostToDamage bool      // it was in the log, and a corruption cost it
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

// firstSentAt is when a client first sent the append.
func (ap *Append) firstSentAt() actor.Instant {
	if len(ap.Attempts) == 0 {
		return 0
	}
	return ap.Attempts[0].Facts().CallAt
}

// allRefused says whether all attempts were answered that nothing was done.
func (ap *Append) allRefused() bool {
	for _, req := range ap.Attempts {
		if req.Facts().Outcome != NotDone {
			return false
		}
	}
	return len(ap.Attempts) > 0
}

func (ap *Append) hasTags() bool {
	for i := range ap.Events {
		if ap.Events[i].Tags != "" {
			return true
		}
	}
	return false
}

// name is the append in messages: "append #17".
func (ap *Append) name() string {
	if ap.variant > 0 {
		return fmt.Sprintf("append #%d variant %d", ap.N, ap.variant)
	}
	return fmt.Sprintf("append #%d", ap.N)
}

// String names the append and its requests.
func (ap *Append) String() string {
	s := ap.name()
	for _, req := range ap.Attempts {
		s += " " + req.Name()
	}
	return s
}
