package coordinator

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/group"
	"sierradb/node/wire"
)

// table is what the leader's coordinator keeps for one group that is in use: the group's definition and state, and the
// asks that wait for the group.
type table struct {
	*Coordinator
	id     uint32
	def    *event.Group
	defAt  uint64        // the version of the catalog by whose settings the group goes
	g      *group.Group  // nil until it is loaded
	loaded actor.Instant // when that was
	closed bool          // answers of the gateway are of no use any more

	queue    []*Request // in order, until the group is loaded and has read ahead
	begun    bool       // that has happened
	patient  []*Request // that wait a moment for the group to read on
	watches  []*Request
	searches []*Request    // that wait for the gateway, as for the records of parked events
	woken    int           // consumers who were told of events since the last tick, and have not asked yet
	used     actor.Instant // when the last ask came
	consumed bool          // a consumer has asked, and not only an operator
	askers   []asker

	fullSince actor.Instant // 0: the group is not full

	reading
	delaying
	saving
}

const (
	// patience is how long an ask waits for the group to read on, which takes long if it wants few of the events.
	patience   = 250 * actor.Millisecond
	idleMax    = 60 * actor.Second // after which a table that nobody asks for is closed
	checkEvery = 10 * actor.Second
	fullMax    = 10 * actor.Second // after which the operator is told that a group is full
)

// openTable returns a new table, which waits for loadTables.
func (c *Coordinator) openTable(env *actor.Env, id uint32) *table {
	if len(c.tables) == 0 {
		c.checkedAt = env.Now
	}
	return &table{Coordinator: c, id: id}
}

// tableOf returns the open table of a group, or nil.
func (c *Coordinator) tableOf(id uint32) *table {
	if i := slices.IndexFunc(c.tables, func(t *table) bool { return t.id == id && !t.closed }); i >= 0 {
		return c.tables[i]
	}
	return nil
}

// loadTables begins to load the groups of some new tables: their definitions, their progress, and the events that are
// open in that. The tables share one read of the catalog.
func (c *Coordinator) loadTables(env *actor.Env, tables []*table) {
	c.readCatalog(env, func(env *actor.Env, groups []*event.Group, version uint64, err error) {
		for _, t := range tables {
			if err != nil {
				t.fail(env, wire.GroupAnswer{Err: err})
			} else if t.findIn(env, groups, version) {
				t.readProgress(env)
			}
		}
	})
}

// readProgress reads the group's newest progress. Its own stream counts only if no batch has the group.
func (t *table) readProgress(env *actor.Env) {
	if !t.usesBatches {
		t.readLast(env, t.o.Bucket, group.ProgressStream(t.def), t.resume)
		return
	}
	t.findInBatches(env, func(env *actor.Env, b *batches, s *storedProgress, err error) {
		t.isFenced = b.next > 0
		switch {
		case err != nil:
			t.fail(env, wire.GroupAnswer{Err: err})
		case s != nil:
			t.batch = s.version + 1
			t.resume(env, s.Progress, 0, nil)
		default:
			t.readOwnStream(env, b, t.resume)
		}
	})
}

// checkCatalog reads the catalog now and then, since a drop or an update may not have been announced here.
func (c *Coordinator) checkCatalog(env *actor.Env) {
	if len(c.tables) == 0 || env.Now-c.checkedAt < checkEvery {
		return
	}
	c.checkedAt = env.Now
	// A table that is still being loaded may be of a group that is newer than the answer.
	tables := slices.DeleteFunc(slices.Clone(c.tables), func(t *table) bool { return t.g == nil })
	dropMissing := c.batches.dropper()
	c.readCatalog(env, func(env *actor.Env, groups []*event.Group, version uint64, err error) {
		if err != nil {
			return
		}
		dropMissing(groups)
		for _, t := range tables {
			t.findIn(env, groups, version)
		}
	})
}

