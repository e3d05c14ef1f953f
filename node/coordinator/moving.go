package coordinator

import (
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/node/internal/await"
)

// One version of the catalog commits a move for all buckets. A table that hears of it stops carrying out asks, stores
// its progress, and closes. The next table applies the move while it loads, and carries out no ask before it has stored
// the result. A session commits a move only after all buckets have applied the previous one.

// Move is the part of a Catalog that moves a group.
type Move struct {
	event.MoveRequest
	Group    uint32
	After    uint64 // the number of the move that all buckets have applied
	Start    []event.Place
	DueStart int64
}

// move applies the request's Move.
func (c *Catalog) move(env *actor.Env) (changed bool, err error) {
	i := c.indexOf(c.Move.Group)
	if i < 0 {
		return false, nil
	}
	g := *c.Groups[i]
	m := &g.Move
	if m.Number != c.Move.After {
		return false, fmt.Errorf("%w: another client has just moved group %q: see with DRYRUN whether it still needs this "+
			"move", event.ErrBusy, g.Name)
	}
	g.Start = c.Move.Start
	g.DueStart = c.Move.DueStart
	m.Number++
	m.At = env.Wall
	m.Again = c.Move.Run != ""
	m.Discards = c.Move.Discard
	if m.Again && c.Move.Run != m.Run {
		m.Run = c.Move.Run
		m.RunNumber = m.Number
	}
	c.Groups[i] = &g
	return true, nil
}

// moveStep says what a table has to store for a move before it carries out asks again.
type moveStep uint8

const (
	notMoving moveStep = iota
	storesBeforeMove
	storesAfterMove
)

// noticeMove stops the table if the newest catalog that it has read has another move than its group.
func (t *table) noticeMove() {
	if t.group == nil || t.latest.Move.Number == t.group.MoveNumber() {
		return
	}
	t.moveStep = storesBeforeMove
	t.isDue = true
	t.queue = slices.Concat(t.awaitingEvents, t.watches, t.queue)
	t.awaitingEvents = nil
	t.watches = nil
}

// applyMove returns the progress from which the group resumes, and whether that is the result of a move.
func (t *table) applyMove(p *group.Progress) (_ *group.Progress, isMoved bool) {
	if p == nil {
		return nil, false
	}
	if p.Moves.Number < t.def.Move.Number {
		return p.Moved(t.def, t.opts.Bucket), true
	}
	// The progress is ahead if bucket 0 was restored to an earlier state. The next move must count nevertheless.
	same := *p
	same.Moves.Number = t.def.Move.Number
	same.Moves.Target = nil
	if same.Moves.Run.Number > t.def.Move.RunNumber {
		same.Moves.Run = group.Run{}
	}
	return &same, false
}

// finishMove completes the move of a group that is being loaded from p. It removes the open events from p that the
// group will be offered again.
func (t *table) finishMove(k *await.Task, g *group.Group, p *group.Progress) error {
	k.Hooks.Sometimes("coordinator: move applied")
	g.FinishMove()
	stays := make([]bool, len(p.Open))
	rests := make([]event.Selection, len(p.Open))
	err := t.recall(k, refsOfOpen(p), func(i int, ev group.Event) {
		stays[i] = g.HasPassed(ev)
		if p.Open[i].Rest {
			rests[i] = event.Selection{
				Kind: event.ScanStream, Partition: ev.Partition, Stream: event.StreamKey{Key: ev.Key, ID: ev.Bare().Stream},
				From: uint64(p.Open[i].From), To: event.NoVersion, Limit: 1,
			}
		}
	})
	var open []group.Open
	for i := 0; i < len(p.Open) && err == nil; i++ {
		if p.Open[i].Rest { // its entry may name any event of the stream
			stays[i] = false
			err = t.scan(k, t.opts.Bucket, rests[i], func(first group.Event) bool {
				stays[i] = g.HasPassed(first)
				return false
			}).Err
		}
		if stays[i] {
			open = append(open, p.Open[i])
		}
	}
	p.Open = open
	return err
}

func refsOfOpen(p *group.Progress) []event.Ref {
	refs := make([]event.Ref, len(p.Open))
	for i := range p.Open {
		refs[i] = p.Open[i].Ref
	}
	return refs
}

// visitRecords passes the records of all parked events in a span of numbers to visit, also of those that are no longer
// parked. It calls span anew after each wait, so it ends without a wait after the last record.
func (t *table) visitRecords(
	k *await.Task, g *group.Group, span func() group.Span, visit func(number uint64, record *group.Parked),
) (err error) {
	for number := span().From; number < span().To; {
		records := g.ParkedFrom(number)
		if _, _, recorded := g.Parked(); number < recorded {
			if records, err = t.readParked(k, number, int(min(recorded-number, recordsMax))); err != nil {
				return err
			}
		}
		for i := 0; i < len(records) && number < span().To; i++ {
			visit(number, &records[i])
			number++
		}
	}
	return nil
}
