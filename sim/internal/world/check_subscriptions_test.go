package world

import (
	"fmt"
	"testing"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/sim/internal/model"
)

const subID = "550e8400-e29b-41d4-a716-446655440000"

// subscriber is a hand-made connection with a subscription.
type subscriber struct {
	*Handmade
	sub *Subscription
}

// newSubscriber lets events land first: one for each stream.
func newSubscriber(t *testing.T, request [][]byte, before ...string) *subscriber {
	t.Helper()
	m := newHandmade(t)
	for _, stream := range before {
		m.Land(0, m.Wants(stream))
	}
	s := &subscriber{Handmade: m}
	s.sub = s.subscribe(request)
	return s
}

// subscribe makes a request for a subscription.
func (s *subscriber) subscribe(request [][]byte) *Subscription {
	req := s.World.Clients[0].Gen.Subscribe(request)
	s.sends(req)
	return req.Sub
}

// sends makes a request.
func (s *subscriber) sends(req *Request) *Request {
	req.Conn, req.Call = s.Conn, s.World.Sched.Steps()
	s.World.Clients[0].Conn = s.Conn
	s.Conn.Waiting, s.Conn.Unanswered = append(s.Conn.Waiting, req), append(s.Conn.Unanswered, req)
	s.Conn.noteSubscription(req)
	s.Conn.wrote += 10
	req.endsAt = s.Conn.wrote
	return req
}

// acks makes an acknowledgement and lets the session run it.
func (s *subscriber) acks(cursor uint64) {
	s.sends(s.World.Clients[0].Gen.Eack(s.sub, cursor))
	s.Conn.CutFrames(nil, s.Conn.wrote-s.Conn.consumed)
	s.out(SimpleValue("OK"))
}

// out lets frames leave the session and reach the client.
func (s *subscriber) out(values ...resp3.Value) {
	var b []byte
	for i := range values {
		b = encode(b, &values[i])
	}
	s.Conn.CutFrames(b, 0)
	for _, fr := range s.Conn.frames {
		s.Conn.client.pushArrived(fr)
	}
	s.Conn.frames = nil
}

// opened is the reply to the request and its announcement.
func (s *subscriber) opened() {
	s.out(SimpleValue(subID), push(SimpleValue("subscribe"), SimpleValue(subID), NumberValue(1)))
}

func push(elems ...resp3.Value) resp3.Value {
	return resp3.Value{Kind: resp3.KindPush, Elems: elems}
}

// event is the message with the n-th event of the partition.
func (s *subscriber) event(n int, cursor uint64) resp3.Value {
	r := *s.World.Model.Partitions[0].Records[n]
	return push(SimpleValue("message"), SimpleValue(subID), NumberValue(cursor), EventReply(&r))
}

func closed(cursor uint64, reason string, at ...string) resp3.Value {
	l := resp3.Value{Kind: resp3.KindArray, Elems: []resp3.Value{}}
	for _, a := range at {
		l.Elems = append(l.Elems, BulkValue(a))
	}
	return push(SimpleValue("closed"), SimpleValue(subID), NumberValue(cursor), BulkValue(reason), l)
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
	return append(Argv("ESUB", "a", "PARTITION_KEY", uuid.Max.String()), Argv(words...)...)
}

func all(words ...string) [][]byte { return append(Argv("EPSUB", "*"), Argv(words...)...) }

// TestCheck_Events: a subscription gets what it asked for, from its start on.
func TestCheck_Events(t *testing.T) {
	f := func(property string, request [][]byte, messages ...[2]int) { // event, cursor
		t.Helper()
		s := newSubscriber(t, request, "a", "b", "a", "a")
		s.opened()
		for _, m := range messages {
			if s.World.Violation == nil {
				s.out(s.event(m[0], uint64(m[1])))
			}
		}
		WantBroken(t, s.World.Violation, property)
	}
	type at = [2]int
	f("", stream("FROM", "0"), at{0, 0}, at{2, 1}, at{3, 2})
	f("", stream("FROM", "1"), at{2, 1}, at{3, 2})
	f("", all("FROM", "0"), at{0, 0}, at{1, 1}, at{2, 2}, at{3, 3})
	f("", all("FROM", "2"), at{2, 0}, at{3, 1})
	f("", Argv("EPSUB", "0", "FROM", "2"), at{2, 2}, at{3, 3})
	f("D5 events", stream("FROM", "0"), at{2, 1})                                      // not from its start on
	f("D5 events", stream("FROM", "0"), at{0, 0}, at{3, 2})                            // a gap
	f("D5 events", stream("FROM", "0"), at{0, 0}, at{0, 0})                            // a repetition
	f("D5 events", stream("FROM", "0"), at{0, 0}, at{2, 1}, at{0, 0})                  // and backwards
	f("D5 events", stream("FROM", "0"), at{0, 0}, at{1, 1})                            // another stream
	f("D5 events", stream("FROM", "1"), at{2, 0})                                      // a counter for one stream
	f("D5 events", Argv("EPSUB", "0-0", "FROM", "2"), at{2, 2})                        // a sequence for a range
	f("D5 events", all("FROM", "0"), at{0, 0}, at{1, 2})                               // the counter skips
	f("D5 events", stream("FROM", "5"), at{3, 2})                                      // it waits for what is to come
	f("D5 events", all("FROM", "MAP", "0=3"), at{2, 0})                                // the position of the map
	f("", all("FROM", "MAP", "0=3"), at{3, 0})                                         //
	f("D5 events", Argv("EPSUB", "0", "FROM", "MAP", "1=0", "DEFAULT", "1"), at{0, 0}) // its default
	f("", Argv("EPSUB", "0", "FROM", "MAP", "1=0", "DEFAULT", "1"), at{1, 1})
	f("D5 events", all(), at{3, 0}) // LATEST shows what was there before
}

