package workload

import (
	"slices"
	"testing"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

// answerTo gives a dialogue a reply, without any other check.
func answerTo(m *world.Handmade, d world.Dialogue, req *world.Request, reply resp3.Value) *model.Violation {
	req.Reply, req.Outcome = reply, model.Done
	if req.Code() != "" {
		req.Outcome = model.NotDone
	}
	return d.Answered(m.World, req)
}

func TestRace(t *testing.T) {
	read := func(m *world.Handmade) *world.Request {
		req := m.Request(1, 2, "ESVER")
		req.Selection = event.Selection{Kind: event.LastVersion, Stream: event.StreamKey{Key: uuid.Max, ID: "a"}}
		return req
	}
	refusal := func(current, expected string) resp3.Value {
		return world.ErrorReply("WRONGVER current stream version is " + current + " but expected " + expected +
			" for partition key")
	}
	f := func(second resp3.Value, append bool, third resp3.Value, property string) {
		t.Helper()
		m := newHandmade(t)
		r := &race{name: event.StreamKey{Key: uuid.Max, ID: "a"}, requestsLeft: 9}
		world.WantBroken(t, answerTo(m, r, read(m), world.NumberValue(4)), "")
		req := read(m)
		if append {
			req = m.Attempt(3, 4, m.Wants("a:4"))
		}
		v := answerTo(m, r, req, second)
		if v == nil {
			v = answerTo(m, r, read(m), third)
		}
		world.WantBroken(t, v, property)
	}
	won := func(version uint64) resp3.Value { return world.MapReply("stream_version", world.NumberValue(version)) }
	f(won(5), true, world.NumberValue(5), "")
	f(won(5), true, world.NumberValue(7), "")
	f(won(6), true, world.NumberValue(6), "replies") // it expected version 4
	f(won(5), true, world.NumberValue(4), "D3 reads")
	f(refusal("6", "4"), true, world.NumberValue(6), "")
	f(refusal("6", "4"), true, world.NumberValue(5), "D3 reads") // the refusal told of version 6
	f(refusal("4", "4"), true, world.NumberValue(4), "D4 expected version")
	f(refusal("3", "4"), true, world.NumberValue(4), "D4 expected version")
	f(refusal("empty", "4"), true, world.NumberValue(4), "D4 expected version")
	f(world.ErrorReply("BUSY x"), true, world.NumberValue(4), "")
	f(world.NumberValue(3), false, world.NumberValue(3), "D3 reads")

	m := newHandmade(t)
	r := &race{name: event.StreamKey{Key: uuid.Max, ID: "a"}, requestsLeft: 9}
	world.WantBroken(t, answerTo(m, r, read(m), world.NumberValue(4)), "")
	m.Land(1, m.Wants("a"))
	m.World.Model.LoseFrom(0, 0) // corruption cost events: nothing is known any more
	world.WantBroken(t, answerTo(m, r, read(m), world.NumberValue(1)), "")
	if r.Next(&m.World.Clients[0].Gen) != nil {
		t.Error("the race goes on though what the client knows was lost")
	}
}

func TestTransactionRead(t *testing.T) {
	f := func(property string, found ...bool) {
		t.Helper()
		m := newHandmade(t)
		ap := m.Land(1, m.Wants("a", "b", "c"))
		p := &transactionRead{append: ap}
		for i, there := range found {
			reply := resp3.Value{Kind: resp3.KindNull}
			if there {
				reply = world.EventReply(ap.Landed[i])
			}
			if v := answerTo(m, p, m.Request(2, 3, "EGET"), reply); v != nil || i == len(found)-1 {
				world.WantBroken(t, v, property)
				return
			}
		}
	}
	f("", true, true, true)
	f("", false, false, true)
	f("", false, false, false)
	f("D2 whole", true, false)
	f("D2 whole", false, true, false)
}

func TestPagedRead(t *testing.T) {
	m := newHandmade(t)
	var all []*model.Record
	for _, ap := range []*model.Append{m.Wants("a"), m.Wants("a", "b", "a"), m.Wants("a")} {
		all = append(all, m.Land(1, ap).Landed...)
	}
	wrong := *all[1]
	wrong.Sequence = 1
	wrong.ID = all[0].ID
	backwards := false
	f := func(property string, own event.Version, pages ...resp3.Value) {
		t.Helper()
		w := &pagedRead{
			selection: event.Selection{Kind: event.ScanPartition, To: event.NoVersion, Limit: 10, Reverse: backwards},
			seen:      map[string]uint64{}, ownVersion: own,
		}
		for i, p := range pages {
			if v := answerTo(m, w, m.Scan(2, 3, ""), p); v != nil || i == len(pages)-1 {
				world.WantBroken(t, v, property)
				return
			}
		}
	}
	f("", 0, world.PageReply(false, all...))
	f("", 5, world.PageReply(true, all[:2]...), world.PageReply(true, all[2:3]...), world.PageReply(false, all[3:]...))
	f("", 0, world.PageReply(true, all[:2]...), world.ErrorReply("UNAVAILABLE x"), world.PageReply(false, all[2:]...))
	f("S16 pages", 0, world.PageReply(true, all[:2]...), world.PageReply(false, all[1:]...))
	f("S16 pages", 0, world.PageReply(true, all[:2]...), world.PageReply(false, all[3:]...))
	f("S16 pages", 0, world.PageReply(false, all[1:]...))
	f("S16 pages", 0, world.PageReply(true, all[0]), world.PageReply(false, &wrong))
	f("S16 pages", 0, world.PageReply(true, all[:2]...), world.PageReply(true))
	f("D2 whole", 0, world.PageReply(true, all[:2]...), world.PageReply(false, all[2]))
	f("D1 reads", 6, world.PageReply(false, all...))

	backwards = true
	slices.Reverse(all)
	f("", 5, world.PageReply(false, all...))
	f("", 5, world.PageReply(true, all[:2]...), world.PageReply(true, all[2:3]...), world.PageReply(false, all[3:]...))
	f("S16 pages", 0, world.PageReply(true, all[:2]...), world.PageReply(false, all[1:]...))
	f("S16 pages", 0, world.PageReply(true, all[:2]...), world.PageReply(false, all[3:]...))
	f("S16 pages", 0, world.PageReply(true, all[:2]...), world.PageReply(false, all[2:4]...))
	f("D1 reads", 6, world.PageReply(false, all...))
	f("D1 reads", 5, world.PageReply(false, all[1:]...))
}
