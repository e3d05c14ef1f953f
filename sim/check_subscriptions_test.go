package sim

import (
	"fmt"
	"testing"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
)

const subID = "550e8400-e29b-41d4-a716-446655440000"

// subscriber is a hand-made connection with a subscription.
type subscriber struct {
	*handmade
	sub *subscription
}

// newSubscriber lets events land first: one for each stream.
func newSubscriber(t *testing.T, request [][]byte, before ...string) *subscriber {
	t.Helper()
	m := newHandmade(t)
	for _, stream := range before {
		m.land(0, m.wants(stream))
	}
	s := &subscriber{handmade: m}
	s.sub = s.subscribe(request)
	return s
}

// subscribe makes a request for a subscription.
func (s *subscriber) subscribe(request [][]byte) *subscription {
	req := s.w.clients[0].gen.subscribe(request)
	s.sends(req)
	return req.Sub
}

// sends makes a request.
func (s *subscriber) sends(req *Request) *Request {
	req.Conn, req.Call = s.cn, s.w.sched.Steps()
	s.w.clients[0].conn = s.cn
	s.cn.waiting, s.cn.unanswered = append(s.cn.waiting, req), append(s.cn.unanswered, req)
	s.cn.noteSubscription(req)
	s.cn.wrote += 10
	req.endsAt = s.cn.wrote
	return req
}

// acks makes an acknowledgement and lets the session run it.
func (s *subscriber) acks(cursor uint64) {
	s.sends(s.w.clients[0].gen.eack(s.sub, cursor))
	s.cn.cutFrames(nil, s.cn.wrote-s.cn.consumed)
	s.out(simple("OK"))
}

// out lets frames leave the session and reach the client.
func (s *subscriber) out(values ...resp3.Value) {
	var b []byte
	for i := range values {
		b = encode(b, &values[i])
	}
	s.cn.cutFrames(b, 0)
	for _, fr := range s.cn.frames {
		s.cn.client.pushArrived(fr)
	}
	s.cn.frames = nil
}

// opened is the reply to the request and its announcement.
func (s *subscriber) opened() {
	s.out(simple(subID), push(simple("subscribe"), simple(subID), number(1)))
}

func push(elems ...resp3.Value) resp3.Value {
	return resp3.Value{Kind: resp3.KindPush, Elems: elems}
}

// event is the message with the n-th event of the partition.
func (s *subscriber) event(n int, cursor uint64) resp3.Value {
	r := *s.w.model.partitions[0].records[n]
	return push(simple("message"), simple(subID), number(cursor), eventMap(&r))
}

func closed(cursor uint64, reason string, at ...string) resp3.Value {
	l := resp3.Value{Kind: resp3.KindArray, Elems: []resp3.Value{}}
	for _, a := range at {
		l.Elems = append(l.Elems, bulk(a))
	}
	return push(simple("closed"), simple(subID), number(cursor), bulk(reason), l)
}

func encode(b []byte, v *resp3.Value) []byte {
	switch v.Kind {
	case resp3.KindInt:
		return fmt.Appendf(b, ":%d\r\n", v.Int)
	case resp3.KindBulk:
		return fmt.Appendf(b, "$%d\r\n%s\r\n", len(v.Str), v.Str)
	case resp3.KindSimple, resp3.KindError:
		return fmt.Appendf(b, "%c%s\r\n", v.Kind, v.Str)
	}
	n := len(v.Elems)
	if v.Kind == resp3.KindMap {
		n /= 2
	}
	b = fmt.Appendf(b, "%c%d\r\n", v.Kind, n)
	for i := range v.Elems {
		b = encode(b, &v.Elems[i])
	}
	return b
}

// stream asks for streams of the hand-made key.
func stream(words ...string) [][]byte {
	return append(argv("ESUB", "a", "PARTITION_KEY", uuid.Max.String()), argv(words...)...)
}

func all(words ...string) [][]byte { return append(argv("EPSUB", "*"), argv(words...)...) }

