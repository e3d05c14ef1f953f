package flow

import (
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
)

const ms, timeout = actor.Millisecond, 10 * actor.Second

var manyEvents = make([]event.NewEvent, 1<<12)

func sessionID(n uint32) actor.ID { return actor.ID{Role: actor.Session, N: n} }

func request(session uint32, events int) *Request {
	a := &event.Append{Transaction: event.Transaction{Events: manyEvents[:events]}}
	return &Request{From: sessionID(session), Append: a, Deadline: timeout, Note: Note{WantsCredit: true}}
}

// fullQueue returns a queue that has no room, and owes no credits.
func fullQueue() *Queue {
	q := NewQueue(1, 0, timeout)
	q.Offer(0, request(0, len(manyEvents)))
	returned(q)
	return q
}

// returned ends a turn, and says how many credits return to all sessions.
func returned(q *Queue) int {
	var env actor.Env
	var c Credits
	q.Flush(&env)
	for _, tell := range env.Out.Tells {
		c.Return(0, tell.Ev.Token)
	}
	return -c.spent
}

func TestQueue_SmallAppendPassesPipelines(t *testing.T) {
	q := fullQueue()
	for n := range uint32(1200) {
		q.Offer(0, request(1+n%400, 100))
	}
	q.Offer(0, request(999, 1))
	if r := q.Next(0); r.From != sessionID(999) || q.Delayed() != 1201 {
		t.Errorf("%s comes first, and %d appends count as delayed", r.From, q.Delayed())
	}
}

func TestQueue_SmallAppendPassesPipelinesOfLargeOnes(t *testing.T) {
	q := fullQueue()
	for n := range uint32(1200) {
		q.Offer(0, request(1+n%400, 4*creditsMin))
	}
	q.Tick(0)
	for range 200 {
		q.Next(0)
	}
	q.Offer(0, request(999, 1))
	if r := q.Next(0); r.From != sessionID(999) {
		t.Errorf("%s comes first", r.From)
	}
}

func TestQueue_LargeAppendGetsATurnAmongHundredsOfPipelines(t *testing.T) {
	const pipelines, each = 300, ms
	q := fullQueue()
	q.Offer(0, request(999, len(manyEvents)))
	for n := range uint32(10 * pipelines) {
		q.Offer(0, request(1+n%pipelines, 1))
	}
	for now := actor.Instant(0); q.Next(now).From != sessionID(999); now += each {
		if now%(100*ms) == 0 {
			q.Tick(now)
		}
		if now > passedOverMax+100*ms {
			t.Fatalf("the large append still waits after %d ms", now/ms)
		}
	}
}

// A client that has waited for a whole timeout is about to give up, so the work for it would probably be wasted.
func TestQueue_SessionWithoutATurnForATimeoutGoesToTheEnd(t *testing.T) {
	q := fullQueue()
	offer := func(now actor.Instant, session uint32, events int) {
		r := request(session, events)
		r.Deadline = 3 * timeout // as if the bucket went on deciding
		q.Offer(now, r)
	}
	passTurn := func(now actor.Instant) {
		offer(now, 9, 1)
		q.Next(now)
	}
	offer(0, 1, 10)
	passTurn(0)
	offer(timeout-ms, 2, 10)
	passTurn(timeout - ms)
	if expired := q.Tick(timeout); len(expired) > 0 {
		t.Fatalf("%d appends expire", len(expired))
	}
	if first, second := q.Next(timeout).From, q.Next(timeout).From; first != sessionID(2) || second != sessionID(1) {
		t.Errorf("%s comes first, and %s second", first, second)
	}
}

// Beside a busier gateway, this one may admit so little that the pipelines are passed over, too.
func TestQueue_LargeAppendGoesBeforePipelinesThatWerePassedOver(t *testing.T) {
	q := fullQueue()
	for n := range uint32(200) {
		q.Offer(0, request(1+n%50, creditsMin))
	}
	q.Offer(ms, request(999, len(manyEvents)))
	q.Tick(2 * passedOverMax)
	if r := q.Next(2 * passedOverMax); r.From != sessionID(999) {
		t.Errorf("%s comes first", r.From)
	}
}

