package coordinator

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/internal/base/shares"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// failAll appends events of different streams, and lets each fail once with a reason.
func (r *rig) failAll(n int, park bool, reason func(i int) string) (receipts []event.Receipt) {
	r.Helper()
	for i := range n {
		r.appendTo(fmt.Sprint("t", r.log.NextSequence(0)))
		dealt := r.ask(dealing(1)).Answer.Dealt
		if len(dealt) != 1 {
			r.Fatalf("event %d is not dealt", i)
		}
		fail := about(wire.OpFail, dealt[0])
		fail.Time, fail.Park, fail.Reason = idleMax, park, reason(i)
		r.ask(fail)
		receipts = append(receipts, dealt[0].Receipt)
		if park {
			r.pass(parkEvery)
		}
	}
	return receipts
}

// newEmptyRig returns a rig whose group has no open events, and whose transactions have up to dataMax bytes.
func newEmptyRig(t *testing.T, dataMax int) *rig {
	r := newRig(t)
	r.start(ID(0), New(Options{Buckets: 1, Partitions: 1, DataMax: dataMax, Timeout: timeout}))
	r.ask(about(wire.OpAck, r.deal(0, 1, 2)[2]))
	return r
}

// TestLists_PagesHaveAllReasons: a page ends with its last allowed reason, and the pages together have all events.
func TestLists_PagesHaveAllReasons(t *testing.T) {
	const count = 4*reasonsMax + 1
	reason := func(i int) string { return strings.Repeat(fmt.Sprint("reason ", i), i%2) }
	for _, op := range []wire.GroupOp{wire.OpParked, wire.OpPending} {
		r := newEmptyRig(t, 60<<10)
		r.failAll(count, op == wire.OpParked, reason)
		var sizes []int
		for seen := 0; seen < count && len(sizes) < 5; {
			page := r.ask(wire.GroupAsk{Op: op, Skip: uint64(seen), Count: event.DealMax}).Answer.Dealt
			for _, d := range page {
				if d.Sequence != event.Sequence(3+seen) || d.Reason != reason(seen) {
					t.Fatalf("operation %d lists %+v in place %d", op, d, seen)
				}
				seen++
			}
			sizes = append(sizes, len(page))
		}
		if !slices.Equal(sizes, []int{2 * reasonsMax, 2 * reasonsMax, 1}) {
			t.Errorf("operation %d has pages of %v events", op, sizes)
		}
	}
}

// TestUnpark_Limits: an ask at a limit is carried out, and one beyond it changes nothing.
func TestUnpark_Limits(t *testing.T) {
	const dataMax = 1024
	r := newEmptyRig(t, dataMax)
	window := group.WindowFor(dataMax)
	receipts := r.failAll(2*window, true, func(int) string { return "" })
	parked := len(receipts)
	f := func(op wire.GroupOp, named []event.Receipt, want error) {
		t.Helper()
		a := r.ask(wire.GroupAsk{Op: op, Receipts: named}).Answer
		if want == nil {
			parked -= len(named)
		}
		if !errors.Is(a.Err, want) || a.IsDone != (want == nil) || r.state().Parked != uint64(parked) {
			t.Fatalf("operation %d for %d events: %+v, want %v and %d parked events", op, len(named), a, want, parked)
		}
	}
	replayMax := window / 2
	f(wire.OpRevive, receipts[:replayMax+1], event.ErrTooLarge)
	f(wire.OpRevive, receipts[:replayMax], nil)
	rest := receipts[replayMax:]
	f(wire.OpRevive, rest[:1], event.ErrBusy)
	gapsMax := window / 4
	for gap := range gapsMax {
		f(wire.OpDiscard, rest[2*gap+1:][:1], nil)
	}
	f(wire.OpDiscard, rest[2*gapsMax+1:][:1], event.ErrTooLarge)
	f(wire.OpDiscard, rest[:1], nil)
}

