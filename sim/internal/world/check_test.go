package world

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/internal/model"
	"sierradb/vfs"
)

// Each checker must fail on a history that breaks its property: one that never
// failed proves nothing.

func TestCheck_OrderOnAConnection(t *testing.T) {
	m := newHandmade(t)
	first, second := m.Wants("a"), m.Wants("a")
	a, b := m.Attempt(1, 9, first), m.Attempt(2, 9, second)
	m.Land(3, second)
	m.Land(4, first)
	WantBroken(t, m.Answer(b, AppendReply(second)), "")
	m.Conn.AckedIndex[0] = second.Index + 2 // as if a had been answered before b
	WantBroken(t, m.Answer(a, AppendReply(first)), "S15 order")
}

func TestCheck_WrongVersion(t *testing.T) {
	const told = "WRONGVER current stream version is 1 but expected 0 for partition key " +
		"ffffffff-ffff-ffff-ffff-ffffffffffff and stream id \"a\""
	m := newHandmade(t)
	m.Land(1, m.Wants("a"))
	m.Land(3, m.Wants("a"))
	m.Land(8, m.Wants("a"))
	f := func(call, ret uint64, reply, property string) {
		t.Helper()
		WantBroken(t, m.Answer(m.Attempt(call, ret, m.Wants("a:0")), ErrorReply(reply)), property)
	}
	f(3, 5, told, "")
	f(2, 4, told, "") // the second event landed in between
	f(1, 2, told, "D4 expected")
	f(8, 9, told, "D4 expected")
	f(1, 2, "WRONGVER current stream version is empty but expected 0 for partition key x", "D4 expected")
	f(3, 5, strings.Replace(told, `"a"`, `"b"`, 1), "D4 expected") // another stream

	g := func(reply string, property string, streams ...string) {
		t.Helper()
		WantBroken(t, m.Answer(m.Attempt(3, 5, m.Wants(streams...)), ErrorReply(reply)), property)
	}
	g(told, "", "c", "a:0")
	g(told, "D4 expected", "a:empty", "a:0") // the first fails for ever
	g(told, "D4 expected", "c:0", "a:0")     // and so does this one: nobody was about to append to c
	m.Attempt(4, 0, m.Wants("c"))
	g(told, "", "c:0", "a:0") // now somebody is
	g(told, "D4 expected", "c:1", "a:0")
	g(strings.Replace(told, "version is 1", "version is 2", 1), "", "a", "a:0") // its own event counts

	landed := m.Land(10, m.Wants("b"))
	m.Attempt(9, 10, landed)
	WantBroken(t, m.Answer(m.Attempt(12, 13, landed), ErrorReply(told)), "D4 once")
}

func TestCheck_Conflict(t *testing.T) {
	m := newHandmade(t)
	first := m.Land(1, m.Wants("a"))
	second := m.Wants("a")
	req := m.Attempt(2, 3, second)
	taken := ErrorReply(conflictText(first.Events[0].ID.String()))
	WantBroken(t, m.Answer(req, taken), "D4 once")
	second.Events[0].ID = first.Events[0].ID
	WantBroken(t, m.Answer(req, taken), "")
	onlyMetadata := strings.Replace(conflictText(first.Events[0].ID.String()), "content", "metadata", 1)
	WantBroken(t, m.Answer(req, ErrorReply(onlyMetadata)), "D4 difference")
	WantBroken(t, m.Answer(req, ErrorReply(conflictText(uuid.Nil.String()))), "D4 once")
}

func TestCheck_ReadsOnAConnection(t *testing.T) {
	m := newHandmade(t)
	mine := m.Wants("a")
	a := m.Attempt(1, 6, mine)
	m.Land(4, mine)
	WantBroken(t, m.Answer(a, AppendReply(mine)), "")
	read := m.Scan(2, 7, "") // sent right after the append
	WantBroken(t, m.Answer(read, PageReply(false)), "D3")
	WantBroken(t, m.Answer(read, PageReply(false, mine.Landed[0])), "")

	m = newHandmade(t)
	read = m.Scan(1, 7, "")
	later := m.Wants("a")
	m.Conn.Waiting = []*Request{m.Attempt(2, 0, later)}
	m.Land(4, later)
	WantBroken(t, m.Answer(read, PageReply(false, later.Landed[0])), "D3")
	WantBroken(t, m.Answer(read, PageReply(false)), "")
}

