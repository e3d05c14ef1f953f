package router

import (
	"cmp"
	"errors"
	"slices"

	"sierradb/core/event"
	"sierradb/node/internal/await"
	"sierradb/node/replica"
	"sierradb/vfs"
)

// Unlike a query, a task may read the own partition of a bucket, and it learns the places of events.

// readOne returns the place of the event at s.From and, if s names a stream, a copy of its payload.
func (r *Router) readOne(k *await.Task, b event.BucketID, s event.Selection) (at event.Place, payload []byte, _ error) {
	s.To, s.Limit = s.From, 1
	err := r.readSome(k, b, s, func(ev *event.Event, place event.Place) bool {
		at = place
		if s.Kind == event.ScanStream {
			payload = slices.Clone(ev.Payload)
		}
		return false
	})
	return at, payload, err
}

// readSome passes the first events of a selection to visit, which must not wait, until that returns false. It passes at
// least one, or returns errLacksEvent if there is none. A backward scan must begin at an event that exists.
func (r *Router) readSome(
	k *await.Task, b event.BucketID, s event.Selection, visit func(*event.Event, event.Place) bool,
) error {
	for {
		l := r.awaitLookup(k, s, b)
		if l.Err != nil || len(l.Positions) == 0 {
			return cmp.Or(l.Err, l.EndLost, errLacksEvent)
		}
		visited, err := r.readLookedUp(l, visit)
		switch {
		case err == nil || visited > 0: // the next call begins at the fault
			return nil
		case !errors.Is(err, vfs.ErrClosed): // otherwise the file was replaced, and the next lookup finds the new file
			replica.ReportUnreadable(k.Env, b, err)
			return err
		}
	}
}

func (r *Router) readLookedUp(l *replica.Lookup, visit func(*event.Event, event.Place) bool) (visited int, _ error) {
	r.beginReading()
	defer r.endReading()
	r.cursor.Plan(l.Positions)
	source := event.Source{Partition: l.Partition}
	if l.Kind == event.ScanStream {
		source.Stream = &l.Stream
	}
	var ev event.Event
	for i, pos := range l.Positions {
		if err := r.cursor.Event(pos, &ev); err != nil {
			return i, err
		}
		number := l.From + uint64(i)
		if l.Reverse {
			number = l.To - uint64(i)
		}
		if !source.Has(&ev, number) { // a disk may return another sector
			return i, pos.Misplaced()
		}
		if !visit(&ev, pos.Place(r.cursor.CRC())) {
			return i + 1, nil
		}
	}
	return len(l.Positions), nil
}
