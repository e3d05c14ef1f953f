package sim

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
	"sierradb/core/segment"
	"sierradb/sim/damage"
	"sierradb/sim/plan"
	"sierradb/vfs"
)

// Each checker must fail on a history that breaks its property: one that never
// failed proves nothing.

func TestModel_Immutable(t *testing.T) {
	m := newHandmade(t)
	good := m.entryOf(m.wants("a"))
	wantBroken(t, m.w.model.Apply(0, good), "")

	m.w.model.beginLife(0)
	wantBroken(t, m.w.model.Apply(0, good), "") // the same bytes come back

	m.w.model.beginLife(0)
	other := *good
	other.Term = 2
	wantBroken(t, m.w.model.Apply(0, &other), "D3 immutable")
	m.w.model.beginLife(0)
	other = *good
	other.Data = append([]byte(nil), good.Data...)
	other.Data[len(other.Data)-1] ^= 1
	wantBroken(t, m.w.model.Apply(0, &other), "D3 immutable")
}

func TestModel_Gapless(t *testing.T) {
	f := func(spoil func(m *handmade), property string) {
		t.Helper()
		m := newHandmade(t)
		m.land(1, m.wants("a"))
		spoil(m)
		wantBroken(t, m.w.model.Apply(0, m.entryOf(m.wants("a"))), property)
	}
	f(func(*handmade) {}, "")
	f(func(m *handmade) { m.index++ }, "D3 gapless")
	f(func(m *handmade) { m.index-- }, "D3 gapless")
	f(func(m *handmade) { m.next++ }, "D3 gapless")
	f(func(m *handmade) { m.next-- }, "D3 gapless")
	f(func(m *handmade) { m.vers["a"]++ }, "D3 gapless")
	f(func(m *handmade) { m.vers["a"] = 0 }, "D3 gapless")
}

func TestModel_FailedSync(t *testing.T) {
	m := newHandmade(t)
	m.land(1, m.wants("a"))
	m.w.BarrierDone(m.w.machines[0].process, actor.ID{Role: actor.Replica}, errors.New("sync failed"))
	wantBroken(t, m.w.model.Apply(0, m.entryOf(m.wants("a"))), "D9")
	m.w.model.beginLife(0) // a new life may
	m.w.BarrierDone(m.w.machines[0].process, actor.ID{Role: actor.Replica}, vfs.ErrNoSpace)
	wantBroken(t, m.w.model.Apply(0, m.entryOf(m.wants("a"))), "D9")
	m.w.machines[0].Before(vfs.Op{Kind: vfs.OpWrite, Name: "buckets/00000/0000000001.seg"}) // it was written again
	m.index, m.next, m.vers = 0, 0, map[string]event.Version{}
	m.w.model.appends[0].Landed = nil
	wantBroken(t, m.w.model.Apply(0,
		&event.Applied{Index: 1, Term: 1, Kind: uint8(segment.Transaction), Data: m.w.model.buckets[0].entries[0].data}), "")
}