// TestSave_TransactionsKeepToTheirSize: many events are parked at once, with reasons of all lengths.
func TestSave_TransactionsKeepToTheirSize(t *testing.T) {
	const dataMax, count = 1700, 16
	r := newEmptyRig(t, dataMax)
	appends := 0
	r.intercept = func(m actor.Tell) bool {
		if a, ok := m.Ev.Body.(*event.Append); ok && m.Ev.From == ID(0) {
			appends++
			size := 0
			for _, ev := range a.Transaction.Events {
				size += len(ev.Payload) + len(ev.Metadata) + len(ev.Stream)
				if ev.Name == "parked" {
					size += recordBytes / 2
				}
			}
			if size > dataMax {
				t.Errorf("%d events of %s take %d bytes", len(a.Transaction.Events), a.Transaction.Events[0].Stream, size)
			}
		}
		return false
	}
	for i := range count {
		r.appendTo(fmt.Sprint("t", i))
	}
	dealt := r.ask(dealing(count)).Answer.Dealt
	reason := func(i int) string { return strings.Repeat("x", 1+event.ReasonMax*(i%4)*(i%4)/10) }
	r.slow = true
	for i, d := range dealt {
		fail := about(wire.OpFail, d)
		fail.Park, fail.Reason = true, reason(i)
		r.ask(fail)
	}
	r.slow = false
	r.run(r.unsynced...)
	r.pass(2 * saveEvery)
	r.startCoordinator(ID(0))
	parked := r.ask(wire.GroupAsk{Op: wire.OpParked, Count: count}).Answer.Dealt
	for i, d := range parked {
		if d.Reason != reason(i) {
			t.Errorf("event %d has a reason of %d bytes, want %d", i, len(d.Reason), len(reason(i)))
		}
	}
	if len(parked) != count || appends >= 2*count {
		t.Errorf("%d events are parked, by %d appends", len(parked), appends)
	}
}

// TestSave_RetriesPause: while all appends of a kind fail, the coordinator tries once in retryAfter. It gives up only
// the reasons, and keeps no node from stopping.
func TestSave_RetriesPause(t *testing.T) {
	prefixes := map[string]string{"reason": "reason", "parked": "parked/", "progress": event.LatestPrefix}
	for _, kind := range []string{"reason", "parked", "progress"} {
		r := newRig(t)
		dealt := r.deal(0, 1, 2)
		r.pass(2 * saveEvery)
		var tries []actor.Instant
		r.intercept = func(m actor.Tell) bool {
			a, ok := m.Ev.Body.(*event.Append)
			if !ok || m.Ev.From != ID(0) || !strings.Contains(a.Transaction.Events[0].Stream, prefixes[kind]) {
				return false
			}
			tries = append(tries, r.env.Now)
			a.Err = event.ErrUnavailable
			r.mail = append(r.mail, actor.Tell{To: ID(0), Ev: actor.Event{Kind: event.AppendReply, Body: a}})
			return true
		}
		fail := about(wire.OpFail, dealt[0])
		fail.Park, fail.Reason = true, "why"
		r.ask(fail)
		r.pass(2 * reasonTries * retryAfter)
		for i := 1; i < len(tries); i++ {
			if tries[i]-tries[i-1] != retryAfter {
				t.Fatalf("the appends of a %s are tried at %v", kind, tries)
			}
		}
		stop := &Request{Owner: r}
		r.tell(ID(0), SaveRequest, stop)
		if len(tries) < reasonTries || (len(tries) == reasonTries) != (kind == "reason") || !stop.answered {
			t.Errorf("%d tries for a %s; the node may stop: %t", len(tries), kind, stop.answered)
		}
		r.intercept = nil
		r.pass(retryAfter)
		r.startCoordinator(ID(0))
		parked := r.ask(wire.GroupAsk{Op: wire.OpParked, Count: 1}).Answer.Dealt
		if len(parked) != 1 || (parked[0].Reason == "") != (kind == "reason") {
			t.Errorf("after the failures of a %s, parked are %+v", kind, parked)
		}
	}
}

// TestAsks_EndAtTheirDeadline: wherever an ask waits for a silent gateway, it is refused at its deadline. The error
// says that the outcome is unknown if and only if the ask may have changed the group.
func TestAsks_EndAtTheirDeadline(t *testing.T) {
	f := func(silentAbout actor.Kind, isLoaded bool, want error, ops ...wire.GroupOp) {
		t.Helper()
		r := newRig(t)
		if isLoaded {
			fail := about(wire.OpFail, r.deal(0, 1, 2)[0])
			fail.Park = true
			r.ask(fail)
		}
		r.pass(2 * saveEvery)
		r.intercept = func(m actor.Tell) bool { return m.Ev.From == ID(0) && m.Ev.Kind == silentAbout }
		var requests []*Request
		for _, op := range ops {
			requests = append(requests, r.ask(wire.GroupAsk{Op: op, Count: 1}))
		}
		r.pass(timeout - tickEvery)
		wasEarly := slices.ContainsFunc(requests, func(req *Request) bool { return req.answered })
		r.pass(tickEvery)
		for _, req := range requests {
			if wasEarly || !errors.Is(req.Answer.Err, want) {
				t.Errorf("operation %d ends with %v, want %v; early: %t", req.Op, req.Answer.Err, want, wasEarly)
			}
		}
		r.pass(timeout)
	}
	f(replica.LookupRequest, false, event.ErrUnavailable, wire.OpDeal, wire.OpAck, wire.OpReplay)
	f(replica.SurveyRequest, false, event.ErrUnavailable, wire.OpDeal, wire.OpAck)
	f(replica.LookupRequest, true, event.ErrUnavailable, wire.OpParked)
	f(event.AppendRequest, true, event.ErrTimeout, wire.OpRetry, wire.OpDiscard, wire.OpReplay)
}

