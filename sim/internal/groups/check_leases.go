package groups

import (
	"slices"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	stored "sierradb/core/group"
	"sierradb/node/coordinator"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

// For how long a worker has a stream (rule D12), and that it loses no try which it has not used.

// overlaps says whether a worker still has events of a lease, though the next one has begun.
func (l *lease) overlaps() bool {
	return l.next != nil && l.line.KeepsLeases() && l.next.at < l.until &&
		slices.ContainsFunc(l.events, func(h *handed) bool { return h.held })
}

func (l *lease) violation(g *groupModel) *model.Violation {
	return model.Violated("D12 one consumer", "group %s hands out stream %q at %s, which %s has from %s to %s", g.Name,
		l.events[0].Stream, model.Seconds(l.next.at), l.line.ID, model.Seconds(l.at), model.Seconds(l.until))
}

// isLeased says whether the lease of an event has surely lasted until now.
func (h *handed) isLeased(now actor.Instant) bool {
	l := h.lease
	return now < l.until && !l.line.Lost() && h.fate.g.isInForce(l.table)
}

// renewed notes that a leader has answered a request which renews the lease of an event, and was sent at a time.
func (h *handed) renewed(sent, now actor.Instant) {
	if h.isLeased(now) {
		h.lease.until = max(h.lease.until, sent+h.fate.g.Timeout)
	}
}

// hasEnded says whether the lease has surely ended by a time, if its timeout is at most so long. A request without a
// successful reply may renew it at any time, and so may any request that a former leader gets late.
func (l *lease) hasEnded(g *groupModel, by, timeout actor.Instant) bool {
	began := l.at
	for _, o := range l.renewals {
		if !o.Succeeded() || !g.isInForce(l.table) {
			return false
		}
		began = max(began, o.DoneAt)
	}
	return by > began+timeout
}

// checkLeasesEnd demands that the reply to an EGROUP PENDING, which was sent at a time, lists no lease that had to end
// before. What other workers do with their leases must not matter.
func (t *Team) checkLeasesEnd(g *groupModel, page *resp3.Value, sent actor.Instant) *model.Violation {
	for _, ev := range world.FieldList(page, "events") {
		receipt, _ := event.ParseReceipt([]byte(world.FieldText(&ev, "receipt")))
		r := t.w.Model.RecordOf(receipt.Ref)
		if r == nil || world.FieldText(&ev, "state") != "leased" {
			continue
		}
		t.w.Checked("D12 lease ends")
		if !slices.ContainsFunc(g.fate(r).leases, func(l *lease) bool { return !l.hasEnded(g, sent, g.demand.timeout) }) {
			return model.Violated("D12 lease ends", "group %s lists %s as leased after %s, though nobody has got it or "+
				"renewed its lease for %s", g.Name, r.Name, model.Seconds(sent), model.Seconds(g.demand.timeout))
		}
	}
	return nil
}

// spared notes that the running leases of a connection cost no try when they end, since its node has stopped in order.
func (t *Team) spared(g *groupModel, m *world.Machine, f *coordinator.Spared) {
	table := g.tables[[2]int{m.Index, int(f.Bucket)}]
	for _, l := range table.leases { //det:ok each lease is changed by itself
		if l.holder != f.Holder || !l.line.KeepsLeases() || t.w.Sched.Now() >= l.until || !g.isInForce(table) {
			continue
		}
		t.w.Counters.Add("leases spared", 1)
		for _, h := range l.events {
			h.free = h.free || h.held
		}
	}
}

// checkExtended checks the reply to an EGEXTEND: it names the events that the worker has, and none that it had lost.
func (t *Team) checkExtended(asked []*handed, sent actor.Instant, reply *resp3.Value) *model.Violation {
	now := t.w.Sched.Now()
	for _, h := range asked {
		t.w.Checked("D12 extended")
		named := slices.ContainsFunc(world.FieldList(reply, "receipts"), func(v resp3.Value) bool {
			return v.Text() == h.receipt
		})
		if next := h.lease.next; named && next != nil && next.at < sent || !named && h.isLeased(now) && h.held &&
			!h.fate.mayBeDone() && !h.Trimmed.Happened() {
			return model.Violated("D12 extended", "EGEXTEND says %t of %s, whose lease lasts from %s to %s", named, h.Name,
				model.Seconds(h.lease.at), model.Seconds(h.lease.until))
		}
		if named {
			h.renewed(sent, now)
		}
	}
	return nil
}

// checkRunningTries demands that a progress counts no try that a worker is at. Only on a single node is it sure which
// coordinator has stored it.
func (t *Team) checkRunningTries(g *groupModel, bucket int, p *stored.Progress) *model.Violation {
	if len(t.w.Machines) > 1 || g.newest[bucket] == nil {
		return nil
	}
	for _, o := range p.Open {
		h := g.newest[bucket].last[o.Ref]
		if !o.Rest && h != nil && h.held && h.isLeased(t.w.Sched.Now()) && o.Tries >= h.tries &&
			!h.fate.mayBeParked() && !g.delayed[h.StreamKey()] {
			return model.Violated("D12 counted", "group %s stores %d tries of %s, the last of which has not ended", g.Name,
				o.Tries, h.Name)
		}
	}
	return nil
}

// checkPosition demands that the position in a reply to EGROUP STATE passes no event that is open.
func (t *Team) checkPosition(name string, state *resp3.Value) *model.Violation {
	g := t.modelOf(name)
	if state.IsError() || g == nil || t.w.Model.SkipsAfterLoss() {
		return nil
	}
	at, err := event.ParsePosition([]byte(world.FieldText(state, "position")), t.w.Knobs.Buckets, t.w.Knobs.Partitions)
	if err != nil {
		return model.Violated("D12 progress", "the position of group %s: %v", name, err)
	}
	for b, place := range at.Places {
		for _, r := range t.upTo(b, place) {
			if g.mustWant(r, false) && !g.fate(r).mayBeDone() && !t.mayBeSetAside(g, r) && !r.Trimmed.Happened() {
				return model.Violated("D12 progress", "the position of group %s has passed %s, which is open", name, r.Name)
			}
		}
	}
	return nil
}
