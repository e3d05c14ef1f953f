package coordinator

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/status"
	"sierradb/node/feed"
	"sierradb/node/wire"
)

func (r *rig) wantConsumers(want ...event.Consumer) {
	r.Helper()
	if got := r.ask(wire.GroupAsk{Op: wire.OpConsumers}).Answer.State.Consumers; !slices.Equal(got, want) {
		r.Errorf("the consumers are %+v, want %+v", got, want)
	}
}

func TestConsumers(t *testing.T) {
	r := newRig(t)
	for _, name := range []string{"busy", "idle"} {
		ask := dealing(10)
		ask.Consumer = name
		r.ask(ask)
	}
	r.pass(actor.Second)
	r.wantConsumers(event.Consumer{Name: "busy", Pending: 3, Idle: actor.Second},
		event.Consumer{Name: "idle", Idle: actor.Second})
	r.pass(askerIdleMax)
	r.wantConsumers(event.Consumer{Name: "busy", Pending: 3, Idle: askerIdleMax + actor.Second})
	r.ask(wire.GroupAsk{Op: wire.OpWatch, Consumer: "waiting", Time: WatchMax})
	r.wantConsumers(event.Consumer{Name: "busy", Pending: 3, Idle: askerIdleMax + actor.Second},
		event.Consumer{Name: "waiting"})
	r.tell(ID(0), feed.SessionClosed, nil)
	r.wantConsumers()
}

func TestConsumers_NamesOfOneConnection(t *testing.T) {
	r := newRig(t)
	r.deal(0, 1, 2)
	for i := range 3 * namesMax {
		ask := dealing(10)
		ask.Consumer = fmt.Sprint("name-", i)
		r.ask(ask)
	}
	listed := r.ask(wire.GroupAsk{Op: wire.OpConsumers}).Answer.State.Consumers
	isLast := func(c event.Consumer) bool { return c.Name == fmt.Sprint("name-", 3*namesMax-1) }
	if len(listed) > namesMax+1 || !slices.ContainsFunc(listed, isLast) {
		t.Errorf("the consumers are %+v", listed)
	}
}

func TestRetry_AnswerNeedsTheLead(t *testing.T) {
	r := newRig(t)
	fail := about(wire.OpFail, r.deal(0, 1, 2)[0])
	fail.Time = 10 * idleMax
	r.ask(fail)
	r.slow = true
	e := r.ask(wire.GroupAsk{Op: wire.OpRetry})
	r.gateway.Leadership = status.Leadership{Leader: 1, Term: 2}
	r.slow = false
	r.run(r.unsynced...)
	r.pass(tickEvery)
	if e.answered || len(r.sent) != 1 {
		t.Errorf("answered %t, and sent %+v; want the retry passed on to the new leader", e.answered, r.sent)
	}
}

func TestPending_ReasonKeepsItsTable(t *testing.T) {
	r := newRig(t)
	fail := about(wire.OpFail, r.deal(0, 1, 2)[0])
	fail.Time, fail.Reason = 10*idleMax, "no mailbox"
	r.ask(fail)
	r.pass(2 * idleMax)
	list := wire.GroupAsk{Op: wire.OpPending, Count: 10}
	if got := r.ask(list).Answer.Dealt; len(got) != 1 || got[0].Reason != fail.Reason || got[0].Due != 8*idleMax {
		t.Errorf("listed %+v", got)
	}
	r.startCoordinator(ID(0))
	if got := r.ask(list).Answer.Dealt; len(got) != 1 || got[0].Reason != "" || got[0].Cause != event.Failed {
		t.Errorf("the next leader lists %+v", got)
	}
	r.slow = true
	retry := r.ask(wire.GroupAsk{Op: wire.OpRetry})
	if retry.answered {
		t.Error("the retry is answered before it is stored")
	}
	r.slow = false
	r.run(r.unsynced...)
	r.startCoordinator(ID(0))
	if got := r.deal(0, 1, 2); got[0].Tries != 2 {
		t.Errorf("after a retry, the next leader deals %+v", got)
	}
}

