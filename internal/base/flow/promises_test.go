package flow

import (
	"testing"

	"pgregory.net/rapid"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// What flow control promises for any mix of senders, in virtual time.

const tickEvery = 100 * ms

// overload is a bucket that does one append at a time, for senders that always have another one.
type overload struct {
	q         *Queue
	perEvent  actor.Instant
	now, tick actor.Instant
	expired   int
}

func newOverload(eventsPerSecond int) *overload {
	return &overload{q: fullQueue(), perEvent: actor.Second / actor.Instant(eventsPerSecond)}
}

func (o *overload) offer(session uint32, events int) {
	r := request(session, events)
	r.Arrival, r.Deadline = o.now, o.now+timeout
	o.q.Offer(o.now, r)
}

// turn stores the next append. It returns its request, and how long that has waited.
func (o *overload) turn() (r Request, waited actor.Instant) {
	r = o.q.Next(o.now)
	waited = o.now - r.Arrival
	o.now += o.perEvent * actor.Instant(r.work)
	r.Ticket.Answer(o.now, r.Append)
	o.offer(r.From.N, r.work)
	for ; o.tick <= o.now; o.tick += tickEvery {
		o.expired += len(o.q.Tick(o.now))
	}
	return r, waited
}

func TestQueue_AdmitsEachAppendInBoundedTime(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		largest := rapid.IntRange(64, 512).Draw(t, "largest")
		sizes := []int{rapid.IntRange(8, 16).Draw(t, "small"), rapid.IntRange(16, largest).Draw(t, "middle"), largest}
		o := newOverload(largest * rapid.IntRange(1, 10).Draw(t, "largest appends a second"))
		senders := uint32(0)
		for i, most := range []int{100, 2, 20} {
			for range rapid.IntRange(1, most).Draw(t, "senders") {
				senders++
				o.offer(senders, sizes[i])
			}
		}
		// In an equal share, each other sender does as much work, and completes an append. A sender that was passed over
		// may take one further turn in each tick.
		bound := func(events int) actor.Instant {
			share := o.perEvent * actor.Instant(int(senders)*events+20*largest)
			return timeout + 3*share*(1+o.perEvent*actor.Instant(largest)/tickEvery+1)
		}
		served := make(map[actor.ID]bool)
		for len(served) < int(senders) && o.now <= bound(largest) {
			r, waited := o.turn()
			served[r.From] = true
			if waited > bound(r.work) {
				t.Fatalf("an append of %d events waits %d ms, want at most %d", r.work, waited/ms, bound(r.work)/ms)
			}
		}
		if len(served) < int(senders) || o.expired > 0 {
			t.Fatalf("after %d s, %d of %d senders have had a turn, and %d appends have expired",
				o.now/actor.Second, len(served), senders, o.expired)
		}
	})
}

// The share of the middle append takes two timeouts, and the large ones take all the preferred turns.
func TestQueue_MiddleAppendGetsATurnBetweenSmallAndLargeOnes(t *testing.T) {
	o := newOverload(2000)
	for n := range uint32(400) {
		o.offer(1000+n, 10)
	}
	for n := range uint32(20) {
		o.offer(1+n, 400)
	}
	o.offer(999, 100)
	for r, _ := o.turn(); r.From != sessionID(999); r, _ = o.turn() {
		if o.now > 12*timeout {
			t.Fatal("it still waits")
		}
	}
}

// A round over all connections takes longer than their clients wait. In the order of arrival, each would get its turn
// just before its client gives up.
func TestQueue_LastingOverloadServesClientsThatStillWait(t *testing.T) {
	const clients, events, margin = 160, 10, actor.Second
	for _, patience := range []actor.Instant{12 * actor.Second, 15 * actor.Second, 25 * actor.Second} {
		o := newOverload(4 * events)
		arrivals := make(map[uint32]actor.Instant)
		inTime, turns := 0, 0
		for o.now < 10*timeout {
			if n := uint32(len(arrivals)); n < clients && o.now >= patience*actor.Instant(n)/clients {
				for ; n < clients && o.now >= patience*actor.Instant(n)/clients; n++ {
					o.offer(1+n, events)
					arrivals[1+n] = o.now
				}
			}
			for n := range uint32(len(arrivals)) {
				if o.now-arrivals[1+n] >= patience {
					o.q.Drop(sessionID(1 + n))
					o.offer(1+n, events)
					arrivals[1+n] = o.now
				}
			}
			r, waited := o.turn()
			arrivals[r.From.N] = o.now
			turns++
			if waited+margin < patience {
				inTime++
			}
		}
		if inTime < turns*3/4 {
			t.Errorf("with a patience of %d s, %d of %d turns come in time", patience/actor.Second, inTime, turns)
		}
	}
}

func TestQueue_SessionGoesToTheEndWheneverItsWaitHasDoubled(t *testing.T) {
	for _, role := range []actor.Role{actor.Session, actor.Caller} {
		q := fullQueue()
		for range 2 {
			r := request(1, 1)
			r.From.Role, r.Deadline = role, 100*timeout
			q.Offer(0, r)
		}
		var moves []actor.Instant
		for s, n := q.senders[0], actor.Instant(1); n <= 12; n++ {
			q.wasPreferred = true
			q.served++
			q.Tick(n * timeout)
			if s.due == q.dueOf(&s.waiting[0]) {
				moves = append(moves, n)
			}
			if n == 9 {
				q.Next(n * timeout)
			}
		}
		if role == actor.Caller {
			wantEqual(t, "the moves of a call", moves, nil)
		} else {
			wantEqual(t, "the moves of a session", moves, []actor.Instant{1, 2, 4, 8, 10, 11})
		}
	}
}

// The disk hangs, so the leader answers only what needs no disk. Each such answer may free as much as its own work, and
// none postpones a deadline while an append waits for the disk or has timed out.
func TestQueue_OnlyAStoredAppendProvesThatTheDiskWorks(t *testing.T) {
	withoutDisk := []event.Append{{Repeated: true}, {Err: event.ErrWrongVersion}, {Err: event.ErrMatched}}
	rapid.Check(t, func(t *rapid.T) {
		q, now := NewQueue(1, 0, timeout), actor.Instant(0)
		var open []*Request
		unproven := 0 // the work that has timed out, less that of later answers
		for range 100 {
			now += actor.Instant(rapid.IntRange(1, 2000).Draw(t, "ms")) * ms
			r := request(1, rapid.SampledFrom([]int{1, 10, 300, 4000}).Draw(t, "events"))
			if len(open) > 0 && (!q.HasRoom(now) || rapid.Bool().Draw(t, "times out")) {
				open[0].Ticket.Answer(now, &event.Append{Err: event.ErrTimeout})
				unproven += open[0].work
				open = open[1:]
				continue
			}
			q.Offer(now, r)
			if rapid.Bool().Draw(t, "needs the disk") {
				open = append(open, r)
				continue
			}
			before, isInDoubt := q.DecidedAt(), unproven > 0 || len(open) > 0
			r.Ticket.Answer(now, new(rapid.SampledFrom(withoutDisk).Draw(t, "answer")))
			unproven = max(unproven-r.work, 0)
			if isPostponed := q.DecidedAt() != before; isPostponed == isInDoubt || q.limit.timedOut != unproven {
				t.Fatalf("the disk is in doubt: %t; deadlines are postponed: %t; %d units count as timed out, want %d",
					isInDoubt, isPostponed, q.limit.timedOut, unproven)
			}
		}
	})
}
