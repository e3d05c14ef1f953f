package coordinator

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/node/internal/await"
)

// This file has the reads for the streams that parked events hold: to load the holds, to end those of discarded events,
// and to find the parked events that were deleted.

// holdChecking is the part of a table that searches its holds for deleted events. Otherwise the event that asks to
// forget a stream could wait for ever behind a parked event that nobody can see. A round of the search reads each of
// these events, so a round begins only after a deletion, and goes slowly.
type holdChecking struct {
	isCheckingHolds  bool
	nextChecked      uint64 // the round has passed the holds with lower numbers
	checkedDeletions uint64 // the count of changes of the bucket's deletions when the round began; 0: repeat the round
	checkPausedUntil actor.Instant
}

const (
	// checkedAtOnce is how many holds one step of the search reads, and checkPause how long each delays the next step.
	checkedAtOnce = 256
	checkPause    = 4 * actor.Millisecond
	// checkRetryAfter is the pause after a step that could not read or discard an event.
	checkRetryAfter = actor.Second
)

// holdsStreams reports whether an event that the group parks now holds its stream.
func (t *table) holdsStreams() bool {
	return t.opts.Format != nil && t.latest.HoldsStreams(t.opts.Format())
}

// loadHolds reads the records of the parked events that hold streams, for a group that resumes from a progress.
func (t *table) loadHolds(k *await.Task, g *group.Group, p *group.Progress) error {
	if p.HoldsFrom == 0 {
		return nil
	}
	for number := p.HoldsFrom - 1; number < p.Recorded; {
		records, err := t.readParked(k, number, int(min(p.Recorded-number, recordsMax)))
		if err != nil {
			return err
		}
		k.Hooks.Sometimes("coordinator: holds loaded")
		g.RestoreHolds(p, number, records)
		number += uint64(len(records))
	}
	g.RestoreHolds(p, p.Recorded, p.Parking)
	return nil
}

// recallHolds passes the event of each hold to take, with its number. The event is valid only during that call.
func (t *table) recallHolds(k *await.Task, holds []group.Hold, take func(uint64, group.Event)) error {
	refs := make([]event.Ref, len(holds))
	for i := range holds {
		refs[i] = holds[i].Ref
	}
	return t.recall(k, refs, func(i int, ev group.Event) { take(holds[i].Number, ev) })
}

// releaseStreams begins to read the discarded events whose streams may go on now.
func (t *table) releaseStreams(env *actor.Env) {
	if t.isReviving {
		return
	}
	holds := t.group.Releasing()
	if len(holds) == 0 || t.room() == 0 {
		return
	}
	t.isReviving = true
	t.start(env, func(k *await.Task) {
		k.Hooks.Sometimes("coordinator: stream released after a discard")
		err := t.recallHolds(k, holds[:min(len(holds), t.room())], t.group.Release)
		t.isReviving = false
		t.pauseOnError(k.Env, err)
	})
}

// checkHolds begins the next step of the search for deleted events, if one is due.
func (t *table) checkHolds(env *actor.Env) {
	if t.isCheckingHolds || env.Now < t.checkPausedUntil || t.deletions == nil || !t.deletions.Any() {
		return
	}
	holds := t.group.Holds(t.nextChecked, checkedAtOnce)
	if changes := t.deletions.Changes(); len(holds) == 0 && changes != t.checkedDeletions {
		t.checkedDeletions = changes
		t.nextChecked = 0
		holds = t.group.Holds(0, checkedAtOnce)
	}
	if len(holds) > 0 {
		t.isCheckingHolds = true
		t.start(env, func(k *await.Task) { t.discardDeleted(k, holds) })
	}
}

// discardDeleted discards the events of some holds if they are deleted. An event that can't be read stops neither the
// group nor the round.
func (t *table) discardDeleted(k *await.Task, holds []group.Hold) {
	read := 0
	isComplete := true
	err := t.recallHolds(k, holds, func(number uint64, ev group.Event) {
		read++
		if ev.Fate != event.Kept {
			k.Hooks.Sometimes("coordinator: parked event deleted")
			isComplete = t.group.DiscardDeleted(number, ev.Event) && isComplete
		}
	})
	t.isCheckingHolds = false
	t.nextChecked = holds[min(read, len(holds)-1)].Number + 1
	t.checkPausedUntil = k.Now + actor.Instant(read)*checkPause
	if err != nil || !isComplete {
		t.checkedDeletions = 0
		t.checkPausedUntil += checkRetryAfter
	}
}
