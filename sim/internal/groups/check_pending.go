package groups

import (
	"slices"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

// What operators see of leased and delayed events and of consumers, and how they end delays (rule D12).

// waiting is what EGROUP PENDING should say of an event.
type waiting struct {
	*handed
	state, consumer string
	reason          string      // of a delayed event
	holds           func() bool // says, at the reply, whether the event has surely been in that state all the time
}

// askPending lists the pending events of the worker's group. They must include one that the worker knows.
func (k *worker) askPending(l *world.Line, want waiting) {
	asked, sent := k.w.Model.Step, k.w.Sched.Now()
	l.Send(func(page resp3.Value) {
		if !page.IsError() && !k.w.Model.SkipsAfterLoss() {
			k.w.Violate(k.checkPending(&page, asked, want))
			k.w.Violate(k.checkLeasesEnd(want.fate.g, &page, sent))
		}
	}, "EGROUP", "PENDING", k.group.name, "COUNT", world.Choose(k.rand, "2", "1000", "1000"))
}

func (t *Team) checkPending(page *resp3.Value, asked uint64, want waiting) *model.Violation {
	t.w.Checked("D12 pending")
	g, found := want.fate.g, false
	var streams []event.StreamKey
	for _, ev := range world.FieldList(page, "events") {
		text := func(name string) string { return world.FieldText(&ev, name) }
		receipt, _ := event.ParseReceipt([]byte(text("receipt")))
		r := t.w.Model.RecordOf(receipt.Ref)
		if r == nil || receipt.Lease != 0 || !showsRecord(t.w, &ev, r, asked) || !g.mayWant(r, false) ||
			slices.Contains(streams, r.StreamKey()) || text("state") == "delayed" && !g.delayed[r.StreamKey()] {
			return model.Violated("D12 pending", "group %s lists as pending, again or wrongly: %s", g.Name, ev.String())
		}
		streams = append(streams, r.StreamKey())
		reason := text("reason")
		if reason != "" && (!slices.Contains(g.fate(r).reasons, reason) || text("event_name") == model.ErasedName) {
			return model.Violated("D12 pending", "group %s lists a wrong reason: %s", g.Name, ev.String())
		}
		hasReason := want.reason == "" || reason == want.reason || text("event_name") == model.ErasedName
		found = found || r == want.Record && text("state") == want.state && text("consumer") == want.consumer &&
			int(world.Field64(&ev, "tries")) == want.tries && hasReason
	}
	if !found && !world.FieldBool(page, "has_more") && want.holds() {
		return model.Violated("D12 pending", "group %s does not list %s as %s, with %d tries and the reason %q: %s", g.Name,
			want.Name, want.state, want.tries, want.reason, world.Shorten(page.String()))
	}
	return nil
}

// isOpen says whether nothing can have finished the event.
func (h *handed) isOpen() bool { return !h.fate.mayBeDone() && !h.Trimmed.Happened() }

// inspectLease demands that the group lists the first event of a lease, and its worker.
func (k *worker) inspectLease(l *world.Line, h *handed) {
	holds := func() bool { return h.nth == 0 && h.held && h.isLeased(k.w.Sched.Now()) && h.isOpen() }
	k.askPending(l, waiting{handed: h, state: "leased", consumer: k.name, holds: holds})
	l.Send(func(reply resp3.Value) {
		isListed := slices.ContainsFunc(reply.Elems, func(c resp3.Value) bool {
			return world.FieldText(&c, "consumer") == k.name && world.Field64(&c, "pending") > 0
		})
		if !reply.IsError() && !isListed && !k.w.Model.SkipsAfterLoss() && holds() {
			k.w.Violate(model.Violated("D12 pending", "%s has %s, and EGROUP CONSUMERS says %s", k.name, h.Name, &reply))
		}
	}, "EGROUP", "CONSUMERS", k.group.name)
}

// inspectDelay demands that the group lists an event which the worker has just failed with a delay.
func (k *worker) inspectDelay(l *world.Line, h *handed, d delay) {
	table := h.lease.table
	wasFirst := false
	confirm := d.by.Then
	d.by.Then = func(reply resp3.Value) {
		confirm(reply)
		wasFirst = h.nth == 0 && h.isLeased(k.w.Sched.Now())
	}
	holds := func() bool {
		return wasFirst && table.delays[h.Ref()] == d && h.fate.g.isInForce(table) && k.w.Sched.Now() < d.until &&
			h.isOpen() && !h.fate.mayBeParked() && !h.fate.mayHaveEnded(d) && !h.fate.g.retriedAll
	}
	k.askPending(l, waiting{handed: h, state: "delayed", reason: d.by.Words[len(d.by.Words)-1], holds: holds})
}

// mayHaveEnded says whether another EGFAIL or an EGROUP RETRY may have ended a delay of the event.
func (f *groupFate) mayHaveEnded(d delay) bool {
	mayCount := func(o *world.Order) bool { return o != d.by && (!o.Succeeded() || o.DoneAt >= d.since) }
	return slices.ContainsFunc(f.failures, mayCount) || slices.ContainsFunc(f.retries, mayCount)
}

// retrySome ends the delay of the first delayed event, beside all else that goes on.
func (k *worker) retrySome(l *world.Line) {
	name := k.group.name
	l.Send(func(page resp3.Value) {
		events := world.FieldList(&page, "events")
		i := slices.IndexFunc(events, func(ev resp3.Value) bool { return world.FieldText(&ev, "state") == "delayed" })
		if i < 0 || k.reliable || k.w.Model.SkipsAfterLoss() || l.Lost() {
			return
		}
		text := world.FieldText(&events[i], "receipt")
		receipt, _ := event.ParseReceipt([]byte(text))
		fate := k.groups[receipt.Group].fate(k.w.Model.RecordOf(receipt.Ref))
		fate.retries = append(fate.retries, l.Send(nil, "EGROUP", "RETRY", name, text))
	}, "EGROUP", "PENDING", name, "COUNT", "4")
}

// retryAll ends all delays of a group, and says whether the store has the format for that. The reply means that no
// later leader restores a delay which had begun before the request.
func (t *Team) retryAll(g *groupModel) bool {
	g.retriedAll = true
	sent := t.w.Sched.Now()
	if reply := t.ask("EGROUP", "RETRY", g.Name, "ALL"); reply.IsError() || t.w.Over() || t.w.Model.SkipsAfterLoss() {
		return false
	}
	t.w.Violate(t.checkRetried(g, sent))
	return true
}

func (t *Team) checkRetried(g *groupModel, sent actor.Instant) *model.Violation {
	t.w.Checked("D12 pending")
	mayBeLater := func(o *world.Order) bool { return !o.Succeeded() || o.DoneAt >= sent }
	for b := range t.w.Knobs.Buckets {
		saved := g.progress[b]
		if len(saved) == 0 {
			continue
		}
		for _, o := range saved[len(saved)-1].Open {
			if r := t.w.Model.RecordOf(o.Ref); o.Delay > 0 && !slices.ContainsFunc(g.fate(r).failures, mayBeLater) {
				return model.Violated("D12 pending", "after EGROUP RETRY, the progress of group %s still delays %s", g.Name, r.Name)
			}
		}
	}
	return nil
}
