package coordinator

import (
	"errors"
	"slices"

	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/node/internal/await"
	"sierradb/node/replica"
	"sierradb/vfs"
)

// This file tells operators of the events that the due head of a group has not passed.

const (
	// dueLookupsMax is how many lookups an OpState makes for the events that are due, and how many for the next one.
	dueLookupsMax = 25
	// countedAtOnce is how many due events one lookup counts, and readAtOnce how many later ones it names to be read.
	countedAtOnce, readAtOnce = 4096, 16
)

// describeDue adds these events to a state that the table has just computed. Those that are due at the time now count
// as lag, and the first of the others gives the state its Due.
func (t *table) describeDue(k *await.Task, state *event.GroupState, now int64) error {
	if t.nextDue == neverDue {
		return nil
	}
	next := slices.Clone(t.next) // the state has counted all later events
	isStopped := !t.needsScan(k.Env)
	search := index.DueSearch{From: t.group.DueHead(), Until: now, Filter: &t.def.Filter, Limit: countedAtOnce}
	if search.From.Time < t.nextDue { // the keys in between are of events that the group ignores, so no scan is due
		search.From = event.DueKey{Time: t.nextDue}
	}
	for range dueLookupsMax {
		l := replica.DueLookup(search)
		lookUp(k, t.opts.Bucket, l)
		if l.Err != nil {
			return l.Err
		}
		for _, key := range l.Due.Keys {
			if !t.isBefore(key.Ref, next) {
				continue
			}
			state.Lag++
			if isStopped && state.Age == 0 { // as while the time is in doubt
				state.Oldest, state.Age = key.Time, max(now-key.Time, 1)
			}
		}
		search.From = l.Due.Rest
		if l.Due.Next == 0 {
			return nil
		}
		if l.Due.Next > now {
			due, err := t.findNextDue(k, search)
			state.Due = max(due-now, 0)
			return err
		}
	}
	return nil
}

// findNextDue returns the due time of the first event from search.From on that the group wants, or 0 if there is none.
// If too many other events come first, it returns a time before which that event is not due.
func (t *table) findNextDue(k *await.Task, search index.DueSearch) (due int64, _ error) {
	search.Until, search.Limit = event.TimestampMax, readAtOnce
	var stored event.Event
	for range dueLookupsMax {
		l := replica.DueLookup(search)
		lookUp(k, t.opts.Bucket, l)
		if l.Err != nil {
			return 0, l.Err
		}
		for i, key := range l.Due.Keys {
			ev, err := t.readScanned(k.Env, l, i, &stored)
			t.cursor.Plan(nil)
			if errors.Is(err, vfs.ErrClosed) || err == nil && ev.Fate == event.Kept && !t.group.Ignores(ev.Event) {
				return key.Time, nil
			} else if err != nil {
				return 0, err
			}
		}
		search.From, due = l.Due.Rest, l.Due.Next
		if due == 0 {
			break
		}
	}
	return due, nil
}
