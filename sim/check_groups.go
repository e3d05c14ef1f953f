package sim

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/dealer"
	stored "sierradb/node/group"
)

// What groups promise (rule D12), as far as their workers can see it. Dealers say when they begin to serve a group and
// what they hand out, since replies may be lost.

// groupModel is what has become of the events of a group.
type groupModel struct {
	*event.Group
	fates    map[*Record]*groupFate
	delayed  map[event.StreamKey]bool // a worker has asked for a delay
	left     map[event.StreamKey]bool // a progress has said that events of it are left in the log
	tables   map[[2]int]*groupTable   // by node and bucket: the last one
	newest   map[int]*groupTable      // by bucket
	leases   map[event.Receipt]*lease // by each receipt of theirs
	progress map[int][]*stored.Progress
	parked   map[int][]stored.Parked // by bucket: the records
	stuck    []*handed               // were delayed for an hour
}

type groupFate struct {
	g          *groupModel
	processed  bool // by some worker, who may have said so
	parkWished bool
	discarded  bool        // an operator was told so
	reasons    []string    // that workers have given
	exhausted  []*handed   // its deals with the last of its tries, or a later one
	failures   []*order    // all EGFAILs of it
	overtaken  []*order    // its failures behind which a later event was acknowledged at once
	doneAt     *groupTable // has confirmed its acknowledgement
	storedDone int         // number of the first progress that has it as done, from 1
}

// groupTable is a time in which one dealer serves a group.
type groupTable struct {
	bucket int
	saved  int                        // number of the progress that it began with, 0 for none
	leases map[event.StreamKey]*lease // the last one of each stream
	last   map[event.Ref]*handed      // the last deal of each event
	stored map[event.Ref]storedTries  // of the events that were open in that progress
	delays map[event.Ref]delay

	term    uint64 // the highest in which a table of the bucket was opened, up to this one
	deposed bool   // its node had been replaced as the leader, and did not know yet
}

// isInForce says whether later requests reach a table. What a former leader hands out or accepts is unknown to the
// present one.
func (g *groupModel) isInForce(t *groupTable) bool { return t == g.newest[t.bucket] && !t.deposed }

// storedTries is the tries that an event has at least and at most when a dealer has loaded its group.
type storedTries struct{ least, most int }

// delay is a time before which an event must not be handed out, unless it is failed once more.
type delay struct {
	since, until actor.Instant
	by           *order // nil: it is from a stored progress
}

// lease is the events of a stream that were handed out together.
type lease struct {
	table  *groupTable
	at     actor.Instant
	until  actor.Instant // it lasts at least so long
	events []*handed
	line   *line // nil: they have not reached a worker
	next   *lease
}

// handed is an event of a lease.
type handed struct {
	*Record
	fate    *groupFate
	lease   *lease
	nth     int
	tries   int
	receipt string
	held    bool // the worker has it, and has not said anything that ends that
	acked   bool // the worker has sent its receipt with EGACK, or a later one of the lease
	failed  bool // or with EGFAIL
	untried bool // or with EGRELEASE
	free    bool // which has come in time
}

func (r *Record) key() event.StreamKey { return event.StreamKey{Key: r.Key, ID: r.Stream} }

func (r *Record) ref() event.Ref { return event.Ref{Partition: r.Partition, Sequence: r.Sequence} }

func (h *handed) isPoison() bool {
	return actor.Mix(uint64(h.Partition)<<32+uint64(h.Sequence))%13 == 0
}

func (l *lease) release(from, to int) {
	for _, h := range l.events[from:to] {
		h.held = false
	}
}

// mayHaveCost says whether the deal may have used up a try: the worker has failed the event, or the lease may have
// ended while it was the first one. The events behind a failed one get their try back.
func (h *handed) mayHaveCost() bool {
	return h.failed || !h.free && !slices.ContainsFunc(h.lease.events[:h.nth], func(o *handed) bool {
		return !o.acked && !o.trimmed.happened()
	})
}

// overtakes notes that h is acknowledged behind the failure of an earlier event of the lease.
func (l *lease) overtakes(failure *order, h *handed) {
	for _, before := range l.events[:h.nth] {
		before.fate.overtaken = append(before.fate.overtaken, failure)
	}
}

// confirmed notes that an acknowledgement was answered. Only a delayed stream may have forgotten the event meanwhile.
func (h *handed) confirmed() {
	if t := h.lease.table; h.fate.g.isInForce(t) && !h.fate.g.delayed[h.key()] {
		h.fate.doneAt = t
	}
}

// delayConfirmed notes that an EGFAIL with a delay was answered that it has taken the event back.
func (h *handed) delayConfirmed(d delay) {
	if t := h.lease.table; h.fate.g.isInForce(t) {
		t.delays[h.ref()] = d
	}
}