// Of several events with one id the named partition's comes first, then the
// lowest partition's.
func TestCheck_First(t *testing.T) {
	m := newHandmade(t)
	m.World.Model = model.New(1, 1, 8)
	id := uuid.New()
	named := route.PartitionOf(id, 8)
	low, high := event.PartitionID(0), event.PartitionID(7)
	if named == low {
		low = 1
	}
	if named == high {
		high = 6
	}
	record := func(p event.PartitionID, step uint64) *model.Record {
		return &model.Record{Event: event.Event{ID: id, Partition: p}, Step: step, Append: &model.Append{}}
	}
	f := func(shown, other *model.Record, property string, arrange func(req *Request)) {
		t.Helper()
		req := m.Request(5, 9, "EGET")
		req.Selection = event.Selection{Kind: event.GetEvent, ID: id}
		arrange(req)
		m.World.Model.ByID[id] = []*model.Record{other, shown}
		WantBroken(t, m.Answer(req, EventReply(shown)), property)
		m.World.Machines[0].CorruptBuckets[0] = false
	}
	same := func(*Request) {}
	f(record(low, 2), record(high, 2), "", same)
	f(record(high, 2), record(low, 2), "S14", same)
	f(record(named, 2), record(low, 2), "", same)
	f(record(named, 2), record(high, 2), "", same)
	f(record(low, 2), record(named, 2), "S14", same)
	f(record(high, 2), record(named, 2), "S14", same)
	f(record(high, 2), record(low, 6), "", same) // it came while the node looked
	f(record(high, 2), record(low, 6), "S14", func(req *Request) { (&Request{Conn: req.Conn, Return: 7}).NoteAck(0, 6) })
	m.Conn.writes = nil
	corruption := func(*Request) { m.World.Machines[0].CorruptBuckets[0] = true }
	f(record(high, 2), record(low, 2), "", corruption)
	f(record(high, 2), record(low, 2), "S14", func(req *Request) { req.NoExcuse = true; corruption(req) })
}

func TestCheck_Errors(t *testing.T) {
	f := func(arrange func(w *World), reply, property string) {
		t.Helper()
		m := newHandmade(t)
		arrange(m.World)
		WantBroken(t, m.Answer(m.Attempt(1, 2, m.Wants("a")), ErrorReply(reply)), property)
	}
	calm := func(*World) {}
	for _, reply := range []string{"TIMEOUT x", "BUSY x", "DISKFULL x", "READONLY x", "READERR x", "UNAVAILABLE x",
		"NOTLEADER x", "DBOPFAILED x",
		"INVALIDARG x", "SYNTAX x", "ERR x", "TOOLARGE x", "WHATEVER x"} {
		f(calm, reply, "I15")
	}
	f(func(w *World) { w.Machines[0].IsHalted[0] = true }, "READONLY x", "")
	f(func(w *World) { w.Machines[0].IsHalted[0] = true }, "TIMEOUT x", "")
	f(func(w *World) { w.Machines[0].StalledUntil, w.Knobs.AppendTimeout = actor.Second, 0 }, "TIMEOUT x", "")
	// The error comes before its time.
	f(func(w *World) { w.Machines[0].StalledUntil, w.Knobs.AppendTimeout = actor.Second, 1 }, "TIMEOUT x", "I15")
	// No other append waits.
	f(func(w *World) { w.Knobs.QueueBytes = 100 }, "BUSY x", "I15")
	f(func(w *World) { w.Machines[0].SpaceShort = true }, "DISKFULL x", "")
	f(func(w *World) { w.Machines[0].CorruptBuckets[0] = true }, "READERR x", "")

	m := newHandmade(t)
	large := m.Wants("a")
	large.Events[0].Payload = make([]byte, 5000)
	WantBroken(t, m.Answer(m.Attempt(1, 2, large), ErrorReply("TOOLARGE x")), "")

	req := m.Scan(1, 2, "") // in the last phase nothing excuses an error
	m.World.Machines[0].IsHalted[0] = true
	WantBroken(t, m.Answer(req, ErrorReply("UNAVAILABLE x")), "I15") // reads go on
	m.World.Machines[0].CorruptBuckets[0] = true
	WantBroken(t, m.Answer(req, ErrorReply("UNAVAILABLE x")), "")
	req.NoExcuse = true
	WantBroken(t, m.Answer(req, ErrorReply("UNAVAILABLE x")), "I15")
}

