package sim

import (
	"testing"

	"sierradb/commands"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica"
	"sierradb/sim/fullscan"
)

// TestCheck_Mail: each sender may have as many events in a mailbox as its
// credits allow, and not one more.
func TestCheck_Mail(t *testing.T) {
	re, se := actor.ID{Role: actor.Replica, N: 0}, actor.ID{Role: actor.Session, N: 3}
	f := func(to, from actor.ID, n int, property string) {
		t.Helper()
		m := newHandmade(t)
		m.w.knobs.Inflight, m.w.knobs.Depth, m.w.knobs.Buckets = 4, 16, 2
		m.w.checkMailbox(m.w.machines[0].process, to, from, n)
		wantBroken(t, m.w.violation, property)
	}
	f(re, se, 21, "")
	f(re, se, 22, "D7 limits")
	f(se, re, 12, "")
	f(se, re, 13, "D7 limits")
	f(se, se, 8, "")
	f(se, se, 9, "D7 limits")
	f(re, actor.ID{}, 4, "")
	f(re, actor.ID{}, 5, "D7 limits")
	f(re, re, 1, "")
	f(re, re, 2, "D7 limits")
}

// queuing is a replica that is given appends and never gets its barrier done.
func queuing(t *testing.T, m *handmade, limit int64, payloads ...int) *replica.Replica {
	t.Helper()
	m.w.machines[0].boot()
	b, err := m.w.machines[0].node.Store().Bucket(0)
	if err != nil {
		t.Fatal(err)
	}
	r, err := replica.New(b, replica.Options{Buckets: 1, Partitions: 1, QueueBytes: limit, Timeout: actor.Second})
	if err != nil {
		t.Fatal(err)
	}
	env := &actor.Env{Rand: actor.NewRand(1), Hooks: actor.NoHooks{}}
	for i, n := range payloads {
		ap := m.wants("a")
		ap.Events[0].Payload = make([]byte, n)
		m.w.model.sizes.add(ap)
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
		m.w.knobs.QueueBytes = 1024
		r := queuing(t, m, limit, payloads...)
		id := actor.ID{Role: actor.Replica, N: 7}
		wantBroken(t, m.w.checkQueue(id, r), property)
		wantBroken(t, m.w.checkHeld(id, r), "")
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
	k := m.w.knobs
	k.OutputMax, k.Inflight, k.Depth, k.ReplyMax, k.InflightBytes = 500, 2, 16, 1500, 700
	m.w.model.sizes.add(m.wants("a")) // of about 600 bytes in a reply
	push := m.w.pushMax(m.cn)
	most := 500 + 2*smallReplyMax + 2*(m.w.model.sizes.allEvents+128) + push
	f := func(before, after commands.Usage, sent int, property string) {
		t.Helper()
		m.cn.held = before
		wantBroken(t, m.w.checkSession(m.cn, &after, sent), property)
	}
	f(commands.Usage{}, commands.Usage{Open: 2}, 0, "")
	f(commands.Usage{}, commands.Usage{Open: 3}, 0, "D7 limits")
	f(commands.Usage{}, commands.Usage{Bytes: 1699, Newest: 1000}, 0, "")
	f(commands.Usage{}, commands.Usage{Bytes: 1700, Newest: 1000}, 0, "D7 limits")
	f(commands.Usage{Complete: 300, Unsent: 200}, commands.Usage{Commands: 1}, 0, "")
	f(commands.Usage{Complete: 301, Unsent: 200}, commands.Usage{Commands: 1}, 0, "D7 limits")
	f(commands.Usage{Complete: 301, Unsent: 200}, commands.Usage{Commands: 1}, 1, "")
	f(commands.Usage{Complete: 301, Unsent: 200}, commands.Usage{Complete: 400}, 0, "")
	f(commands.Usage{}, commands.Usage{Commands: 1, Complete: 500 + push, Unsent: smallReplyMax}, 0, "")
	f(commands.Usage{}, commands.Usage{Commands: 1, Complete: 501 + push, Unsent: smallReplyMax}, 0, "D7 limits")
	f(commands.Usage{}, commands.Usage{Complete: 1, Unsent: most - 1}, 0, "")
	f(commands.Usage{}, commands.Usage{Complete: 1, Unsent: most}, 0, "D7 limits")

	m.cn.held, m.cn.unsent = commands.Usage{Complete: 9, Unsent: 5}, 5
	wantBroken(t, m.w.checkUnsent(m.cn), "")
	m.cn.unsent = 4
	wantBroken(t, m.w.checkUnsent(m.cn), "D7 limits")
}

func TestCheck_Size(t *testing.T) {
	m := newHandmade(t)
	m.w.knobs.ReplyMax = 2000
	f := func(req *Request, size int, property string) {
		t.Helper()
		req.ReplySize = size
		wantBroken(t, m.w.checkSize(req), property)
	}
	f(m.scan(1, 2, ""), 2000, "")
	f(m.scan(1, 2, ""), 3000, "D7 limits")
	f(m.request(1, 2, "PING"), smallReplyMax+1, "D7 limits")
	large := m.wants("a")
	large.Events[0].Payload = make([]byte, 3000)
	m.w.model.sizes.add(large)
	f(m.scan(1, 2, ""), 3000, "") // one event is always returned
}

func TestCheck_IndexMemory(t *testing.T) {
	w, b := finishedRun(t)
	scan, err := fullscan.Read(w.machines[0].disk, "buckets/00000", 0, w.machines[0].disk.Salt,
		w.knobs.Partitions, b.Applied())
	if err != nil {
		t.Fatal(err)
	}
	wantBroken(t, w.checkIndexMemory(0, b.IndexBytes(), scan.IndexBytesMax(b.IndexParts())), "")
	wantBroken(t, w.checkIndexMemory(0, 20*b.IndexBytes(), scan.IndexBytesMax(b.IndexParts())), "D7 limits")
}

// TestPeak keeps the most, in percent, rounded up.
func TestPeak(t *testing.T) {
	m := newHandmade(t)
	for _, n := range []uint64{1, 26, 25} {
		m.w.peak("of it", n, 50)
	}
	if got := m.w.allCounters()["most of it"]; got != 52 {
		t.Errorf("the most of 50 is %d %%, expected 52", got)
	}
}