func (g *groupModel) fate(r *Record) *groupFate {
	if g.fates[r] == nil {
		g.fates[r] = &groupFate{g: g}
	}
	return g.fates[r]
}

// wants says whether the group has to hand out an event.
func (g *groupModel) wants(r *Record) bool { return strings.HasPrefix(r.Stream, g.Filter.Prefix) }

// mayBeDone says whether a worker has given the group a reason to take the event for done.
func (f *groupFate) mayBeDone() bool {
	return f.processed || slices.ContainsFunc(f.overtaken, func(o *order) bool { return !o.succeeded() })
}

func (f *groupFate) mayBeParked() bool {
	return f.parkWished || slices.ContainsFunc(f.exhausted, (*handed).mayHaveCost)
}

func (m *Model) recordOf(ref event.Ref) *Record {
	if int(ref.Partition) >= len(m.partitions) || int(ref.Sequence) >= len(m.partitions[ref.Partition].records) {
		return nil
	}
	return m.partitions[ref.Partition].records[ref.Sequence]
}

// observe takes a fact that is about groups.
func (t *team) observe(m *machine, fact any) {
	if t.w.groupsDropped || t.w.model.lostAny() || len(m.files) > 0 {
		return
	}
	switch f := fact.(type) {
	case *event.Applied:
		t.w.violate(t.applied(m, f))
	case *dealer.Opened:
		t.opened(t.groups[f.Group], m, f)
	case *dealer.Dealing:
		t.w.violate(t.checkDeal(t.groups[f.Group], m, f))
	}
}

// opened notes what a dealer has found stored. The rest of a delay goes by the true time.
func (t *team) opened(g *groupModel, m *machine, f *dealer.Opened) {
	b, now := int(f.Bucket), t.w.sched.Now()
	table := &groupTable{
		bucket: b, saved: int(f.Saved), leases: make(map[event.StreamKey]*lease), last: make(map[event.Ref]*handed),
		stored: make(map[event.Ref]storedTries), delays: make(map[event.Ref]delay),
	}
	if table.term = f.Term; g.newest[b] != nil && f.Term < g.newest[b].term {
		table.term, table.deposed = g.newest[b].term, true
	}
	if g.tables[[2]int{m.index, b}], g.newest[b] = table, table; f.Saved == 0 {
		return
	}
	p, seen := g.progress[b][f.Saved-1], make(map[event.StreamKey]bool)
	ago := actor.Instant(min(max(t.w.latestTime()-p.Saved, 0), 1<<32)) * actor.Millisecond
	for _, o := range p.Open {
		if o.Rest {
			continue
		}
		tries := storedTries{most: o.Tries}
		if key := t.w.model.recordOf(o.Ref).key(); !seen[key] { // the others may be left in the log, and lose their tries
			seen[key], tries.least = true, o.Tries
		}
		table.stored[o.Ref], table.delays[o.Ref] = tries, delay{since: now, until: now + o.Delay - ago}
	}
}

// triesOf returns the tries that the next deal of an event has at least and at most.
func (t *groupTable) triesOf(r *Record, fate *groupFate) (least, most int) {
	least, most = t.stored[r.ref()].least+1, t.stored[r.ref()].most+1
	if h := t.last[r.ref()]; h != nil {
		if least, most = 1, h.tries; h.mayHaveCost() {
			most++
		}
		// It has failed, so it is parked if that was its last try.
		if h.nth == 0 && h.receipt != "" && !h.untried && !h.lease.line.stopped {
			if least = most; h.tries >= fate.g.Tries {
				most = 1
			}
		}
	}
	if fate.mayBeParked() { // a replay gives it all tries anew
		least = 1
	}
	return least, most
}

// checkCounted checks a deal by what the dealer has confirmed, and by what it has found stored.
func (t *groupTable) checkCounted(r *Record, fate *groupFate, tries int, now actor.Instant) *Violation {
	d, name := t.delays[r.ref()], fate.g.Name
	ended := slices.ContainsFunc(fate.failures, func(o *order) bool {
		return o != d.by && (!o.succeeded() || o.doneAt >= d.since)
	})
	switch least, most := t.triesOf(r, fate); {
	case fate.doneAt == t && !fate.mayBeParked() || fate.discarded || fate.storedDone > 0 && fate.storedDone <= t.saved:
		return violated("D12 counted", "group %s hands out %s again, though its leader has confirmed that it is done, or "+
			"has found that stored", name, r.Name)
	case tries < least || tries > most:
		return violated("D12 counted", "group %s hands out %s with %d tries, expected %d to %d", name, r.Name, tries,
			least, most)
	case now < d.until && !ended && !fate.mayBeParked():
		return violated("D12 delayed", "group %s hands out %s, which is delayed until %s", name, r.Name, seconds(d.until))
	}
	return nil
}

