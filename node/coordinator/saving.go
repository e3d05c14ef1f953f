package coordinator

import (
	"errors"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/group"
	"sierradb/core/status"
	"sierradb/node/internal/await"
	"sierradb/node/wire"
)

// saving is the part of a table that stores the group's progress, and the reasons and records of parked events. A table
// has one such write under way at a time. For a parked event, the order is: its reason, a progress, its record.
type saving struct {
	ownVersions       uint64 // how many events the group's own stream had, if the group was loaded from there
	loadedBatch       uint64 // 1 + the version of the batch from which the group was loaded; 0: none
	hasStoredProgress bool   // the table has loaded or stored a progress

	isDue     bool            // a round has asked for the next progress
	progress  *group.Progress // not known to be stored yet; the progress is repeated until the outcome is known
	isRewound bool            // the group is loaded again from that progress, after a rewind or for a move
	savedAt   actor.Instant   // when the last progress was begun

	isWriting     bool // a write, or a request that prepares a write, is under way
	writeFailed   bool // the last write was not confirmed
	writeFailedAt actor.Instant

	waitedForReasons   bool // the next progress has already let reasons go first
	reasonFailures     int  // how many appends of reasons have failed in a row
	reasonsPausedUntil actor.Instant

	awaitingNextSave []*Request // the requests whose change the next progress will have
	awaitingThisSave []*Request // the requests whose change is in the progress that is under way
}

const (
	// saveEvery is how often the progress of a group that has changed is saved.
	saveEvery = actor.Second
	// passEvery is how often the progress of a group is saved that has only passed over unwanted events. A new leader
	// reads these events again, and delivers none of them.
	passEvery = 300 * saveEvery
	// parkEvery is how often a progress is saved while parked events wait for a progress.
	parkEvery = saveEvery / 10
	// recordBytes is more than the record of a parked event takes in a transaction.
	recordBytes = 320
)

// awaitProgress lets a request that has changed the group wait until a progress with that change is stored.
func (t *table) awaitProgress(env *actor.Env, req *Request) {
	t.stopAwaitingGateway(req)
	req.markSent(env.Now)
	t.awaitingNextSave = append(t.awaitingNextSave, req)
}

// isUnsaved reports whether the group has changes that are not stored yet, and that may be stored soon.
func (t *table) isUnsaved() bool {
	batchFailed := t.batches != nil && t.batches.failed
	if t.group == nil || t.writeFailed || batchFailed {
		return false
	}
	changed, _, _ := t.group.Unsaved()
	isSaving := t.isWriting || t.progress != nil
	return changed || t.isDue || isSaving
}

// beginRound asks all groups that have changed for their progress, unless the last round is less than saveEvery ago.
func (c *Coordinator) beginRound(env *actor.Env) {
	if env.Now-c.roundAt < saveEvery {
		return
	}
	savesPasses := env.Now-c.passRoundAt >= passEvery
	joinsRound := func(t *table) bool {
		if t.group == nil {
			return false
		}
		changed, moved, _ := t.group.Unsaved()
		return changed || moved && (savesPasses || t.owesLastPass(env))
	}
	if !slices.ContainsFunc(c.active, joinsRound) {
		return
	}
	c.roundAt = env.Now
	for _, t := range c.tables {
		if joinsRound(t) {
			t.isDue = true
			t.activate()
			if changed, _, _ := t.group.Unsaved(); !changed && savesPasses {
				c.passRoundAt = env.Now
			}
		}
	}
}

// owesLastPass reports whether the table has become idle, and has saved nothing since then. Without that last save, a
// group whose workers seldom ask would read the same unwanted events again each time.
func (t *table) owesLastPass(env *actor.Env) bool {
	idleAt := t.usedAt + idleMax
	return t.savedAt < idleAt && idleAt <= env.Now
}

// prepareStop takes a SaveRequest. From now on, all progress is saved at once.
func (c *Coordinator) prepareStop(env *actor.Env, from actor.ID, req *Request) {
	req.session = from
	req.arrivedAt = env.Now
	c.isStopping = true
	await.Go(env, func(k *await.Task) {
		for _, t := range c.tables {
			t.askForPassed(k.Env)
		}
		if len(c.tables) > 0 {
			c.askGateway(k, nil)
		}
		c.saveRequests = append(c.saveRequests, req)
		for _, t := range c.tables {
			t.activate()
			if t.group != nil {
				_, moved, _ := t.group.Unsaved()
				t.isDue = t.isDue || moved
			}
		}
	})
}

// isLeaving reports whether a stop or a hand-over waits for the progress.
func (c *Coordinator) isLeaving() bool { return c.isStopping || c.handOver.saveToken != 0 }

// answerSaveRequests lets the node stop once no table has anything to save.
func (c *Coordinator) answerSaveRequests(env *actor.Env) {
	if len(c.saveRequests) == 0 || slices.ContainsFunc(c.tables, (*table).isUnsaved) {
		return
	}
	for _, req := range c.saveRequests {
		c.answer(env, req, nil)
	}
	c.saveRequests = nil
}

