package flow

import (
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// The single rules of flow control, each at its boundary.

func wantEqual[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}

func TestWork_CountsEventsAndAllTheirBytes(t *testing.T) {
	ev := event.NewEvent{Stream: "s", Name: "nn", Payload: make([]byte, 2048), Metadata: make([]byte, 1024), Tags: "tags"}
	a := &event.Append{Transaction: event.Transaction{Events: []event.NewEvent{ev, ev}}}
	wantEqual(t, "work", Scale(0).WorkOf(&a.Transaction), 2+6)
	wantEqual(t, "scaled work", Scale(10).WorkOf(&a.Transaction), 20+6)
	wantEqual(t, "size", SizeOf(a), int64(128+2*(1+2+3072+4+64)))
	r := Request{Append: a, Note: Note{Search: 5}, work: 13}
	wantEqual(t, "weight", r.weight(), 13)
	plain := SizeOf(a)
	a.Transaction.Unless = new(event.AppendCondition)
	wantEqual(t, "size with a condition", SizeOf(a), plain+int64(a.Transaction.Unless.Bytes()))
	wantEqual(t, "weight with a condition", r.weight(), 8+conditionWork)
}

func TestNote_SurvivesItsToken(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := Note{
			WantsCredit: rapid.Bool().Draw(t, "credit"),
			IsLight:     rapid.Bool().Draw(t, "light"),
			SenderBytes: rapid.IntRange(0, 2*fieldMax).Draw(t, "bytes"),
			Search:      rapid.IntRange(0, searchMax).Draw(t, "search"),
			Patience:    actor.Instant(rapid.IntRange(0, 2*fieldMax).Draw(t, "patience")) * ms,
		}
		want := n
		want.IsLight = n.IsLight && !n.WantsCredit
		want.SenderBytes, want.Patience = min(n.SenderBytes, 1<<24-1), min(n.Patience, (1<<24-1)*ms)
		if got := NoteOf(n.Token()); got != want {
			t.Fatalf("got %+v, want %+v", got, want)
		}
	})
}

func TestCredits_Account(t *testing.T) {
	var c Credits
	wantEqual(t, "half of the credits are wanted back", c.Spend(0, creditsMin/2), false)
	wantEqual(t, "more are wanted back", c.Spend(0, creditsMin/2-1), true)
	wantEqual(t, "the last credit is left", c.AreLeft(), true)
	c.Spend(0, 1)
	wantEqual(t, "none is left", c.AreLeft(), false)
	c.Refund(6)
	c.Return(actor.Second, 50<<returnedShift|1000)
	wantEqual(t, "spent", c.Spent(), creditsMin-56)
	c.Spend(actor.Second+shareLasts, 500)
	wantEqual(t, "a recent share counts", c.AreLeft(), true)
}

func TestCredits_ConditionCostsAsMuchAsTheLastOne(t *testing.T) {
	var c Credits
	c.OpenCondition()
	for _, step := range []struct{ lookups, want int }{{400, 100}, {0, searchUnknown}, {1, searchMin}, {1e6, searchMax}} {
		c.CloseCondition(&event.Append{Lookups: step.lookups})
		wantEqual(t, "search", c.OpenCondition(), step.want)
		wantEqual(t, "open", c.OpenConditions(), 1)
	}
}

func TestDebts_SessionsOfTheLastTwoSecondsShareTheCredits(t *testing.T) {
	q := NewQueue(1, 0, timeout)
	f := func(now actor.Instant, sessions []uint32, sharers int, credits ...int) {
		t.Helper()
		for _, n := range sessions {
			q.ReturnCredits(request(n, 1))
		}
		env := actor.Env{Now: now}
		q.Flush(&env)
		var got []int
		for _, tell := range env.Out.Tells {
			var c Credits
			c.Return(now, tell.Ev.Token)
			got = append(got, -c.Spent())
			wantEqual(t, "share", c.share, creditsShared/sharers)
		}
		wantEqual(t, "credits", got, credits)
	}
	f(0, []uint32{1, 2, 1, 1, 3, 2}, 3, 3, 2, 1)
	f(actor.Second-1, []uint32{4}, 4, 1)
	f(actor.Second, []uint32{1}, 4, 1)
	f(2*actor.Second-1, []uint32{2}, 4, 1)
	f(2*actor.Second, []uint32{1}, 2, 1)
	f(3*actor.Second, nil, 0) // an idle second forgets nobody
	f(4*actor.Second, []uint32{2}, 1, 1)
	f(4*actor.Second, []uint32{3}, 2, 1)
	f(5*actor.Second, nil, 0)
	f(6*actor.Second, []uint32{1}, 2, 1)
}