func TestModel_Phantoms(t *testing.T) {
	f := func(spoil func(m *handmade, ap *Append), property string) {
		t.Helper()
		m := newHandmade(t)
		ap := m.wants("a", "b")
		fact := func() *event.Applied {
			copied := *ap
			copied.Events = append([]event.NewEvent(nil), ap.Events...)
			spoil(m, &copied)
			return m.entryOf(&copied)
		}()
		wantBroken(t, m.w.model.Apply(0, fact), property)
	}
	f(func(*handmade, *Append) {}, "")
	f(func(_ *handmade, ap *Append) { ap.Events[0].Name = "unheard" }, "phantom")
	f(func(_ *handmade, ap *Append) { ap.Events[0].Name = plan.EventName(7, 0) }, "phantom")
	f(func(_ *handmade, ap *Append) { ap.Events[1].Payload = []byte("q") }, "phantom")
	f(func(_ *handmade, ap *Append) { ap.Events[1].Metadata = []byte("q") }, "phantom")
	f(func(_ *handmade, ap *Append) { ap.Events[1].Stream = "c" }, "phantom")
	f(func(_ *handmade, ap *Append) { ap.Events[1].ID = uuid.New() }, "phantom")
	f(func(_ *handmade, ap *Append) { ap.Events = ap.Events[:1] }, "D2 whole")
	f(func(_ *handmade, ap *Append) { ap.Events = append(ap.Events, ap.Events[1]) }, "D2 whole")
	f(func(_ *handmade, ap *Append) { ap.Partition = 3 }, "routing")

	m := newHandmade(t)
	ap := m.land(1, m.wants("a"))
	wantBroken(t, m.w.model.Apply(0, m.entryOf(ap)), "D4 once")

	m = newHandmade(t)
	first := m.land(1, m.wants("a"))
	second := m.wants("a")
	second.Events[0].ID = first.Events[0].ID
	wantBroken(t, m.w.model.Apply(0, m.entryOf(second)), "D4 once")

	m = newHandmade(t)
	ap = m.wants("a")
	req := m.attempt(1, 2, ap)
	req.Outcome, req.Reply = NotDone, failure("BUSY later")
	wantBroken(t, m.w.model.Apply(0, m.entryOf(ap)), "D4 refused")
}

func TestModel_ExpectedVersion(t *testing.T) {
	f := func(property string, streams ...string) {
		t.Helper()
		m := newHandmade(t)
		m.land(1, m.wants("a"))
		wantBroken(t, m.w.model.Apply(0, m.entryOf(m.wants(streams...))), property)
	}
	f("", "a:0")
	f("", "b:empty")
	f("", "b:empty", "b:0")
	f("D4 expected", "a:1")
	f("D4 expected", "a:empty")
	f("D4 expected", "b:empty", "b:empty")
}

func TestCheck_Acknowledged(t *testing.T) {
	m := newHandmade(t)
	ap := m.wants("a")
	req := m.attempt(1, 5, ap)
	landed := *m.land(3, ap)
	wantBroken(t, m.answer(req, ack(ap)), "")

	ap.Landed = nil
	wantBroken(t, m.answer(req, ack(&landed)), "D1 acknowledged")
	ap.Landed = landed.Landed

	wrong := ack(ap)
	wrong.Elems[7] = number(9)
	wantBroken(t, m.answer(req, wrong), "replies")
	wrong = ack(ap)
	wrong.Elems = wrong.Elems[2:]
	wantBroken(t, m.answer(req, wrong), "replies")
	req.Proto = resp3.RESP2
	wantBroken(t, m.answer(req, ack(ap)), "replies") // a map where a flat array belongs
}

func TestCheck_OrderOnAConnection(t *testing.T) {
	m := newHandmade(t)
	first, second := m.wants("a"), m.wants("a")
	a, b := m.attempt(1, 9, first), m.attempt(2, 9, second)
	m.land(3, second)
	m.land(4, first)
	wantBroken(t, m.answer(b, ack(second)), "")
	m.cn.ackedIndex[0] = second.Index + 2 // as if a had been answered before b
	wantBroken(t, m.answer(a, ack(first)), "S15 order")
}

func TestCheck_WrongVersion(t *testing.T) {
	const told = "WRONGVER current stream version is 1 but expected 0 for partition key " +
		"ffffffff-ffff-ffff-ffff-ffffffffffff and stream id \"a\""
	m := newHandmade(t)
	m.land(1, m.wants("a"))
	m.land(3, m.wants("a"))
	m.land(8, m.wants("a"))
	f := func(call, ret uint64, reply, property string) {
		t.Helper()
		wantBroken(t, m.answer(m.attempt(call, ret, m.wants("a:0")), failure(reply)), property)
	}
	f(3, 5, told, "")
	f(2, 4, told, "") // the second event landed in between
	f(1, 2, told, "D4 expected")
	f(8, 9, told, "D4 expected")
	f(1, 2, "WRONGVER current stream version is empty but expected 0 for partition key x", "D4 expected")
	f(3, 5, strings.Replace(told, `"a"`, `"b"`, 1), "D4 expected") // another stream

	g := func(reply string, property string, streams ...string) {
		t.Helper()
		wantBroken(t, m.answer(m.attempt(3, 5, m.wants(streams...)), failure(reply)), property)
	}
	g(told, "", "c", "a:0")
	g(told, "D4 expected", "a:empty", "a:0") // the first fails for ever
	g(told, "D4 expected", "c:0", "a:0")     // and so does this one: nobody was about to append to c
	m.attempt(4, 0, m.wants("c"))
	g(told, "", "c:0", "a:0") // now somebody is
	g(told, "D4 expected", "c:1", "a:0")
	g(strings.Replace(told, "version is 1", "version is 2", 1), "", "a", "a:0") // its own event counts

	landed := m.land(10, m.wants("b"))
	m.attempt(9, 10, landed)
	wantBroken(t, m.answer(m.attempt(12, 13, landed), failure(told)), "D4 once")
}