// TestCheck_Latest: LATEST starts after what was there at one point between the request
// and its reply, and after the earlier appends of its connection.
func TestCheck_Latest(t *testing.T) {
	f := func(first int, property string) {
		t.Helper()
		s := newSubscriber(t, all("FROM", "LATEST"), "a")
		s.sub.Request.Call = 5
		for step := range 4 {
			s.Land(uint64(4+step), s.Wants("a")) // events 1 to 4 at steps 4 to 7
		}
		s.World.Sched.After(0, func() {})
		for s.World.Sched.Steps() < 7 {
			s.World.Sched.After(0, func() {})
			s.World.Sched.Next()
		}
		s.opened() // in step 7: event 4 may be too late
		s.out(s.event(first, 0))
		WantBroken(t, s.World.Violation, property)
	}
	f(2, "D5 events")
	f(3, "")
	f(4, "")
	f(1, "D5 events")

	m := newSubscriber(t, all("FROM", "LATEST"), "a", "a")
	m.opened()
	if n := m.sub.Sources[0].starts; len(n) != 1 || n[0] != 2 {
		t.Errorf("LATEST of two events that were there before starts at one of %v", n)
	}
	m.Land(9, m.Wants("a", "a"))
	if got := m.sub.overdue(m.World.Model); got != 2 {
		t.Errorf("%d of 2 new events are owed", got)
	}
}

// TestCheck_BehindCorruption: a position that an error has named may stand before or behind entries that were lost next
// to the corruption, and nowhere else.
func TestCheck_BehindCorruption(t *testing.T) {
	for first, property := range []string{"D5 events", "", "", "D5 events"} {
		s := newSubscriber(t, Argv("EPSUB", "0", "FROM", "0"), "a", "a", "a", "a")
		records := s.World.Model.Partitions[0].Records
		s.sub.beginAt(&PullPosition{Places: []PlaceRange{{PlaceBehind(records[0]), PlaceBehind(records[1])}}}, s.World.Model)
		WantBroken(t, s.World.Checkers.subscriptions.checkNext(s.sub, s.sub.Sources[0], uint64(first)), property)
	}
}

// TestCheck_Committed: no event is sent that is not visible in this life.
func TestCheck_Committed(t *testing.T) {
	s := newSubscriber(t, all("FROM", "0"), "a", "a")
	s.opened()
	sent := s.event(1, 1)
	s.out(s.event(0, 0))
	s.World.Model.LoseFrom(0, 1)
	s.out(sent)
	WantBroken(t, s.World.Violation, "D5 committed")

	s = newSubscriber(t, all("FROM", "0"), "a", "a")
	s.World.Model.BeginLife(0) // nothing is visible in the new life
	s.opened()
	s.out(s.event(0, 0))
	WantBroken(t, s.World.Violation, "D5 committed")

	s = newSubscriber(t, all("FROM", "0"), "a")
	s.opened()
	wrong := *s.World.Model.Partitions[0].Records[0]
	wrong.Payload = []byte("q")
	s.out(push(SimpleValue("message"), SimpleValue(subID), NumberValue(0), EventReply(&wrong)))
	WantBroken(t, s.World.Violation, "D5 events")
}