func TestSyncs_TimeIsTheShortestOfTheLastFour(t *testing.T) {
	var s Syncs
	f := func(took actor.Instant, bytes int64, most, want actor.Instant) {
		t.Helper()
		s.Begin(actor.Second, bytes)
		s.End(actor.Second+took, most)
		wantEqual(t, "time", s.Time(), want)
	}
	f(10*ms, 0, 0, 0)
	f(60*ms, 2*syncBytes, 0, 0)
	f(90*ms, 0, 30*ms, 0)
	for _, want := range []actor.Instant{10 * ms, 20 * ms, 30 * ms, 50 * ms} {
		f(50*ms, syncBytes-1, 0, want)
	}
}

func TestLatency_RisesAfterAWholePeriod(t *testing.T) {
	const began = 5 * actor.Second
	late := (&latency{unloaded: ms}).lateAfter(2 * ms)
	wantEqual(t, "late", late, (3*2+3*2+10)*ms)
	f := func(unloaded, took actor.Instant, isLoaded bool, after actor.Instant, rises bool) {
		t.Helper()
		l := latency{unloaded: unloaded, since: began, least: took, isLoaded: isLoaded}
		l.note(began+after, 2*took, 2*ms, false)
		want := latency{unloaded: took * 2 / 3, since: began + after, least: 2 * took}
		if rises {
			wantEqual(t, "estimate", l, want)
		} else {
			wantEqual(t, "estimate", l.unloaded, unloaded)
		}
	}
	f(ms, 30*ms, false, actor.Second-1, false)
	f(ms, 30*ms, false, actor.Second, true)
	f(100*ms, 300*ms, false, 1200*ms-1, false)
	f(100*ms, 300*ms, false, 1200*ms, true)
	f(ms, loadedTimes*late, true, timeout, false)
	f(ms, loadedTimes*late+1, true, loadedPeriods*actor.Second-1, false)
	f(ms, loadedTimes*late+1, true, loadedPeriods*actor.Second, true)
}

func TestLimit_Room(t *testing.T) {
	const at, measured = actor.Second, 6000
	late := (&latency{}).lateAfter(10 * ms)
	f := func(after, age actor.Instant, want int) {
		t.Helper()
		l := newLimit(4)
		l.sync, l.measured, l.measuredAt = 10*ms, measured, at+after-age
		for l.work == 0 || l.hasRoom(at+after) {
			l.admit(at, 1, false)
		}
		wantEqual(t, "admitted", l.work, want)
	}
	f(late, measurementLasts*late, measured)
	f(late, measurementLasts*late+1, startFloors*floorMax)
	f(late+1, 0, measured*30/105)
	f(late+1, timeout, startFloors*floorMax*30/105)

	l := newLimit(100)
	for l.hasRoom(actor.Instant(l.work) * timeout) {
		l.admit(0, 0, false)
	}
	wantEqual(t, "admitted while all answers are late", l.work, floorMin)
}

func TestLimit_Measure(t *testing.T) {
	const before, now = 3000, 5 * ms
	f := func(work int, took actor.Instant, want int, isNew bool) {
		t.Helper()
		l := newLimit(4)
		l.measured = before
		l.measure(now, work, took)
		wantEqual(t, "limit", l.measured, want)
		wantEqual(t, "it is measured anew", l.measuredAt == now, isNew)
	}
	f(1000, lateSlack, before, false)
	f(2000, lateSlack, before, true)
	f(1000, 15*ms, 1000, true)
	f(1000, 3*ms, 5000, true)
	f(1000, 1, 1000*growthMax, true)
	f(10, actor.Second, floorMax, true)
}

