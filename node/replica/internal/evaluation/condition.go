package evaluation

import (
	"errors"
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// How a leader checks the condition of an append (contract D14). It searches the applied log, where the index names
// candidates and the event itself decides, and then the events that are proposed and not applied (proposed.go).

// The replica serves nothing else during a search, so the work is limited.
const (
	ConditionLookups = 1024     // of one condition: lookups in the index, and events that are read
	conditionBytes   = 16 << 20 // of one condition: bytes of those events
	lookupBytes      = conditionBytes / ConditionLookups
	givenUpLookups   = 16 // what it costs to find out that a corrupt frame was given up
)

// search is the memory and the account of the leader's searches.
type search struct {
	cursor     segment.Cursor
	candidates []uint64
	lookups    int // that the present condition has left
	spent      int // lookups that it has taken
}

// admitCondition checks the condition of an append. The verdict is Undecided if it holds.
func (e *Evaluator) admitCondition(env *actor.Env, a *event.Append) Verdict {
	t := &a.Transaction
	if t.Unless == nil {
		return Verdict{}
	}
	dependsOn, refusal := e.checkCondition(env, t.Partition, t.Unless)
	a.Lookups = max(e.search.spent, 1)
	if e.isDeleting() && deletionMatters(t.Unless, refusal) {
		// Another node may have acknowledged the deletion already. Later appends wait, too, to keep their order.
		env.Hooks.Sometimes("replica: condition waits for a deletion")
		e.uncommitted.stalled = true
		return Verdict{Outcome: Stall}
	}
	if refusal == nil {
		return Verdict{}
	}
	return refuse(refusal, dependsOn)
}

// isDeleting says whether a record is proposed and not applied. It may delete events.
func (e *Evaluator) isDeleting() bool {
	return e.uncommitted.streams[streamRef{event.PartitionID(e.o.Partitions), deletion.Stream}].index > e.log.Applied()
}

// IsStalled says whether the first append of the queue waits for such a record.
func (e *Evaluator) IsStalled() bool {
	e.uncommitted.stalled = e.uncommitted.stalled && e.isDeleting()
	return e.uncommitted.stalled
}

// deletionMatters says whether a deletion could change the verdict on a condition: the event that matches may be gone
// then, and an event that is erased gets another name.
func deletionMatters(c *event.AppendCondition, refusal error) bool {
	if refusal != nil {
		return errors.Is(refusal, event.ErrMatched)
	}
	for i := range c.Filter.ItemCount() {
		if slices.Contains(c.Filter.ItemAt(i).Names, event.ErasedName) {
			return true
		}
	}
	return false
}

// checkCondition returns nil if a condition holds behind all that is proposed. A refusal comes with the index of the
// uncommitted entry that it depends on, 0 for none.
func (e *Evaluator) checkCondition(
	env *actor.Env, p event.PartitionID, c *event.AppendCondition,
) (dependsOn uint64, refusal error) {
	applied := e.log.NextSequence(p)
	if next := max(applied, e.uncommitted.nextSequence(p)); c.From > next {
		return e.uncommitted.events.lastIndex(), fmt.Errorf("%w: FROM is %d, but the next sequence of partition %d is %d",
			event.ErrWrongPosition, c.From, p, next)
	}
	s := &e.search
	s.lookups = ConditionLookups
	if env.Hooks.Buggify("replica/short-search") {
		s.lookups = 3
	}
	budget := s.lookups
	refusal = e.searchLog(env, p, c, applied)
	if refusal == nil {
		dependsOn, refusal = e.searchProposed(env, p, c)
	}
	s.spent = budget - s.lookups
	return dependsOn, refusal
}

// searchLog returns an error unless it has proved that no applied event matches a condition.
func (e *Evaluator) searchLog(
	env *actor.Env, p event.PartitionID, c *event.AppendCondition, end event.Sequence,
) (err error) {
	s := &e.search
	// The error does not say where the search has ended, which would tell of events that the user may not read.
	tooLong := func(before uint64) error {
		if e.log.NeedTerms(p, uint64(c.From), before) {
			env.Hooks.Sometimes("replica: condition waits for a terms file")
			return fmt.Errorf("bucket %d: %w for this condition until an index file is rebuilt from the log: try again",
				e.o.Bucket, event.ErrUnavailable)
		}
		env.Hooks.Sometimes("replica: condition needs too long a search")
		return fmt.Errorf("%w: the condition needs too long a search: "+
			"read with the same filter first, and give next_sequence as FROM", event.ErrTooLarge)
	}
	// The first candidate mostly matches, and a search for more would be in vain.
	for from, limit := uint64(c.From), 1; from < uint64(end); limit = min(4*limit, 64) {
		if s.lookups <= 0 {
			return tooLong(from)
		}
		s.candidates, from, err = e.log.Candidates(s.candidates[:0], p, &c.Filter, from, limit, &s.lookups)
		if err != nil {
			return fmt.Errorf("check the condition: %w", err)
		}
		for i, sequence := range s.candidates {
			if i > 0 && s.lookups <= 0 {
				return tooLong(from)
			}
			switch matches, err := e.candidateMatches(p, &c.Filter, sequence); {
			case err != nil:
				return fmt.Errorf("check the condition: %w", err)
			case matches:
				return &event.MatchedError{Sequence: event.Sequence(sequence)}
			}
		}
	}
	return nil
}

// candidateMatches reads an applied event as a reader would get it.
func (e *Evaluator) candidateMatches(p event.PartitionID, f *event.Filter, sequence uint64) (bool, error) {
	s := &e.search
	s.lookups--
	var room [1]segment.Position
	found, err := e.log.PartitionPositions(room[:0], p, sequence, sequence, 1, false)
	if _, lost := e.log.Behind(err, event.Place{}); lost {
		return false, nil // its loss was accepted, or else the partition would take no appends
	} else if err != nil {
		return false, err
	} else if len(found) == 0 {
		return false, fmt.Errorf("%w: the index names sequence %d, and does not have it", event.ErrCorrupt, sequence)
	}
	defer s.cursor.Plan(nil) // it drops what the cursor has read, and gives up the memory of a large frame
	var ev event.Event
	if err := s.cursor.Event(found[0], &ev); errors.Is(err, event.ErrCorrupt) && e.log.IsGivenUp(found[0]) {
		s.lookups -= givenUpLookups
		return false, nil
	} else if err != nil {
		return false, err
	}
	s.lookups -= s.cursor.Loaded()/lookupBytes + costOf(f).with(ev.Tags)/comparisonsPerLookup
	if ev.Partition != p || uint64(ev.Sequence) != sequence {
		return false, &event.CorruptionError{
			File: found[0].Segment.Name(), Offset: found[0].Offset, Reason: "another event stands here than the index says",
		}
	}
	return ev.Fate != event.Trimmed && f.Wants(&ev), nil
}

// comparisonsPerLookup is about how many texts can be compared in the time of one lookup.
const comparisonsPerLookup = 256

// filterCost is how many comparisons a filter takes at most: for each event, and for each tag of an event.
type filterCost struct{ perEvent, perTag int }

func costOf(f *event.Filter) filterCost {
	c := filterCost{perEvent: f.PrefixCount() + f.ItemCount()}
	for i := range f.ItemCount() {
		c.perTag += len(f.ItemAt(i).Tags)
	}
	return c
}

func (c filterCost) with(tags event.Tags) int { return c.perEvent + c.perTag*tags.Len() }

// searchProposed is searchLog for the events that are proposed and not applied.
func (e *Evaluator) searchProposed(
	env *actor.Env, p event.PartitionID, c *event.AppendCondition,
) (dependsOn uint64, refusal error) {
	events := e.uncommitted.events.candidates(&c.Filter)
	cost, comparisons := costOf(&c.Filter), 0
	defer func() { e.search.lookups -= comparisons / comparisonsPerLookup }()
	for i := range events {
		comparisons += cost.with(events[i].tags)
		if comparisons > ConditionLookups*comparisonsPerLookup {
			return 0, fmt.Errorf("bucket %d: %w: the condition would have to be compared with %d events that are not "+
				"committed yet", e.o.Bucket, event.ErrBusy, len(events))
		}
		ev := &events[i]
		if ev.partition == p && ev.sequence >= c.From && c.Filter.Matches(ev.stream.ID, ev.name, ev.tags) {
			env.Hooks.Sometimes("replica: condition matches an uncommitted event")
			return ev.index, &event.MatchedError{Sequence: ev.sequence}
		}
	}
	return 0, nil
}