func TestQueue_SmallAppendWaitsForOneOfManyThatWerePassedOver(t *testing.T) {
	q := fullQueue()
	for n := range uint32(400) {
		q.Offer(0, request(1+n, 4*creditsMin))
	}
	now := 2 * passedOverMax
	q.Offer(now, request(999, 1))
	afterTick := func() actor.ID {
		q.Tick(now)
		return q.Next(now).From
	}
	if first, second := afterTick(), afterTick(); first == sessionID(999) || second != sessionID(999) {
		t.Errorf("%s comes first, and %s second", first, second)
	}
}

func TestQueue_PrefersOneSenderWhileTheBucketHasNoRoom(t *testing.T) {
	q := fullQueue()
	q.Offer(0, request(1, 2*creditsMin))
	q.Offer(100*ms, request(2, len(manyEvents)))
	q.Tick(passedOverMax)
	q.Tick(passedOverMax + 100*ms)
	now := passedOverMax + 200*ms
	q.Offer(now, request(999, 1))
	if first, second := q.Next(now).From, q.Next(now).From; second != sessionID(999) {
		t.Errorf("%s comes first, and %s second", first, second)
	}
}

func TestQueue_LargerAppendsDoNotTakeAllPreferredTurns(t *testing.T) {
	q := fullQueue()
	q.Offer(0, request(999, len(manyEvents)/2))
	now := 3 * passedOverMax
	q.Offer(now-passedOverMax, request(1, len(manyEvents)))
	q.Tick(now)
	if r := q.Next(now); r.From != sessionID(999) {
		t.Errorf("%s comes first", r.From)
	}
}

func TestQueue_OnlyAWorkingBucketPostponesDeadlines(t *testing.T) {
	const at = 4 * actor.Second
	f := func(what string, want actor.Instant, answer func(first, second Ticket)) {
		t.Helper()
		for _, isAdmitted := range []bool{false, true} {
			q, first, second := NewQueue(1, 0, timeout), request(0, 1), request(0, len(manyEvents))
			q.Offer(0, first)
			q.Offer(0, second)
			q.Offer(0, request(1, 1))
			answer(first.Ticket, second.Ticket)
			if isAdmitted {
				if got := q.Next(at + actor.Second).Deadline; got != want {
					t.Errorf("after %s, an append is admitted until %d ms, want %d", what, got/ms, want/ms)
				}
			} else if len(q.Tick(want-1)) != 0 || len(q.Tick(want)) != 1 {
				t.Errorf("after %s, a waiting append does not expire at %d ms", what, want/ms)
			}
		}
	}
	stored, refused := new(event.Append), &event.Append{Err: event.ErrWrongVersion}
	timedOut := &event.Append{Err: event.ErrTimeout}
	f("a stored append", at+timeout, func(_, second Ticket) { second.Answer(at, stored) })
	f("a refusal", at+timeout, func(first, _ Ticket) { first.Answer(at, refused) })
	f("a timeout", timeout, func(first, _ Ticket) { first.Answer(at, timedOut) })
	f("BUSY", timeout, func(first, _ Ticket) { first.Answer(at, &event.Append{Err: event.ErrBusy}) })
	f("a refusal beside a hung disk", timeout, func(_, second Ticket) { second.Answer(at, refused) })
	f("a refusal behind a timeout", timeout, func(first, second Ticket) {
		first.Answer(at, timedOut)
		second.Answer(at, refused)
	})
}

