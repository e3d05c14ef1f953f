package coordinator

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/node/internal/await"
	"sierradb/node/wire"
)

// table is what the leader's coordinator keeps for one group that is in use: the group's settings and state, and the
// asks that wait for the group.
type table struct {
	*Coordinator
	id             uint32
	def            *event.Group // the settings; nil until the catalog is read
	catalogVersion uint64       // of the catalog from which the group has its timeout and tries
	latest         *event.Group // the settings in the newest catalog that the table has read
	latestVersion  uint64       // of that catalog
	group          *group.Group // nil until the group is loaded
	loadedAt       actor.Instant
	isServing      bool // the group is loaded and has read ahead, so the table carries out asks
	closed         bool // answers of the gateway are no longer of use
	moveStep       moveStep
	holdsAsks      bool // the queue has waited for a hand-over, and is not carried out yet

	// An ask without an answer is in one of these lists, or in one of the two lists of saving.
	queue           []*Request // not carried out yet, in order
	awaitingEvents  []*Request // wait a moment for the group to read more events
	awaitingGateway []*Request // wait for an answer of the gateway, such as the records of parked events
	watches         []*Request

	woken        int           // how many consumers were told of events since the last tick, and have not asked yet
	usedAt       actor.Instant // when the last ask arrived
	hasConsumers bool          // a consumer has asked, and not only an operator
	askers       []asker
	fullSince    actor.Instant // 0: the group is not full

	activity
	reading
	delaying
	holdChecking
	scanning
	saving
}

const (
	// readWaitMax is how long an ask waits for the group to read more events. Reading takes long if the group wants few
	// of the bucket's events.
	readWaitMax = 250 * actor.Millisecond
	// idleMax is how long a table stays open without asks.
	idleMax = 60 * actor.Second
)

// openTable adds a new table, which waits for loadTables.
func (c *Coordinator) openTable(env *actor.Env, id uint32) *table {
	if len(c.tables) == 0 {
		c.catalogCheckedAt = env.Now
	}
	t := &table{Coordinator: c, id: id}
	c.tables = append(c.tables, t)
	c.openTables[id] = t
	t.tickedAt = env.Now
	t.activate()
	return t
}

// tableOf returns the open table of a group, or nil.
func (c *Coordinator) tableOf(id uint32) *table { return c.openTables[id] }

// start runs a task that is obsolete once the table is closed.
func (t *table) start(env *actor.Env, run func(*await.Task)) {
	await.Go(env, func(k *await.Task) {
		t.activate()
		t.tasks++
		defer func() { t.tasks-- }()
		k.IsObsolete = func() bool { return t.closed }
		run(k)
	})
}

// work ends leases and delays, reads events, and carries out the asks that have arrived. Asks may make room for events
// or ask for a replay, so the table reads again after each step.
func (t *table) work(env *actor.Env) {
	if t.group == nil || t.closed {
		return
	}
	t.group.SetHolding(t.holdsStreams())
	if t.opts.Format != nil && t.opts.Format() >= event.Format8 {
		t.group.KeepHistory()
	}
	t.holdsAsks = t.holdsAsks || t.handOver.isPending
	if !t.holdsAsks { // otherwise the queue may have the acknowledgement that a lease waits for
		t.group.Expire(env.Now)
	}
	t.read(env)
	t.isServing = t.isServing || t.hasReadAhead() || env.Now-t.loadedAt >= readWaitMax
	if !t.isServing || t.moveStep != notMoving {
		return
	}
	if !t.handOver.isPending {
		for _, req := range t.queue {
			t.carryOut(env, req)
		}
		clear(t.queue)
		t.queue = t.queue[:0]
		if t.holdsAsks {
			t.holdsAsks = false
			t.group.Expire(env.Now)
		}
	}
	t.read(env)
	t.awaitingEvents = slices.DeleteFunc(t.awaitingEvents, func(req *Request) bool { return t.answerIfRead(env, req) })
	t.wakeWatches(env)
	t.read(env)
}

func (t *table) tick(env *actor.Env) {
	t.woken = 0
	if t.closed {
		return
	}
	t.queue = t.refuseOverdue(env, t.queue)
	t.awaitingNextSave = t.refuseOverdue(env, t.awaitingNextSave)
	t.awaitingThisSave = t.refuseOverdue(env, t.awaitingThisSave)
	t.awaitingGateway = t.refuseOverdue(env, t.awaitingGateway)
	if t.group == nil {
		return
	}
	t.reportIfFull(env)
	unused := env.Now - t.usedAt
	isIdle := unused >= idleMax || unused > WatchMax && env.Hooks.Buggify("dealer/close-idle")
	if isIdle && t.mayClose(env) {
		t.reopen(env)
	}
}

// mayClose reports whether the table has nothing that would be lost with it.
func (t *table) mayClose(env *actor.Env) bool {
	hasLeases := !t.group.Idle()
	hasReasons := t.group.ReasonBytes() > 0 // the reasons of open events are never stored
	if hasLeases || hasReasons {
		return false
	}
	changed, moved, _ := t.group.Unsaved()
	owesProgress := changed || moved && t.owesLastPass(env)
	return !owesProgress && !t.isUnsaved()
}

// close ends the table, and returns the requests that have no answer.
func (t *table) close(env *actor.Env) []*Request {
	if t.closed {
		return nil
	}
	t.closed = true
	delete(t.openTables, t.id)
	t.activate()
	t.unsubscribe(env)
	return slices.Concat(t.awaitingThisSave, t.awaitingNextSave, t.awaitingGateway, t.awaitingEvents, t.watches, t.queue)
}

// reopen closes the table, and has its requests routed again. Any such request then opens a new table.
func (t *table) reopen(env *actor.Env) { t.unrouted = append(t.close(env), t.unrouted...) }

// fail closes the table, and gives all its requests the same answer.
func (t *table) fail(env *actor.Env, a wire.GroupAnswer) {
	for _, req := range t.close(env) {
		req.Answer = a
		t.answer(env, req, nil)
	}
}
