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
	tables   map[[2]int]*groupTable   // by node and bucket: the last one
	newest   map[int]*groupTable      // by bucket
	leases   map[event.Receipt]*lease // by each receipt of theirs
	progress map[int][]*stored.Progress
	parked   map[int][]event.Dealt // by bucket: the records
	stuck    []*handed             // were delayed for an hour
}

type groupFate struct {
	g          *groupModel
	deals      int
	processed  bool // by some worker, who may have said so
	parkWished bool
	overtaken  []*order    // its failures behind which a later event was acknowledged at once
	doneAt     *groupTable // has confirmed its acknowledgement
}

// groupTable is a time in which one dealer serves a group.
type groupTable struct {
	bucket int
	leases map[event.StreamKey]*lease // the last one of each stream
	tries  map[event.Ref]int          // that it has found stored, of events that it has not handed out yet
}

// lease is the events of a stream that were handed out together.
type lease struct {
	table  *groupTable
	at     actor.Instant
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

// overtakes notes that h is acknowledged behind the failure of an earlier event of the lease.
func (l *lease) overtakes(failure *order, h *handed) {
	for _, before := range l.events[:h.nth] {
		before.fate.overtaken = append(before.fate.overtaken, failure)
	}
}

// confirmed notes that an acknowledgement was answered. Only a delayed stream may have forgotten the event meanwhile.
func (h *handed) confirmed() {
	if t := h.lease.table; t == h.fate.g.newest[t.bucket] && !h.fate.g.delayed[h.key()] {
		h.fate.doneAt = t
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

func (f *groupFate) mayBeParked() bool { return f.parkWished || f.deals >= f.g.Tries }

func (m *Model) recordOf(ref event.Ref) *Record {
	if int(ref.Partition) >= len(m.partitions) || int(ref.Sequence) >= len(m.partitions[ref.Partition].records) {
		return nil
	}
	return m.partitions[ref.Partition].records[ref.Sequence]
}

// observe takes a fact that is about groups.
func (t *team) observe(m *machine, fact any) {
	if t == nil || t.ending || t.w.model.lostAny() || len(m.files) > 0 {
		return
	}
	switch f := fact.(type) {
	case *event.Applied:
		t.w.violate(t.applied(m, f))
	case *dealer.Opened:
		g, b := t.groups[f.Group], int(f.Bucket)
		table := &groupTable{bucket: b, leases: make(map[event.StreamKey]*lease), tries: make(map[event.Ref]int)}
		g.tables[[2]int{m.index, b}], g.newest[b] = table, table
		if f.Saved == 0 {
			break
		}
		first := make(map[event.StreamKey]bool) // the others may be left in the log, and lose their tries
		for _, o := range g.progress[b][f.Saved-1].Open {
			if key := t.w.model.recordOf(o.Ref).key(); !first[key] {
				first[key], table.tries[o.Ref] = true, o.Tries
			}
		}
	case *dealer.Dealing:
		t.w.violate(t.checkDeal(t.groups[f.Group], m, f))
	}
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
			l = &lease{table: table, at: f.At}
			if before := table.leases[r.key()]; before != nil {
				if before.next = l; before.overlaps(g) {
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
		if fate.doneAt == table && !fate.mayBeParked() {
			return violated("D12 counted", "group %s hands out %s again, though the same leader has confirmed that it is "+
				"done", g.Name, r.Name)
		}
		if saved := table.tries[d.Ref]; d.Tries <= saved && !fate.parkWished || d.Tries > fate.deals+1 {
			return violated("D12 counted", "group %s hands out %s with %d tries; it was handed out %d times, of which %d "+
				"are stored", g.Name, r.Name, d.Tries, fate.deals, saved)
		}
		delete(table.tries, d.Ref)
		fate.deals++
		l.events = append(l.events, &handed{Record: r, fate: fate, lease: l, nth: len(l.events), tries: d.Tries})
		g.leases[d.Receipt] = l
	}
	return nil
}

// overlaps says whether a worker still has events of a lease, though the next one has begun.
func (l *lease) overlaps(g *groupModel) bool {
	return l.next != nil && !l.line.lost() && l.next.at < l.at+g.Timeout &&
		slices.ContainsFunc(l.events, func(h *handed) bool { return h.held })
}

func (l *lease) violation(g *groupModel) *Violation {
	return violated("D12 one consumer", "group %s hands out stream %q at %s, which %s has had since %s", g.Name,
		l.events[0].Stream, seconds(l.next.at), l.line.id, seconds(l.at))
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
			h.held || !shows(ev, h.Record, asked) || int(field64(ev, "tries")) != h.tries {
			return nil, violated("D12 in order", "%q is answered with %s in place of the next event that was dealt, %s",
				words, shorten(ev.String()), h.Name)
		}
		l.line, h.held, h.receipt, got = on, true, text, append(got, h)
		if w.checked("D12 one consumer"); l.overlaps(g) {
			return nil, l.violation(g)
		}
	}
	w.counters.Add("events handed to workers", uint64(len(got)))
	return got, nil
}

// shows says whether an event of a reply is that of a record, as deletions before a tick have left it.
func shows(ev *resp3.Value, r *Record, asked uint64) bool {
	payload, _ := ev.Get("payload")
	name, before := fieldText(ev, "event_name"), horizon{tick: asked}
	whole := name == r.Name && bytes.Equal(payload.Str, r.Payload) && !before.sees(r.erased)
	erased := name == erasedName && len(payload.Str) == 0 && r.erased.happened()
	return fieldText(ev, "event_id") == r.ID.String() && fieldText(ev, "stream_id") == r.Stream &&
		(whole || erased) && !before.sees(r.trimmed)
}