// TestCheck_Events: a subscription gets what it asked for, from its start on.
func TestCheck_Events(t *testing.T) {
	f := func(property string, request [][]byte, messages ...[2]int) { // event, cursor
		t.Helper()
		s := newSubscriber(t, request, "a", "b", "a", "a")
		s.opened()
		for _, m := range messages {
			if s.w.violation == nil {
				s.out(s.event(m[0], uint64(m[1])))
			}
		}
		wantBroken(t, s.w.violation, property)
	}
	type at = [2]int
	f("", stream("FROM", "0"), at{0, 0}, at{2, 1}, at{3, 2})
	f("", stream("FROM", "1"), at{2, 1}, at{3, 2})
	f("", all("FROM", "0"), at{0, 0}, at{1, 1}, at{2, 2}, at{3, 3})
	f("", all("FROM", "2"), at{2, 0}, at{3, 1})
	f("", argv("EPSUB", "0", "FROM", "2"), at{2, 2}, at{3, 3})
	f("D5 events", stream("FROM", "0"), at{2, 1})                                      // not from its start on
	f("D5 events", stream("FROM", "0"), at{0, 0}, at{3, 2})                            // a gap
	f("D5 events", stream("FROM", "0"), at{0, 0}, at{0, 0})                            // a repetition
	f("D5 events", stream("FROM", "0"), at{0, 0}, at{2, 1}, at{0, 0})                  // and backwards
	f("D5 events", stream("FROM", "0"), at{0, 0}, at{1, 1})                            // another stream
	f("D5 events", stream("FROM", "1"), at{2, 0})                                      // a counter for one stream
	f("D5 events", argv("EPSUB", "0-0", "FROM", "2"), at{2, 2})                        // a sequence for a range
	f("D5 events", all("FROM", "0"), at{0, 0}, at{1, 2})                               // the counter skips
	f("D5 events", stream("FROM", "5"), at{3, 2})                                      // it waits for what is to come
	f("D5 events", all("FROM", "MAP", "0=3"), at{2, 0})                                // the position of the map
	f("", all("FROM", "MAP", "0=3"), at{3, 0})                                         //
	f("D5 events", argv("EPSUB", "0", "FROM", "MAP", "1=0", "DEFAULT", "1"), at{0, 0}) // its default
	f("", argv("EPSUB", "0", "FROM", "MAP", "1=0", "DEFAULT", "1"), at{1, 1})
	f("D5 events", all(), at{3, 0}) // LATEST shows what was there before
}

// TestCheck_Latest: LATEST starts after what was there at one point between the request
// and its reply, and after the earlier appends of its connection.
func TestCheck_Latest(t *testing.T) {
	f := func(first int, property string) {
		t.Helper()
		s := newSubscriber(t, all("FROM", "LATEST"), "a")
		s.sub.request.Call = 5
		for step := range 4 {
			s.land(uint64(4+step), s.wants("a")) // events 1 to 4 at steps 4 to 7
		}
		s.w.sched.After(0, func() {})
		for s.w.sched.Steps() < 7 {
			s.w.sched.After(0, func() {})
			s.w.sched.Next()
		}
		s.opened() // in step 7: event 4 may be too late
		s.out(s.event(first, 0))
		wantBroken(t, s.w.violation, property)
	}
	f(2, "D5 events")
	f(3, "")
	f(4, "")
	f(1, "D5 events")

	m := newSubscriber(t, all("FROM", "LATEST"), "a", "a")
	m.opened()
	if n := m.sub.sources[0].starts; len(n) != 1 || n[0] != 2 {
		t.Errorf("LATEST of two events that were there before starts at one of %v", n)
	}
	m.land(9, m.wants("a", "a"))
	if got := m.sub.overdue(m.w.model); got != 2 {
		t.Errorf("%d of 2 new events are owed", got)
	}
}

// TestCheck_BehindDamage: a position that an error has named may stand before or behind entries that were lost next to
// the damage, and nowhere else.
func TestCheck_BehindDamage(t *testing.T) {
	for first, property := range []string{"D5 events", "", "", "D5 events"} {
		s := newSubscriber(t, argv("EPSUB", "0", "FROM", "0"), "a", "a", "a", "a")
		records := s.w.model.partitions[0].records
		s.sub.beginAt(&pullPosition{places: []placeRange{{behind(records[0]), behind(records[1])}}}, s.w.model)
		wantBroken(t, s.w.checkNext(s.sub, s.sub.sources[0], uint64(first)), property)
	}
}

// TestCheck_Committed: no event is sent that is not visible in this life.
func TestCheck_Committed(t *testing.T) {
	s := newSubscriber(t, all("FROM", "0"), "a", "a")
	s.opened()
	sent := s.event(1, 1)
	s.out(s.event(0, 0))
	s.w.model.loseFrom(0, 1)
	s.out(sent)
	wantBroken(t, s.w.violation, "D5 committed")

	s = newSubscriber(t, all("FROM", "0"), "a", "a")
	s.w.model.beginLife(0) // nothing is visible in the new life
	s.opened()
	s.out(s.event(0, 0))
	wantBroken(t, s.w.violation, "D5 committed")

	s = newSubscriber(t, all("FROM", "0"), "a")
	s.opened()
	wrong := *s.w.model.partitions[0].records[0]
	wrong.Payload = []byte("q")
	s.out(push(simple("message"), simple(subID), number(0), eventMap(&wrong)))
	wantBroken(t, s.w.violation, "D5 events")
}