// TestCheck_Window: no more than WINDOW events are not acknowledged.
func TestCheck_Window(t *testing.T) {
	f := func(property string, acks ...int) { // after each message: the cursor, -1 for none
		t.Helper()
		s := newSubscriber(t, all("FROM", "0", "WINDOW", "2"), "a", "a", "a", "a", "a", "a")
		s.opened()
		for i, cursor := range acks {
			if s.World.Violation != nil {
				break
			}
			s.out(s.event(i, uint64(i)))
			if cursor >= 0 {
				s.acks(uint64(cursor))
			}
		}
		WantBroken(t, s.World.Violation, property)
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

	m := newSubscriber(t, Argv("EPSUB", "0", "FROM", "4", "WINDOW", "1"), "a", "a", "a", "a", "a", "a")
	m.opened()
	m.out(m.event(4, 4))
	m.acks(3) // before the first
	if m.sub.room() != 0 {
		t.Error("an acknowledgement of an event before the first makes room")
	}
	m.acks(4)
	if m.sub.room() != 1 || m.sub.overdue(m.World.Model) != 1 {
		t.Errorf("with all acknowledged there is room for %d, and %d events are owed", m.sub.room(),
			m.sub.overdue(m.World.Model))
	}
	m.out(m.event(5, 5))
	WantBroken(t, m.World.Violation, "")
}

// TestCheck_Pushes: pushes come after the reply and its announcement, before the
// end, in the form of the protocol.
func TestCheck_Pushes(t *testing.T) {
	announce := push(SimpleValue("subscribe"), SimpleValue(subID), NumberValue(1))
	f := func(property string, proto resp3.Proto, steps func(s *subscriber)) {
		t.Helper()
		s := newSubscriber(t, all("FROM", "0"), "a", "a")
		s.Conn.protoNow, s.Conn.Proto, s.sub.Request.ProtoAfter = proto, proto, proto
		steps(s)
		WantBroken(t, s.World.Violation, property)
	}
	ping := func(s *subscriber) { s.sends(&Request{Workload: s.World.WorkloadOf("PING"), Args: Argv("PING")}) }
	f("", 3, func(s *subscriber) { s.opened(); s.out(s.event(0, 0)) })
	f("D5 pushes", 3, func(s *subscriber) { s.out(s.event(0, 0)) }) // before the reply
	// before its announcement
	f("D5 pushes", 3, func(s *subscriber) { s.out(SimpleValue(subID), s.event(0, 0)) })
	f("D5 pushes", 3, func(s *subscriber) { ping(s); s.out(SimpleValue(subID), SimpleValue("PONG")) }) // a reply there
	f("D5 pushes", 3, func(s *subscriber) { s.out(SimpleValue("soon")) })                              // no id
	f("D5 pushes", 3, func(s *subscriber) { s.opened(); s.out(announce) })                             // twice
	f("D5 pushes", 3, func(s *subscriber) {
		s.out(SimpleValue(subID), push(SimpleValue("subscribe"), SimpleValue(subID), NumberValue(2)))
	})
	f("D5 pushes", 3, func(s *subscriber) {
		s.opened()
		s.out(push(SimpleValue("news"), SimpleValue(subID), NumberValue(2)))
	})
	f("D5 pushes", 3, func(s *subscriber) {
		s.opened()
		s.out(push(SimpleValue("message"), SimpleValue(uuid.Max.String()), NumberValue(0), NumberValue(0)))
	})
	f("D5 pushes", 3, func(s *subscriber) {
		s.opened()
		s.out(push(SimpleValue("message"), SimpleValue(subID), NumberValue(0)))
	})
	f("replies", 3, func(s *subscriber) { s.opened(); s.out(SimpleValue("PONG")) })
	f("", 3, func(s *subscriber) { s.opened(); ping(s); s.out(s.event(0, 0), SimpleValue("PONG"), s.event(1, 1)) })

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
	f("", 2, func(s *subscriber) { s.out(SimpleValue(subID), array(announce), array(s.event(0, 0))) })
	f("D5 pushes", 2, func(s *subscriber) { s.out(SimpleValue(subID), announce) })
	f("D5 pushes", 2, func(s *subscriber) { s.out(SimpleValue(subID), array(announce), flat(s.event(0, 0))) })
	f("D5 pushes", 3, func(s *subscriber) { s.opened(); s.out(array(s.event(0, 0))) })
	f("D5 pushes", 3, func(s *subscriber) { s.opened(); s.out(flat(s.event(0, 0))) })
	f("", 2, func(s *subscriber) {
		s.Conn.pushFrames = true
		s.out(SimpleValue(subID), announce, flat(s.event(0, 0)))
	})
	f("D5 pushes", 2, func(s *subscriber) {
		s.Conn.pushFrames = true
		s.out(SimpleValue(subID), announce, array(s.event(0, 0)))
	})
	hello := func(s *subscriber) {
		s.out(SimpleValue(subID), array(announce))
		s.sends(s.World.Clients[0].Gen.Hello(3)).ProtoAfter = resp3.RESP3
	}
	f("", 2, func(s *subscriber) { hello(s); s.out(array(s.event(0, 0)), MapReply(), s.event(1, 1)) })
	f("D5 pushes", 2, func(s *subscriber) { hello(s); s.out(s.event(0, 0)) })
	f("D5 pushes", 2, func(s *subscriber) { hello(s); s.out(MapReply(), array(s.event(0, 0))) })

	unsub := func(s *subscriber) {
		req := &Request{Workload: s.World.WorkloadOf("EUNSUB"), AcksSub: s.sub, Args: Argv("EUNSUB", subID)}
		s.sends(req)
	}
	f("", 3, func(s *subscriber) { s.opened(); unsub(s); s.out(s.event(0, 0), SimpleValue("OK")) })
	f("D5 pushes", 3, func(s *subscriber) { s.opened(); unsub(s); s.out(SimpleValue("OK"), s.event(0, 0)) })
	f("D5 pushes", 3, func(s *subscriber) {
		s.opened()
		unsub(s)
		s.out(SimpleValue("OK"), closed(0, "UNAVAILABLE x", "0=0"))
	})
	f("D5 pushes", 3, func(s *subscriber) {
		s.opened()
		s.sends(&Request{Workload: s.World.WorkloadOf("RESET"), Args: Argv("RESET"), ProtoAfter: 2})
		s.out(SimpleValue("RESET"), s.event(0, 0))
	})
}

// TestCheck_Closed: a subscription ends for a reason, and its client learns where.
func TestCheck_Closed(t *testing.T) {
	f := func(property string, request [][]byte, end resp3.Value, steps ...func(s *subscriber)) {
		t.Helper()
		s := newSubscriber(t, request, "a", "a", "a")
		s.opened()
		s.World.Machines[0].Stopping = true
		for _, step := range steps {
			step(s)
		}
		s.out(end)
		WantBroken(t, s.World.Violation, property)
	}
	stop := "UNAVAILABLE the node is closing"
	one := func(s *subscriber) { s.out(s.event(0, 0)) }
	f("", all("FROM", "0"), closed(0, stop, "0=0"))
	f("", all("FROM", "0"), closed(1, stop, "0=1"), one)
	f("", all(), closed(0, stop, "0=3"))
	f("D5 closed", all(), closed(0, stop, "0=2"))
	f("", Argv("EPSUB", "0"), closed(3, stop, "0=3"))
	f("D5 closed", Argv("EPSUB", "0"), closed(0, stop, "0=3"))
	f("D5 closed", all("FROM", "0"), closed(1, stop, "0=0"), one)
	f("D5 closed", all("FROM", "0"), closed(1, stop), one)
	f("D5 closed", all("FROM", "0"), closed(1, stop, "1=1"), one)
	f("D5 closed", all("FROM", "0"), closed(1, stop, "0"), one)
	f("", stream("FROM", "0"), closed(1, stop, "a=1"), one)
	f("D5 closed", stream("FROM", "0"), closed(1, "BUSY I don't want", "a=1"), one)
	f("D5 closed", stream("FROM", "0"), closed(1, stop, "a=1"), one, func(s *subscriber) {
		s.World.Machines[0].Stopping = false
	})
	f("D5 pushes", stream("FROM", "0"), closed(1, stop, "a=1"), one, func(s *subscriber) { s.out(closed(1, stop, "a=1")) })
	f("D5 pushes", all("FROM", "0"), push(SimpleValue("closed"), SimpleValue(subID), NumberValue(0)))

	m := newSubscriber(t, all("FROM", "0"), "a")
	m.opened()
	WantBroken(t, m.Conn.checkEnded(), "")
	m.World.Machines[0].Stopping = true
	WantBroken(t, m.Conn.checkEnded(), "D5 closed")
	m.out(closed(0, stop, "0=0"))
	WantBroken(t, m.Conn.checkEnded(), "")
}

// TestCheck_Stalls: nothing that is visible waits for long, and nothing of it is
// left in the end.
func TestCheck_Stalls(t *testing.T) {
	m := newSubscriber(t, all("FROM", "0", "WINDOW", "1"), "a", "a")
	m.World.Plan.Mode = "calm"
	m.opened()
	late := m.World.Checkers.Delivery.DeliveryMax(m.Conn, 0)
	m.Conn.activeAt = 0
	pass := func(d actor.Instant) {
		m.World.Sched.After(d, func() {})
		m.World.Sched.Next()
	}
	WantBroken(t, m.World.Checkers.Delivery.checkStalled(), "")
	pass(late)
	WantBroken(t, m.World.Checkers.Delivery.checkStalled(), "")
	pass(1)
	WantBroken(t, m.World.Checkers.Delivery.checkStalled(), "D5 liveness")
	m.Conn.unsent = 1
	WantBroken(t, m.World.Checkers.Delivery.checkStalled(), "") // its client does not read
	m.Conn.unsent = 0
	r := m.World.Model.Partitions[0].Records[0]
	WantBroken(t, m.World.Checkers.Delivery.checkDelay(m.sub, r), "D5 liveness")
	m.Conn.activeAt = 1
	WantBroken(t, m.World.Checkers.Delivery.checkDelay(m.sub, r), "")
	m.World.Plan.Mode = "all"
	WantBroken(t, m.World.Checkers.Delivery.checkDelay(m.sub, r), "")
	m.out(m.event(0, 0))
	m.Conn.activeAt = 0
	WantBroken(t, m.World.Checkers.Delivery.checkStalled(), "") // the window is full
	if !m.World.ClientsDone() && m.World.Checkers.Delivery.subscriptionsDone() {
		t.Error("requests are not answered, and all is done")
	}
	WantBroken(t, m.World.Violation, "")

	req := m.Request(1, 2, "EREAD")
	req.CallAt, req.LeftAt = 0, 10+late
	WantBroken(t, m.World.Checkers.Delivery.CheckWoken(req, &model.Record{At: 10}), "")
	m.World.Plan.Mode = "calm"
	WantBroken(t, m.World.Checkers.Delivery.CheckWoken(req, &model.Record{At: 10}), "")
	WantBroken(t, m.World.Checkers.Delivery.CheckWoken(req, &model.Record{At: 9}), "D5 liveness")
	req.activeBefore = 10 // something was to do
	WantBroken(t, m.World.Checkers.Delivery.CheckWoken(req, &model.Record{At: 9}), "")
}

// TestCheck_Follow: subscriptions that are owed events in the end are noticed.
func TestCheck_Follow(t *testing.T) {
	m := newSubscriber(t, all("FROM", "0"), "a")
	m.opened()
	m.Conn.Waiting, m.World.Clients[0].Resubscribe = nil, nil
	m.World.Checkers.Delivery.FinishSubscriptions(true)
	WantBroken(t, m.World.Violation, "D5 liveness")

	m = newSubscriber(t, all("FROM", "0"), "a")
	m.opened()
	m.out(m.event(0, 0))
	m.Conn.Waiting = nil
	for _, c := range m.World.Clients {
		c.Resubscribe = nil
	}
	m.World.Checkers.Delivery.FinishSubscriptions(true)
	WantBroken(t, m.World.Violation, "")
}

// TestCheck_Crowded: a connection has as many subscriptions as it may have.
func TestCheck_Crowded(t *testing.T) {
	f := func(limit int, second resp3.Value, property string) {
		t.Helper()
		m := newSubscriber(t, all())
		m.World.Knobs.SubscriptionsMax = limit
		m.opened()
		m.subscribe(all())
		m.out(second)
		if m.World.Violation == nil && second.IsError() {
			req := m.Conn.Subs[1].Request
			req.Conn, req.Proto, req.Reply = m.Conn, resp3.RESP3, second
			m.World.Violation = m.World.Checkers.Replies.check(req)
		}
		WantBroken(t, m.World.Violation, property)
	}
	id := SimpleValue(uuid.Max.String())
	f(0, id, "")
	f(2, id, "")
	f(1, id, "D7 limits")
	f(0, SimpleValue(subID), "D5 pushes") // the id of the first
	f(1, ErrorReply("BUSY x"), "")
	f(2, ErrorReply("BUSY x"), "I15")
	f(0, ErrorReply("BUSY x"), "I15")
}

// TestCheck_Watches: no watch is left.
func TestCheck_Watches(t *testing.T) {
	WantBroken(t, CheckWatches(0), "")
	WantBroken(t, CheckWatches(1), "D5 watches")
}

// TestCheck_Liveness: a client that gets no answer is noticed.
func TestCheck_Liveness(t *testing.T) {
	m := newHandmade(t)
	c := newClient(m.World, 9)
	c.QueueOnly = true
	c.Queue = []*Request{m.Request(0, 0, "PING")} // and there is no node
	if m.World.RunClient(c, "D8 liveness", "nothing happens") {
		t.Fatal("a world without a node answers")
	}
	WantBroken(t, m.World.Violation, "D8")
}