func TestQueue_TimeoutFreesNoPlace(t *testing.T) {
	q, large := NewQueue(1, 0, timeout), request(0, len(manyEvents))
	q.Offer(0, large)
	large.Ticket.Answer(timeout, &event.Append{Err: event.ErrTimeout})
	next := request(1, 1)
	if !q.Offer(timeout, next) || q.HasRoom(timeout) {
		t.Fatal("want room for exactly one append while the leader may have the work")
	}
	next.Ticket.Answer(timeout, next.Append)
	if !q.Offer(timeout, request(1, 1)) || !q.HasRoom(timeout) {
		t.Error("a stored append does not free the place")
	}
}

func conditional(session uint32, c *Credits) *Request {
	r := request(session, 1)
	r.Append.Transaction.Unless = new(event.AppendCondition)
	r.Search = c.OpenCondition()
	r.Note = NoteOf(r.Token())
	return r
}

func TestQueue_ConditionsTakeTurnsByTheirCost(t *testing.T) {
	f := func(last event.Append, least, most int) {
		t.Helper()
		var c Credits
		c.OpenCondition()
		c.CloseCondition(&last)
		q := fullQueue()
		for range 1000 {
			q.Offer(0, request(1, 1))
		}
		q.Offer(0, conditional(2, &c))
		passed := 0
		for q.Next(0).From != sessionID(2) {
			passed++
		}
		if passed < least || passed > most {
			t.Errorf("after %d lookups and the error %v, a condition lets %d events pass", last.Lookups, last.Err, passed)
		}
	}
	f(event.Append{Lookups: 1}, 1, 10)
	f(event.Append{}, 10, 40)
	f(event.Append{Lookups: 1000}, 250, 600)
	f(event.Append{Err: event.ErrTooLarge}, 250, 600)
}

func TestQueue_AdmitsFewConditionsOfUnknownCost(t *testing.T) {
	q := NewQueue(1, 0, timeout)
	for n := uint32(0); q.Offer(0, conditional(n, new(Credits))); n++ {
		if n > startFloors*floorMax/conditionWork {
			t.Fatalf("it admits those of %d sessions at once", n)
		}
	}
}

func TestCredits_SlowBucketAllowsMoreConditions(t *testing.T) {
	for sync, want := range map[actor.Instant]int{ms: conditionsMin, 50 * ms: 200, 900 * ms: conditionsMax} {
		q := NewQueue(1, 0, timeout)
		q.NoteBucket(1, sync, false)
		var c Credits
		open := 0
		for ; c.AreLeft() && open <= conditionsMax; open++ {
			r := conditional(1, &c)
			r.WantsCredit = c.Spend(0, 1+r.Search)
			q.ReturnCredits(r)
			var env actor.Env
			q.Flush(&env)
			for _, tell := range env.Out.Tells {
				c.Return(0, tell.Ev.Token)
			}
		}
		if open != want {
			t.Errorf("with syncs of %d ms, %d conditions are open, want %d", sync/ms, open, want)
		}
	}
}

func TestQueue_NewAppendWaitsBehindEarlierOnes(t *testing.T) {
	q, large, earlier := NewQueue(1, 0, timeout), request(0, len(manyEvents)), request(1, 1)
	q.Offer(0, large)
	q.Offer(0, earlier)
	large.Ticket.Answer(0, large.Append)
	if !q.HasRoom(0) {
		t.Fatal("the answer has made no room")
	}
	if q.Offer(0, request(1, 1)) || q.Next(0).Append != earlier.Append {
		t.Error("an append has passed an earlier one of its session")
	}
}

func TestQueue_SendersShareTheWorkAndKeepTheirOrder(t *testing.T) {
	q := fullQueue()
	for n := range uint64(2000) {
		for session, events := range []int{1, 100} {
			r := request(uint32(session), events)
			r.Append.Token = n
			q.Offer(0, r)
		}
	}
	var next [2]uint64
	for next[1] < 10 {
		r := q.Next(0)
		if r.Append.Token != next[r.From.N] {
			t.Fatalf("append %d of %s comes in place of %d", r.Append.Token, r.From, next[r.From.N])
		}
		next[r.From.N]++
	}
	if next[0] < 500 || next[0] > 2000 {
		t.Errorf("%d single events were admitted beside 1000 in transactions", next[0])
	}
}

