package sim

import (
	"testing"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/internal/heavy"
)

// TestCheck_Stalls: nothing that is visible waits for long, and nothing of it is
// left in the end.
func TestCheck_Stalls(t *testing.T) {
	m := newSubscriber(t, all("FROM", "0", "WINDOW", "1"), "a", "a")
	m.w.plan.Mode = "calm"
	m.opened()
	late := m.w.deliveryMax(m.cn, 0)
	m.cn.activeAt = 0
	pass := func(d actor.Instant) {
		m.w.sched.After(d, func() {})
		m.w.sched.Next()
	}
	wantBroken(t, m.w.checkStalled(), "")
	pass(late)
	wantBroken(t, m.w.checkStalled(), "")
	pass(1)
	wantBroken(t, m.w.checkStalled(), "D5 liveness")
	m.cn.unsent = 1
	wantBroken(t, m.w.checkStalled(), "") // its client does not read
	m.cn.unsent = 0
	r := m.w.model.partitions[0].records[0]
	wantBroken(t, m.w.checkDelay(m.sub, r), "D5 liveness")
	m.cn.activeAt = 1
	wantBroken(t, m.w.checkDelay(m.sub, r), "")
	m.w.plan.Mode = "all"
	wantBroken(t, m.w.checkDelay(m.sub, r), "")
	m.out(m.event(0, 0))
	m.cn.activeAt = 0
	wantBroken(t, m.w.checkStalled(), "") // the window is full
	if !m.w.clientsDone() && m.w.subscriptionsDone() {
		t.Error("requests are not answered, and all is done")
	}
	wantBroken(t, m.w.violation, "")

	req := m.request(1, 2, "EREAD")
	req.CallAt, req.LeftAt = 0, 10+late
	wantBroken(t, m.w.checkWoken(req, &Record{At: 10}), "")
	m.w.plan.Mode = "calm"
	wantBroken(t, m.w.checkWoken(req, &Record{At: 10}), "")
	wantBroken(t, m.w.checkWoken(req, &Record{At: 9}), "D5 liveness")
	req.activeBefore = 10 // something was to do
	wantBroken(t, m.w.checkWoken(req, &Record{At: 9}), "")
}

// TestCheck_Follow: subscriptions that are owed events in the end are noticed.
func TestCheck_Follow(t *testing.T) {
	m := newSubscriber(t, all("FROM", "0"), "a")
	m.opened()
	m.cn.waiting, m.w.clients[0].resubscribe = nil, nil
	m.w.finishSubscriptions(true)
	wantBroken(t, m.w.violation, "D5 liveness")

	m = newSubscriber(t, all("FROM", "0"), "a")
	m.opened()
	m.out(m.event(0, 0))
	m.cn.waiting = nil
	for _, c := range m.w.clients {
		c.resubscribe = nil
	}
	m.w.finishSubscriptions(true)
	wantBroken(t, m.w.violation, "")
}

// TestCheck_Polls: a read that waits is answered when there is something, or when
// its time has passed.
func TestCheck_Polls(t *testing.T) {
	f := func(property string, block, waited actor.Instant, reply func(m *handmade, req *Request) resp3.Value) {
		t.Helper()
		m := newHandmade(t)
		m.w.plan.Mode = "all"
		req := m.scan(2, 5, "a")
		req.Workload = m.w.workloadOf("EREAD")
		req.Blocks, req.BlockFor, req.CallAt, req.LeftAt = true, block, 100, 100+waited
		req.Reply = reply(m, req)
		wantBroken(t, m.w.checkPoll(req), property)
	}
	nothing := func(*handmade, *Request) resp3.Value { return page(false) }
	something := func(m *handmade, _ *Request) resp3.Value { return page(false, m.land(3, m.wants("a")).Landed...) }
	hides := func(m *handmade, _ *Request) resp3.Value { m.land(1, m.wants("a")); return page(false) }
	f("", 50, 50, nothing)
	f("D5 long polls", 50, 49, nothing)
	f("D5 long polls", 0, 1000, nothing)
	f("", 50, 49, something)
	f("D3 reads", 50, 50, hides)
	f("", 50, 0, func(m *handmade, _ *Request) resp3.Value { m.w.machines[0].stopping = true; return page(false) })
	f("", 50, 0, func(_ *handmade, req *Request) resp3.Value { req.Selection.Limit = 0; return page(false) })
	f("", 50, 0, func(_ *handmade, req *Request) resp3.Value { req.Blocks = false; return page(false) })
}

