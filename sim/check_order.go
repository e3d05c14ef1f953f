package sim

import (
	"slices"
	"strconv"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
)

// A reader of several buckets gets a cause before its effect, and each transaction in one piece (contract D13). The
// tick that a node has given to a transaction is called its rank here.

// ordering is what the model knows of the order of an event.
type ordering struct {
	rank  int64     // 0: its transaction has none
	shown []showing // the first time in each life of a node
}

// showing says that a node has sent an event to a client.
type showing struct {
	node int // its index
	life int
	step uint64
}

// noteShown notes that a connection gets the event now.
func (r *Record) noteShown(cn *conn) {
	if cn != nil && cn.machine != nil && r.shownAt(cn) == 0 {
		r.shown = append(r.shown, showing{node: cn.machine.index, life: cn.life, step: cn.w.sched.Steps()})
	}
}

// shownAt returns the step at which the node of a connection first showed the event in that life, 0 if it has not.
func (r *Record) shownAt(cn *conn) uint64 {
	for _, s := range r.shown {
		if s.node == cn.machine.index && s.life == cn.life {
			return s.step
		}
	}
	return 0
}

// clockLag bounds how far the clock of a node was behind all others when it was sent an append, and since when.
type clockLag struct {
	most, since actor.Instant
	// mixed says that some node had an old program, whose messages carry no ticks. A real one could not be in a cluster of
	// format 5, but those of the simulator differ in their messages only, and may raise the format as leaders.
	mixed bool
}

// checkTick checks the first event of a new transaction. Ranks ascend in a log, where an own event may repeat the last
// one. A store that was founded in format 5 has them from its first event.
func (m *Model) checkTick(b *bucketLog, r *Record) *Violation {
	least := int64(0)
	for _, e := range slices.Backward(b.entries[:r.Index-1]) {
		if len(e.records) > 0 {
			least = e.records[0].rank
			break
		}
	}
	if !m.isOwn(r.Partition) && (least > 0 || m.ordered) {
		least++
	}
	if least == 0 || m.orderLost {
		return nil
	}
	if m.checked("D13 ticks"); r.rank >= least {
		return nil
	}
	if m.orderLost = m.wasDamaged != nil && m.wasDamaged() && m.excuse("tick hidden by damage"); m.orderLost {
		return nil
	}
	return violated("D13 ticks", "entry %d has the tick %d, expected at least %d", r.Index, r.rank, least)
}

// mayHaveLostOrder says whether ticks have gone back, or events are lost that the model may still expect.
func (m *Model) mayHaveLostOrder() bool { return m.orderLost || m.lostAny() }

// checkMerge checks that a reader may get an event while next, of another bucket, is due to it. begun is the entry of
// the last event that the reader has got of that bucket.
func (w *World) checkMerge(req *Request, got, next *Record, begun uint64) *Violation {
	if w.model.mayHaveLostOrder() || len(w.machines) == 1 && w.holesFor(req) { // next may be in the hole
		return nil
	}
	if w.checked("D13 whole"); next.Index == begun {
		return violated("D13 whole", "%s gets %s in the middle of %s", req, got.Append, next.Append)
	}
	// This is more than D13 promises, and what the promise rests on: it holds for concurrent appends and any clocks.
	if w.checked("D13 merge"); next.rank > 0 && next.rank < got.rank && next.Step < got.Step && w.model.beginsEntry(got) {
		return violated("D13 merge", "%s gets %s before %s, which has a lower tick and was committed first", req, got, next)
	}
	if got.rank == 0 || got.Append == nil || next.Append == nil || len(got.Append.Variants) > 0 || got.Append.variant > 0 {
		return nil
	}
	// A reader that skipped a hole may have begun this transaction before a repair brought next back, and must finish it.
	if len(w.machines) == 1 && w.machines[0].wasDamaged() && !w.model.beginsEntry(got) {
		return nil
	}
	w.checked("D13 cause")
	mayBeConcurrent := func(sent *Request) bool { return sent.Call <= got.Step && !next.isCauseOf(sent) }
	if len(got.Append.Attempts) > 0 && !anyRequest(got.Append.Attempts, mayBeConcurrent) {
		return violated("D13 cause", "%s gets %s before %s, which was acknowledged or shown before that was sent",
			req, got.Append, next.Append)
	}
	return nil
}

func (m *Model) beginsEntry(r *Record) bool {
	entries := m.buckets[m.bucketOf(r.Partition)].entries
	return r.Index <= uint64(len(entries)) && slices.Index(entries[r.Index-1].records, r) == 0
}

