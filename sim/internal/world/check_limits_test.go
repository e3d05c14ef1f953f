package world

import (
	"testing"

	"sierradb/commands/session"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica"
	"sierradb/sim/internal/model"
)

// TestCheck_Mail: each sender may have as many events in a mailbox as its
// credits allow, and not one more.
func TestCheck_Mail(t *testing.T) {
	re, se := actor.ID{Role: actor.Replica, N: 0}, actor.ID{Role: actor.Session, N: 3}
	f := func(to, from actor.ID, n int, property string) {
		t.Helper()
		m := newHandmade(t)
		m.World.Knobs.Inflight, m.World.Knobs.Depth, m.World.Knobs.Buckets = 4, 16, 2
		m.World.Checkers.queues.checkMailbox(m.World.Machines[0].Process, to, from, n)
		WantBroken(t, m.World.Violation, property)
	}
	f(re, se, 21, "")
	f(re, se, 22, "D7 limits")
	f(se, re, 13, "")
	f(se, re, 14, "D7 limits")
	f(se, se, 8, "")
	f(se, se, 9, "D7 limits")
	f(re, actor.ID{}, 4, "")
	f(re, actor.ID{}, 5, "D7 limits")
	f(re, re, 2, "")
	f(re, re, 3, "D7 limits")
}

// queuing is a replica that is given appends and never gets its barrier done.
func queuing(t *testing.T, m *Handmade, limit int64, payloads ...int) *replica.Replica {
	t.Helper()
	m.World.Machines[0].Boot()
	b, err := m.World.Machines[0].Node.Store().Bucket(0)
	if err != nil {
		t.Fatal(err)
	}
	r, err := replica.New(b, replica.Options{Buckets: 1, Partitions: 1, QueueBytes: limit, Timeout: actor.Second})
	if err != nil {
		t.Fatal(err)
	}
	env := &actor.Env{Rand: actor.NewRand(1), Hooks: actor.NoHooks{}}
	for i, n := range payloads {
		ap := m.Wants("a")
		ap.Events[0].Payload = make([]byte, n)
		m.World.Model.Largest.Add(ap)
		r.Step(env, &actor.Event{
			Kind: event.AppendRequest, Token: uint64(i), Body: &event.Append{
				Transaction: event.Transaction{Key: ap.Key, Events: ap.Events},
			},
		})
	}
	return r
}

// TestCheck_Queue: a replica holds its limit, or a single append.
func TestCheck_Queue(t *testing.T) {
	f := func(limit int64, property string, payloads ...int) {
		t.Helper()
		m := newHandmade(t)
		m.World.Knobs.QueueBytes = 1024
		r := queuing(t, m, limit, payloads...)
		id := actor.ID{Role: actor.Replica, N: 7}
		WantBroken(t, m.World.Checkers.queues.checkQueue(id, r), property)
		WantBroken(t, m.World.Checkers.queues.checkHeld(id, r), "")
	}
	f(1024, "", 100, 100, 100)
	f(1024, "", 2000)
	f(1024, "", 2000, 1)                   // the second is refused
	f(1<<20, "D7 limits", 500, 500)        // a replica with another limit
	f(1<<20, "D7 limits", 2000, 1)         // together with the large one
	f(1<<20, "D7 limits", 300, 300, 1, 30) // by many small ones
}

// TestCheck_Session: a session takes a command only while it has room, and what
// it holds beyond its limits was taken before.
func TestCheck_Session(t *testing.T) {
	m := newHandmade(t)
	k := m.World.Knobs
	k.OutputMax, k.Inflight, k.Depth, k.ReplyMax, k.InflightBytes = 500, 2, 16, 1500, 700
	m.World.Model.Largest.Add(m.Wants("a")) // of about 600 bytes in a reply
	push := m.Conn.checker.pushMax()
	most := 500 + 2*model.SmallReplyMax + 2*(m.World.Model.Largest.AllEvents+128) + push
	f := func(before, after session.Usage, sent int, property string) {
		t.Helper()
		m.Conn.Held = before
		WantBroken(t, m.Conn.checker.checkSession(&after, sent), property)
	}
	f(session.Usage{}, session.Usage{Open: 2}, 0, "")
	f(session.Usage{}, session.Usage{Open: 3}, 0, "D7 limits")
	f(session.Usage{}, session.Usage{Bytes: 1699, Newest: 1000}, 0, "")
	f(session.Usage{}, session.Usage{Bytes: 1700, Newest: 1000}, 0, "D7 limits")
	f(session.Usage{Complete: 300, Unsent: 200}, session.Usage{Commands: 1}, 0, "")
	f(session.Usage{Complete: 301, Unsent: 200}, session.Usage{Commands: 1}, 0, "D7 limits")
	f(session.Usage{Complete: 301, Unsent: 200}, session.Usage{Commands: 1}, 1, "")
	f(session.Usage{Complete: 301, Unsent: 200}, session.Usage{Complete: 400}, 0, "")
	f(session.Usage{}, session.Usage{Commands: 1, Complete: 500 + push, Unsent: model.SmallReplyMax}, 0, "")
	f(session.Usage{}, session.Usage{Commands: 1, Complete: 501 + push, Unsent: model.SmallReplyMax}, 0, "D7 limits")
	f(session.Usage{}, session.Usage{Complete: 1, Unsent: most - 1}, 0, "")
	f(session.Usage{}, session.Usage{Complete: 1, Unsent: most}, 0, "D7 limits")

	m.Conn.Held, m.Conn.unsent = session.Usage{Complete: 9, Unsent: 5}, 5
	WantBroken(t, m.Conn.checker.checkUnsent(), "")
	m.Conn.unsent = 4
	WantBroken(t, m.Conn.checker.checkUnsent(), "D7 limits")
}

func TestCheck_Size(t *testing.T) {
	m := newHandmade(t)
	m.World.Knobs.ReplyMax = 2000
	f := func(req *Request, size int, property string) {
		t.Helper()
		req.ReplySize = size
		WantBroken(t, m.Conn.checker.checkSize(req), property)
	}
	f(m.Scan(1, 2, ""), 2000, "")
	f(m.Scan(1, 2, ""), 3000, "D7 limits")
	f(m.Request(1, 2, "PING"), model.SmallReplyMax+1, "D7 limits")
	large := m.Wants("a")
	large.Events[0].Payload = make([]byte, 3000)
	m.World.Model.Largest.Add(large)
	f(m.Scan(1, 2, ""), 3000, "") // one event is always returned
}

// TestPeak keeps the most, in percent, rounded up.
func TestPeak(t *testing.T) {
	m := newHandmade(t)
	for _, n := range []uint64{1, 26, 25} {
		m.World.Peak("of it", n, 50)
	}
	if got := m.World.AllCounters()["most of it"]; got != 52 {
		t.Errorf("the most of 50 is %d %%, expected 52", got)
	}
}