func TestCheck_Conflict(t *testing.T) {
	m := newHandmade(t)
	first := m.land(1, m.wants("a"))
	second := m.wants("a")
	req := m.attempt(2, 3, second)
	taken := failure(conflictText(first.Events[0].ID.String()))
	wantBroken(t, m.answer(req, taken), "D4 once")
	second.Events[0].ID = first.Events[0].ID
	wantBroken(t, m.answer(req, taken), "")
	wantBroken(t, m.answer(req, failure(conflictText(uuid.Nil.String()))), "D4 once")
}

func TestCheck_Scans(t *testing.T) {
	m := newHandmade(t)
	one := m.land(1, m.wants("a")).Landed[0]
	two := m.land(4, m.wants("a", "b")).Landed
	f := func(call, ret uint64, stream string, reply resp3.Value, property string) {
		t.Helper()
		wantBroken(t, m.answer(m.scan(call, ret, stream), reply), property)
	}
	f(1, 2, "", page(false, one), "")
	f(4, 5, "", page(false, one, two[0], two[1]), "")
	f(2, 5, "", page(false, one), "")
	f(2, 5, "", page(false, one, two[0], two[1]), "")
	f(2, 5, "b", page(false), "")
	f(2, 5, "b", page(false, two[1]), "")

	f(4, 5, "", page(false, one), "D3")                 // stale
	f(1, 2, "", page(false, one, two[0], two[1]), "D3") // from the future
	f(2, 5, "", page(false, one, two[0]), "D3")         // half a transaction
	f(4, 5, "", page(false, one, two[1], two[0]), "D3") // out of order
	f(4, 5, "", page(false, two[0], two[1]), "D3")      // the first is missing
	f(4, 5, "", page(true, one, two[0], two[1]), "D3")  // promises more
	f(4, 5, "b", page(false), "D3")
	f(4, 5, "", page(true), "D3") // a page of nothing
	f(4, 5, "", simple("OK"), "replies")

	wrong := page(false, one, two[0], two[1])
	wrong.Elems[3].Elems[1].Elems[21] = bulk("other payload")
	f(4, 5, "", wrong, "D3")

	req := m.scan(4, 5, "")
	req.Selection.Limit = 1
	wantBroken(t, m.answer(req, page(true, one)), "")
	wantBroken(t, m.answer(req, page(true, one, two[0])), "D3")
	req.Selection.From = 1
	req.Selection.To = 1
	wantBroken(t, m.answer(req, page(false, two[0])), "")
	wantBroken(t, m.answer(req, page(true, two[0])), "D3")
}

func TestCheck_ReadsOnAConnection(t *testing.T) {
	m := newHandmade(t)
	mine := m.wants("a")
	a := m.attempt(1, 6, mine)
	m.land(4, mine)
	wantBroken(t, m.answer(a, ack(mine)), "")
	read := m.scan(2, 7, "") // sent right after the append
	wantBroken(t, m.answer(read, page(false)), "D3")
	wantBroken(t, m.answer(read, page(false, mine.Landed[0])), "")

	m = newHandmade(t)
	read = m.scan(1, 7, "")
	later := m.wants("a")
	m.cn.waiting = []*Request{m.attempt(2, 0, later)}
	m.land(4, later)
	wantBroken(t, m.answer(read, page(false, later.Landed[0])), "D3")
	wantBroken(t, m.answer(read, page(false)), "")
}

