package groups

import (
	"slices"
	"strconv"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

// What operators see of the events that a group has given up or missed, and what they do with them (rule D12).

// parkedEvent is an event of a reply to EGROUP PARKED.
type parkedEvent struct {
	*model.Record
	receipt string
}

// newReason returns the words that give a failure a random reason, which can be searched for in files.
func (t *Team) newReason(h *handed) []string {
	text := strconv.FormatUint(t.rand.Uint64()|1<<63, 36)
	h.fate.reasons = append(h.fate.reasons, text)
	return []string{"REASON", text}
}

// parkedIn checks a page of parked events that was asked for at a step, and adds them to those of earlier pages.
func (t *Team) parkedIn(g *groupModel, page *resp3.Value, asked uint64, listed []parkedEvent) []parkedEvent {
	w := t.w
	for _, ev := range world.FieldList(page, "events") {
		r := w.Model.RecordOf(event.Ref{
			Partition: event.PartitionID(world.Field64(&ev, "partition_id")),
			Sequence:  event.Sequence(world.Field64(&ev, "partition_sequence")),
		})
		if r == nil || !showsRecord(w, &ev, r, asked) || g.fate(r).discarded || isAmong(listed, r) {
			w.Violate(model.Violated("D12 parked once", "group %s lists as parked, again or wrongly: %s", g.Name, ev.String()))
			break
		}
		cause := world.FieldText(&ev, "cause")
		reason := world.FieldText(&ev, "reason")
		fate := g.fate(r)
		if cause == "" || cause == "failed" && len(fate.failures) == 0 || reason != "" &&
			(cause != "failed" || !slices.Contains(fate.reasons, reason) ||
				world.FieldText(&ev, "event_name") == model.ErasedName) {
			w.Violate(model.Violated("D12 parked once", "group %s lists a wrong cause or reason: %s", g.Name, ev.String()))
		}
		listed = append(listed, parkedEvent{r, world.FieldText(&ev, "receipt")})
	}
	return listed
}

func isAmong(listed []parkedEvent, r *model.Record) bool {
	return slices.ContainsFunc(listed, func(p parkedEvent) bool { return p.Record == r })
}

// formerLeaderMax is for how long a former leader may answer about a group. It notices within a tick that it is none.
const formerLeaderMax = 200 * actor.Millisecond

// checkParked reads the parked events of a group without lag: all others must be processed, or held.
func (t *Team) checkParked(g *groupModel, count int) (listed []parkedEvent) {
	w := t.w
	next := uint64(0)
	asked := w.Model.Step
	delivered := len(g.leases)
	for more := true; more && !w.Over(); {
		page := t.ask("EGROUP", "PARKED", g.Name, "FROM", strconv.FormatUint(next, 10), "COUNT",
			world.Choose(t.rand, "2", "100"))
		listed = t.parkedIn(g, &page, asked, listed)
		more = world.FieldBool(&page, "has_more")
		next = world.Field64(&page, "next")
	}
	asked = w.Model.Step // an append that was held up may land later
	state := t.ask("EGROUP", "STATE", g.Name)
	if w.Over() || world.Field64(&state, "lag") > 0 || int(world.Field64(&state, "parked")) != count {
		return nil // another leader has gone back to the last progress
	}
	if len(g.leases) > delivered {
		return nil // a replay that was held up has taken an event off the list, and a worker has parked it again
	}
	isParked := func(r *model.Record) bool {
		return isAmong(listed, r) || r.Trimmed.Happened() && g.fate(r).mayBeParked()
	}
	open := t.open(g, func(r *model.Record) bool {
		return r.Step > asked || isAmong(listed, r) || count > 0 && t.isBehind(g, r, isParked)
	})
	unlisted := 0                  // a trimmed event counts as parked, and is not shown
	for r, fate := range g.fates { //det:ok it only counts
		if r.Trimmed.Happened() && fate.mayBeParked() && !isAmong(listed, r) {
			unlisted++
		}
	}
	w.Counters.Add("events parked", uint64(count))
	isMiscounted := len(listed) > count || len(listed)+unlisted < count
	if isMiscounted && len(w.Machines) > 1 {
		w.Pass(formerLeaderMax)
		if again := t.ask("EGROUP", "STATE", g.Name); int(world.Field64(&again, "parked")) != count {
			return nil
		}
	}
	if len(open) > 0 || isMiscounted {
		w.Violate(model.Violated("D12 nothing lost",
			"group %s has no lag, and lists %d of %d parked events; neither processed "+
				"nor among them are %v", g.Name, len(listed), count, namesOf(open)))
	}
	w.Violate(t.checkMissed(g, asked, int(world.Field64(&state, "missed"))))
	return listed
}

// checkMissed checks how many events a group without lag said at a step that it had missed. The manual promises no
// exact count for streams that have left events in the log, nor that PREFIX counts if all streams expire.
func (t *Team) checkMissed(g *groupModel, asked uint64, missed int) *model.Violation {
	least, most := 0, 0
	for _, p := range t.w.Model.Partitions {
		all := slices.ContainsFunc(t.w.Model.Buckets[p.Bucket].Rules, func(r model.Rule) bool { return r.Prefix == "" })
		for _, r := range p.Records {
			if !r.Trimmed.Happened() || !all && !g.hasPrefix(r) {
				continue
			}
			isErasedAtOnce := r.TrimErased.Holds() && r.TrimErased == r.Trimmed
			if isErasedAtOnce && !all {
				continue
			}
			most++
			if g.left[r.StreamKey()] || g.delayed[r.StreamKey()] || t.mayBeHeld(g, r) || all && t.w.Knobs.MemoryBudget > 0 {
				most++
			} else if f := g.fate(r); g.wants(r) && r.Trimmed.Step < asked && !f.mayBeDone() && !f.mayBeParked() &&
				!r.TrimErased.Happened() {
				least++
			}
		}
	}
	if g.demand.byDueTime { // to delete an event is to cancel its job
		least = 0
	}
	if missed < least || missed > most {
		return model.Violated("D12 counted", "group %s has missed %d events, expected %d to %d", g.Name, missed, least, most)
	}
	return nil
}

// acknowledgeParked acknowledges the first parked event, which always has room to leave the list.
func (t *Team) acknowledgeParked(g *groupModel, p parkedEvent) {
	bucket := t.w.Model.BucketOf(p.Partition)
	table, l := g.newest[bucket], t.dial()
	g.fate(p.Record).processed = true
	late, _ := event.ParseReceipt([]byte(p.receipt))
	late.Lease = 1
	o := l.Send(nil, "EGACK", g.Name, string(late.Append(nil)))
	t.w.RunUntil(t.w.Sched.Now()+drainMax, func() bool { return o.Done || l.Lost() })
	l.Close()
	if !o.Succeeded() {
		return
	}
	isListed := func() bool {
		page := t.ask("EGROUP", "PARKED", g.Name, "COUNT", "1")
		return isAmong(t.parkedIn(g, &page, 0, nil), p.Record) && g.newest[bucket] == table
	}
	listed := isListed()
	if listed && len(t.w.Machines) > 1 {
		t.w.Pass(formerLeaderMax)
		listed = isListed()
	}
	if listed {
		t.w.Violate(model.Violated("D12 parked once", "%s is answered %s, and %s is still parked", o, &o.Reply, p.Name))
	}
}

// unpark acknowledges, replays and discards some parked events singly, while no other request changes them.
func (t *Team) unpark(g *groupModel, listed []parkedEvent) {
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
func (k *worker) meddle(l *world.Line) {
	name, asked := k.group.name, k.w.Model.Step
	l.Send(func(page resp3.Value) {
		events := world.FieldList(&page, "events")
		if len(events) == 0 || k.reliable || k.w.Model.SkipsAfterLoss() || l.Lost() {
			return
		}
		text, how := world.FieldText(&events[k.rand.Intn(len(events))], "receipt"), world.Choose(k.rand, "REPLAY", "DISCARD")
		receipt, _ := event.ParseReceipt([]byte(text))
		g := k.groups[receipt.Group]
		k.parkedIn(g, &page, asked, nil)
		if how == "DISCARD" {
			g.fate(k.w.Model.RecordOf(receipt.Ref)).processed = true
		}
		l.Send(nil, "EGROUP", how, name, text)
	}, "EGROUP", "PARKED", name, "COUNT", "4")
}