func TestQueue_CallsOfAProgramAreSendersOfTheirOwn(t *testing.T) {
	q := fullQueue()
	for call, events := range []int{100, 100, 1} {
		r := request(0, events)
		r.From = actor.ID{Role: actor.Caller}
		r.Append.Token = uint64(call)
		q.Offer(0, r)
	}
	if r := q.Next(0); r.Append.Token != 2 || q.CallerBytes() != 2*SizeOf(request(0, 100).Append) {
		t.Errorf("call %d comes first, and %d bytes wait", r.Append.Token, q.CallerBytes())
	}
}

func TestQueue_CreditsReturnOnce(t *testing.T) {
	f := func(when string, want int, do func(q *Queue)) {
		t.Helper()
		q := fullQueue()
		q.Offer(0, request(1, 7))
		do(q)
		got := returned(q)
		q.Reset()
		if later := returned(q); got != want || got+later != 7 {
			t.Errorf("%s, %d credits return, and %d later; want %d of 7", when, got, later, want)
		}
	}
	f("while the bucket is busy", 0, func(q *Queue) { q.Tick(stalledAfter) })
	f("when the bucket is unavailable", 7, func(q *Queue) { q.Tick(stalledAfter + 1) })
	f("with the admission", 7, func(q *Queue) { q.Next(0) })
	f("at the deadline", 7, func(q *Queue) { q.Tick(10 * actor.Second) })
}

func TestCredits_ShareEnds(t *testing.T) {
	var c Credits
	if c.Spend(0, 1) || !c.Spend(0, creditsMin) || c.AreLeft() {
		t.Fatalf("after the first appends: %+v", c)
	}
	c.Return(0, creditsMin<<returnedShift|creditsShared)
	c.Spend(shareLasts, creditsMin)
	if !c.AreLeft() {
		t.Error("the session can't use its share")
	}
	c.Spend(shareLasts+1, 1)
	if c.AreLeft() {
		t.Error("the session uses an old share")
	}
}

// bucketModel does work at a fixed rate, in the order of arrival, for gateways with endless backlogs. Those start one
// after the other.
type bucketModel struct {
	perUnit    actor.Instant
	sync, link actor.Instant // what these add to the latency
	from       actor.Instant // since when they do
	err        error         // of each answer
}

func (m bucketModel) delayAt(now actor.Instant) actor.Instant {
	if now < m.from {
		return ms
	}
	return ms + m.sync + m.link
}

// run returns the share of the bucket's rate that is used in the last half of a minute, and the longest latency then.
func (m bucketModel) run(gateways int) (used float64, longest actor.Instant) {
	type open struct {
		Ticket
		admitted, done actor.Instant
	}
	const work, half = 100, 30 * actor.Second
	var limits []*limit
	var opens []open
	var free actor.Instant
	for now := ms; now < 2*half; now += ms {
		for ; len(opens) > 0 && opens[0].done <= now; opens = opens[1:] {
			opens[0].Answer(now, &event.Append{Err: m.err})
			if now > half {
				used += float64(work*m.perUnit) / float64(half)
				longest = max(longest, now-opens[0].admitted)
			}
		}
		if len(limits) < gateways && now%(1700*ms) == ms {
			l := newLimit(4)
			if gateways > 3 { // it has seen an append before the load; with fewer, its first latency includes a queue
				l.admit(0, 1, false).Answer(m.delayAt(0), &event.Append{Err: m.err})
			}
			limits = append(limits, l)
		}
		slices.Reverse(limits)
		for _, l := range limits {
			if now >= m.from {
				l.sync = m.sync
			}
			for l.hasRoom(now) {
				free = max(free, now) + work*m.perUnit
				opens = append(opens, open{l.admit(now, work, false), now, free + m.delayAt(now)})
			}
		}
	}
	return used, longest
}

