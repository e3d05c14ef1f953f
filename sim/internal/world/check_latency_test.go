package world

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/node/replica"
	"sierradb/sim/internal/model"
)

// TestCheck_Wait: the oldest request of a connection waits for its timeout and
// not much longer, unless the process stood still; a read may be asked twice.
func TestCheck_Wait(t *testing.T) {
	k := newHandmade(t).World.Knobs
	limit := k.AppendTimeout + ReplicaTick + backlogMax(k, 0, 0)
	f := func(idle actor.Instant, read bool, property string, world func(m *Handmade)) {
		t.Helper()
		m := newHandmade(t)
		req := m.Attempt(1, 2, m.Wants("a"))
		if read {
			req = m.Request(1, 2, "EGET")
		}
		m.Conn.idle.total, m.Conn.oldestIdle = idle+7, 7
		world(m)
		WantBroken(t, m.World.Checkers.latency.checkWait(req), property)
	}
	same := func(*Handmade) {}
	f(limit, false, "", same)
	f(limit+1, false, "D8 liveness", same)
	f(limit+k.AppendTimeout+ReplicaTick, true, "", same)
	f(limit+k.AppendTimeout+ReplicaTick+1, true, "D8 liveness", same)
	f(limit+1, false, "", func(m *Handmade) { m.World.Machines[0].Stopping = true })
	f(limit+1, false, "", func(m *Handmade) { m.Conn.oldestIdle++ })
	lookUp := func(open *Request) func(*Handmade) {
		return func(m *Handmade) {
			m.Conn.Waiting = []*Request{open}
			m.Conn.noteLookup(&actor.Event{Body: new(replica.Lookup)})
		}
	}
	for _, open := range []*Request{{Listing: new(Listing)}, {Deletion: &model.Deletion{Erases: true}}} {
		f(2*limit, true, "", lookUp(open))
		f(4*limit, true, "D8 liveness", lookUp(open))
	}
	f(2*limit, true, "D8 liveness", lookUp(&Request{Deletion: new(model.Deletion)}))

	m := newHandmade(t)
	m.World.RunUntil(10, func() bool { return false })
	m.World.Machines[0].pauses = []pausePeriod{{1, 3}, {5, 8}, {9, 20}}
	for since, want := range map[actor.Instant]actor.Instant{0: 6, 2: 5, 5: 4, 10: 0} {
		if got := m.World.Machines[0].Checkers.delays.pausedSince(since); got != want {
			t.Errorf("at 10 the process stood still for %d since %d, expected %d", got, since, want)
		}
	}
}

// TestCheck_CutOff: output is not left unread for longer than OutputTimeout.
func TestCheck_CutOff(t *testing.T) {
	m := newHandmade(t)
	k := m.World.Knobs
	limit := k.OutputTimeout + backlogMax(k, 0, 0)
	m.World.RunUntil(limit, func() bool { return false })
	m.Conn.in = []byte("+OK")
	WantBroken(t, m.World.Checkers.latency.checkCutOff(m.Conn), "")
	m.Conn.lastTakenAt = -1
	WantBroken(t, m.World.Checkers.latency.checkCutOff(m.Conn), "D8 liveness")
	m.World.Machines[0].pauses = []pausePeriod{{1, 2}}
	WantBroken(t, m.World.Checkers.latency.checkCutOff(m.Conn), "")
	m.World.Machines[0].pauses, m.Conn.in = nil, nil
	WantBroken(t, m.World.Checkers.latency.checkCutOff(m.Conn), "")
}

// TestCheck_SecondBurst: when everything has healed no fault is an excuse, only
// settings are; and calm seeds have no faults.
func TestCheck_SecondBurst(t *testing.T) {
	f := func(world func(w *World, req *Request), reply, property string) {
		t.Helper()
		m := newHandmade(t)
		req := m.Attempt(1, 2, m.Wants("a"))
		req.InSecondBurst = true
		m.World.Machines[0].IsHalted[0], m.World.Machines[0].SpaceShort = true, true
		*m.World.Machines[0].failures.of(0) = ioFailures{changes: true, reads: true, readAt: req.CallAt}
		world(m.World, req)
		WantBroken(t, m.Answer(req, ErrorReply(reply)), property)
	}
	same := func(*World, *Request) {}
	calm := func(w *World, req *Request) { req.InSecondBurst = false; w.Plan.Mode = "calm" }
	faulty := func(w *World, req *Request) { req.InSecondBurst = false; w.Plan.Mode = "all" }
	for _, reply := range []string{"READONLY x", "DISKFULL x", "DBOPFAILED x", "TIMEOUT x", "BUSY x"} {
		f(same, reply, "I15")
		f(calm, reply, "I15")
	}
	f(faulty, "READONLY x", "")
	f(func(w *World, _ *Request) { w.Knobs.QueueBytes = 1 << 10 }, "BUSY x", "I15") // nothing else is in the queue
	f(func(w *World, req *Request) {
		w.Knobs.QueueBytes = 1 << 10
		other := *req
		other.Outcome = model.Pending
		w.History = []*Request{&other, req}
	}, "BUSY x", "")
	f(func(w *World, req *Request) { w.Knobs.AppendTimeout, req.ReturnAt = actor.Second, 2*actor.Second }, "TIMEOUT x", "")
	f(func(w *World, req *Request) {
		w.Knobs.AppendTimeout, req.ReturnAt = actor.Second, actor.Second/2
	}, "TIMEOUT x", "I15")

	m := newHandmade(t)
	req := m.Attempt(1, 2, m.Wants("a"))
	WantBroken(t, m.World.Checkers.Errors.checkLost(req), "")
	req.InSecondBurst = true
	WantBroken(t, m.World.Checkers.Errors.checkLost(req), "I15")
	req.Conn.notRequestSent = true
	WantBroken(t, m.World.Checkers.Errors.checkLost(req), "")
}

// TestCheck_Latency: a request waits too long when nothing is on the wire.
func TestCheck_Latency(t *testing.T) {
	f := func(idle actor.Instant, second bool, property string) {
		t.Helper()
		m := newHandmade(t)
		m.World.Plan.Mode = "all"
		req := m.Request(1, 2, "PING")
		req.InSecondBurst = second
		m.Conn.idle.total = idle
		WantBroken(t, m.World.Checkers.latency.checkLatency(req), property)
	}
	limit := LatencyMax(newHandmade(t).World.Knobs, 0, 0)
	f(limit, true, "")
	f(limit+1, true, "D8 liveness")
	f(limit+1, false, "")

	var wr idleTimer
	wr.add(10, 1)
	wr.add(20, 1)
	wr.add(30, -1)
	wr.add(40, -1)
	if got := wr.at(45); got != 15 {
		t.Errorf("a wire that was busy from 10 to 40 was idle for %d of 45", got)
	}
	if got := wr.at(40); got != 10 {
		t.Errorf("idle for %d up to 40, expected 10", got)
	}
}
