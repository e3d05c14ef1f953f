package sim

import (
	"slices"
	"strconv"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/forget"
)

// What operators see of the events that a group has given up or missed, and what they do with them (rule D12).

// parkedEvent is an event of a reply to EGROUP PARKED.
type parkedEvent struct {
	*Record
	receipt string
}

// newReason returns the words that give a failure a random reason, which can be searched for in files.
func (t *team) newReason(h *handed) []string {
	text := strconv.FormatUint(t.rand.Uint64()|1<<63, 36)
	h.fate.reasons = append(h.fate.reasons, text)
	return []string{"REASON", text}
}

// landReason takes a new own event. A reason is tied to its subject, and a record deletes it with that.
func (m *Model) landReason(b *bucketLog, r *Record) *Violation {
	if !forget.IsReason(r.Stream) {
		for _, o := range b.own {
			if o.subject != nil && (o.subject.erased.holds() || o.subject.trimmed.holds()) {
				o.trimmed.note(r)
			}
		}
		return nil
	}
	s, _ := forget.DecodeSubject(r.Metadata)
	if r.subject = m.recordOf(event.Ref(s.Numbered)); r.subject == nil || r.subject.erased.holds() ||
		r.subject.trimmed.holds() {
		return violated("D11 swept", "entry %d has a reason for %v, which is deleted or no event", r.Index, s.Numbered)
	}
	return nil
}

// checkAllowed demands that an operator has asked for the format which a reason needs, or a client has sent a tag. An
// uncommitted entry raises it, too.
func (t *team) checkAllowed(r *Record) *Violation {
	asks := func(req *Request) bool {
		return len(req.Args) > 1 && isOption(req.Args[0], "ECLUSTER") && req.Deletion != nil ||
			req.Append != nil && req.Append.hasTags()
	}
	if t.w.model.ordered || t.upgradeSent || slices.ContainsFunc(t.w.history, asks) {
		return nil
	}
	return violated("D12 parked once", "entry %d has a reason, and no operator has allowed format 5", r.Index)
}

// parkedIn checks a page of parked events that was asked for at a step, and adds them to those of earlier pages.
func (t *team) parkedIn(g *groupModel, page *resp3.Value, asked uint64, listed []parkedEvent) []parkedEvent {
	w := t.w
	for _, ev := range fieldList(page, "events") {
		r := w.model.recordOf(event.Ref{
			Partition: event.PartitionID(field64(&ev, "partition_id")),
			Sequence:  event.Sequence(field64(&ev, "partition_sequence")),
		})
		if r == nil || !w.shows(&ev, r, asked) || g.fate(r).discarded || isAmong(listed, r) {
			w.violate(violated("D12 parked once", "group %s lists as parked, again or wrongly: %s", g.Name, ev.String()))
			break
		}
		cause, reason, fate := fieldText(&ev, "cause"), fieldText(&ev, "reason"), g.fate(r)
		if cause == "" || cause == "failed" && len(fate.failures) == 0 || reason != "" &&
			(cause != "failed" || !slices.Contains(fate.reasons, reason) || fieldText(&ev, "event_name") == erasedName) {
			w.violate(violated("D12 parked once", "group %s lists a wrong cause or reason: %s", g.Name, ev.String()))
		}
		listed = append(listed, parkedEvent{r, fieldText(&ev, "receipt")})
	}
	return listed
}

func isAmong(listed []parkedEvent, r *Record) bool {
	return slices.ContainsFunc(listed, func(p parkedEvent) bool { return p.Record == r })
}

// checkParked reads the parked events of a group without lag: all others must be processed.
func (t *team) checkParked(g *groupModel, count int) (listed []parkedEvent) {
	w := t.w
	next, asked := uint64(0), w.model.step
	for more := true; more && !w.over(); {
		page := t.ask("EGROUP", "PARKED", g.Name, "FROM", strconv.FormatUint(next, 10), "COUNT", choose(t.rand, "2", "100"))
		listed, more, next = t.parkedIn(g, &page, asked, listed), fieldBool(&page, "has_more"), field64(&page, "next")
	}
	asked = w.model.step // an append that was held up may land later
	state := t.ask("EGROUP", "STATE", g.Name)
	if w.over() || field64(&state, "lag") > 0 || int(field64(&state, "parked")) != count {
		return nil // another leader has gone back to the last progress
	}
	open := t.open(g, func(r *Record) bool { return r.Step > asked || isAmong(listed, r) })
	unlisted := 0                  // a trimmed event counts as parked, and is not shown
	for r, fate := range g.fates { //det:ok it only counts
		if r.trimmed.happened() && fate.mayBeParked() && !isAmong(listed, r) {
			unlisted++
		}
	}
	w.counters.Add("events parked", uint64(count))
	if len(open) > 0 || len(listed) > count || len(listed)+unlisted < count {
		w.violate(violated("D12 nothing lost", "group %s has no lag, and lists %d of %d parked events; neither processed "+
			"nor among them are %v", g.Name, len(listed), count, namesOf(open)))
	}
	w.violate(t.checkMissed(g, asked, int(field64(&state, "missed"))))
	return listed
}

