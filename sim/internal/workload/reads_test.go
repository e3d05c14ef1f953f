package workload

import (
	"testing"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/internal/world"
)

func TestCheck_Scans(t *testing.T) {
	m := newHandmade(t)
	one := m.Land(1, m.Wants("a")).Landed[0]
	two := m.Land(4, m.Wants("a", "b")).Landed
	f := func(call, ret uint64, stream string, reply resp3.Value, property string) {
		t.Helper()
		m.Reconnect()
		world.WantBroken(t, m.Answer(m.Scan(call, ret, stream), reply), property)
	}
	f(1, 2, "", world.PageReply(false, one), "")
	f(4, 5, "", world.PageReply(false, one, two[0], two[1]), "")
	f(2, 5, "", world.PageReply(false, one), "")
	f(2, 5, "", world.PageReply(false, one, two[0], two[1]), "")
	f(2, 5, "b", world.PageReply(false), "")
	f(2, 5, "b", world.PageReply(false, two[1]), "")
	world.WantBroken(t, m.Answer(m.Scan(2, 5, "b"), world.PageReply(false)), "D4") // behind that reply in its pipeline

	f(4, 5, "", world.PageReply(false, one), "D3")                 // stale
	f(1, 2, "", world.PageReply(false, one, two[0], two[1]), "D3") // from the future
	f(2, 5, "", world.PageReply(false, one, two[0]), "D3")         // half a transaction
	f(4, 5, "", world.PageReply(false, one, two[1], two[0]), "D3") // out of order
	f(4, 5, "", world.PageReply(false, two[0], two[1]), "D3")      // the first is missing
	f(4, 5, "", world.PageReply(true, one, two[0], two[1]), "D3")  // promises more
	f(4, 5, "b", world.PageReply(false), "D3")
	f(4, 5, "", world.PageReply(true), "D3") // a page of nothing
	f(4, 5, "", world.SimpleValue("OK"), "replies")

	wrong := world.PageReply(false, one, two[0], two[1])
	wrong.Elems[3].Elems[1].Elems[21] = world.BulkValue("other payload")
	f(4, 5, "", wrong, "D3")

	req := m.Scan(4, 5, "")
	req.Selection.Limit = 1
	world.WantBroken(t, m.Answer(req, world.PageReply(true, one)), "")
	world.WantBroken(t, m.Answer(req, world.PageReply(true, one, two[0])), "D3")
	req.Selection.From = 1
	req.Selection.To = 1
	world.WantBroken(t, m.Answer(req, world.PageReply(false, two[0])), "")
	world.WantBroken(t, m.Answer(req, world.PageReply(true, two[0])), "D3")
}

func TestCheck_LastAndGet(t *testing.T) {
	m := newHandmade(t)
	ap := m.Land(2, m.Wants("a"))
	last := func(call, ret uint64, reply resp3.Value, property string) {
		t.Helper()
		req := m.Request(call, ret, "EPSEQ")
		req.Selection = event.Selection{Kind: event.LastSequence}
		world.WantBroken(t, m.Answer(req, reply), property)
	}
	null := resp3.Value{Kind: resp3.KindNull}
	last(1, 1, null, "")
	last(1, 3, null, "")
	last(1, 3, world.NumberValue(0), "")
	last(2, 3, world.NumberValue(0), "")
	last(2, 3, null, "D3")
	last(1, 1, world.NumberValue(0), "D3")
	last(2, 3, world.NumberValue(1), "D3")

	get := func(call, ret uint64, id uuid.UUID, reply resp3.Value, property string) {
		t.Helper()
		req := m.Request(call, ret, "EGET")
		req.Selection = event.Selection{Kind: event.GetEvent, ID: id}
		world.WantBroken(t, m.Answer(req, reply), property)
	}
	known := ap.Events[0].ID
	get(1, 1, known, null, "")
	get(2, 3, known, world.EventReply(ap.Landed[0]), "")
	get(2, 3, known, null, "D1")
	get(1, 1, known, world.EventReply(ap.Landed[0]), "D6")
	get(2, 3, uuid.New(), world.EventReply(ap.Landed[0]), "D6")
	wrong := world.EventReply(ap.Landed[0])
	wrong.Elems[11] = world.NumberValue(4)
	get(2, 3, known, wrong, "D3")
}

func TestCheck_Streams(t *testing.T) {
	f := func(bytes, property string, waiting int) {
		t.Helper()
		m := newHandmade(t)
		for range waiting {
			req := m.Request(0, 0, "PING")
			m.Conn.Waiting, m.Conn.Unanswered = append(m.Conn.Waiting, req), append(m.Conn.Unanswered, req)
		}
		m.Conn.CutFrames([]byte(bytes), 0)
		m.Conn.Receive([]byte(bytes))
		world.WantBroken(t, m.World.Violation, property)
	}
	f("+PONG\r\n", "", 1)
	f("+PO", "", 1)
	f("+PONG\r\n+PONG\r\n", "replies", 1) // one too many
	f("PONG\r\n", "replies", 1)           // no reply
	f("+OK\r\n", "replies", 1)            // somebody else's

	m := newHandmade(t)
	m.World.Machines[0].Conns[m.Conn.ID] = m.Conn
	m.World.Output(m.World.Machines[0].Process, m.Conn.ID, &actor.Effects{Consumed: 5})
	world.WantBroken(t, m.World.Violation, "S21")
}

// TestCheck_Polls: a read that waits is answered when there is something, or when
// its time has passed.
func TestCheck_Polls(t *testing.T) {
	f := func(
		property string, block, waited actor.Instant, reply func(m *world.Handmade, req *world.Request) resp3.Value,
	) {
		t.Helper()
		m := newHandmade(t)
		m.World.Plan.Mode = "all"
		req := m.Scan(2, 5, "a")
		req.Workload = m.World.WorkloadOf("EREAD")
		req.Blocks, req.BlockFor, req.CallAt, req.LeftAt = true, block, 100, 100+waited
		req.Reply = reply(m, req)
		world.WantBroken(t, checkPoll(m.World, req), property)
	}
	nothing := func(*world.Handmade, *world.Request) resp3.Value { return world.PageReply(false) }
	something := func(m *world.Handmade, _ *world.Request) resp3.Value {
		return world.PageReply(false, m.Land(3, m.Wants("a")).Landed...)
	}
	hides := func(m *world.Handmade, _ *world.Request) resp3.Value {
		m.Land(1, m.Wants("a"))
		return world.PageReply(false)
	}
	f("", 50, 50, nothing)
	f("D5 long polls", 50, 49, nothing)
	f("D5 long polls", 0, 1000, nothing)
	f("", 50, 49, something)
	f("D3 reads", 50, 50, hides)
	f("", 50, 0, func(m *world.Handmade, _ *world.Request) resp3.Value {
		m.World.Machines[0].Stopping = true
		return world.PageReply(false)
	})
	f("", 50, 0, func(_ *world.Handmade, req *world.Request) resp3.Value {
		req.Selection.Limit = 0
		return world.PageReply(false)
	})
	f("", 50, 0, func(_ *world.Handmade, req *world.Request) resp3.Value {
		req.Blocks = false
		return world.PageReply(false)
	})
}
