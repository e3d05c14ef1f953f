package world

import (
	"slices"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/fact"
	"sierradb/core/segment"
	"sierradb/internal/base/ticks"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
)

// OrderChecker checks the order of events across buckets. Its properties are "D13 whole", "D13 merge", "D13 cause" and
// "D13 ticks".
//
// A reader of several buckets gets a cause before its effect, and each transaction in one piece (contract D13). The
// tick that a node has given to a transaction is called its rank here.
type OrderChecker struct {
	*checker.Run
	w *World

	toldTicks []*Request // those that have got a tick
}

// noteShown notes that a connection gets the event now. A routed read counts as one at the usual node, too.
func noteShown(r *model.Record, cn *Conn) {
	if cn == nil || cn.Machine == nil {
		return
	}
	note := func(node, life int) {
		if !slices.ContainsFunc(r.Shown, func(s model.Showing) bool { return s.Node == node && s.Life == life }) {
			r.Shown = append(r.Shown, model.Showing{Node: node, Life: life, Step: cn.w.Sched.Steps()})
		}
	}
	note(cn.Machine.Index, cn.life)
	if cn.Usual != nil {
		cn.w.Checked("D13 routed")
		note(cn.Usual.Index, cn.Usual.Process.Life)
	}
}

// clockLag bounds how far the clock of a node was behind all others when it was sent an append, and since when.
type clockLag struct{ most, since actor.Instant }

// CheckMerge checks that a reader may get an event while next, of another bucket, is due to it. begun is the entry of
// the last event that the reader has got of that bucket.
func (ck *OrderChecker) CheckMerge(req *Request, got, next *model.Record, begun uint64) *model.Violation {
	if ck.Model.SkipsOrder() {
		return nil
	}
	v := ck.checkNotOvertaken(req, got, next, begun)
	if v == nil || len(ck.w.Machines) > 1 {
		return v
	}
	// next may be in a corrupt range. A reader that skipped one may also have begun this transaction before a repair
	// brought next back, and must finish it.
	mustFinish := v.Property == "D13 cause" && !ck.Model.BeginsEntry(got)
	if (ck.w.Checkers.Deletions.corruptRangesFor(req) || mustFinish && ck.w.Machines[0].wasCorrupt()) &&
		ck.Excuse("cause in a corrupt range") {
		return nil
	}
	return v
}

func (ck *OrderChecker) checkNotOvertaken(req *Request, got, next *model.Record, begun uint64) *model.Violation {
	ck.Checked("D13 whole")
	if next.Index == begun {
		return model.Violated("D13 whole", "%s gets %s in the middle of %s", req, got.Append, next.Append)
	}
	// This is more than D13 promises, and what the promise rests on: it holds for concurrent appends and any clocks.
	ck.Checked("D13 merge")
	if next.Rank > 0 && next.Rank < got.Rank && next.Step < got.Step && ck.Model.BeginsEntry(got) {
		return model.Violated("D13 merge", "%s gets %s before %s, which has a lower tick and was committed first",
			req, got, next)
	}
	if got.Rank == 0 || got.Append == nil || next.Append == nil || len(got.Append.Variants) > 0 || got.Append.Variant > 0 {
		return nil
	}
	ck.Checked("D13 cause")
	mayBeConcurrent := func(sent *Request) bool { return sent.Call <= got.Step && !isCauseOf(next, sent) }
	if len(got.Append.Attempts) > 0 && !AnyRequest(got.Append.Attempts, mayBeConcurrent) {
		return model.Violated("D13 cause", "%s gets %s before %s, which was acknowledged or shown before that was sent",
			req, got.Append, next.Append)
	}
	return nil
}

// checkClockPassed checks that a node which has applied an entry will give its effects higher ticks. A recovery applies
// entries before the clock is set, and one after a repair or a transfer runs beside the other buckets.
func (ck *OrderChecker) checkClockPassed(m *Machine, f *fact.Applied) *model.Violation {
	head, err := segment.DecodeHead(f.Index, f.Data)
	if err != nil || segment.EntryKind(f.Kind) != segment.Transaction || m.Node == nil || m.Renews {
		return nil
	}
	ck.Checked("D13 ticks")
	if m.Process.ClockShows() < head.Tick && !m.excusesState() {
		return model.Violated("D13 ticks",
			"node %d has applied entry %d of bucket %d with the tick %d, and its clock shows %d",
			m.Index, f.Index, f.Bucket, head.Tick, m.Process.ClockShows())
	}
	return nil
}

// isCauseOf says whether an append has to come after the event. That is so if its own node had acknowledged or shown
// the event. If another node had, it is so if the append names a tick for the event, or once the clock of its node
// can't be behind the rank of the event any more.
func isCauseOf(r *model.Record, sent *Request) bool {
	if sent.Conn == nil {
		return false
	}
	caughtUp := r.At > sent.lag.since && sent.CallAt-r.At-actor.Microsecond > sent.lag.most
	return wasToldBefore(r, sent, caughtUp) || namesTickOf(r, sent)
}

// wasToldBefore says whether the node of a request, or any node, had acknowledged or shown the event before that.
func wasToldBefore(r *model.Record, sent *Request, byAnyNode bool) bool {
	cn := sent.Conn
	knew := func(node, life int, step uint64) bool {
		return step < sent.Call && (byAnyNode || node == cn.Machine.Index && life == cn.life)
	}
	return slices.ContainsFunc(r.Shown, func(s model.Showing) bool { return knew(s.Node, s.Life, s.Step) }) ||
		AnyRequest(r.Append.Attempts, func(ack *Request) bool {
			return ack.Outcome == model.Done && knew(ack.Conn.Machine.Index, ack.Conn.life, ack.Return)
		})
}

// checkMerged checks an event that is pushed against what the other buckets of its subscription have.
func (ck *OrderChecker) checkMerged(sub *Subscription, got *model.Record) *model.Violation {
	for _, s := range sub.Sources {
		bucket := ck.Model.BucketOf(s.Partition)
		if bucket == ck.Model.BucketOf(got.Partition) || !s.decided() {
			continue
		}
		records := s.records(ck.Model)
		n := s.wantedFrom(s.next, ck.Model)
		begun := uint64(0)
		if last := sub.last[bucket]; last != nil {
			begun = last.Index
		}
		if n < uint64(len(records)) {
			if v := ck.CheckMerge(sub.Request, got, records[n], begun); v != nil {
				return v
			}
		}
	}
	return nil
}

// CheckTick checks the tick in a successful reply, if there should be one, and notes it.
func (ck *OrderChecker) CheckTick(req *Request) *model.Violation {
	if !req.getsTick {
		return nil
	}
	tick, _ := req.Reply.Get("tick")
	if tick.Kind != resp3.KindInt || tick.Int <= 0 {
		return model.Violated("replies", "%s is answered without a tick: %s", req, &req.Reply)
	}
	ck.Checked("D13 ticks")
	if tick.Int >= ticks.Max {
		return model.Violated("D13 ticks", "%s is answered with the tick %d, so a client has set the clock", req, tick.Int)
	}
	req.told = tick.Int
	if carrier := req.Conn.client.Gen.Carrier; carrier != nil {
		carrier.tick = tick.Int
	}
	ck.toldTicks = append(ck.toldTicks, req)
	return nil
}