func TestCheck_LastAndGet(t *testing.T) {
	m := newHandmade(t)
	ap := m.land(2, m.wants("a"))
	last := func(call, ret uint64, reply resp3.Value, property string) {
		t.Helper()
		req := m.request(call, ret, "EPSEQ")
		req.Selection = event.Selection{Kind: event.LastSequence}
		wantBroken(t, m.answer(req, reply), property)
	}
	null := resp3.Value{Kind: resp3.KindNull}
	last(1, 1, null, "")
	last(1, 3, null, "")
	last(1, 3, number(0), "")
	last(2, 3, number(0), "")
	last(2, 3, null, "D3")
	last(1, 1, number(0), "D3")
	last(2, 3, number(1), "D3")

	get := func(call, ret uint64, id uuid.UUID, reply resp3.Value, property string) {
		t.Helper()
		req := m.request(call, ret, "EGET")
		req.Selection = event.Selection{Kind: event.GetEvent, ID: id}
		wantBroken(t, m.answer(req, reply), property)
	}
	known := ap.Events[0].ID
	get(1, 1, known, null, "")
	get(2, 3, known, eventMap(ap.Landed[0]), "")
	get(2, 3, known, null, "D1")
	get(1, 1, known, eventMap(ap.Landed[0]), "D6")
	get(2, 3, uuid.New(), eventMap(ap.Landed[0]), "D6")
	wrong := eventMap(ap.Landed[0])
	wrong.Elems[11] = number(4)
	get(2, 3, known, wrong, "D3")
}

// Of several events with one id the named partition's comes first, then the
// lowest partition's.
func TestCheck_First(t *testing.T) {
	m := newHandmade(t)
	m.w.model = newModel(1, 1, 8)
	id := uuid.New()
	named := route.PartitionOf(id, 8)
	low, high := event.PartitionID(0), event.PartitionID(7)
	if named == low {
		low = 1
	}
	if named == high {
		high = 6
	}
	record := func(p event.PartitionID, step uint64) *Record {
		return &Record{Event: event.Event{ID: id, Partition: p}, Step: step, Append: &Append{}}
	}
	f := func(shown, other *Record, property string, arrange func(req *Request)) {
		t.Helper()
		req := m.request(5, 9, "EGET")
		req.Selection = event.Selection{Kind: event.GetEvent, ID: id}
		arrange(req)
		m.w.model.byID[id] = []*Record{other, shown}
		wantBroken(t, m.answer(req, eventMap(shown)), property)
		m.w.machines[0].isDamaged[0] = false
	}
	same := func(*Request) {}
	f(record(low, 2), record(high, 2), "", same)
	f(record(high, 2), record(low, 2), "S14", same)
	f(record(named, 2), record(low, 2), "", same)
	f(record(named, 2), record(high, 2), "", same)
	f(record(low, 2), record(named, 2), "S14", same)
	f(record(high, 2), record(named, 2), "S14", same)
	f(record(high, 2), record(low, 6), "", same) // it came while the node looked
	f(record(high, 2), record(low, 6), "S14", func(req *Request) { req.Conn.ackedStep[0] = 6 })
	m.cn.ackedStep[0] = 0
	damage := func(*Request) { m.w.machines[0].isDamaged[0] = true }
	f(record(high, 2), record(low, 2), "", damage)
	f(record(high, 2), record(low, 2), "S14", func(req *Request) { req.NoExcuse = true; damage(req) })
}