// findIn takes the settings of the table's group from a version of the catalog. It closes the table if its group is
// gone, and says whether the table is open.
func (t *table) findIn(env *actor.Env, groups []*event.Group, version uint64) bool {
	i := slices.IndexFunc(groups, func(g *event.Group) bool { return g.ID == t.id && len(g.Start) == t.o.Buckets })
	switch {
	case t.closed:
	case i < 0:
		t.fail(env, wire.GroupAnswer{Gone: true})
	case t.g == nil:
		t.def, t.defAt = groups[i], version
	default:
		t.update(version, groups[i].Timeout, groups[i].Tries)
		t.refilter(env, groups[i])
	}
	return !t.closed
}

// update takes the settings that a version of the catalog has, unless it knows a later one.
func (t *table) update(version uint64, timeout actor.Instant, tries int) {
	if version > t.defAt {
		t.defAt = version
		t.g.Update(timeout, tries)
	}
}

// resume takes the last progress, if there is one. next counts the events that were found in the group's own stream.
func (t *table) resume(env *actor.Env, payload []byte, next uint64, err error) {
	if t.closed {
		return
	}
	t.version = next
	var p *group.Progress
	if err == nil && next+t.batch > 0 {
		p, err = group.DecodeProgress(payload)
	}
	switch {
	case err != nil:
		t.fail(env, wire.GroupAnswer{Err: err})
	case p != nil && p.Revision > t.def.Revision: // the filter has changed since the table has read it
		t.rereadCatalog(env, func(env *actor.Env, err error) {
			if err != nil {
				t.fail(env, wire.GroupAnswer{Err: err})
			} else {
				t.load(env, p)
			}
		})
	default:
		t.load(env, p)
	}
}

// load makes the group from a progress, which is nil if none is stored.
func (t *table) load(env *actor.Env, p *group.Progress) {
	o := group.Options{Group: t.def, Window: group.WindowFor(t.o.DataMax), Lease: uint32(env.Rand.Uint64())}
	if env.Hooks.Buggify("dealer/small-window") {
		o.Window = 4
	}
	g := group.New(o, t.def.Start[t.o.Bucket])
	if p != nil {
		g = group.Resume(o, p)
	} else {
		p = new(group.Progress)
	}
	done := func(env *actor.Env, err error) {
		if err != nil {
			t.loadWithoutForeign(env, p, err)
			return
		}
		t.g, t.loaded = g, env.Now
		env.Hooks.Observe(&Opened{Bucket: t.o.Bucket, Group: t.id, Saved: t.version, Batch: t.batch, Term: t.lead.Term})
	}
	open, refs := p.Open, make([]event.Ref, len(p.Open))
	for i := range open {
		refs[i] = open[i].Ref
	}
	restore := func(env *actor.Env, ev group.Event) {
		env.Hooks.Sometimes("coordinator: open event restored")
		ago := actor.Instant(min(max(t.time.Later(env.Now).Earliest-p.Saved, 0), 1<<32)) * actor.Millisecond
		g.Restore(&open[0], ev, env.Now, ago)
		open = open[1:]
	}
	t.remember(env, g, func(env *actor.Env) { t.recall(env, refs, restore, done) })
}

// Opened is the fact that a coordinator has begun to serve a group. It knows nothing of earlier leases.
type Opened struct {
	Bucket event.BucketID
	Group  uint32
	Saved  uint64 // how many events the group's own stream had, if the progress is from there
	Batch  uint64 // otherwise 1 more than the version of its batch
	Term   uint64 // in which the coordinator takes its node for the leader
}

// Dealing is the fact that a coordinator hands out events.
type Dealing struct {
	Bucket event.BucketID
	Group  uint32
	Holder uint64 // the consumer's connection
	Dealt  []event.Dealt
}

// Spared is the fact that a coordinator has heard that a node has closed a consumer's connection to stop in order.
type Spared struct {
	Bucket event.BucketID
	Group  uint32
	Holder uint64
}

// close ends the table, and returns the requests that have no answer.
func (t *table) close(env *actor.Env) []*Request {
	if t.closed {
		return nil
	}
	t.closed = true
	t.unsubscribe(env)
	return slices.Concat(t.savedFor, t.replays, t.searches, t.patient, t.watches, t.queue)
}