// checkDeal checks the events that a dealer hands out.
func (t *team) checkDeal(g *groupModel, m *machine, f *dealer.Dealing) *Violation {
	w, table := t.w, g.tables[[2]int{m.index, int(f.Bucket)}]
	leases := make(map[event.StreamKey]*lease)
	for _, d := range f.Dealt {
		w.checked("D12 in order")
		r := w.model.recordOf(d.Ref)
		if r == nil || !g.wants(r) {
			return violated("D12 in order", "group %s hands out %v, which is no event that it wants", g.Name, d.Ref)
		}
		l, fate := leases[r.key()], g.fate(r)
		if l == nil {
			l = &lease{table: table, at: w.sched.Now(), until: w.sched.Now() + g.Timeout}
			if before := table.leases[r.key()]; before != nil {
				if before.next = l; before.overlaps() {
					return before.violation(g)
				}
			}
			leases[r.key()], table.leases[r.key()] = l, l
		}
		for _, before := range w.model.streams[r.key()].records[:r.Version] {
			if o := g.fate(before); g.wants(before) && !o.mayBeDone() && !o.mayBeParked() && !before.trimmed.happened() &&
				!slices.ContainsFunc(l.events, func(h *handed) bool { return h.Record == before }) {
				return violated("D12 in order", "group %s hands out version %d of stream %q, and version %d is neither done "+
					"nor parked, nor before it in the reply", g.Name, r.Version, r.Stream, before.Version)
			}
		}
		w.checked("D12 counted")
		if table.delays[d.Ref].until > table.delays[d.Ref].since {
			w.checked("D12 delayed")
		}
		if v := table.checkCounted(r, fate, d.Tries, w.sched.Now()); v != nil {
			return v
		}
		h := &handed{Record: r, fate: fate, lease: l, nth: len(l.events), tries: d.Tries}
		if l.events, table.last[d.Ref] = append(l.events, h), h; d.Tries >= g.Tries {
			fate.exhausted = append(fate.exhausted, h)
		}
		g.leases[d.Receipt] = l
	}
	return nil
}

// received checks the reply to an EGREAD, and returns its events.
func (t *team) received(on *line, words []string, asked uint64, reply *resp3.Value) (got []*handed, _ *Violation) {
	w, events := t.w, fieldList(reply, "events")
	if w.model.lostAny() {
		return nil, nil
	}
	if count, _ := strconv.Atoi(words[4]); len(events) > count {
		return nil, violated("replies", "%q is answered with %d events", words, len(events))
	}
	for i := range events {
		ev := &events[i]
		text := fieldText(ev, "receipt")
		receipt, _ := event.ParseReceipt([]byte(text))
		g := t.groups[receipt.Group]
		if g == nil || g.Name != words[1] || g.leases[receipt] == nil {
			return nil, violated("replies", "%q is answered with an event that nobody has dealt: %s", words, ev.String())
		}
		l := g.leases[receipt]
		h := l.events[slices.IndexFunc(l.events, func(h *handed) bool { return h.ref() == receipt.Ref })]
		w.checked("D12 in order")
		if slices.ContainsFunc(l.events[:h.nth], func(o *handed) bool { return !o.held && !o.trimmed.happened() }) ||
			h.held || !w.shows(ev, h.Record, asked) || int(field64(ev, "tries")) != h.tries {
			return nil, violated("D12 in order", "%q is answered with %s in place of the next event that was dealt, %s",
				words, shorten(ev.String()), h.Name)
		}
		l.line, h.held, h.receipt, got = on, true, text, append(got, h)
		if w.checked("D12 one consumer"); l.overlaps() {
			return nil, l.violation(g)
		}
	}
	w.counters.Add("events handed to workers", uint64(len(got)))
	return got, nil
}

// shows says whether an event of a reply is that of a record, as deletions before a step have left it.
func (w *World) shows(ev *resp3.Value, r *Record, asked uint64) bool {
	payload, _ := ev.Get("payload")
	name, before := fieldText(ev, "event_name"), horizon{step: asked, isLost: func(entry uint64) bool {
		return len(w.machines) == 1 && w.machines[0].isLost(w.model.bucketOf(r.Partition), entry)
	}}
	whole := name == r.Name && bytes.Equal(payload.Str, r.Payload) && !before.sees(r.erased)
	erased := name == erasedName && len(payload.Str) == 0 && r.erased.happened()
	return fieldText(ev, "event_id") == r.ID.String() && fieldText(ev, "stream_id") == r.Stream &&
		(whole || erased) && !before.sees(r.trimmed)
}