func TestConsumers_AreLimited(t *testing.T) {
	c, env := New(Options{}), new(actor.Env)
	tables := []*table{c.openTable(env, 1), c.openTable(env, 2)}
	ask := func(t *table, holder int, name string) {
		t.noteAsker(env, &Request{GroupAsk: wire.GroupAsk{Op: wire.OpDeal, Holder: uint64(holder), Consumer: name}})
	}
	for i := range askersMax + 1 {
		ask(tables[i%2], i, "name")
	}
	if n := len(tables[0].askers) + len(tables[1].askers); n != askersMax {
		t.Errorf("%d consumers are listed", n)
	}
	env.Now += askerIdleMax + 1
	var want []string
	for i := range 3 * namesMax { // the first name stays in use, and an ask without a name counts for the last one
		want = append(want, fmt.Sprint("name-", i))
		for _, name := range []string{want[i], "name-0", ""} {
			env.Now++
			ask(tables[0], 0, name)
		}
	}
	var got []string
	for _, a := range slices.Concat(tables[0].askers, tables[1].askers) {
		got = append(got, a.name)
	}
	want = slices.Delete(want, 1, 2*namesMax+1)
	if !slices.Equal(got, want) || tables[0].askers[0].askedAt != env.Now {
		t.Errorf("the consumers are %q, want %q", got, want)
	}
}

// TestRead_KeepsToTheHardLimit: consumers take events of different streams and acknowledge none.
func TestRead_KeepsToTheHardLimit(t *testing.T) {
	const memory = 40 * eventBytes
	f := func(part *shares.Part, want int) {
		t.Helper()
		r := newRig(t)
		r.start(ID(0), New(Options{
			Buckets: 1, Partitions: 1, DataMax: 60 << 10, Timeout: timeout, Memory: memory, Part: part, ReadAhead: memory,
		}))
		r.ask(about(wire.OpAck, r.deal(0, 1, 2)[2]))
		for i := range 100 {
			r.appendTo(fmt.Sprint("t", i))
		}
		held := 0
		for range 100 {
			held += len(r.ask(dealing(7)).Answer.Dealt)
			r.checkAccounts()
		}
		if held != want {
			t.Errorf("the consumers hold %d events, want %d", held, want)
		}
	}
	f(nil, 80)
	f(shares.NewPool(60*eventBytes, func(int64) {}).Part(shares.Lasting, 0), 60)
	f(shares.NewPool(eventBytes, func(int64) {}).Part(shares.Lasting, 0), aheadMin)
}

// TestUnpark_BeyondTheFirstRecords: the search for a receipt goes on after the records of one read, and ends
// when all receipts are found.
func TestUnpark_BeyondTheFirstRecords(t *testing.T) {
	r := newEmptyRig(t, 1<<20)
	for i := range recordsMax + 2 {
		r.appendTo(fmt.Sprint("t", i))
	}
	var receipts []event.Receipt
	for dealt := r.ask(dealing(200)).Answer.Dealt; len(dealt) > 0; dealt = r.ask(dealing(200)).Answer.Dealt {
		first := len(receipts)
		for _, d := range dealt {
			receipts = append(receipts, d.Receipt)
		}
		r.ask(wire.GroupAsk{Op: wire.OpFail, Park: true, Receipts: receipts[first:]})
		r.pass(parkEvery)
	}
	named := receipts[recordsMax-1:][:2]
	if a := r.ask(wire.GroupAsk{Op: wire.OpRevive, Receipts: named}).Answer; a.Count != 2 {
		t.Errorf("the answer is %+v", a)
	}
	r.deal(named[0].Sequence, named[1].Sequence)
	reads := r.noteLookups(isRecordsRead)
	if a := r.ask(wire.GroupAsk{Op: wire.OpDiscard, Receipts: receipts[:1]}).Answer; a.Count != 1 || len(*reads) != 1 {
		t.Errorf("the search for the oldest event takes %d reads, and the answer is %+v", len(*reads), a)
	}
}

// TestAsks_LateAcknowledgementHasAnUnknownOutcome: its other receipts have counted when the ask becomes overdue.
func TestAsks_LateAcknowledgementHasAnUnknownOutcome(t *testing.T) {
	r := newEmptyRig(t, 60<<10)
	receipts := r.failAll(1, true, func(int) string { return "" })
	r.hold(func(m actor.Tell) bool { return m.Ev.Kind == replica.LookupReply })
	req := r.ask(wire.GroupAsk{Op: wire.OpAck, Receipts: receipts})
	r.pass(timeout)
	if !errors.Is(req.Answer.Err, event.ErrTimeout) {
		t.Errorf("the answer is %+v", req.Answer)
	}
}