// A bucket answers a backlog at once, together with an append that came just before the end of that work.
func TestLimit_OneQuickAnswerShowsNoHigherRate(t *testing.T) {
	const backlog = 10_000
	l := newLimit(4)
	l.sync = 50 * ms
	early := l.admit(0, backlog, false)
	last := l.admit(190*ms, 1, false)
	early.Answer(200*ms, new(event.Append))
	before := l.measured
	last.Answer(200*ms, new(event.Append))
	if before == 0 || l.measured > before+before/10 {
		t.Errorf("the limit grows from %d to %d", before, l.measured)
	}
}

func TestLimit_GrowsOnlyToAShareOfTheTimeout(t *testing.T) {
	const work, took = 3000, 100 * ms
	q := NewQueue(1, 0, 600*ms)
	q.NoteBucket(1, took, false)
	q.limit.admit(0, work, false).Answer(took, new(event.Append))
	wantEqual(t, "limit", q.limit.measured, 2*work)
}

func TestLimit_KeepsTheLatenciesOfStoredAndOtherAppendsApart(t *testing.T) {
	q := NewQueue(1, 0, timeout)
	l := q.limit
	f := func(work int, took actor.Instant, a event.Append, unloaded actor.Instant) {
		t.Helper()
		l.admit(ms, work, false).Answer(ms+took, &a)
		wantEqual(t, "late", l.lateAfter(), lateTimes*unloaded+lateSlack)
	}
	f(1, 9*ms, event.Append{Err: event.ErrUnavailable}, 0)
	f(1, 9*ms, event.Append{Err: event.ErrBusy}, 0)
	f(floorMax-1, 3*ms, event.Append{Repeated: true}, 3*ms)
	f(floorMax-1, 20*ms, event.Append{}, 20*ms)
	wantEqual(t, "loaded below the floor", l.stored.isLoaded || l.unstored.isLoaded, false)
	f(floorMax, ms, event.Append{Err: event.ErrMatched}, 20*ms)
	f(floorMax, 30*ms, event.Append{}, 20*ms)
	wantEqual(t, "loaded at the floor", l.stored.isLoaded && l.unstored.isLoaded, true)
	q.NoteBucket(0, 0, false)
	f(1, 30*ms, event.Append{}, 20*ms)
	q.NoteBucket(1, 0, false)
	wantEqual(t, "late with a new leader", l.lateAfter(), lateSlack)
	f(1, 30*ms, event.Append{}, 30*ms)
	q.NoteBucket(1, 0, false)
	f(1, 40*ms, event.Append{}, 30*ms)
}

func TestLimit_OnlyTheOldestAnswerMeasures(t *testing.T) {
	l := newLimit(4)
	first, second := l.admit(0, 1000, false), l.admit(0, 1000, false)
	second.Answer(ms, new(event.Append))
	wantEqual(t, "limit", l.measured, 0)
	first.Answer(ms, new(event.Append))
	wantEqual(t, "limit", l.measured, 1000*growthMax)
	wantEqual(t, "open", len(l.open)+l.work, 0)
	Ticket{}.Answer(ms, new(event.Append))
}

func TestLimit_LoneClientAllocatesSeldom(t *testing.T) {
	l, stored := newLimit(4), new(event.Append)
	if n := testing.AllocsPerRun(1000, func() { l.admit(0, 1, false).Answer(ms, stored) }); n > 0 {
		t.Errorf("%v allocations for each append", n)
	}
}

func TestQueue_OutlastsCaller(t *testing.T) {
	const arrival, patience = actor.Second, 4800 * ms
	for took, needed := range map[actor.Instant]actor.Instant{ms: 300 * ms, 200 * ms: 400 * ms, timeout: 1600 * ms} {
		q, r := NewQueue(1, 0, timeout), request(1, 1)
		q.Offer(0, r)
		r.Ticket.Answer(took, r.Append)
		wantEqual(t, "without a deadline", q.OutlastsCaller(timeout, r), false)
		r.Arrival, r.Patience = arrival, patience
		wantEqual(t, "in time", q.OutlastsCaller(arrival+patience-needed-1, r), false)
		wantEqual(t, "too late", q.OutlastsCaller(arrival+patience-needed, r), true)
	}
}