func TestPending_ReasonsLeaveRoomForParkedEvents(t *testing.T) {
	r := newRig(t)
	for i := range reasonBytesMin/event.ReasonMax + 1 {
		r.appendTo(fmt.Sprint("s", i))
	}
	dealt := r.ask(dealing(event.DealMax)).Answer.Dealt[2:]
	for i, d := range dealt {
		fail := about(wire.OpFail, d)
		fail.Time, fail.Reason, fail.Park = idleMax, strings.Repeat("x", event.ReasonMax), i == len(dealt)-1
		r.slow = fail.Park
		r.ask(fail)
	}
	d := r.actors[ID(0)].(*Coordinator)
	d.countMemory()
	if d.openReasonBytes != reasonBytesMin/2 || d.parkedReasonBytes != event.ReasonMax {
		t.Errorf("the reasons of open events take %d bytes, and those of parked events %d",
			d.openReasonBytes, d.parkedReasonBytes)
	}
}

// TestReasons_KeepToTheirMemory: while no reason can be stored, those of parked events get what the others leave.
func TestReasons_KeepToTheirMemory(t *testing.T) {
	const fitting = reasonBytesMin / event.ReasonMax
	r := newEmptyRig(t, 60<<10)
	for i := range fitting + 2 {
		r.appendTo(fmt.Sprint("t", i))
	}
	dealt := r.ask(dealing(event.DealMax)).Answer.Dealt
	r.hold(func(m actor.Tell) bool { return appendedName(m) != "" })
	for i, d := range dealt {
		fail := about(wire.OpFail, d)
		fail.Time, fail.Reason, fail.Park = idleMax, strings.Repeat("x", event.ReasonMax), i >= fitting/4
		r.ask(fail)
	}
	c := r.leader()
	c.countMemory()
	if c.openReasonBytes != reasonBytesMin/4 || c.openReasonBytes+c.parkedReasonBytes != reasonBytesMin {
		t.Errorf("the reasons of open events take %d bytes, and those of parked events %d",
			c.openReasonBytes, c.parkedReasonBytes)
	}
}

// TestReasons_FillTheirTransactions: a reason is cut only as far as necessary, and a transaction takes all that fit.
func TestReasons_FillTheirTransactions(t *testing.T) {
	const dataMax = 3*reasonOverhead + 200
	for size, want := range map[int][]int{100: {1, 2, 1}, 101: {1, 1, 1, 1}, event.ReasonMax: {1, 1, 1, 1}} {
		r := newEmptyRig(t, dataMax)
		for i := range 4 {
			r.appendTo(fmt.Sprint("t", i))
		}
		var got []int
		r.intercept = func(m actor.Tell) bool {
			if appendedName(m) == "reason" {
				got = append(got, len(m.Ev.Body.(*event.Append).Transaction.Events))
			}
			return false
		}
		fail := wire.GroupAsk{Op: wire.OpFail, Park: true, Reason: strings.Repeat("x", size)}
		for _, d := range r.ask(dealing(4)).Answer.Dealt {
			fail.Receipts = append(fail.Receipts, d.Receipt)
		}
		r.ask(wire.GroupAsk{Op: wire.OpFail, Park: true, Reason: fail.Reason, Receipts: fail.Receipts[:1]})
		if count := r.ask(fail).Answer.Count; count != 3 {
			t.Errorf("%d failures count, but one of four is repeated", count)
		}
		r.pass(2 * saveEvery)
		parked := r.ask(wire.GroupAsk{Op: wire.OpParked, Count: 4}).Answer.Dealt
		isWrong := func(d event.Dealt) bool { return len(d.Reason) != min(size, dataMax-2*reasonOverhead) }
		if !slices.Equal(got, want) || len(parked) != 4 || slices.ContainsFunc(parked, isWrong) {
			t.Errorf("reasons of %d bytes are appended in transactions of %v, and parked are %+v", size, got, parked)
		}
	}
}