// checkClockPassed checks that a node which has applied an entry will give its effects higher ticks. A recovery applies
// entries before the clock is set, and one after a repair or a transfer runs beside the other buckets.
func (m *machine) checkClockPassed(f *event.Applied) *Violation {
	head, err := segment.DecodeHead(f.Index, f.Data)
	if err != nil || segment.EntryKind(f.Kind) != segment.Transaction || m.node == nil || m.renews || m.wasDamaged() {
		return nil
	}
	if m.w.checked("D13 ticks"); m.process.ClockShows() < head.Tick {
		return violated("D13 ticks", "node %d has applied entry %d of bucket %d with the tick %d, and its clock shows %d",
			m.index, f.Index, f.Bucket, head.Tick, m.process.ClockShows())
	}
	return nil
}

// isCauseOf says whether an append has to come after the event. That is so if its own node had acknowledged or shown
// the event. If another node had, it is so once the clock of its node can't be behind the rank of the event any more.
func (r *Record) isCauseOf(sent *Request) bool {
	cn := sent.Conn
	if cn == nil || sent.lag.mixed {
		return false
	}
	caughtUp := r.At > sent.lag.since && sent.CallAt-r.At-actor.Microsecond > sent.lag.most
	knew := func(node, life int, step uint64) bool {
		return step < sent.Call && (caughtUp || node == cn.machine.index && life == cn.life)
	}
	return slices.ContainsFunc(r.shown, func(s showing) bool { return knew(s.node, s.life, s.step) }) ||
		anyRequest(r.Append.Attempts, func(ack *Request) bool {
			return ack.Outcome == Done && knew(ack.Conn.machine.index, ack.Conn.life, ack.Return)
		})
}

// checkMerged checks an event that is pushed against what the other buckets of its subscription have.
func (w *World) checkMerged(sub *subscription, got *Record) *Violation {
	for _, s := range sub.sources {
		bucket := w.model.bucketOf(s.partition)
		if bucket == w.model.bucketOf(got.Partition) || !s.decided() {
			continue
		}
		records, n, begun := s.records(w.model), s.wantedFrom(s.next, w.model), uint64(0)
		if last := sub.last[bucket]; last != nil {
			begun = last.Index
		}
		if n < uint64(len(records)) {
			if v := w.checkMerge(sub.request, got, records[n], begun); v != nil {
				return v
			}
		}
	}
	return nil
}

// compareReadings reads everything from 0 on two nodes with different COUNT. Events with ranks that were stored before
// have to come in one order. It returns false when the run is over.
func (w *World) compareReadings() bool {
	if w.knobs.Buckets == 1 || w.plan.Script != nil || w.beyondRepair || w.model.mayHaveLostOrder() {
		return true
	}
	before, node := w.model.step, w.anyMachine().index
	first := w.readInOrder(node, 1000, before)
	second := w.readInOrder(w.members[w.rand.Intn(len(w.members))].index, w.rand.Range(7, 60), before)
	places, last := make(map[*Record]int), -1
	for i, r := range first {
		places[r] = i
	}
	for _, r := range second {
		if i, ok := places[r]; ok { // a rule may have deleted events in between
			if w.checked("D13 same"); i < last {
				w.violate(violated("D13 same", "one reading from 0 has %s before %s, another one after it",
					r.Append, first[last].Append))
			}
			last = i
		}
	}
	return !w.over()
}

// readInOrder returns the events with ranks that were stored before a step, as pages of a node show them.
func (w *World) readInOrder(node, count int, before uint64) (records []*Record) {
	c := w.addClient(node)
	for from, more := "0", true; more && !w.over(); {
		req := c.gen.read("EPREAD", event.Selection{Kind: event.PullEvents, Limit: count},
			argv("EPREAD", "*", "FROM", from, "COUNT", strconv.Itoa(count))...)
		if req.Pulled, req.NoExcuse = (&pulled{}), true; from != "0" {
			req.Pulled.from, req.Pulled.text = w.positions.best(from), from
		}
		if c.queue = []*Request{req}; !w.runClient(c, "D8 liveness", "a page is not answered") || !req.succeeded() {
			break
		}
		records = append(records, slices.DeleteFunc(req.Pulled.got, func(r *Record) bool {
			return r.rank == 0 || r.Step >= before
		})...)
		value, _ := req.Reply.Get("has_more")
		more, _ = value.Bool()
		from = fieldText(&req.Reply, "position")
	}
	return records
}
