package world

import (
	"errors"
	"testing"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/sched"
	"sierradb/vfs"
)

// TestMachine_LastWords: what a process has sent may arrive as it ends. A checker that asks the machine why an answer
// is as it is, as for a bucket that waits to be repaired, must still find the node that gave it.
func TestMachine_LastWords(t *testing.T) {
	p := testPlan(1)
	p.Faults = nil
	w := New(p, TestingTraffic(), Options{})
	m := w.Machines[0]
	heard := 0
	wl := &Workload{Name: "PING", Check: func(_ *World, req *Request) *model.Violation {
		heard++
		if m.Served(0) == nil {
			return model.Violated("test", "the node is gone before its answer is judged")
		}
		return nil
	}}
	for range 20 {
		m.Boot()
		c := w.Clients[0]
		c.Conn = &Conn{
			w: w, client: c, Machine: m, life: m.Process.Life, Proto: resp3.RESP3, protoNow: resp3.RESP3,
			in: []byte("+PONG\r\n"),
		}
		c.Conn.checker = sessionChecker{Run: c.World.Run, cn: c.Conn}
		c.Conn.Waiting = []*Request{{Workload: wl, Conn: c.Conn, Args: Argv("PING")}}
		c.Conn.frames = []*frame{{value: SimpleValue("PONG"), size: len(c.Conn.in), replyTo: c.Conn.Waiting[0]}}
		m.Conns[c.Conn.ID] = c.Conn
		m.Kill("with an answer under way")
		if m.Up() {
			t.Fatal("a node is up whose process has ended")
		}
	}
	if w.Violation != nil || heard == 0 {
		t.Errorf("%d answers were judged: %v", heard, w.Violation)
	}
}

// The clock may have shown exactly what the process's clock did show.
func TestWallClock_Told(t *testing.T) {
	s := sched.New(1, sched.Options{})
	p := s.NewProcess(1_000_000)
	var c WallClock
	c.drift(0, 1_000_000, 0)
	shown := make(map[int64]bool)
	watch := func(until actor.Instant) {
		for at := s.Now(); at <= until; at += 100 * actor.Microsecond {
			s.At(at, func() { shown[p.Wall()] = true })
		}
		s.Run(until, func() bool { return false })
	}
	watch(1500 * actor.Millisecond)
	for _, change := range []struct{ jump, drift int64 }{{-700, 0}, {0, -1500}, {5000, 0}, {0, 250}, {-3000, 0}} {
		s.At(s.Now(), func() {
			if change.jump != 0 {
				p.JumpWall(change.jump)
				c.jump(s.Now(), change.jump)
				return
			}
			p.DriftWall(change.drift)
			c.drift(s.Now(), p.Wall(), change.drift)
		})
		watch(s.Now() + 2700*actor.Millisecond)
	}
	least, most := int64(1<<62), int64(0)
	for v := range shown {
		least, most = min(least, v), max(most, v)
		if !c.MayHaveShown(v, 0, s.Now()) {
			t.Errorf("the clock showed %d, but may not have told it", v)
		}
	}
	for _, v := range []int64{least - 1, most + 1, 1_000_000 / 1000} {
		if c.MayHaveShown(v, 0, s.Now()) {
			t.Errorf("the clock may have told %d, it showed %d to %d", v, least, most)
		}
	}
	now := p.Wall()
	if !c.MayHaveShown(now, s.Now(), s.Now()) || c.MayHaveShown(now-1, s.Now(), s.Now()) ||
		c.MayHaveShown(now+1, s.Now(), s.Now()) {
		t.Errorf("at one moment the clock tells something else than %d", now)
	}
}

// A clock outside of what a timestamp can be becomes the nearest that it can.
func TestWallClock_Clamped(t *testing.T) {
	var c WallClock
	c.drift(0, -5000, 0)
	c.jump(actor.Second, event.TimestampMax+10_000)
	for millis, want := range map[int64]bool{
		0: true, event.TimestampMax: true, 1: false, -5000: false, event.TimestampMax + 6000: false,
	} {
		if c.MayHaveShown(millis, 0, actor.Second) != want {
			t.Errorf("told %d: %v", millis, !want)
		}
	}
}

// TestFailures: what befalls the files of one bucket excuses nothing that another
// bucket does, a read excuses no halt, and a sick disk that nobody used excuses
// nothing at all.
func TestFailures(t *testing.T) {
	const file = "buckets/00000/0000000001.seg"
	read, write := vfs.Op{Kind: vfs.OpRead, Name: file}, vfs.Op{Kind: vfs.OpWrite, Name: file}
	f := func(ops []vfs.Op, bucket int, halt, start string) {
		t.Helper()
		m := newHandmade(t)
		b := m.World.Machines[0]
		b.failures.byBucket = make([]ioFailures, 3)
		b.Faults.diskErrors, b.Faults.readErrors = 1, 1
		for _, op := range ops {
			b.failures.noteFailure(op)
		}
		WantBroken(t, b.Checkers.recovery.checkCorruptionReport(bucket, errors.New("x")), start)
		WantBroken(t, b.Checkers.recovery.checkHalt(bucket), halt)
	}
	f(nil, 0, "D8 halts", "D6")
	f([]vfs.Op{read}, 0, "D8 halts", "")
	f([]vfs.Op{write}, 0, "", "")
	f([]vfs.Op{write}, 1, "D8 halts", "D6")
	f([]vfs.Op{{Kind: vfs.OpSyncDir, Name: "buckets/00000"}}, 0, "", "")
	f([]vfs.Op{{Kind: vfs.OpRead, Name: "store.state"}}, 1, "D8 halts", "")
	f([]vfs.Op{{Kind: vfs.OpWrite, Name: "store.state"}}, 1, "", "")

	asked := func(hit bool, call actor.Instant, reply, property string) {
		t.Helper()
		m := newHandmade(t)
		if hit {
			m.World.Machines[0].failures.noteFailure(read)
		}
		req := m.Attempt(1, 2, m.Wants("a"))
		req.CallAt = call
		WantBroken(t, m.Answer(req, ErrorReply(reply)), property)
	}
	for _, reply := range []string{"READERR x", "DBOPFAILED x"} {
		asked(true, 0, reply, "")
		asked(true, 1, reply, "I15") // no read was hit since
		asked(false, 0, reply, "I15")
	}
}