func TestLimit_KeepsTheRateWithShortQueues(t *testing.T) {
	f := func(name string, m bucketModel, latencyMax actor.Instant) {
		t.Helper()
		for _, gateways := range []int{1, 3, 9} {
			used, longest := m.run(gateways)
			t.Logf("%s, %d gateways: %.2f of the rate, with latencies up to %d ms", name, gateways, used, longest/ms)
			if used < 0.8 || longest > latencyMax {
				t.Errorf("want 0.8 and %d ms", latencyMax/ms)
			}
		}
	}
	const quick = 5 * actor.Microsecond
	f("quick disk", bucketModel{perUnit: quick}, 150*ms)
	f("slow processor", bucketModel{perUnit: 10 * quick}, 5000*ms) // the floors of nine gateways alone take 270 ms
	f("slow disk", bucketModel{perUnit: quick, sync: 50 * ms}, 2000*ms)
	f("far nodes", bucketModel{perUnit: quick, link: 150 * ms}, 2500*ms)
	f("refusals", bucketModel{perUnit: quick, link: 150 * ms, err: event.ErrMatched}, 2500*ms)
	f("disk that becomes slow", bucketModel{perUnit: quick, sync: 50 * ms, from: 29 * actor.Second}, 1500*ms)
	f("link that becomes slow", bucketModel{perUnit: quick, link: 150 * ms, from: 24 * actor.Second}, 2500*ms)
}

func TestLimit_ElectionIsNoLatency(t *testing.T) {
	const election = 4 * actor.Second
	q, first := NewQueue(1, 0, timeout), request(1, 1)
	q.Offer(0, first)
	q.NoteBucket(2, 0, false)
	first.Ticket.Answer(election, first.Append)
	if late := q.limit.lateAfter(); late > actor.Second {
		t.Errorf("after an election, an append is late only after %d ms", late/ms)
	}
}

func light(session uint32, events int) *Request {
	r := request(session, events)
	r.Note = NoteOf(Note{IsLight: true}.Token())
	return r
}

func TestQueue_LightSendersHaveHeadroom(t *testing.T) {
	q := fullQueue()
	q.Offer(0, request(1, 1))
	if q.Offer(0, light(1, 1)) || q.Offer(0, light(2, floorMin+1)) {
		t.Fatal("an append behind one of its session, or a large one, is admitted")
	}
	var admitted []*Request
	for r := light(3, 1); len(admitted) <= floorMax && q.Offer(0, r); r = light(uint32(3+len(admitted)), 1) {
		admitted = append(admitted, r)
	}
	if len(admitted) != floorMax/4 {
		t.Fatalf("%d light senders are admitted beyond the limit", len(admitted))
	}
	admitted[0].Ticket.Answer(ms, admitted[0].Append)
	if !q.Offer(ms, light(1000, 1)) {
		t.Error("an answer frees no headroom")
	}
	admitted[2].Ticket.Answer(ms, admitted[2].Append)
	if q.Offer(2*stalledAfter, light(1002, 1)) {
		t.Error("an unavailable bucket has headroom")
	}
	admitted[1].Ticket.Answer(ms, &event.Append{Err: event.ErrTimeout})
	if q.Offer(ms, light(1001, 1)) {
		t.Error("a timeout frees headroom")
	}
}

func TestLimit_StarvedNodeLearnsNoLongerLatency(t *testing.T) {
	lateAfter := func(isStarved bool) actor.Instant {
		q, took := NewQueue(1, 0, timeout), ms
		for now := actor.Instant(0); now < 20*actor.Second; now, took = now+took, 300*ms {
			q.NoteBucket(1, 0, isStarved)
			q.limit.admit(now, floorMax, false).Answer(now+took, new(event.Append))
		}
		return q.limit.lateAfter()
	}
	if starved, healthy := lateAfter(true), lateAfter(false); starved > 20*ms || healthy < 300*ms {
		t.Errorf("an append is late after %d ms on a starved node, and %d ms on a healthy one", starved/ms, healthy/ms)
	}
}
