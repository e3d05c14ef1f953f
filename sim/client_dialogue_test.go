package sim

import (
	"slices"
	"testing"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
	"sierradb/core/event"
)

// answerTo gives a dialogue a reply, without any other check.
func (m *handmade) answerTo(d dialogue, req *Request, reply resp3.Value) *Violation {
	req.Reply, req.Outcome = reply, Done
	if req.code() != "" {
		req.Outcome = NotDone
	}
	return d.answered(m.w, req)
}

func TestRace(t *testing.T) {
	read := func(m *handmade) *Request {
		req := m.request(1, 2, "ESVER")
		req.Selection = event.Selection{Kind: event.LastVersion, Stream: event.StreamKey{Key: uuid.Max, ID: "a"}}
		return req
	}
	refusal := func(current, expected string) resp3.Value {
		return failure("WRONGVER current stream version is " + current + " but expected " + expected + " for partition key")
	}
	f := func(second resp3.Value, append bool, third resp3.Value, property string) {
		t.Helper()
		m := newHandmade(t)
		r := &race{name: event.StreamKey{Key: uuid.Max, ID: "a"}, requestsLeft: 9}
		wantBroken(t, m.answerTo(r, read(m), number(4)), "")
		req := read(m)
		if append {
			req = m.attempt(3, 4, m.wants("a:4"))
		}
		v := m.answerTo(r, req, second)
		if v == nil {
			v = m.answerTo(r, read(m), third)
		}
		wantBroken(t, v, property)
	}
	won := func(version uint64) resp3.Value { return mapOf("stream_version", number(version)) }
	f(won(5), true, number(5), "")
	f(won(5), true, number(7), "")
	f(won(6), true, number(6), "replies") // it expected version 4
	f(won(5), true, number(4), "D3 reads")
	f(refusal("6", "4"), true, number(6), "")
	f(refusal("6", "4"), true, number(5), "D3 reads") // the refusal told of version 6
	f(refusal("4", "4"), true, number(4), "D4 expected version")
	f(refusal("3", "4"), true, number(4), "D4 expected version")
	f(refusal("empty", "4"), true, number(4), "D4 expected version")
	f(failure("BUSY x"), true, number(4), "")
	f(number(3), false, number(3), "D3 reads")

	m := newHandmade(t)
	r := &race{name: event.StreamKey{Key: uuid.Max, ID: "a"}, requestsLeft: 9}
	wantBroken(t, m.answerTo(r, read(m), number(4)), "")
	m.w.model.partitions[0].lostEvents = true // damage cost events: nothing is known any more
	wantBroken(t, m.answerTo(r, read(m), number(1)), "")
	if r.next(&m.w.clients[0].gen) != nil {
		t.Error("the race goes on though what the client knows was lost")
	}
}

func TestTransactionRead(t *testing.T) {
	f := func(property string, found ...bool) {
		t.Helper()
		m := newHandmade(t)
		ap := m.land(1, m.wants("a", "b", "c"))
		p := &transactionRead{append: ap}
		for i, there := range found {
			reply := resp3.Value{Kind: resp3.KindNull}
			if there {
				reply = eventMap(ap.Landed[i])
			}
			if v := m.answerTo(p, m.request(2, 3, "EGET"), reply); v != nil || i == len(found)-1 {
				wantBroken(t, v, property)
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
	var all []*Record
	for _, ap := range []*Append{m.wants("a"), m.wants("a", "b", "a"), m.wants("a")} {
		all = append(all, m.land(1, ap).Landed...)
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
			if v := m.answerTo(w, m.scan(2, 3, ""), p); v != nil || i == len(pages)-1 {
				wantBroken(t, v, property)
				return
			}
		}
	}
	f("", 0, page(false, all...))
	f("", 5, page(true, all[:2]...), page(true, all[2:3]...), page(false, all[3:]...))
	f("", 0, page(true, all[:2]...), failure("UNAVAILABLE x"), page(false, all[2:]...))
	f("S16 pages", 0, page(true, all[:2]...), page(false, all[1:]...))
	f("S16 pages", 0, page(true, all[:2]...), page(false, all[3:]...))
	f("S16 pages", 0, page(false, all[1:]...))
	f("S16 pages", 0, page(true, all[0]), page(false, &wrong))
	f("S16 pages", 0, page(true, all[:2]...), page(true))
	f("D2 whole", 0, page(true, all[:2]...), page(false, all[2]))
	f("D1 reads", 6, page(false, all...))

	backwards = true
	slices.Reverse(all)
	f("", 5, page(false, all...))
	f("", 5, page(true, all[:2]...), page(true, all[2:3]...), page(false, all[3:]...))
	f("S16 pages", 0, page(true, all[:2]...), page(false, all[1:]...))
	f("S16 pages", 0, page(true, all[:2]...), page(false, all[3:]...))
	f("S16 pages", 0, page(true, all[:2]...), page(false, all[2:4]...))
	f("D1 reads", 6, page(false, all...))
	f("D1 reads", 5, page(false, all[1:]...))
}

func TestHalfClose(t *testing.T) {
	m := newHandmade(t)
	wantBroken(t, m.cn.checkHangup(), "")
	m.cn.waiting = []*Request{m.request(1, 2, "PING")}
	wantBroken(t, m.cn.checkHangup(), "replies")
	m.w.machines[0].stopping = true // an orderly stop
	wantBroken(t, m.cn.checkHangup(), "")
}

// TestDeclared: an error of a command that its Spec doesn't name is wrong
// whatever it says.
func TestDeclared(t *testing.T) {
	f := func(command, reply, property string) {
		t.Helper()
		m := newHandmade(t)
		req := m.request(1, 2, "PING")
		req.Args, req.Reply = argv(command), failure(reply)
		wantBroken(t, m.w.checkDeclared(req, req.code()), property)
	}
	f("EAPPEND", "WRONGVER x", "")
	f("eget", "READERR x", "")
	f("EGET", "TIMEOUT x", "replies")
	f("ESVER", "DBOPFAILED x", "")
	f("ESVER", "TIMEOUT x", "replies")
	f("PING", "WRONGVER x", "replies")
	f("EGET", "ERR EGET was not run: it came after MULTI", "")
	f("NOSUCH", "ERR unknown command", "")
}