// reopen closes the table. Its requests begin again.
func (t *table) reopen(env *actor.Env) { t.waiting = append(t.close(env), t.waiting...) }

// fail closes the table, and gives all its requests one answer.
func (t *table) fail(env *actor.Env, a wire.GroupAnswer) {
	for _, e := range t.close(env) {
		e.Answer = a
		t.answer(env, e, nil)
	}
}

func (t *table) tick(env *actor.Env) {
	t.woken = 0
	if t.closed {
		return
	}
	for _, list := range []*[]*Request{&t.queue, &t.replays, &t.savedFor, &t.searches} {
		*list = slices.DeleteFunc(*list, func(e *Request) bool { return t.giveUp(env, e) })
	}
	if t.g == nil {
		return
	}
	t.watchRoom(env)
	idle := env.Now-t.used >= idleMax || env.Now-t.used > WatchMax && env.Hooks.Buggify("dealer/close-idle")
	idle = idle && t.g.ReasonBytes() == 0 // only the table has these reasons
	changed, moved, _ := t.g.Unsaved()
	if idle && t.g.Idle() && !changed && !(moved && t.owesLastPass(env)) && !t.isUnsaved() {
		t.reopen(env)
	}
}

// Full is the fact that a group has delivered nothing for some time, because it has no room for further events. It is
// repeated while that lasts.
type Full struct {
	Bucket event.BucketID
	Group  string
}

// isFull says whether delayed events leave the group no room. Leased ones that do so are only a backlog.
func (t *table) isFull() bool {
	_, streams := t.g.Ready()
	return streams == 0 && t.g.IsMostlyDelayed() && t.room() == 0
}

func (t *table) watchRoom(env *actor.Env) {
	switch {
	case !t.isFull():
		t.fullSince = 0
	case t.fullSince == 0:
		t.fullSince = env.Now
	case env.Now-t.fullSince >= fullMax:
		t.fullSince = env.Now
		env.Hooks.Observe(&Full{Bucket: t.o.Bucket, Group: t.def.Name})
	}
}

// work does what can be done.
func (t *table) work(env *actor.Env) {
	if t.g == nil || t.closed {
		return
	}
	t.g.Expire(env.Now)
	t.read(env)
	t.begun = t.begun || t.hasReadAhead() || env.Now-t.loaded >= patience
	if !t.begun {
		return
	}
	for _, e := range t.queue {
		t.carryOut(env, e)
	}
	clear(t.queue)
	t.queue = t.queue[:0]
	t.read(env)
	t.patient = slices.DeleteFunc(t.patient, func(e *Request) bool { return t.tryPatient(env, e) })
	t.wake(env)
	t.read(env)
}

