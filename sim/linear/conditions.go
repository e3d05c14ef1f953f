package linear

import (
	"fmt"
	"slices"

	"sierradb/core/event"
)

// Condition is that of an attempt to append.
type Condition struct {
	From    uint64
	Matches func(*event.NewEvent) bool
}

// matches says whether the event at a sequence matches a condition, and whether that is sure: nobody knows here when an
// event was deleted.
func (p *Partition) matches(c *Condition, sequence uint64) (yes, sure bool) {
	e := p.at[sequence]
	return sequence >= c.From && c.Matches(&e.append.Events[e.item]), !p.deleted[e.Name]
}

// matchedAt returns the lengths at which MATCHED is the right answer: those above the sequence that it names.
func (p *Partition) matchedAt(r *Request) []lengths {
	var sequence uint64
	_, err := fmt.Sscanf(r.Error, "MATCHED the event with sequence %d", &sequence)
	if err != nil || r.Unless == nil || p.at[sequence] == nil {
		return nil
	}
	if yes, sure := p.matches(r.Unless, sequence); sure && !yes {
		return nil
	}
	return []lengths{p.atLeast(p.all, sequence+1)}
}

// wrongFromAt returns the lengths at which WRONGPOS is the right answer: those below FROM.
func (p *Partition) wrongFromAt(r *Request) []lengths {
	if r.Unless == nil || r.Unless.From == 0 {
		return nil
	}
	return []lengths{p.atMost(p.all, r.Unless.From-1)}
}

// checkCondition demands that an append which has landed had an attempt whose condition holds at its place.
func (p *Partition) checkCondition(a *Append) error {
	first, landed := p.first(a)
	holds := func(r *Request) bool {
		if r.Outcome == Refused || r.Unless == nil {
			return r.Outcome != Refused
		}
		for sequence := r.Unless.From; sequence < uint64(first); sequence++ {
			if yes, sure := p.matches(r.Unless, sequence); yes && sure {
				return false
			}
		}
		return r.Unless.From <= uint64(first)
	}
	if landed && !slices.ContainsFunc(a.Attempts, holds) {
		return fmt.Errorf("%s landed at sequence %d, where its condition does not hold", a, first)
	}
	return nil
}