func TestCheck_Errors(t *testing.T) {
	f := func(arrange func(w *World), reply, property string) {
		t.Helper()
		m := newHandmade(t)
		arrange(m.w)
		wantBroken(t, m.answer(m.attempt(1, 2, m.wants("a")), failure(reply)), property)
	}
	calm := func(*World) {}
	for _, reply := range []string{"TIMEOUT x", "BUSY x", "DISKFULL x", "READONLY x", "READERR x", "UNAVAILABLE x",
		"NOTLEADER x", "DBOPFAILED x",
		"INVALIDARG x", "SYNTAX x", "ERR x", "TOOLARGE x", "WHATEVER x"} {
		f(calm, reply, "I15")
	}
	f(func(w *World) { w.machines[0].isHalted[0] = true }, "READONLY x", "")
	f(func(w *World) { w.machines[0].isHalted[0] = true }, "TIMEOUT x", "")
	f(func(w *World) { w.machines[0].stalledUntil, w.knobs.AppendTimeout = actor.Second, 0 }, "TIMEOUT x", "")
	// The error comes before its time.
	f(func(w *World) { w.machines[0].stalledUntil, w.knobs.AppendTimeout = actor.Second, 1 }, "TIMEOUT x", "I15")
	// No other append waits.
	f(func(w *World) { w.knobs.QueueBytes = 100 }, "BUSY x", "I15")
	f(func(w *World) { w.machines[0].spaceShort = true }, "DISKFULL x", "")
	f(func(w *World) { w.machines[0].isDamaged[0] = true }, "READERR x", "")

	m := newHandmade(t)
	large := m.wants("a")
	large.Events[0].Payload = make([]byte, 5000)
	wantBroken(t, m.answer(m.attempt(1, 2, large), failure("TOOLARGE x")), "")

	req := m.scan(1, 2, "") // in the last phase nothing excuses an error
	m.w.machines[0].isHalted[0] = true
	wantBroken(t, m.answer(req, failure("UNAVAILABLE x")), "I15") // reads go on
	m.w.machines[0].isDamaged[0] = true
	wantBroken(t, m.answer(req, failure("UNAVAILABLE x")), "")
	req.NoExcuse = true
	wantBroken(t, m.answer(req, failure("UNAVAILABLE x")), "I15")
}

// TestCheck_Busy refuses an append with BUSY beside another one, which was
// called at step 10 and answered at 20.
func TestCheck_Busy(t *testing.T) {
	f := func(other func(m *handmade, req *Request), call, ret uint64, property string) {
		t.Helper()
		m := newHandmade(t)
		m.w.knobs.QueueBytes = 100
		first := m.attempt(10, 20, m.wants("a"))
		first.Outcome = Done
		other(m, first)
		req := m.attempt(call, ret, m.wants("a"))
		req.CallAt = actor.Instant(call) * actor.Second
		m.w.history = []*Request{first, req}
		wantBroken(t, m.answer(req, failure("BUSY x")), property)
	}
	answered := func(*handmade, *Request) {}
	f(answered, 15, 30, "")
	f(answered, 20, 30, "")
	f(answered, 21, 30, "I15")
	f(func(m *handmade, _ *Request) { m.w.machines[0].stalledUntil = 22 * actor.Second }, 21, 30, "")
	f(func(m *handmade, _ *Request) { m.w.knobs.QueueBytes = 1 << 20 }, 15, 30, "I15")
	f(func(_ *handmade, req *Request) { req.Outcome, req.Return = Pending, 0 }, 21, 30, "")
	f(func(_ *handmade, req *Request) { req.Outcome = NotDone }, 21, 30, "I15")
	f(func(_ *handmade, req *Request) { req.Append = nil }, 15, 30, "I15")
	f(func(m *handmade, req *Request) { req.Conn = m.conn(); req.Conn.life = 7 }, 15, 30, "I15")

	lost := func(_ *handmade, req *Request) { req.Outcome = Unknown }
	f(lost, 99, 100, "") // it is not known to have left the queue
	landed := func(m *handmade, req *Request) { req.Outcome = Unknown; m.land(50, req.Append) }
	f(landed, 50, 100, "")
	f(landed, 51, 100, "I15")
	f(func(m *handmade, req *Request) { landed(m, req); req.ReturnAt = 50 * actor.Second }, 51, 100, "")
}

