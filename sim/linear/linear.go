// Package linear gives a second opinion on a run: porcupine decides for each
// partition whether some order of all requests explains all answers. It knows the
// requests, their answers and their times, and which variant of an append landed;
// of the node's log it knows nothing else, but the places of [History.Others].
//
// Appends return their position, and at the end of a run everything is read back, so
// what clients saw tells the order of a partition (the idea of Elle: recover the order
// from what is read instead of searching for it; Kingsbury and Alvaro, VLDB 2020).
// Then the state of a partition is one number, its length: an append takes it from
// its place to the place after its last event, and every other answer holds at
// certain lengths, which are computed before porcupine is asked.
//
// Make a [History], [Split] it, and [Partition.Check] each part.
package linear

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/google/uuid"

	"sierradb/core/event"
)

// History is all that clients asked of a node, and how they were answered.
type History struct {
	Partitions int
	Lost       []bool // by partition: corruption cost events, and their places were taken again
	Appends    []*Append
	// Landed has an append for each number that the names of events tell: of several
	// that share the names the one that is in the log, else any.
	Landed []*Append
	Reads  []*Request // that were answered without an error
	// Others has the events that the read-back may not show: deleted ones, with the names and places that they had, those
	// that only reads beside deleted ones have shown, and those that became visible after it began.
	Others  []Event
	Deleted map[string]bool // the names of the events that were deleted at any time
}

// Append is a transaction that a client wanted to append, with all attempts at it.
type Append struct {
	fmt.Stringer // for messages

	Number    int // in the names of its events: see plan.EventName
	Key       uuid.UUID
	Partition event.PartitionID
	Events    []event.NewEvent
	Attempts  []*Request
}

// Request is one request and its answer.
type Request struct {
	fmt.Stringer // for messages

	Client       int
	Call, Return uint64 // steps, which order all that happens in a run
	Outcome      Outcome
	Error        string          // that answered it; "" for none
	Selection    event.Selection // of a read
	Unless       *Condition      // of an append; nil: it has none

	Events []Event // in the answer
	// Count is, to an append, how many events the answer says there are; to LastVersion and LastSequence: how many it
	// tells of.
	Count uint64
	More  bool // to a scan: has_more
}

// Event is one event as an answer shows it.
type Event struct {
	Name      string
	ID        string
	Partition uint64 // of reads
	Sequence  uint64
	Version   uint64
}

// Outcome is what a client knows about a request.
type Outcome uint8

// The outcomes.
const (
	Unknown Outcome = iota // it may have happened
	Done
	Refused // it did not happen
)

// code is the first word of the error that answered a request.
func (r *Request) code() string {
	code, _, _ := strings.Cut(r.Error, " ")
	return code
}

// refused says whether every attempt was answered that it was not done.
func (a *Append) refused() bool {
	for _, r := range a.Attempts {
		if r.Outcome != Refused {
			return false
		}
	}
	return len(a.Attempts) > 0
}

// Partition is the history of one partition.
type Partition struct {
	*seen
	deleted map[string]bool
	ops     []*operation
	appends []*Append  // to the partition
	reads   []*Request // that say something of the partition
}

// Split gathers what clients saw, by partition. Two answers that disagree about the
// place of an event are an error already.
func Split(h *History) ([]*Partition, error) {
	var parts []*Partition
	for p := range h.Partitions {
		parts = append(parts, &Partition{seen: newSeen(event.PartitionID(p), h.Landed, h.Lost[p]), deleted: h.Deleted})
	}
	for _, e := range h.Others {
		if err := parts[e.Partition].add(&Request{Stringer: theLog{}}, e); err != nil {
			return parts, err
		}
	}
	for _, a := range h.Appends {
		p := parts[a.Partition]
		p.appends = append(p.appends, a)
		for _, r := range a.Attempts {
			if r.Outcome != Done {
				continue
			}
			if err := p.addAck(a, r); err != nil {
				return parts, err
			}
		}
	}
	for _, r := range h.Reads {
		if err := addRead(parts, r); err != nil {
			return parts, err
		}
	}
	return parts, nil
}

// theLog stands in messages for who has shown one of the other events.
type theLog struct{}

func (theLog) String() string { return "the log" }

// addRead hands a read to the partitions that it tells something of.
func addRead(parts []*Partition, r *Request) error {
	switch {
	case r.Selection.Kind != event.GetEvent:
		p := parts[r.Selection.Partition]
		p.reads = append(p.reads, r)
		for _, e := range r.Events {
			if err := p.addEvent(r, e); err != nil {
				return err
			}
		}
	case len(r.Events) == 0 && r.Selection.InPartition:
		p := parts[r.Selection.Partition]
		p.reads = append(p.reads, r)
	case len(r.Events) == 0:
		for _, p := range parts {
			p.reads = append(p.reads, r)
		}
	default:
		n := r.Events[0].Partition
		if n >= uint64(len(parts)) {
			return fmt.Errorf("%s shows an event of partition %d of %d", r, n, len(parts))
		}
		parts[n].reads = append(parts[n].reads, r)
		return parts[n].addEvent(r, r.Events[0])
	}
	return nil
}

// ErrUndecided is returned when the time was too short for a search.
var ErrUndecided = errors.New("porcupine gave up")

// Check looks for an order that explains all answers. It starts goroutines and looks
// at the clock: a search that it gives up after budget, with [ErrUndecided], may run
// on for a moment. Any other error says that there is no order.
func (p *Partition) Check(budget time.Duration) error {
	if err := p.addOperations(); err != nil {
		return err
	}
	if err := p.narrow(); err != nil {
		return err
	}
	switch porcupine.CheckOperationsTimeout(model, p.operations(), budget) {
	case porcupine.Illegal:
		return fmt.Errorf("no order of the %d operations on partition %d explains their answers", len(p.ops), p.partition)
	case porcupine.Unknown:
		return ErrUndecided
	}
	return nil
}

// operation is what porcupine orders: an append that landed, or an answer that holds
// at some lengths of the partition.
type operation struct {
	request       *Request // of an answer
	client        int
	call, ret     uint64 // steps; an append whose answer was lost returns never
	first, events int    // of an append: where it landed, and how many
	holds         []lengths
}

// never is the step of a return that did not come.
const never = math.MaxUint64 / 8

func (op *operation) String() string {
	if op.events > 0 {
		return fmt.Sprintf("an append of client %d at sequence %d", op.client, op.first)
	}
	return fmt.Sprintf("the answer to %v, which holds at lengths %v", op.request, op.holds)
}

// model is a partition as porcupine sees it.
var model = porcupine.Model{
	Init:  func() any { return 0 },
	Step:  func(state, input, _ any) (bool, any) { return step(state.(int), input.(*operation)) },
	Equal: func(a, b any) bool { return a.(int) == b.(int) },
	Hash:  func(a any) uint64 { return uint64(a.(int)) },
}

func step(length int, op *operation) (bool, any) {
	if op.events > 0 {
		return length == op.first, length + op.events
	}
	for _, l := range op.holds {
		if l.lo <= length && length <= l.hi {
			return true, length
		}
	}
	return false, length
}

// operations are the history as porcupine takes it. What happens in one step counts
// as concurrent; the other answers of a step come before its appends, so that they
// are tried first.
func (p *Partition) operations() (ops []porcupine.Operation) {
	for _, op := range p.ops {
		call := 4 * op.call
		if op.events > 0 {
			call++
		}
		ops = append(ops, porcupine.Operation{ClientId: op.client, Input: op, Call: int64(call), Return: int64(4*op.ret + 3)})
	}
	return ops
}
