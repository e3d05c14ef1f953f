package groups

import (
	"bytes"
	"slices"
	"strconv"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	stored "sierradb/core/group"
	"sierradb/node/coordinator"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

// This file checks what consumer groups promise their workers (rule D12). Replies may be lost, so the model also uses
// the facts that coordinators report: when they begin to serve a group, and which events they hand out. A "deal" is one
// delivery of an event to a worker. A "progress" is the state of a group that a coordinator stores in the log.

// groupModel is what has become of the events of a group.
type groupModel struct {
	*event.Group
	demand       *demand
	revisions    []revision // by Group.Revision
	retriedAll   bool       // an operator has begun to end all delays
	isDiscarding bool       // an operator is discarding all parked events
	upgrader     *world.Upgrader
	pauses

	fates    map[*model.Record]*groupFate
	delayed  map[event.StreamKey]bool // streams for which a worker has asked for a delay
	left     map[event.StreamKey]bool // streams whose events a stored progress has left in the log
	tables   map[[2]int]*groupTable   // the latest table, by node and bucket
	newest   map[int]*groupTable      // the table that was opened last, by bucket
	leases   map[event.Receipt]*lease // by the receipt of each of their events
	progress map[int][]*stored.Progress
	batched  map[int][]batched       // the batches that have the group, by bucket
	parked   map[int][]stored.Parked // the stored records of parked events, by bucket
	stuck    []*handed               // deals that a worker has delayed for an hour
}

// groupFate is what workers and operators have done with one event of a group.
type groupFate struct {
	g            *groupModel
	record       *model.Record
	mustHold     bool // the group has held streams whenever it has handed out the event
	processed    bool // a worker has processed the event, and may have acknowledged it
	parkDemanded bool
	discarded    bool           // an operator was told that the parked event is discarded
	reasons      []string       // that workers have given
	leases       []*lease       // all in which it was handed out
	exhausted    []*handed      // the deals that were its last allowed try, or a later one
	failures     []*world.Order // all EGFAIL requests for the event, and those of EGRELEASE with DELAY
	retries      []*world.Order // the EGROUP RETRY requests that name it
	overtaken    []*world.Order // EGFAILs after which the worker acknowledged a later event of the lease
	doneAt       *groupTable    // the table that has confirmed its acknowledgement
	storedDone   int            // number of the first progress that has it as done, from 1
}

// groupTable models a coordinator's table: its state in memory for one group and bucket, from the moment at which the
// coordinator begins to serve the group. A new table knows only the stored progress.
type groupTable struct {
	bucket int
	saved  int                        // number of the progress that it began with, 0 for none
	leases map[event.StreamKey]*lease // the last one of each stream
	last   map[event.Ref]*handed      // the last deal of each event
	stored map[event.Ref]storedTries  // of the events that were open in that progress
	delays map[event.Ref]delay

	term    uint64 // the highest in which a table of the bucket was opened, up to this one
	deposed bool   // its node had been replaced as the leader, and did not know yet
	// hasRival says that another node has had a table for the group and the bucket, which may still be open.
	hasRival bool
}

// isInForce says whether later requests reach a table. What a former leader hands out or accepts is unknown to the
// present leader.
func (g *groupModel) isInForce(t *groupTable) bool { return t == g.newest[t.bucket] && !t.deposed }

// storedTries bounds the number of tries that an event has when a coordinator has loaded its group.
type storedTries struct{ least, most int }

// delay is a time before which an event must not be handed out, unless it is failed once more.
type delay struct {
	since, until actor.Instant
	by           *world.Order // nil: it is from a stored progress
}

// lease is the events of a stream that were handed out together.
type lease struct {
	table  *groupTable
	at     actor.Instant
	until  actor.Instant // it lasts at least so long
	events []*handed
	line   *world.Line // nil: they have not reached a worker
	next   *lease

	holder   uint64         // the connection, as the coordinator names it
	renewals []*world.Order // all EGACK and EGEXTEND requests with one of its receipts
}

// handed is one deal: an event as a part of one lease.
type handed struct {
	*model.Record
	fate    *groupFate
	lease   *lease
	nth     int // its index in the lease
	tries   int
	receipt string
	held    bool // the worker has the event, and has not given it back
	acked   bool // the worker has sent its receipt with EGACK, or a later one of the lease
	failed  bool // the worker has sent its receipt with EGFAIL
	untried bool // the worker has sent its receipt with EGRELEASE
	free    bool // that EGRELEASE came in time, or its node has stopped in order, so the deal costs no try
}

// isPoison picks one event in 13, which workers fail on purpose.
func (h *handed) isPoison() bool {
	return actor.Mix(uint64(h.Partition)<<32+uint64(h.Sequence))%13 == 0
}

func (l *lease) release(from, to int) {
	for _, h := range l.events[from:to] {
		h.held = false
	}
}

// mayHaveCost says whether the deal may have used up a try: the worker has failed the event, or the lease may have
// ended while the event was its first unacknowledged one. The events behind a failed one get their try back.
func (h *handed) mayHaveCost() bool {
	return h.failed || !h.free && !slices.ContainsFunc(h.lease.events[:h.nth], func(o *handed) bool {
		return !o.acked && !o.Trimmed.Happened()
	})
}

// overtakes notes that h is acknowledged behind the failure of an earlier event of the lease.
func (l *lease) overtakes(failure *world.Order, h *handed) {
	for _, before := range l.events[:h.nth] {
		before.fate.overtaken = append(before.fate.overtaken, failure)
	}
}

// confirmed notes that an acknowledgement was answered on a line. Only a delayed or held stream may have dropped the
// event from memory meanwhile. Another line than that of the lease may end at a node that still goes by a former
// leader.
func (h *handed) confirmed(on *world.Line) {
	t, g := h.lease.table, h.fate.g
	mayHold := func(before *handed) bool { return g.mayHold() && before.fate.mayBeParked() }
	mayBeDropped := g.delayed[h.StreamKey()] || slices.ContainsFunc(h.lease.events[:h.nth], mayHold)
	if g.isInForce(t) && !mayBeDropped && (on == h.lease.line || !t.hasRival) {
		h.fate.doneAt = t
	}
}

// delayConfirmed notes that the reply to an EGFAIL with a delay says that the group has taken the event back.
func (h *handed) delayConfirmed(d delay) {
	if t := h.lease.table; h.fate.g.isInForce(t) {
		t.delays[h.Ref()] = d
	}
}

func (g *groupModel) fate(r *model.Record) *groupFate {
	if g.fates[r] == nil {
		g.fates[r] = &groupFate{g: g, record: r}
	}
	return g.fates[r]
}

// mayBeDone says whether a worker or an operator has given the group a reason to take the event for done. To erase an
// event that holds its stream is to discard it.
func (f *groupFate) mayBeDone() bool {
	if (f.g.isDiscarding || f.record.Erased.Happened() && f.g.mayHold()) && f.mayBeParked() {
		return true
	}
	return f.processed || slices.ContainsFunc(f.overtaken, func(o *world.Order) bool { return !o.Succeeded() })
}

func (f *groupFate) mayBeParked() bool {
	return f.parkDemanded || slices.ContainsFunc(f.exhausted, (*handed).mayHaveCost)
}

// observe takes the facts that concern groups. It ignores all facts once the groups are being dropped, or events are
// lost.
func (t *Team) observe(m *world.Machine, observed any) {
	if t.w.GroupsDropped || t.w.Model.SkipsAfterLoss() || len(m.Users.Files) > 0 {
		return
	}
	if t.moved.observe(m, observed) {
		return
	}
	switch f := observed.(type) {
	case *fact.Applied:
		t.w.Violate(t.applied(m, f))
	case *coordinator.Opened:
		t.opened(t.groups[f.Group], m, f)
	case *coordinator.Dealing:
		t.w.Violate(t.checkDeal(t.groups[f.Group], m, f))
	case *coordinator.Spared:
		t.spared(t.groups[f.Group], m, f)
	}
}

// opened begins a new table with the progress that a coordinator has found stored. The remaining time of a delay is
// computed from the true time.
func (t *Team) opened(g *groupModel, m *world.Machine, f *coordinator.Opened) {
	b, now := int(f.Bucket), t.w.Sched.Now()
	table := &groupTable{
		bucket: b, saved: g.numberOf(f), leases: make(map[event.StreamKey]*lease), last: make(map[event.Ref]*handed),
		stored: make(map[event.Ref]storedTries), delays: make(map[event.Ref]delay),
	}
	table.term = f.Term
	if g.newest[b] != nil && f.Term < g.newest[b].term {
		table.term, table.deposed = g.newest[b].term, true
	}
	table.hasRival = slices.ContainsFunc(t.w.Machines, func(o *world.Machine) bool {
		return o != m && g.tables[[2]int{o.Index, b}] != nil
	})
	g.tables[[2]int{m.Index, b}], g.newest[b] = table, table
	if table.saved == 0 {
		return
	}
	p, seen := g.progress[b][table.saved-1], make(map[event.StreamKey]bool)
	ago := actor.Instant(min(max(t.w.Time.LatestTime()-p.Saved, 0), 1<<32)) * actor.Millisecond
	for _, o := range p.Open {
		if o.Rest {
			continue
		}
		tries := storedTries{most: o.Tries}
		// Only the first open event of a stream surely keeps its tries. Later ones may be left in the log.
		if key := t.w.Model.RecordOf(o.Ref).StreamKey(); !seen[key] {
			seen[key], tries.least = true, o.Tries
		}
		table.stored[o.Ref], table.delays[o.Ref] = tries, delay{since: now, until: now + o.Delay - ago}
	}
}

// triesOf returns the tries that the next deal of an event has at least and at most.
func (t *groupTable) triesOf(r *model.Record, fate *groupFate) (least, most int) {
	least, most = t.stored[r.Ref()].least+1, t.stored[r.Ref()].most+1
	if h := t.last[r.Ref()]; h != nil {
		least, most = 1, h.tries
		if h.mayHaveCost() {
			most++
		}
		// The last deal has failed, so the event is parked if that deal was its last try.
		if h.nth == 0 && h.receipt != "" && !h.untried && !h.lease.line.Stopped {
			least = most
			if h.tries >= fate.g.Tries {
				most = 1
			}
		}
	}
	if fate.mayBeParked() { // a replay gives it all tries anew
		least = 1
	}
	return least, most
}

// checkCounted checks that a deal is not of a finished event, has the right number of tries, and respects a delay. It
// goes by what the coordinator has confirmed, and by the progress that the coordinator began with.
func (t *groupTable) checkCounted(r *model.Record, fate *groupFate, tries int, now actor.Instant) *model.Violation {
	d, name := t.delays[r.Ref()], fate.g.Name
	ended := fate.g.retriedAll || fate.mayHaveEnded(d)
	switch least, most := t.triesOf(r, fate); {
	case fate.doneAt == t && !fate.mayBeParked() || fate.discarded || fate.storedDone > 0 && fate.storedDone <= t.saved:
		return model.Violated("D12 counted",
			"group %s hands out %s again, though its leader has confirmed that it is done, or "+
				"has found that stored", name, r.Name)
	case tries < least || tries > most:
		return model.Violated("D12 counted", "group %s hands out %s with %d tries, expected %d to %d", name, r.Name, tries,
			least, most)
	case now < d.until && !ended && !fate.mayBeParked():
		return model.Violated("D12 delayed", "group %s hands out %s, which is delayed until %s", name, r.Name,
			model.Seconds(d.until))
	}
	return nil
}

// checkDeal checks the events that a coordinator hands out: the group wants them, no other worker holds their stream,
// and all earlier events of the stream are finished or in the same lease.
func (t *Team) checkDeal(g *groupModel, m *world.Machine, f *coordinator.Dealing) *model.Violation {
	w, table := t.w, g.tables[[2]int{m.Index, int(f.Bucket)}]
	if v := t.checkNotPaused(g, table); v != nil {
		return v
	}
	leases := make(map[event.StreamKey]*lease)
	for _, d := range f.Dealt {
		w.Checked("D12 in order")
		r := w.Model.RecordOf(d.Ref)
		if r == nil || !g.mayWant(r, g.isInForce(table)) {
			return model.Violated("D12 in order", "group %s hands out %v, which is no event that it wants", g.Name, d.Ref)
		}
		if v := t.checkNotEarly(g, r); v != nil {
			return v
		}
		l, fate := leases[r.StreamKey()], g.fate(r)
		if l == nil {
			l = &lease{table: table, at: w.Sched.Now(), until: w.Sched.Now() + g.Timeout, holder: f.Holder}
			if before := table.leases[r.StreamKey()]; before != nil {
				before.next = l
				if before.overlaps() {
					return before.violation(g)
				}
			}
			leases[r.StreamKey()], table.leases[r.StreamKey()] = l, l
		}
		for _, before := range w.Model.Streams[r.StreamKey()].Records[:r.Version] {
			isOpen := g.mustWant(before, g.isInForce(table)) && !g.fate(before).mayBeDone() && !before.Trimmed.Happened()
			isInLease := slices.ContainsFunc(l.events, func(h *handed) bool { return h.Record == before })
			if isOpen && !isInLease && g.mustPrecede(before, r) && !t.mayBeOvertaken(g, before) {
				return model.Violated("D12 in order", "group %s hands out version %d of stream %q, and version %d is neither done "+
					"nor before it in the reply, nor parked so that it may be overtaken", g.Name, r.Version, r.Stream, before.Version)
			}
		}
		if last := table.last[d.Ref]; (last == nil || last.nth > 0) && t.mayBeHeld(g, r) {
			delete(table.delays, d.Ref) // a hold forgets the later events of its stream, with their delays
		}
		fate.mustHold = (fate.mustHold || len(fate.leases) == 0) && t.mustHoldNow(g)
		w.Checked("D12 counted")
		if table.delays[d.Ref].until > table.delays[d.Ref].since {
			w.Checked("D12 delayed")
		}
		if v := table.checkCounted(r, fate, d.Tries, w.Sched.Now()); v != nil {
			return v
		}
		h := &handed{Record: r, fate: fate, lease: l, nth: len(l.events), tries: d.Tries}
		l.events, table.last[d.Ref] = append(l.events, h), h
		fate.leases = append(fate.leases, l)
		if d.Tries >= g.Tries {
			fate.exhausted = append(fate.exhausted, h)
		}
		g.leases[d.Receipt] = l
	}
	return nil
}

// received checks the reply to an EGREAD, and returns its events.
func (t *Team) received(
	on *world.Line, words []string, asked uint64, reply *resp3.Value,
) (got []*handed, _ *model.Violation) {
	w, events := t.w, world.FieldList(reply, "events")
	if w.Model.SkipsAfterLoss() {
		return nil, nil
	}
	if count, _ := strconv.Atoi(words[4]); len(events) > count {
		return nil, model.Violated("replies", "%q is answered with %d events", words, len(events))
	}
	for i := range events {
		ev := &events[i]
		text := world.FieldText(ev, "receipt")
		receipt, _ := event.ParseReceipt([]byte(text))
		g := t.groups[receipt.Group]
		if g == nil || g.Name != words[1] || g.leases[receipt] == nil {
			return nil, model.Violated("replies", "%q is answered with an event that nobody has dealt: %s", words, ev.String())
		}
		l := g.leases[receipt]
		h := l.events[slices.IndexFunc(l.events, func(h *handed) bool { return h.Ref() == receipt.Ref })]
		w.Checked("D12 in order")
		if slices.ContainsFunc(l.events[:h.nth], func(o *handed) bool { return !o.held && !o.Trimmed.Happened() }) ||
			h.held || !showsRecord(w, ev, h.Record, asked) || int(world.Field64(ev, "tries")) != h.tries {
			return nil, model.Violated("D12 in order", "%q is answered with %s in place of the next event that was dealt, %s",
				words, world.Shorten(ev.String()), h.Name)
		}
		l.line = on
		h.held = true
		h.receipt = text
		got = append(got, h)
		w.Checked("D12 one consumer")
		if l.overlaps() {
			return nil, l.violation(g)
		}
	}
	w.Counters.Add("events handed to workers", uint64(len(got)))
	return got, nil
}

// showsRecord says whether an event in a reply matches the model's record, given the deletions that were visible at the
// step asked.
func showsRecord(w *world.World, ev *resp3.Value, r *model.Record, asked uint64) bool {
	payload, _ := ev.Get("payload")
	name, before := world.FieldText(ev, "event_name"), world.Horizon{Step: asked, Excuses: func(entry uint64) bool {
		return len(w.Machines) == 1 && w.Machines[0].Checkers.Ranges.IsLost(w.Model.BucketOf(r.Partition), entry) &&
			w.Excuse("deletion in a corrupt range")
	}}
	whole := name == r.Name && bytes.Equal(payload.Str, r.Payload) && !before.Sees(r.Erased)
	erased := name == model.ErasedName && len(payload.Str) == 0 && r.Erased.Happened()
	return world.FieldText(ev, "event_id") == r.ID.String() && world.FieldText(ev, "stream_id") == r.Stream &&
		(whole || erased) && !before.Sees(r.Trimmed)
}