// TestCheck_Crowded: a connection has as many subscriptions as it may have.
func TestCheck_Crowded(t *testing.T) {
	f := func(limit int, second resp3.Value, property string) {
		t.Helper()
		m := newSubscriber(t, all())
		m.w.knobs.SubscriptionsMax = limit
		m.opened()
		m.subscribe(all())
		m.out(second)
		if m.w.violation == nil && second.IsError() {
			req := m.cn.subs[1].request
			req.Conn, req.Proto, req.Reply = m.cn, resp3.RESP3, second
			m.w.violation = m.w.checkReply(req)
		}
		wantBroken(t, m.w.violation, property)
	}
	id := simple(uuid.Max.String())
	f(0, id, "")
	f(2, id, "")
	f(1, id, "D7 limits")
	f(0, simple(subID), "D5 pushes") // the id of the first
	f(1, failure("BUSY x"), "")
	f(2, failure("BUSY x"), "I15")
	f(0, failure("BUSY x"), "I15")
}

// TestCheck_Stopped: a node that stops answers reads that wait.
func TestCheck_Stopped(t *testing.T) {
	f := func(property string, world func(m *handmade, req *Request)) {
		t.Helper()
		m := newHandmade(t)
		req := m.request(1, 2, "EREAD")
		req.Blocks = true
		m.cn.unanswered = []*Request{req}
		world(m, req)
		wantBroken(t, m.cn.checkStopped(0), property)
	}
	f("D5 long polls", func(*handmade, *Request) {})
	f("", func(_ *handmade, req *Request) { req.Blocks = false })
	f("", func(m *handmade, _ *Request) { m.cn.unanswered = nil })
	f("", func(m *handmade, _ *Request) { m.cn.hangup = true }) // the session had not taken it
	f("", func(m *handmade, _ *Request) { m.cn.dead = true })
	f("", func(m *handmade, _ *Request) { m.w.machines[0].stalledUntil = 1 })
	f("", func(m *handmade, _ *Request) { m.w.machines[0].spaceShort = true })
}

// TestCheck_Watches: no watch is left.
func TestCheck_Watches(t *testing.T) {
	wantBroken(t, checkWatches(0), "")
	wantBroken(t, checkWatches(1), "D5 watches")
}

// TestScripted_Subscriptions: a run's requests for subscriptions, and what they say of their ids, outlive the run
// as a script. The requests of the last phase are not compared, since a script has none of them.
func TestScripted_Subscriptions(t *testing.T) {
	heavy.Skip(t)
	succeeded := func(r *Result, sum map[string]int) {
		t.Helper()
		if r.Violation != nil {
			t.Fatal(r.Violation)
		}
		for _, req := range r.world.history {
			if !req.AfterHealing && req.Client < r.world.knobs.Clients && req.Workload != nil && req.succeeded() {
				sum[req.Workload.Name]++
			}
		}
	}
	run, script := map[string]int{}, map[string]int{}
	for seed := uint64(1); seed <= 40; seed++ {
		calm := NewPlan(seed)
		calm.Faults = nil
		calm.Knobs.MemoryBudget = 0 // who is cut off for want of memory depends on the moment
		r := Run(calm, options(t))
		succeeded(r, run)
		p, err := ParsePlan(r.Scripted().Text())
		if err != nil {
			t.Fatal(err)
		}
		succeeded(Run(p, options(t)), script)
	}
	for _, name := range []string{"ESUB", "EPSUB", "EACK", "EUNSUB"} {
		t.Logf("%s: %d succeed in runs, %d in their scripts", name, run[name], script[name])
		// A script has other timing, so a few requests meet a lost connection, a limit or another stream's key.
		if run[name] < 20 || script[name] < run[name]-max(2, run[name]/50) {
			t.Errorf("%s: %d succeed in runs, %d in their scripts", name, run[name], script[name])
		}
	}
}

// TestCheck_Liveness: a client that gets no answer is noticed.
func TestCheck_Liveness(t *testing.T) {
	m := newHandmade(t)
	c := newClient(m.w, 9)
	c.queueOnly = true
	c.queue = []*Request{m.request(0, 0, "PING")} // and there is no node
	if m.w.runClient(c, "D8 liveness", "nothing happens") {
		t.Fatal("a world without a node answers")
	}
	wantBroken(t, m.w.violation, "D8")
}