// save begins the table's next write, if a write is due. A progress then waits for saveBatch.
func (t *table) save(env *actor.Env) {
	if t.mayWrite(env) && t.progress == nil {
		t.prepareProgress(env)
	}
}

func (t *table) mayWrite(env *actor.Env) bool {
	isInUse := t.isServing && !t.closed
	isPaused := t.writeFailed && env.Now-t.writeFailedAt < retryAfter
	return isInUse && !t.isWriting && !isPaused
}

// prepareProgress makes the next progress, if one is due. If records or reasons of parked events wait, prepareProgress
// begins to store those instead.
func (t *table) prepareProgress(env *actor.Env) {
	if first, records := t.group.Unrecorded(); len(records) > 0 {
		await.Go(env, func(k *await.Task) { t.appendRecords(k, first, records) })
		return
	}
	isDue := t.isProgressDue(env)
	// A progress waits for the reasons of its parked events, but not for ever if new reasons keep coming.
	hasWaitedEnough := t.waitedForReasons && (env.Now-t.savedAt >= saveEvery || t.isLeaving())
	if len(t.group.Reasons()) > 0 && !(isDue && hasWaitedEnough) {
		t.waitedForReasons = true
		if env.Now >= t.reasonsPausedUntil {
			t.start(env, t.storeReasons)
		}
		return
	}
	if !isDue {
		return
	}
	t.waitedForReasons = false
	t.isDue = false
	t.progress = t.group.Progress(env.Now, t.savedTime(env))
	t.isRewound = t.moveStep == storesBeforeMove
	t.savedAt = env.Now
	t.awaitingThisSave = t.awaitingNextSave
	t.awaitingNextSave = nil
}

func (t *table) isProgressDue(env *actor.Env) bool {
	if t.isDue {
		return true
	}
	changed, _, parked := t.group.Unsaved()
	savesAtOnce := t.isLeaving() || !t.hasStoredProgress
	if changed && (savesAtOnce || env.Hooks.Buggify("dealer/save-at-once")) {
		return true
	}
	return parked && env.Now-t.savedAt >= parkEvery || len(t.awaitingNextSave) > 0
}

// savedTime returns the time to store in a progress. If the bucket's time is in doubt, the result is a time that no
// leader will find to have passed: a delay may last longer than the consumer has asked for, but never shorter.
func (t *table) savedTime(env *actor.Env) int64 {
	if t.time.Doubt != status.ClockTrusted || t.time.Latest == 0 {
		return event.TimestampMax
	}
	return t.time.Later(env.Now).Latest
}

// endWrite notes the outcome of a write.
func (t *table) endWrite(env *actor.Env, err error) {
	t.isWriting = false
	t.writeFailed = err != nil
	t.writeFailedAt = env.Now
}

// saved notes that a batch with the table's progress is committed.
func (t *table) saved(env *actor.Env) {
	t.endWrite(env, nil)
	if t.isRewound {
		t.reopen(env)
		return
	}
	t.group.Stored(t.progress)
	for _, req := range t.awaitingThisSave {
		if req.Op == wire.OpUpdate || req.Op == wire.OpRefresh || req.Op == wire.OpRetry || req.Op == wire.OpJob {
			t.start(env, func(k *await.Task) { t.answerIfLeading(k, req) })
		} else {
			t.answer(env, req, nil)
		}
	}
	t.hasStoredProgress = true
	if t.moveStep == storesAfterMove {
		t.moveStep = notMoving
	}
	t.progress = nil
	t.awaitingThisSave = nil
}

// appendRecords appends as many records of parked events as fit into a transaction. first is the number of the first
// record. An earlier attempt, or an earlier leader, may have appended the same records.
func (t *table) appendRecords(k *await.Task, first uint64, records []group.Parked) {
	countMax := max(t.opts.DataMax/recordBytes-1, 1)
	records = records[:min(len(records), countMax)]
	payloads := make([][]byte, len(records))
	for i := range records {
		payloads[i] = records[i].Encode()
	}
	last := records[len(records)-1]
	fact := &fact.Parked{Group: t.def.Name, Events: len(records)}
	fact.Last = event.Dealt{Receipt: event.Receipt{Ref: last.Ref}, Tries: last.Tries, Cause: last.Cause}
	t.isWriting = true
	id := event.NewTransactionID(k.Rand)
	err := t.appendOwn(k, t.opts.Bucket, group.ParkedStream(t.def), "parked", first, id, payloads...)
	recorded := first + uint64(len(payloads))
	if err == nil {
		k.Hooks.Observe(fact)
	} else if wrong, ok := errors.AsType[*event.VersionError](err); ok {
		k.Hooks.Sometimes("coordinator: parked events were recorded before")
		recorded = uint64(wrong.Next)
		err = nil
	}
	t.endWrite(k.Env, err)
	if err == nil && !t.closed && !t.group.Recorded(recorded) {
		t.reopen(k.Env)
	}
}
