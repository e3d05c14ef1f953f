package world

import (
	"fmt"
	"testing"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
	"sierradb/core/route"
)

func TestHalfClose(t *testing.T) {
	m := newHandmade(t)
	WantBroken(t, m.Conn.checkHangup(), "")
	m.Conn.Waiting = []*Request{m.Request(1, 2, "PING")}
	WantBroken(t, m.Conn.checkHangup(), "replies")
	m.World.Machines[0].Stopping = true // an orderly stop
	WantBroken(t, m.Conn.checkHangup(), "")
}

// TestDeclared: an error of a command that its Spec doesn't name is wrong
// whatever it says.
func TestDeclared(t *testing.T) {
	f := func(command, reply, property string) {
		t.Helper()
		m := newHandmade(t)
		req := m.Request(1, 2, "PING")
		req.Args, req.Reply = Argv(command), ErrorReply(reply)
		WantBroken(t, m.World.Checkers.Replies.checkDeclared(req, req.Code()), property)
	}
	f("EAPPEND", "WRONGVER x", "")
	f("eget", "READERR x", "")
	f("EGET", "TIMEOUT x", "replies")
	f("ESVER", "DBOPFAILED x", "")
	f("ESVER", "TIMEOUT x", "replies")
	f("PING", "WRONGVER x", "replies")
	f("EGET", "ERR x", "replies")
	f("NOSUCH", "ERR unknown command", "")

	m := newHandmade(t)
	afterMulti := m.Request(1, 2, "EGET")
	afterMulti.Workload = m.World.Traffic.AfterMulti[0]
	WantBroken(t, m.World.Checkers.Replies.checkDeclared(afterMulti, "ERR"), "")
}

// TestCheck_BesideEvents: in RESP2 a request is refused while a subscription surely goes on, and may be
// while one perhaps does.
func TestCheck_BesideEvents(t *testing.T) {
	refusal := ErrorReply("ERR ESVER was not run: this connection has a subscription, and")
	opened := func(s *subscriber) { s.opened() }
	ends := func(s *subscriber) { s.out(closed(0, "UNAVAILABLE x", "a=0")) }
	nothing := func(*subscriber) {}
	f := func(property string, reply resp3.Value, before, meanwhile func(s *subscriber)) {
		t.Helper()
		s := newSubscriber(t, Argv("ESUB", "a", "FROM", "0"), "a")
		before(s)
		s.Conn.Proto = resp3.RESP2
		req := &Request{Workload: s.World.WorkloadOf("ESVER"), Args: Argv("ESVER", "a")}
		s.Conn.noteRefusing(req)
		s.sends(req)
		meanwhile(s)
		s.out(reply)
		req.Reply = reply
		refused, v := s.World.Checkers.Replies.checkBesideEvents(req)
		WantBroken(t, v, property)
		if refused != (reply.IsError() && len(req.refusing) > 0) {
			t.Errorf("%v counts as refused: %v", reply, refused)
		}
	}
	f("", refusal, opened, nothing)
	f("D5 RESP2", NumberValue(0), opened, nothing)
	f("D5 RESP2", NumberValue(0), nothing, opened)
	f("", refusal, opened, ends)
	f("", NumberValue(0), opened, ends) // it may have arrived after the end
	f("", NumberValue(0), func(s *subscriber) { opened(s); ends(s) }, nothing)
	f("", NumberValue(0), nothing, func(s *subscriber) { s.out(ErrorReply("BUSY x")) })
	f("", NumberValue(0), func(s *subscriber) {
		opened(s)
		s.sends(&Request{Workload: s.World.WorkloadOf("EUNSUB"), AcksSub: s.sub, Args: Argv("EUNSUB", subID)})
		s.out(SimpleValue("OK"))
	}, nothing)
	f("", NumberValue(0), func(s *subscriber) { opened(s); s.Conn.pushFrames = true }, nothing) // redis-cli
}

// TestSubscriptionOf: what requests subscribe to.
func TestSubscriptionOf(t *testing.T) {
	f := func(want string, words ...string) {
		t.Helper()
		sub := SubscriptionOf(Argv(words...), 4)
		got := "nothing"
		if sub != nil {
			got = fmt.Sprintf("%v %d", sub.cursorIsPosition, sub.window)
			for _, s := range sub.Sources {
				at := fmt.Sprint(s.next)
				if s.latest {
					at = "latest"
				}
				got += " " + s.name + "=" + at
			}
		}
		if got != want {
			t.Errorf("%q is read as %s, expected %s", words, got, want)
		}
	}
	key := uuid.Max.String()
	f("true 0 a=latest", "ESUB", "a")
	f("true 5 a=3", "esub", "a", "window", "5", "from", "3")
	f("true 0 FROM=latest", "ESUB", "FROM")
	f("false 0 a=latest", "ESUB", "a", "a")
	f("false 0 a=latest a=latest", "ESUB", "a", "a", "PARTITION_KEY", key)
	f("false 0 a=7 a=7", "ESUB", "a", "a", "PARTITION_KEY", key, "FROM", "MAP", "a=7", "b=1")
	f("false 1 a=7 b=latest a=8", "ESUB", "a", "b", "a", "PARTITION_KEY", key, "FROM", "MAP", "a=7", "a=8", "WINDOW", "1")
	f("true 0 a=b=4", "ESUB", "a=b", "FROM", "MAP", "a=b=4")
	f("nothing", "ESUB", "a", "FROM")
	f("nothing", "ESUB", "a", "WINDOW", "0")
	f("nothing", "ESUB", "a", "FROM", "MAP", "a")
	f("nothing", "ESUB", "a", "FROM", "1", "b")
	f("false 0 0=latest 1=latest 2=latest 3=latest", "EPSUB", "*")
	f("true 0 2=latest", "EPSUB", "2")
	f("false 0 2=latest", "EPSUB", "2-2")
	f("false 0 2=latest 1=latest", "EPSUB", "2,1, 2")
	f("false 0 1=9 2=9 3=9", "EPSUB", "1-3", "FROM", "9")
	f("false 0 1=5 2=9 3=9", "EPSUB", "1-3", "FROM", "MAP", "1=5", "DEFAULT", "9")
	f("false 0 1=5 2=latest", "EPSUB", "1-2", "FROM", "MAP", "1=5", "0=7")
	f("true 0 "+fmt.Sprint(route.PartitionOf(uuid.Max, 4))+"=latest", "EPSUB", key)
	f("nothing", "EPSUB", "4")
	f("nothing", "EPSUB", "3-1")
	f("nothing", "EPSUB", "1,,2")
}
