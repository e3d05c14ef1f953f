package backup

import (
	"errors"

	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/internal/base/split"
)

// The moves and the history of a group name places of the old log and numbers of parked events, which both change.

// addMoves gives a share the moves and the skipped events of its group. A move that the old bucket has not applied yet
// stays pending, and its target goes into the progress, because the new catalog has no starts.
func (p *part) addMoves(g *oldGroup, share *group.Progress) error {
	was := g.progress
	share.Moves = was.Moves
	share.Moves.Parked = 0
	share.History = group.History{IsKept: was.History.IsKept, Skipped: was.History.Skipped}
	m := &share.Moves
	places := []*event.Place{&m.Reached.Place, &m.Run.From.Place, &m.Run.To.Place, &share.History.Skipped.Place}
	if m.Number < g.Move.Number {
		if m.Target == nil {
			m.Target = &g.Start[p.from.bucket]
		}
		m.Target = new(*m.Target)
		places = append(places, m.Target)
	}
	for _, place := range places {
		if *place == (event.Place{}) {
			continue
		}
		var err error
		mapped := oldGroup{Group: g.Group}
		mapped.head, err = p.from.outlineOf(event.ClusterOf(p.from.identity.Cluster)).Behind(*place)
		mapped.byTime = errors.Is(err, split.ErrUnknownPlace)
		if err != nil && !mapped.byTime {
			return err
		}
		if *place, err = p.headOf(&mapped); err != nil {
			return err
		}
		if mapped.byTime && place == &share.History.Skipped.Place { // so the new leader begins its history anew
			share.History.IsKept = false
		}
	}
	return nil
}

// addDiscarded adds the records by which the history of a group knows that events were or may have been discarded.
func (p *part) addDiscarded(g *oldGroup, share *group.Progress) error {
	was := g.progress
	for n, record := range g.parked {
		number := uint64(n)
		isUnknown := number < was.History.KnownFrom
		if !p.has(record.Partition) || !isUnknown && !was.History.IsDiscarded(number) {
			continue
		}
		if err := p.addParked(g, share, group.Parked{Ref: record.Ref}); err != nil {
			return err
		}
		if isUnknown || number < was.Moves.Parked { // a move may have repeated the event since its discard
			share.History.KnownFrom = share.Recorded
		} else {
			share.History.Discarded = []group.Span{{From: share.History.KnownFrom, To: share.Recorded}}
		}
	}
	return nil
}