// TestCheck_Window: no more than WINDOW events are not acknowledged.
func TestCheck_Window(t *testing.T) {
	f := func(property string, acks ...int) { // after each message: the cursor, -1 for none
		t.Helper()
		s := newSubscriber(t, all("FROM", "0", "WINDOW", "2"), "a", "a", "a", "a", "a", "a")
		s.opened()
		for i, cursor := range acks {
			if s.w.violation != nil {
				break
			}
			if s.out(s.event(i, uint64(i))); cursor >= 0 {
				s.acks(uint64(cursor))
			}
		}
		wantBroken(t, s.w.violation, property)
	}
	f("", -1, -1)
	f("D5 window", -1, -1, -1)
	f("", 0, -1, -1)
	f("D5 window", 0, -1, -1, -1)
	f("", -1, 1, -1, -1)
	f("D5 window", -1, 0, -1, -1)
	f("", -1, 100, -1, -1)              // what is ahead counts for what was sent
	f("D5 window", -1, 100, -1, -1, -1) // and for no more
	f("D5 window", -1, 1, 0, -1, -1)    // backwards is nothing

	m := newSubscriber(t, argv("EPSUB", "0", "FROM", "4", "WINDOW", "1"), "a", "a", "a", "a", "a", "a")
	m.opened()
	m.out(m.event(4, 4))
	m.acks(3) // before the first
	if m.sub.room() != 0 {
		t.Error("an acknowledgement of an event before the first makes room")
	}
	m.acks(4)
	if m.sub.room() != 1 || m.sub.overdue(m.w.model) != 1 {
		t.Errorf("with all acknowledged there is room for %d, and %d events are owed", m.sub.room(), m.sub.overdue(m.w.model))
	}
	m.out(m.event(5, 5))
	wantBroken(t, m.w.violation, "")
}

// TestCheck_Pushes: pushes come after the reply and its announcement, before the
// end, in the form of the protocol.
func TestCheck_Pushes(t *testing.T) {
	announce := push(simple("subscribe"), simple(subID), number(1))
	f := func(property string, proto resp3.Proto, steps func(s *subscriber)) {
		t.Helper()
		s := newSubscriber(t, all("FROM", "0"), "a", "a")
		s.cn.protoNow, s.cn.proto, s.sub.request.ProtoAfter = proto, proto, proto
		steps(s)
		wantBroken(t, s.w.violation, property)
	}
	ping := func(s *subscriber) { s.sends(&Request{Workload: s.w.workloadOf("PING"), Args: argv("PING")}) }
	f("", 3, func(s *subscriber) { s.opened(); s.out(s.event(0, 0)) })
	f("D5 pushes", 3, func(s *subscriber) { s.out(s.event(0, 0)) })                          // before the reply
	f("D5 pushes", 3, func(s *subscriber) { s.out(simple(subID), s.event(0, 0)) })           // before its announcement
	f("D5 pushes", 3, func(s *subscriber) { ping(s); s.out(simple(subID), simple("PONG")) }) // a reply there
	f("D5 pushes", 3, func(s *subscriber) { s.out(simple("soon")) })                         // no id
	f("D5 pushes", 3, func(s *subscriber) { s.opened(); s.out(announce) })                   // twice
	f("D5 pushes", 3, func(s *subscriber) { s.out(simple(subID), push(simple("subscribe"), simple(subID), number(2))) })
	f("D5 pushes", 3, func(s *subscriber) { s.opened(); s.out(push(simple("news"), simple(subID), number(2))) })
	f("D5 pushes", 3, func(s *subscriber) {
		s.opened()
		s.out(push(simple("message"), simple(uuid.Max.String()), number(0), number(0)))
	})
	f("D5 pushes", 3, func(s *subscriber) { s.opened(); s.out(push(simple("message"), simple(subID), number(0))) })
	f("replies", 3, func(s *subscriber) { s.opened(); s.out(simple("PONG")) })
	f("", 3, func(s *subscriber) { s.opened(); ping(s); s.out(s.event(0, 0), simple("PONG"), s.event(1, 1)) })

	array := func(v resp3.Value) resp3.Value { // as RESP2 has it
		v.Kind = resp3.KindArray
		if n := len(v.Elems); v.Elems[n-1].Kind == resp3.KindMap {
			v.Elems[n-1].Kind = resp3.KindArray
		}
		return v
	}
	flat := func(v resp3.Value) resp3.Value { // as redis-cli gets it
		v = array(v)
		v.Kind = resp3.KindPush
		return v
	}
	f("", 2, func(s *subscriber) { s.out(simple(subID), array(announce), array(s.event(0, 0))) })
	f("D5 pushes", 2, func(s *subscriber) { s.out(simple(subID), announce) })
	f("D5 pushes", 2, func(s *subscriber) { s.out(simple(subID), array(announce), flat(s.event(0, 0))) })
	f("D5 pushes", 3, func(s *subscriber) { s.opened(); s.out(array(s.event(0, 0))) })
	f("D5 pushes", 3, func(s *subscriber) { s.opened(); s.out(flat(s.event(0, 0))) })
	f("", 2, func(s *subscriber) {
		s.cn.pushFrames = true
		s.out(simple(subID), announce, flat(s.event(0, 0)))
	})
	f("D5 pushes", 2, func(s *subscriber) {
		s.cn.pushFrames = true
		s.out(simple(subID), announce, array(s.event(0, 0)))
	})
	hello := func(s *subscriber) {
		s.out(simple(subID), array(announce))
		s.sends(s.w.clients[0].gen.hello(3)).ProtoAfter = resp3.RESP3
	}
	f("", 2, func(s *subscriber) { hello(s); s.out(array(s.event(0, 0)), mapOf(), s.event(1, 1)) })
	f("D5 pushes", 2, func(s *subscriber) { hello(s); s.out(s.event(0, 0)) })
	f("D5 pushes", 2, func(s *subscriber) { hello(s); s.out(mapOf(), array(s.event(0, 0))) })

	unsub := func(s *subscriber) {
		req := &Request{Workload: s.w.workloadOf("EUNSUB"), AcksSub: s.sub, Args: argv("EUNSUB", subID)}
		s.sends(req)
	}
	f("", 3, func(s *subscriber) { s.opened(); unsub(s); s.out(s.event(0, 0), simple("OK")) })
	f("D5 pushes", 3, func(s *subscriber) { s.opened(); unsub(s); s.out(simple("OK"), s.event(0, 0)) })
	f("D5 pushes", 3, func(s *subscriber) { s.opened(); unsub(s); s.out(simple("OK"), closed(0, "UNAVAILABLE x", "0=0")) })
	f("D5 pushes", 3, func(s *subscriber) {
		s.opened()
		s.sends(&Request{Workload: s.w.workloadOf("RESET"), Args: argv("RESET"), ProtoAfter: 2})
		s.out(simple("RESET"), s.event(0, 0))
	})
}

