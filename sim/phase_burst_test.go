package sim

import (
	"testing"

	"sierradb/core/actor"
)

// TestBurst_Stuck: clients that get no answer after healing are noticed.
func TestBurst_Stuck(t *testing.T) {
	m := newHandmade(t) // and there is no node
	if m.w.runSecondBurst() {
		t.Fatal("a world without a node answers a burst of requests")
	}
	wantBroken(t, m.w.violation, "D8 liveness")
}

// TestBurst_IsMade: every run with drills makes it, and its requests
// are answered.
func TestBurst_IsMade(t *testing.T) {
	p := NewPlan(11)
	p.Knobs.Drills = true
	r := Run(p, options(t))
	if r.Violation != nil {
		t.Fatal(r.Violation)
	}
	k := &r.world.plan.Knobs
	second := 0
	for _, req := range r.world.history {
		if req.InSecondBurst && req.Outcome != Pending {
			second++
		}
	}
	if r.Counters["second bursts"] != 1 || second < k.Clients*(k.Requests/4) {
		t.Errorf("%d requests were made in %d second bursts, expected %d and more",
			second, r.Counters["second bursts"], k.Clients*(k.Requests/4))
	}
}

// TestCheck_SecondBurst: when everything has healed no fault is an excuse, only
// settings are; and calm seeds have no faults.
func TestCheck_SecondBurst(t *testing.T) {
	f := func(world func(w *World, req *Request), reply, property string) {
		t.Helper()
		m := newHandmade(t)
		req := m.attempt(1, 2, m.wants("a"))
		req.InSecondBurst = true
		m.w.machines[0].isHalted[0], m.w.machines[0].spaceShort = true, true
		*m.w.machines[0].failuresOf(0) = ioFailures{changes: true, reads: true, readAt: req.CallAt}
		world(m.w, req)
		wantBroken(t, m.answer(req, failure(reply)), property)
	}
	same := func(*World, *Request) {}
	calm := func(w *World, req *Request) { req.InSecondBurst = false; w.plan.Mode = "calm" }
	faulty := func(w *World, req *Request) { req.InSecondBurst = false; w.plan.Mode = "all" }
	for _, reply := range []string{"READONLY x", "DISKFULL x", "DBOPFAILED x", "TIMEOUT x", "BUSY x"} {
		f(same, reply, "I15")
		f(calm, reply, "I15")
	}
	f(faulty, "READONLY x", "")
	f(func(w *World, _ *Request) { w.knobs.QueueBytes = 1 << 10 }, "BUSY x", "I15") // nothing else is in the queue
	f(func(w *World, req *Request) {
		w.knobs.QueueBytes = 1 << 10
		other := *req
		other.Outcome = Pending
		w.history = []*Request{&other, req}
	}, "BUSY x", "")
	f(func(w *World, req *Request) { w.knobs.AppendTimeout, req.ReturnAt = actor.Second, 2*actor.Second }, "TIMEOUT x", "")
	f(func(w *World, req *Request) {
		w.knobs.AppendTimeout, req.ReturnAt = actor.Second, actor.Second/2
	}, "TIMEOUT x", "I15")

	m := newHandmade(t)
	req := m.attempt(1, 2, m.wants("a"))
	wantBroken(t, m.w.checkLost(req), "")
	req.InSecondBurst = true
	wantBroken(t, m.w.checkLost(req), "I15")
	req.Conn.notRequestSent = true
	wantBroken(t, m.w.checkLost(req), "")
}

// TestCheck_Latency: a request waits too long when nothing is on the wire.
func TestCheck_Latency(t *testing.T) {
	f := func(idle actor.Instant, second bool, property string) {
		t.Helper()
		m := newHandmade(t)
		m.w.plan.Mode = "all"
		req := m.request(1, 2, "PING")
		req.InSecondBurst = second
		m.cn.idle.total = idle
		wantBroken(t, m.w.checkLatency(req), property)
	}
	limit := latencyMax(newHandmade(t).w.knobs, 0, 0)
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