// checkMissed checks how many events a group without lag said at a step that it had missed. The manual promises no
// exact count for streams that have left events in the log, nor that PREFIX counts if all streams expire.
func (t *team) checkMissed(g *groupModel, asked uint64, missed int) *Violation {
	least, most := 0, 0
	for _, p := range t.w.model.partitions {
		all := slices.ContainsFunc(t.w.model.buckets[p.bucket].rules, func(r rule) bool { return r.Prefix == "" })
		for _, r := range p.records {
			if !r.trimmed.happened() || !all && !g.wants(r) {
				continue
			}
			if most++; g.left[r.key()] || g.delayed[r.key()] || all && t.w.knobs.MemoryBudget > 0 {
				most++
			} else if f := g.fate(r); g.wants(r) && r.trimmed.step < asked && !f.mayBeDone() && !f.mayBeParked() {
				least++
			}
		}
	}
	if missed < least || missed > most {
		return violated("D12 counted", "group %s has missed %d events, expected %d to %d", g.Name, missed, least, most)
	}
	return nil
}

// acknowledgeParked acknowledges the first parked event, which always has room to leave the list.
func (t *team) acknowledgeParked(g *groupModel, p parkedEvent) {
	bucket := t.w.model.bucketOf(p.Partition)
	table, l := g.newest[bucket], t.dial()
	g.fate(p.Record).processed = true
	late, _ := event.ParseReceipt([]byte(p.receipt))
	late.Lease = 1
	o := l.send(nil, "EGACK", g.Name, string(late.Append(nil)))
	t.w.runUntil(t.w.sched.Now()+drainMax, func() bool { return o.done || l.lost() })
	if l.close(); !o.succeeded() {
		return
	}
	isListed := func() bool {
		page := t.ask("EGROUP", "PARKED", g.Name, "COUNT", "1")
		return isAmong(t.parkedIn(g, &page, 0, nil), p.Record) && g.newest[bucket] == table
	}
	listed := isListed()
	if listed && len(t.w.machines) > 1 { // a former leader may have answered, which notices within a tick that it is none
		t.w.pass(200 * actor.Millisecond)
		listed = isListed()
	}
	if listed {
		t.w.violate(violated("D12 parked once", "%s is answered %s, and %s is still parked", o, &o.reply, p.Name))
	}
}

// unpark acknowledges, replays and discards some parked events singly, while no other request changes them.
func (t *team) unpark(g *groupModel, listed []parkedEvent) {
	for i, p := range listed[:min(len(listed), 6)] {
		switch how := t.rand.Intn(4); {
		case i == 0 && how < 2:
			t.acknowledgeParked(g, p)
		case how == 2:
			t.ask("EGROUP", "REPLAY", g.Name, p.receipt)
		case how == 3:
			g.fate(p.Record).processed = true
			reply := t.ask("EGROUP", "DISCARD", g.Name, p.receipt)
			g.fate(p.Record).discarded = reply.Int > 0
		}
	}
}

// meddle replays or discards one of the first parked events, beside all else that goes on.
func (k *worker) meddle(l *line) {
	name, asked := k.group.name, k.w.model.step
	l.send(func(page resp3.Value) {
		events := fieldList(&page, "events")
		if len(events) == 0 || k.reliable || k.w.model.lostAny() || l.lost() {
			return
		}
		text, how := fieldText(&events[k.rand.Intn(len(events))], "receipt"), choose(k.rand, "REPLAY", "DISCARD")
		receipt, _ := event.ParseReceipt([]byte(text))
		g := k.groups[receipt.Group]
		if k.parkedIn(g, &page, asked, nil); how == "DISCARD" {
			g.fate(k.w.model.recordOf(receipt.Ref)).processed = true
		}
		l.send(nil, "EGROUP", how, name, text)
	}, "EGROUP", "PARKED", name, "COUNT", "4")
}
