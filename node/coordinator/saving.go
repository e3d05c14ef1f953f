package coordinator

import (
	"errors"
	"slices"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/group"
	"sierradb/node/wire"
)

// saving is how a table stores its progress, and the records of parked events.
type saving struct {
	version   uint64          // of the next progress in the group's own stream
	batch     uint64          // 1 more than the version of the batch that the group was loaded from; 0: none
	isFenced  bool            // the own stream has got its last progress, so the table may store batches
	progress  *group.Progress // that is not known to be stored; it is repeated until that is known
	eventID   uuid.UUID       // of its event
	isRewound bool            // that progress is before the group's head, so the group is loaded again from it
	isDue     bool            // a round has asked for the next one
	writing   bool            // the gateway has an append
	failed    bool            // the last one was not confirmed
	failedAt  actor.Instant   // when that was said
	savedAt   actor.Instant   // when the last progress was begun
	reasoned  bool            // reasons were stored since then
	reasonsAt actor.Instant   // before it, none are
	refused   int             // appends of reasons, in a row

	replays  []*Request // that wait for the next progress
	savedFor []*Request // and for the one under way
}

const (
	saveEvery = actor.Second
	// passEvery is how often a progress is saved that has only passed over events. A new leader reads these events
	// again, and delivers none of them.
	passEvery = 300 * saveEvery
	// parkEvery is how often one is saved that parked events wait for.
	parkEvery = saveEvery / 10
	// recordBytes is more than the record of a parked event takes in a transaction.
	recordBytes = 320
)

// awaitProgress lets a request that has changed the group wait until a progress with that change is stored.
func (t *table) awaitProgress(env *actor.Env, e *Request) {
	t.searches = slices.DeleteFunc(t.searches, func(o *Request) bool { return o == e })
	e.sentAt = max(env.Now, 1)
	t.replays = append(t.replays, e)
}

// isUnsaved says whether what consumers have done is not stored, and may be soon.
func (t *table) isUnsaved() bool {
	if t.g == nil || t.failed || t.batches != nil && t.batches.refused {
		return false
	}
	changed, _, _ := t.g.Unsaved()
	return changed || t.isDue || t.writing || t.progress != nil
}

// beginRound asks all groups that have changed for their progress, unless that was done in the last second.
func (c *Coordinator) beginRound(env *actor.Env) {
	if env.Now-c.roundAt < saveEvery {
		return
	}
	savesPasses := env.Now-c.passedAt >= passEvery
	for _, t := range c.tables {
		if t.g == nil {
			continue
		}
		changed, moved, _ := t.g.Unsaved()
		if !changed && moved && savesPasses {
			c.passedAt = env.Now
		}
		if changed || moved && (savesPasses || t.owesLastPass(env)) {
			t.isDue = true
			c.roundAt = env.Now
		}
	}
}

// owesLastPass says whether the table is idle, and has saved nothing since then. A group whose workers come seldom
// would otherwise read the same events again each time.
func (t *table) owesLastPass(env *actor.Env) bool {
	idleAt := t.used + idleMax
	return t.savedAt < idleAt && idleAt <= env.Now
}

// hurry has all progress saved at once, since the node is about to stop.
func (c *Coordinator) hurry() {
	c.hurried = true
	for _, t := range c.tables {
		if t.g != nil {
			_, moved, _ := t.g.Unsaved()
			t.isDue = t.isDue || moved
		}
	}
}

// save begins the next append, if one is due. From format 7 on it leaves the progress to saveBatch.
func (t *table) save(env *actor.Env) {
	since := env.Now - t.savedAt
	if t.g == nil || t.closed || !t.begun || t.writing || t.failed && env.Now-t.failedAt < retryAfter {
		return
	}
	changed, _, parked := t.g.Unsaved()
	if first, list := t.g.Unrecorded(); t.progress == nil && len(list) > 0 {
		t.record(env, first, list)
		return
	}
	if t.progress == nil {
		isFirst := t.version == 0 && t.batch == 0
		due := t.isDue || changed && (t.hurried || isFirst || env.Hooks.Buggify("dealer/save-at-once")) ||
			parked && since >= parkEvery || len(t.replays) > 0
		// A progress waits for the reasons of its parked events, but not for ever if new ones keep coming.
		if len(t.g.Reasons()) > 0 && !(due && t.reasoned && (since >= saveEvery || t.hurried)) {
			t.reasoned = true
			if env.Now >= t.reasonsAt {
				t.storeReasons(env)
			}
			return
		}
		if !due {
			return
		}
		t.reasoned = false
		t.isDue = false
		t.progress, t.eventID = t.g.Progress(env.Now, t.savedTime(env)), event.NewTransactionID(env.Rand)
		t.savedFor, t.replays, t.savedAt = t.replays, nil, env.Now
	}
	if !t.usesBatches {
		t.writing, t.savedAt = true, env.Now
		t.appendOwn(env, t.o.Bucket, group.ProgressStream(t.def), "progress", t.version, t.eventID,
			[][]byte{t.progress.Encode()}, t.saved)
	} else if !t.isFenced {
		t.fence(env)
	}
}

// savedTime returns the time for a progress. If that is in doubt, it is one that no leader will find to have passed:
// delays may last longer than they were asked to, but never shorter.
func (t *table) savedTime(env *actor.Env) int64 {
	if t.time.Doubt != event.ClockTrusted || t.time.Latest == 0 {
		return event.TimestampMax
	}
	return t.time.Later(env.Now).Latest
}

// written notes the answer to an append.
func (t *table) written(env *actor.Env, err error) {
	t.writing, t.failed, t.failedAt = false, err != nil, env.Now
}

func (t *table) saved(env *actor.Env, err error) {
	t.written(env, err)
	switch {
	case t.closed:
	case errors.Is(err, event.ErrWrongVersion):
		env.Hooks.Sometimes("coordinator: another one has saved the group")
		t.reopen(env)
	case err == nil && t.isRewound:
		t.reopen(env)
	case err == nil:
		t.g.Stored(t.progress)
		for _, e := range t.savedFor {
			if e.Op == wire.OpUpdate || e.Op == wire.OpRetry {
				t.answerIfLeading(env, e)
			} else {
				t.answer(env, e, nil)
			}
		}
		t.version, t.progress, t.savedFor = t.version+1, nil, nil
	}
}

// record appends records of parked events. An earlier attempt, or an earlier leader, may have appended the same.
func (t *table) record(env *actor.Env, first uint64, list []group.Parked) {
	var payloads [][]byte
	for _, parked := range list[:min(len(list), max(t.o.DataMax/recordBytes-1, 1))] {
		payloads = append(payloads, parked.Encode())
	}
	t.writing = true
	parked, last := event.Parked{Group: t.def.Name, Events: len(payloads)}, list[len(payloads)-1]
	parked.Last = event.Dealt{Receipt: event.Receipt{Ref: last.Ref}, Tries: last.Tries, Cause: last.Cause}
	stream, id := group.ParkedStream(t.def), event.NewTransactionID(env.Rand)
	t.appendOwn(env, t.o.Bucket, stream, "parked", first, id, payloads, func(env *actor.Env, err error) {
		next := first + uint64(len(payloads))
		if err == nil {
			env.Hooks.Observe(&parked)
		}
		if wrong := (*event.VersionError)(nil); errors.As(err, &wrong) {
			env.Hooks.Sometimes("coordinator: parked events were recorded before")
			next, err = uint64(wrong.Next), nil
		}
		t.written(env, err)
		if err == nil && !t.closed && !t.g.Recorded(next) {
			t.reopen(env)
		}
	})
}