func TestCheck_Malformed(t *testing.T) {
	m := newHandmade(t)
	req := m.request(1, 2, "EGET")
	req.Bad = true
	wantBroken(t, m.answer(req, failure("SYNTAX x")), "")
	wantBroken(t, m.answer(req, resp3.Value{Kind: resp3.KindNull}), "D7 malformed")
	wantBroken(t, m.answer(req, failure("READERR x")), "D7 malformed")
}

func TestCheck_Streams(t *testing.T) {
	f := func(bytes, property string, waiting int) {
		t.Helper()
		m := newHandmade(t)
		for range waiting {
			req := m.request(0, 0, "PING")
			m.cn.waiting, m.cn.unanswered = append(m.cn.waiting, req), append(m.cn.unanswered, req)
		}
		m.cn.cutFrames([]byte(bytes), 0)
		m.cn.receive([]byte(bytes))
		wantBroken(t, m.w.violation, property)
	}
	f("+PONG\r\n", "", 1)
	f("+PO", "", 1)
	f("+PONG\r\n+PONG\r\n", "replies", 1) // one too many
	f("PONG\r\n", "replies", 1)           // no reply
	f("+OK\r\n", "replies", 1)            // somebody else's

	m := newHandmade(t)
	m.w.machines[0].conns[m.cn.id] = m.cn
	m.w.Output(m.w.machines[0].process, m.cn.id, &actor.Effects{Consumed: 5})
	wantBroken(t, m.w.violation, "S21")
}

func TestCheck_Damage(t *testing.T) {
	m := newHandmade(t)
	b := m.w.machines[0]
	err := errors.New("buckets/00000/0000000001.seg: damaged at offset 100")
	wantBroken(t, b.checkDamageReport(0, err), "D6 no false damage")

	const name = "buckets/00000/0000000001.seg"
	if err := errors.Join(b.disk.MkdirAll("buckets/00000"), vfs.WriteFile(b.disk, name, make([]byte, 500))); err != nil {
		t.Fatal(err)
	}
	if !b.disk.Damage(name, 200, []byte{1}, "a test") {
		t.Fatal("the file can't be damaged")
	}
	at := func(off int64) error {
		return fmt.Errorf("open: %w", &event.DamageError{File: name, Offset: off, Reason: "x"})
	}
	wantBroken(t, b.checkDamageReport(0, at(200)), "")
	wantBroken(t, b.checkDamageReport(0, at(208)), "D6 damage is named")
	wantBroken(t, b.checkDamageReport(0, err), "D6 damage is named")
	wantBroken(t, b.checkDamageReport(0, errors.New("something is wrong")), "D6 damage is named")
	if err := vfs.WriteFile(b.disk, name, make([]byte, 500)); err != nil {
		t.Fatal(err)
	}
	wantBroken(t, b.checkDamageReport(0, at(200)), "D6 damage is left alone")
}

// TestModel_LosableEntries: damage may cost entries above the highest commit index
// that the disk names, and no other.
func TestModel_LosableEntries(t *testing.T) {
	f := func(exempt uint64, strict bool, property string) *handmade {
		t.Helper()
		m := newHandmade(t)
		m.land(1, m.wants("a"))
		m.land(2, m.wants("a"))
		b := m.w.model.buckets[0]
		n := b.nodes[0]
		*n.loss = damage.Loss{Possible: true, MustKeep: exempt}
		m.w.strict = strict
		m.w.model.beginLife(0)
		wantBroken(t, m.w.model.Apply(0,
			&event.Applied{Index: 1, Term: 1, Kind: uint8(segment.Transaction), Data: b.entries[0].data}), "")
		wantBroken(t, m.w.model.Apply(0, &event.Applied{Index: 2, Term: 2, Kind: uint8(segment.Empty)}), property)
		return m
	}
	f(2, false, "D3 immutable")
	f(1, true, "D3 immutable") // the plan damages nothing, whatever else says so
	m := f(1, false, "")
	lost := m.w.model.appends[1]
	if !lost.LostToDamage || lost.Landed != nil || len(m.w.model.partitions[0].records) != 1 {
		t.Errorf("the lost entry is still there: %+v", lost)
	}
}