// TestCheck_Closed: a subscription ends for a reason, and its client learns where.
func TestCheck_Closed(t *testing.T) {
	f := func(property string, request [][]byte, end resp3.Value, steps ...func(s *subscriber)) {
		t.Helper()
		s := newSubscriber(t, request, "a", "a", "a")
		s.opened()
		s.w.machines[0].stopping = true
		for _, step := range steps {
			step(s)
		}
		s.out(end)
		wantBroken(t, s.w.violation, property)
	}
	stop := "UNAVAILABLE the node is closing"
	one := func(s *subscriber) { s.out(s.event(0, 0)) }
	f("", all("FROM", "0"), closed(0, stop, "0=0"))
	f("", all("FROM", "0"), closed(1, stop, "0=1"), one)
	f("", all(), closed(0, stop, "0=3"))
	f("D5 closed", all(), closed(0, stop, "0=2"))
	f("", argv("EPSUB", "0"), closed(3, stop, "0=3"))
	f("D5 closed", argv("EPSUB", "0"), closed(0, stop, "0=3"))
	f("D5 closed", all("FROM", "0"), closed(1, stop, "0=0"), one)
	f("D5 closed", all("FROM", "0"), closed(1, stop), one)
	f("D5 closed", all("FROM", "0"), closed(1, stop, "1=1"), one)
	f("D5 closed", all("FROM", "0"), closed(1, stop, "0"), one)
	f("", stream("FROM", "0"), closed(1, stop, "a=1"), one)
	f("D5 closed", stream("FROM", "0"), closed(1, "BUSY I don't want", "a=1"), one)
	f("D5 closed", stream("FROM", "0"), closed(1, stop, "a=1"), one, func(s *subscriber) {
		s.w.machines[0].stopping = false
	})
	f("D5 pushes", stream("FROM", "0"), closed(1, stop, "a=1"), one, func(s *subscriber) { s.out(closed(1, stop, "a=1")) })
	f("D5 pushes", all("FROM", "0"), push(simple("closed"), simple(subID), number(0)))

	m := newSubscriber(t, all("FROM", "0"), "a")
	m.opened()
	wantBroken(t, m.cn.checkEnded(), "")
	m.w.machines[0].stopping = true
	wantBroken(t, m.cn.checkEnded(), "D5 closed")
	m.out(closed(0, stop, "0=0"))
	wantBroken(t, m.cn.checkEnded(), "")
}
