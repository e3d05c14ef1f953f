package sim

import (
	"testing"

	"sierradb/commands/resp3"
)

// TestCheck_BesideEvents: in RESP2 a request is refused while a subscription surely goes on, and may be
// while one perhaps does.
func TestCheck_BesideEvents(t *testing.T) {
	refusal := failure("ERR ESVER was not run: this connection has a subscription, and")
	opened := func(s *subscriber) { s.opened() }
	ends := func(s *subscriber) { s.out(closed(0, "UNAVAILABLE x", "a=0")) }
	nothing := func(*subscriber) {}
	f := func(property string, reply resp3.Value, before, meanwhile func(s *subscriber)) {
		t.Helper()
		s := newSubscriber(t, argv("ESUB", "a", "FROM", "0"), "a")
		before(s)
		s.cn.proto = resp3.RESP2
		req := &Request{Workload: s.w.workloadOf("ESVER"), Args: argv("ESVER", "a")}
		s.cn.noteRefusing(req)
		s.sends(req)
		meanwhile(s)
		s.out(reply)
		req.Reply = reply
		refused, v := s.w.checkBesideEvents(req)
		wantBroken(t, v, property)
		if refused != (reply.IsError() && len(req.refusing) > 0) {
			t.Errorf("%v counts as refused: %v", reply, refused)
		}
	}
	f("", refusal, opened, nothing)
	f("D5 RESP2", number(0), opened, nothing)
	f("D5 RESP2", number(0), nothing, opened)
	f("", refusal, opened, ends)
	f("", number(0), opened, ends) // it may have arrived after the end
	f("", number(0), func(s *subscriber) { opened(s); ends(s) }, nothing)
	f("", number(0), nothing, func(s *subscriber) { s.out(failure("BUSY x")) })
	f("", number(0), func(s *subscriber) {
		opened(s)
		s.sends(&Request{Workload: s.w.workloadOf("EUNSUB"), AcksSub: s.sub, Args: argv("EUNSUB", subID)})
		s.out(simple("OK"))
	}, nothing)
	f("", number(0), func(s *subscriber) { opened(s); s.cn.pushFrames = true }, nothing) // redis-cli
}