func TestQueue_CreditsReturnAtOnce(t *testing.T) {
	q, r := NewQueue(1, 0, timeout), request(1, len(manyEvents))
	r.Search = 4
	q.Offer(0, r)
	wantEqual(t, "for an admitted append", returned(q), len(manyEvents)+4)
	q.Offer(stalledAfter, request(1, 5))
	wantEqual(t, "for one that waits", returned(q), 0)
	q.Offer(stalledAfter+1, request(1, 7))
	wantEqual(t, "in an outage", returned(q), 7)
	q.Tick(stalledAfter + 1)
	wantEqual(t, "for the earlier one", returned(q), 5)
	q.Offer(0, request(1, 9))
	q.Next(0)
	q.Tick(stalledAfter + 1)
	wantEqual(t, "for one that has waited since", returned(q), 9)
	r = request(2, 1)
	r.Search = 4
	q.ReturnCredits(r)
	wantEqual(t, "for one that is not offered", returned(q), 5)
}

func TestQueue_SendersLeave(t *testing.T) {
	q, call := fullQueue(), request(0, 3)
	call.From.Role = actor.Caller
	for n := range uint32(5) {
		q.Offer(0, request(1+n, 10-int(n)))
	}
	q.Offer(0, call)
	q.Drop(sessionID(4))
	q.Drop(sessionID(9))
	wantEqual(t, "the call is withdrawn", q.Withdraw(call), true)
	wantEqual(t, "it is withdrawn again", q.Withdraw(call), false)
	wantEqual(t, "bytes of calls", q.CallerBytes(), 0)
	next := q.Next(0)
	wantEqual(t, "open work", q.OpenWork(), len(manyEvents)+6)
	left := []uint32{next.From.N}
	for _, r := range q.Reset() {
		left = append(left, r.From.N)
	}
	wantEqual(t, "sessions", left, []uint32{5, 3, 2, 1})
	wantEqual(t, "what is left", q.OpenWork()+len(q.byKey)+int(q.served), 0)
}

func TestQueue_PrefersASenderFromAQuarterOfASecondOn(t *testing.T) {
	for waited, want := range map[actor.Instant]uint32{passedOverMax - 1: 2, passedOverMax: 1} {
		q := fullQueue()
		q.Offer(ms, request(1, 100))
		q.Offer(ms, request(1, 100))
		q.Offer(ms+waited, request(2, 1))
		q.Tick(ms + waited)
		wantEqual(t, "first", q.Next(ms+waited).From.N, want)
		wantEqual(t, "the turn counts as a share", q.served > 0, want == 2)
	}
}

func TestQueue_HeadroomTakesAnAppendOfTheLeastFloor(t *testing.T) {
	wantEqual(t, "admitted", fullQueue().Offer(0, light(1, floorMin)), true)
	q := NewQueue(1, 0, timeout)
	q.Offer(0, light(1, 1))
	wantEqual(t, "headroom of an append that has room", q.limit.beyond, 0)
}

func TestLimit_StallsASecondAfterTheLastDecision(t *testing.T) {
	l := newLimit(1)
	l.admit(timeout, 1, false)
	wantEqual(t, "after an admission", l.isStalled(timeout+stalledAfter), false)
	l.admit(timeout, 1, false).Answer(2*timeout, new(event.Append))
	wantEqual(t, "in time", l.isStalled(2*timeout+stalledAfter), false)
	wantEqual(t, "too late", l.isStalled(2*timeout+stalledAfter+1), true)
}

// The memory limit no longer counts an append that has left the queue.
func TestQueue_KeepsNoAppendThatHasHadItsTurn(t *testing.T) {
	q := fullQueue()
	q.Offer(0, request(1, 1))
	q.Offer(0, request(1, 1))
	waiting := q.senders[0].waiting
	q.Next(0)
	wantEqual(t, "the first place", waiting[0], Request{})
}