// TestConsumers_AsksOfOneInstant: the order of the asks decides which name is the oldest, and which is the latest.
func TestConsumers_AsksOfOneInstant(t *testing.T) {
	env := new(actor.Env)
	table := New(Options{}).openTable(env, 1)
	var want []asker
	for i := range namesMax + 2 {
		want = append(want, asker{name: fmt.Sprint("name-", i)})
		table.noteAsker(env, &Request{GroupAsk: wire.GroupAsk{Op: wire.OpDeal, Consumer: want[i].name}})
	}
	env.Now++
	table.noteAsker(env, &Request{GroupAsk: wire.GroupAsk{Op: wire.OpAck}})
	want[len(want)-1].askedAt = env.Now
	if !slices.Equal(table.askers, want[2:]) {
		t.Errorf("the consumers are %+v", table.askers)
	}
}

// TestReasons_OfOneAskKeepToTheirMemory: the limit also holds between the receipts of an ask.
func TestReasons_OfOneAskKeepToTheirMemory(t *testing.T) {
	r := newEmptyRig(t, 60<<10)
	for i := range reasonBytesMin / event.ReasonMax {
		r.appendTo(fmt.Sprint("t", i))
	}
	fail := wire.GroupAsk{Op: wire.OpFail, Time: idleMax, Reason: strings.Repeat("x", event.ReasonMax)}
	for _, d := range r.ask(dealing(event.DealMax)).Answer.Dealt {
		fail.Receipts = append(fail.Receipts, d.Receipt)
	}
	r.ask(fail)
	if got := r.leader().tables[0].group.ReasonBytes(); got != reasonBytesMin/2 {
		t.Errorf("the reasons take %d bytes", got)
	}
}

// TestReasons_EachGetsAllItsTries: the failures of one reason do not count for the next. Each event is reported once.
func TestReasons_EachGetsAllItsTries(t *testing.T) {
	r := newEmptyRig(t, 60<<10)
	facts := observe[fact.Parked](r)
	for i, failures := range []int{reasonTries - 1, reasonTries - 1, reasonTries, reasonTries - 1} {
		left := failures
		r.intercept = func(m actor.Tell) bool {
			if appendedName(m) != "reason" || left == 0 {
				return false
			}
			left--
			m.Ev.Body.(*event.Append).Err = event.ErrUnavailable
			r.mail = append(r.mail, actor.Tell{To: ID(0), Ev: actor.Event{Kind: event.AppendReply, Body: m.Ev.Body}})
			return true
		}
		r.failAll(1, true, func(int) string { return "why" })
		r.pass(2 * reasonTries * retryAfter)
		d := r.ask(wire.GroupAsk{Op: wire.OpParked, Skip: uint64(i), Count: 1}).Answer.Dealt[0]
		if (d.Reason == "") != (failures == reasonTries) {
			t.Errorf("after %d failures, event %d has the reason %q", failures, i, d.Reason)
		}
		if want := (event.Dealt{Receipt: d.Receipt, Tries: 1, Cause: event.Failed}); len(facts.all) != i+1 ||
			facts.all[i].Last != want {
			t.Errorf("the reports are %+v, want %+v last", facts.all, want)
		}
	}
}

// TestParked_NextLeaderListsTheStoredReason: the last progress is older than the reason and the record.
func TestParked_NextLeaderListsTheStoredReason(t *testing.T) {
	r := newRig(t)
	fail := about(wire.OpFail, r.deal(0, 1, 2)[0])
	fail.Park, fail.Reason = true, "no mailbox"
	isSaved, isRecorded := false, false
	r.intercept = func(m actor.Tell) bool {
		switch appendedName(m) {
		case "reason":
			if !isSaved {
				a := m.Ev.Body.(*event.Append)
				a.Err = event.ErrBusy
				reply := actor.Event{From: m.To, Kind: event.AppendReply, Body: a}
				r.mail = append(r.mail, actor.Tell{To: m.Ev.From, Ev: reply})
				return true
			}
		case "parked":
			isRecorded = true
		case "batch":
			isSaved = true
			return isRecorded
		}
		return false
	}
	r.ask(fail)
	r.pass(2 * saveEvery)
	r.startCoordinator(ID(0))
	r.hold(func(m actor.Tell) bool { return appendedName(m) != "" })
	got := r.ask(wire.GroupAsk{Op: wire.OpParked, Count: 10}).Answer.Dealt
	if len(got) != 1 || got[0].Reason != fail.Reason {
		t.Errorf("the next leader lists %+v", got)
	}
}