// TestCheck_Busy refuses an append with BUSY beside another one, which was
// called at step 10 and answered at 20.
func TestCheck_Busy(t *testing.T) {
	f := func(other func(m *Handmade, req *Request), call, ret uint64, property string) {
		t.Helper()
		m := newHandmade(t)
		m.World.Knobs.QueueBytes = 100
		first := m.Attempt(10, 20, m.Wants("a"))
		first.Outcome = model.Done
		other(m, first)
		req := m.Attempt(call, ret, m.Wants("a"))
		req.CallAt = actor.Instant(call) * actor.Second
		m.World.History = []*Request{first, req}
		WantBroken(t, m.Answer(req, ErrorReply("BUSY x")), property)
	}
	answered := func(*Handmade, *Request) {}
	f(answered, 15, 30, "")
	f(answered, 20, 30, "")
	f(answered, 21, 30, "I15")
	f(func(m *Handmade, _ *Request) { m.World.Machines[0].StalledUntil = 22 * actor.Second }, 21, 30, "")
	f(func(m *Handmade, _ *Request) { m.World.Knobs.QueueBytes = 1 << 20 }, 15, 30, "I15")
	f(func(_ *Handmade, req *Request) { req.Outcome, req.Return = model.Pending, 0 }, 21, 30, "")
	f(func(_ *Handmade, req *Request) { req.Outcome = model.NotDone }, 21, 30, "I15")
	f(func(_ *Handmade, req *Request) { req.Append = nil }, 15, 30, "I15")
	f(func(m *Handmade, req *Request) { req.Conn = m.newConn(); req.Conn.life = 7 }, 15, 30, "I15")

	lost := func(_ *Handmade, req *Request) { req.Outcome = model.Unknown }
	f(lost, 99, 100, "") // it is not known to have left the queue
	landed := func(m *Handmade, req *Request) { req.Outcome = model.Unknown; m.Land(50, req.Append) }
	f(landed, 50, 100, "")
	f(landed, 51, 100, "I15")
	f(func(m *Handmade, req *Request) { landed(m, req); req.ReturnAt = 50 * actor.Second }, 51, 100, "")
}

func TestCheck_Malformed(t *testing.T) {
	m := newHandmade(t)
	req := m.Request(1, 2, "EGET")
	req.Bad = true
	WantBroken(t, m.Answer(req, ErrorReply("SYNTAX x")), "")
	WantBroken(t, m.Answer(req, resp3.Value{Kind: resp3.KindNull}), "D7 malformed")
	WantBroken(t, m.Answer(req, ErrorReply("READERR x")), "D7 malformed")
}

func TestCheck_Corruption(t *testing.T) {
	m := newHandmade(t)
	b := m.World.Machines[0]
	err := errors.New("buckets/00000/0000000001.seg: corrupt at offset 100")
	WantBroken(t, b.Checkers.recovery.checkCorruptionReport(0, err), "D6 no false damage")

	const name = "buckets/00000/0000000001.seg"
	if err := errors.Join(b.Disk.MkdirAll("buckets/00000"), vfs.WriteFile(b.Disk, name, make([]byte, 500))); err != nil {
		t.Fatal(err)
	}
	if !b.Disk.Inject(name, 200, []byte{1}, "a test") {
		t.Fatal("the file can't be damaged")
	}
	at := func(off int64) error {
		return fmt.Errorf("open: %w", &event.CorruptionError{File: name, Offset: off, Reason: "x"})
	}
	WantBroken(t, b.Checkers.recovery.checkCorruptionReport(0, at(200)), "")
	WantBroken(t, b.Checkers.recovery.checkCorruptionReport(0, at(208)), "D6 damage is named")
	WantBroken(t, b.Checkers.recovery.checkCorruptionReport(0, err), "D6 damage is named")
	WantBroken(t, b.Checkers.recovery.checkCorruptionReport(0, errors.New("something is wrong")), "D6 damage is named")
	if err := vfs.WriteFile(b.Disk, name, make([]byte, 500)); err != nil {
		t.Fatal(err)
	}
	WantBroken(t, b.Checkers.recovery.checkCorruptionReport(0, at(200)), "D6 damage is left alone")
}

// TestCheck_End: a session ends its connection only for a reason.
func TestCheck_End(t *testing.T) {
	hangup := func(property string, world func(m *Handmade)) {
		t.Helper()
		m := newHandmade(t)
		world(m)
		WantBroken(t, m.Conn.checker.checkEnd(true, false), property)
	}
	hangup("I15", func(*Handmade) {})
	hangup("I15", func(m *Handmade) { m.Conn.writeClosed = true }) // the session was not told
	hangup("", func(m *Handmade) { m.Conn.CloseTold = true })
	hangup("", func(m *Handmade) { m.Conn.Closing = true })
	hangup("", func(m *Handmade) { m.World.Machines[0].Stopping = true })

	abort := func(silent actor.Instant, property string) {
		t.Helper()
		m := newHandmade(t)
		m.World.Knobs.OutputTimeout = actor.Second
		m.Conn.checker.silentFor, m.Conn.Closing = silent, true
		WantBroken(t, m.Conn.checker.checkEnd(true, true), property)
	}
	abort(actor.Second, "")
	abort(actor.Second-1, "I15")
	abort(0, "I15") // it did not look at the clock

	m := newHandmade(t)
	WantBroken(t, m.Conn.checker.checkEnd(false, false), "")
}

// TestOff_ThrowsVerdictsAway: the world does not end on a property that is off.
func TestOff_ThrowsVerdictsAway(t *testing.T) {
	m := newHandmade(t)
	m.World.Disable([]string{"D3 reads"})
	m.World.Violate(model.Violated("D3 reads", "made up"))
	if m.World.Violation != nil {
		t.Errorf("the verdict was kept: %v", m.World.Violation)
	}
	m.World.Violate(model.Violated("D1 reads", "made up"))
	WantBroken(t, m.World.Violation, "D1 reads")
}