// carryOut answers a request, or lets it wait.
func (t *table) carryOut(env *actor.Env, e *Request) {
	t.noteAsker(env, e)
	switch e.Op {
	case wire.OpDeal, wire.OpState:
		t.awaitAppended(env, e)
		t.patient = append(t.patient, e)
		return
	case wire.OpWatch:
		t.watches = append(t.watches, e)
		if e.Time < WatchMax {
			env.After(max(e.came+e.Time-env.Now, 1), 0)
		}
		return
	case wire.OpParked:
		t.listParked(env, e)
		return
	case wire.OpReplay:
		e.Answer.Count += t.g.Replay()
		t.awaitProgress(env, e)
		return
	case wire.OpPending, wire.OpRetry, wire.OpConsumers:
		t.inspect(env, e)
		return
	case wire.OpRevive, wire.OpDiscard:
		t.unpark(env, e)
		return
	case wire.OpAck:
		if !t.acknowledge(env, e) {
			return
		}
	case wire.OpUnwatch:
		before := len(t.watches)
		t.watches = t.end(env, t.watches, func(o *Request) bool { return o.Holder == e.Holder && o.Call == e.Call })
		if len(t.watches) == before { // it was woken, and has gone to another bucket
			t.woken = max(t.woken-1, 0)
		}
	case wire.OpLeave:
		same := func(o *Request) bool { return o.Holder == e.Holder }
		t.watches, t.patient = t.end(env, t.watches, same), t.end(env, t.patient, same)
		if e.Orderly {
			env.Hooks.Sometimes("coordinator: leases outlast an orderly stop")
			env.Hooks.Observe(&Spared{Bucket: t.o.Bucket, Group: t.id, Holder: e.Holder})
			t.g.Spare(e.Holder)
		} else {
			t.g.Leave(e.Holder)
		}
	case wire.OpUpdate:
		t.update(e.Skip, e.Time, e.Count)
		if e.Call > 0 {
			t.changeFilter(env, e)
			return
		}
	case wire.OpExtend:
		e.Answer.Count = uint64(t.g.Timeout() / actor.Millisecond)
		t.takeReceipts(env, e)
	case wire.OpPostpone:
		if t.usesBatches { // which says that the store has format 7
			e.Answer.Count = 1
			t.takeReceipts(env, e)
		}
	default:
		t.takeReceipts(env, e)
	}
	t.answer(env, e, nil)
}

// end gives some requests of a list an empty answer, and returns the others.
func (t *table) end(env *actor.Env, list []*Request, which func(*Request) bool) []*Request {
	return slices.DeleteFunc(list, func(e *Request) bool {
		ends := which(e)
		if ends {
			t.answer(env, e, nil)
		}
		return ends
	})
}

func (t *table) takeReceipts(env *actor.Env, e *Request) {
	again := actor.Instant(0)
	if e.Time > 0 {
		again = env.Now + e.Time
	}
	for _, r := range e.Receipts {
		switch {
		case e.Op == wire.OpExtend && t.g.Extend(r, env.Now):
			e.Answer.Dealt = append(e.Answer.Dealt, event.Dealt{Receipt: r})
		case e.Op == wire.OpPass:
			env.Hooks.Sometimes("coordinator: trimmed event passed")
			t.g.Pass(r)
		case e.Op == wire.OpReturn:
			t.g.Return(r)
		case e.Op == wire.OpPostpone:
			t.g.Postpone(r, again)
		case e.Op == wire.OpFail && t.takeFailure(r, again, e):
			e.Answer.Count++
		}
	}
}

// tryPatient answers a request unless that is better after more reading, and says whether it has.
func (t *table) tryPatient(env *actor.Env, e *Request) bool {
	ready, _ := t.g.Ready()
	enough := e.Op == wire.OpDeal && ready >= e.Count || t.hasReadAhead() && e.survey <= t.surveysAnswered
	if !enough && env.Now-e.came < patience {
		return false
	}
	switch {
	case e.Op == wire.OpState:
		t.describe(env, e)
	case e.Op == wire.OpDeal && ready > 0:
		w := group.Demand{Holder: e.Holder, Consumer: e.Consumer, Count: e.Count, Bytes: e.Bytes, First: e.First}
		e.Answer.Dealt, e.Answer.Alone = t.g.Deal(w, env.Now)
		env.Hooks.Observe(&Dealing{Bucket: t.o.Bucket, Group: t.id, Holder: e.Holder, Dealt: e.Answer.Dealt})
		t.woken = max(t.woken-1, 0)
		t.answer(env, e, nil)
	default:
		t.woken = max(t.woken-1, 0)
		t.answer(env, e, t.readErr)
	}
	return true
}

// wake answers watches: those whose time is up, and no more of the others than there are streams for.
func (t *table) wake(env *actor.Env) {
	ready, streams := t.g.Ready()
	t.watches = t.end(env, t.watches, func(e *Request) bool {
		if t.woken < streams {
			e.Answer.Count = uint64(ready)
			t.woken++
			return true
		}
		over := env.Now-e.came >= min(e.Time, WatchMax)
		if over {
			e.Answer.Err = t.readErr
		}
		return over
	})
}
