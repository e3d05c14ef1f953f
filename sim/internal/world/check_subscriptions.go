package world

import (
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
)

// subscriptionChecker checks each push. Its properties are "D5 pushes", "D5 events", "D5 committed", "D5 order",
// "D5 window" and "D5 closed".
//
// A subscription delivers every event that it selects, from its start on, each once and
// in the order of its source, and only committed ones. It ends only with a message that
// says why and where to continue (rule D5). Each push is checked when it leaves the session.
type subscriptionChecker struct {
	*checker.Run
	w *World
}

// checkForm demands that a push is encoded for the connection's protocol. own is the
// map in it, nil for none.
func (ck *subscriptionChecker) checkForm(f *frame, own *resp3.Value) *model.Violation {
	cn := f.sub.Conn
	want := cn.pushForm()
	kind, inner := byte(resp3.KindPush), byte(resp3.KindMap)
	if want.array {
		kind = resp3.KindArray
	}
	if want.proto == resp3.RESP2 {
		inner = resp3.KindArray
	}
	if f.value.Kind == kind && (own == nil || own.Kind == inner) {
		return nil
	}
	return model.Violated("D5 pushes",
		"%s pushes %s, but its client speaks protocol %d, in which pushes are %c and maps %c",
		cn.ID, Shorten(f.value.String()), want.proto, kind, inner)
}

// wantParts demands a push of n elements that begins with two simple strings, its kind
// and the subscription's id, and a number.
func wantParts(f *frame, n int) *model.Violation {
	e := f.value.Elems
	if len(e) != n || e[0].Kind != resp3.KindSimple || e[1].Kind != resp3.KindSimple ||
		e[2].Kind != resp3.KindInt || e[2].Int < 0 {
		return model.Violated("D5 pushes", "%s pushes %s, expected %d parts: two simple strings and a number first",
			f.sub.Conn.ID, Shorten(f.value.String()), n)
	}
	return nil
}

// checkAnnouncement checks the push after the reply to ESUB and EPSUB, which tells how
// many subscriptions the connection has. Commands that are not answered yet may have
// changed that number.
func (ck *subscriptionChecker) checkAnnouncement(f *frame) *model.Violation {
	sub := f.sub
	cn := sub.Conn
	if sub.State != subReplied || cn.announcing != sub {
		return model.Violated("D5 pushes", "%s announces the subscription of %s a second time", cn.ID, sub.Request)
	}
	cn.announcing, sub.State = nil, subLive
	if v := wantParts(f, 3); v != nil {
		return v
	}
	if v := ck.checkForm(f, nil); v != nil {
		return v
	}
	least, most := cn.LiveSubscriptions(), cn.LiveSubscriptions()
	for _, other := range cn.Subs {
		if other.State != SubAsked && !other.Alive() && other.endedAt >= sub.Request.Call {
			most++
		}
	}
	for _, req := range cn.Unanswered {
		switch {
		case req.Sub != nil:
			most++
		case req.AcksSub != nil && req.Workload.Name == "EUNSUB" && req.AcksSub.Alive():
			least--
		case req.Workload != nil && req.Workload.Name == "RESET":
			least = 0
		}
	}
	if n := int(f.value.Elems[2].Int); n < least || n > most {
		return model.Violated("D5 pushes", "%s announces the subscription of %s as one of %d, there are %d to %d",
			cn.ID, sub.Request, n, least, most)
	}
	return nil
}

// checkMessage checks the push of an event.
func (ck *subscriptionChecker) checkMessage(f *frame) *model.Violation {
	w := ck.w
	sub := f.sub
	parts := 4
	if sub.at != nil {
		parts++
	}
	if v := wantParts(f, parts); v != nil {
		return v
	}
	ev, cursor := &f.value.Elems[3], uint64(f.value.Elems[2].Int)
	if v := ck.checkForm(f, ev); v != nil {
		return v
	}
	key, err := uuid.Parse(FieldText(ev, "partition_key"))
	s := sub.source(Field64(ev, "partition_id"), event.StreamKey{Key: key, ID: FieldText(ev, "stream_id")})
	if err != nil || s == nil {
		return model.Violated("D5 events", "%s gets event %s, which it did not ask for", sub.Request, Shorten(ev.String()))
	}
	pos := Field64(ev, "stream_version")
	if s.wholePartition {
		pos = Field64(ev, "partition_sequence")
	}
	ck.Counters.Add("events pushed", 1)
	w.recorder.pushed(sub, s, pos, cursor)
	if v := ck.checkNext(sub, s, pos); v != nil {
		return v
	}
	ck.Checked("D5 committed")
	records, log := s.records(ck.Model), sub.Conn.Machine.Log(ck.Model.BucketOf(s.Partition))
	if pos >= uint64(len(records)) || records[pos].Index >= log.Next && !log.WasAway {
		return model.Violated("D5 committed", "%s gets event %d of %s, which is not visible yet: %s",
			sub.Request, pos, s.name, Shorten(ev.String()))
	}
	req := *sub.Request
	req.Proto = sub.Conn.protoNow
	if v := WantEvent(&req, ev, records[pos]).About("D5 events"); v != nil {
		return v
	}
	if want := sub.cursorOf(pos); cursor != want {
		return model.Violated("D5 events", "%s gets event %d of %s with cursor %d, expected %d",
			sub.Request, pos, s.name, cursor, want)
	}
	ck.Checked("D5 window")
	if done := sub.acked(); sub.window > 0 && sub.sent-done >= sub.window {
		return model.Violated("D5 window", "%s gets event %d of %s, the window is %d, and of %d messages before it %d were "+
			"acknowledged at most", sub.Request, pos, s.name, sub.window, sub.sent, done)
	}
	if v := w.Checkers.Delivery.checkDelay(sub, records[pos]); v != nil {
		return v
	}
	if v := ck.checkOrder(sub, records[pos]); v != nil {
		return v
	}
	if v := w.Checkers.Order.checkMerged(sub, records[pos]); v != nil {
		return v
	}
	if sub.at != nil {
		text := f.value.Elems[4].Text()
		if v := w.Checkers.Positions.CheckReaches(sub.Request, text, records[pos], s.filter.Of(records[pos+1:])); v != nil {
			return v
		}
		sub.passed(w, records[pos], text)
	}
	sub.cursors = append(sub.cursors, cursor)
	sub.sent++
	s.next = pos + 1
	f.source, f.position = s, pos
	return nil
}

// checkOrder demands that the events of a bucket come in the order of its log, whatever their sources.
func (ck *subscriptionChecker) checkOrder(sub *Subscription, r *model.Record) *model.Violation {
	ck.Checked("D5 order")
	if sub.last == nil {
		sub.last = make([]*model.Record, ck.Knobs.Buckets)
	}
	last := &sub.last[ck.Model.BucketOf(r.Partition)]
	if l := *last; l != nil && (r.Index < l.Index || r.Index == l.Index && r.Sequence <= l.Sequence) {
		return model.Violated("D5 order", "%s gets an event of entry %d behind one of entry %d", sub.Request,
			r.Index, l.Index)
	}
	*last = r
	return nil
}

// checkNext demands that a source continues with the next position, or begins with the
// requested one. LATEST begins where the source ended at one point between the request
// and its reply.
func (ck *subscriptionChecker) checkNext(sub *Subscription, s *source, pos uint64) *model.Violation {
	ck.Checked("D5 events")
	switch {
	case s.mayResumeAt(pos, ck.Model):
		s.starts = nil
		return nil
	case s.decided():
		return model.Violated("D5 events", "%s gets event %d of %s, expected %d: %d messages were sent before",
			sub.Request, pos, s.name, s.wantedFrom(s.next, ck.Model), sub.sent)
	}
	return model.Violated("D5 events", "%s gets event %d of %s first, but its beginning was one of %v",
		sub.Request, pos, s.name, s.starts)
}

// checkClosed checks the push with which the node ends a subscription: it has a reason,
// and for each source the position to continue from.
func (ck *subscriptionChecker) checkClosed(f *frame) *model.Violation {
	sub := f.sub
	ck.Checked("D5 closed")
	ck.Counters.Add("subscriptions closed by the node", 1)
	sub.State, sub.endedAt = subClosed, ck.Sched.Steps()
	if v := wantParts(f, 5); v != nil {
		return v
	}
	if v := ck.checkForm(f, nil); v != nil {
		return v
	}
	cursor := uint64(f.value.Elems[2].Int)
	reason := &f.value.Elems[3]
	list := &f.value.Elems[4]
	if sub.at != nil {
		return ck.checkClosedAt(f)
	}
	if list.Kind != resp3.KindArray || len(list.Elems) != len(sub.Sources) {
		return model.Violated("D5 closed", "%s is closed with %s, expected a position for each of its %d sources",
			sub.Request, Shorten(f.value.String()), len(sub.Sources))
	}
	for i, at := range sub.matched(list.Elems) {
		s := sub.Sources[i]
		if at == nil || !s.mayResumeAt(*at, ck.Model) {
			return model.Violated("D5 closed", "%s is closed with %s: for %s expected position %d %v",
				sub.Request, Shorten(f.value.String()), s.name, s.next, s.starts)
		}
		if !s.decided() {
			s.next, s.starts = *at, nil
		}
		if want := sub.cursorOf(*at); cursor != want {
			return model.Violated("D5 closed", "%s is closed with cursor %d, expected %d", sub.Request, cursor, want)
		}
	}
	return ck.checkReason(sub, reason)
}

// checkClosedAt checks the end of a subscription that began at a position: it names the one that the last event had.
func (ck *subscriptionChecker) checkClosedAt(f *frame) *model.Violation {
	sub := f.sub
	reason := &f.value.Elems[3]
	position := &f.value.Elems[4]
	if text := position.Text(); position.Kind != resp3.KindBulk ||
		sub.sent > 0 && !sub.passesOver(ck.Model) && text != sub.position {
		return model.Violated("D5 closed", "%s is closed with %s, expected the position %s of the last event",
			sub.Request, Shorten(f.value.String()), sub.position)
	}
	for _, s := range sub.Sources {
		if v := ck.w.Checkers.Positions.CheckNotBehind(sub.Request, position.Text(),
			s.due(ck.Model, sub.Conn.Machine.Index)); v != nil {
			return v
		}
	}
	ck.w.Positions.Note(position.Text(), sub.at)
	if v := ck.checkReason(sub, reason); v != nil {
		return v
	}
	_, v := ck.w.Checkers.Positions.checkSkip(sub.Conn.Machine, reason.Text(), sub.pulled(ck.Knobs.Partitions),
		position.Text(), sub.at)
	return v
}

// checkReason demands that something in the world explains why the node ended a subscription.
func (ck *subscriptionChecker) checkReason(sub *Subscription, reason *resp3.Value) *model.Violation {
	code, _, _ := strings.Cut(reason.Text(), " ")
	if reason.Kind != resp3.KindBulk || !ck.mayClose(sub, code) {
		return model.Violated("D5 closed", "%s is closed with %s, and nothing in the world explains it", sub.Request, reason)
	}
	ck.Counters.Add("closed "+code, 1)
	return nil
}

// matched returns the position for each source in a list of name=position, nil for
// none. A name that several sources share is used for them in order.
func (sub *Subscription) matched(words []resp3.Value) []*uint64 {
	out := make([]*uint64, len(sub.Sources))
	for i := range words {
		text := words[i].Text()
		at := strings.LastIndexByte(text, '=')
		if words[i].Kind != resp3.KindBulk || at < 0 {
			continue
		}
		n, err := strconv.ParseUint(text[at+1:], 10, 64)
		if err != nil {
			continue
		}
		for j, s := range sub.Sources {
			if s.name == text[:at] && out[j] == nil {
				out[j] = &n
				break
			}
		}
	}
	return out
}

// mayResumeAt says whether the source may go on at a position: only what may be passed over lies before it.
func (s *source) mayResumeAt(pos uint64, m *model.Model) bool {
	mayReach := func(from int) bool { return uint64(from) <= pos && pos <= s.wantedFrom(uint64(from), m) }
	if s.decided() {
		return mayReach(int(s.next))
	}
	return slices.ContainsFunc(s.starts, mayReach)
}

// mayClose says whether the node had a reason to end a subscription: it stops, the
// client has closed its side, or a fault explains it.
func (ck *subscriptionChecker) mayClose(sub *Subscription, code string) bool {
	w := ck.w
	if sub.Conn.Machine.Stopping && code == "UNAVAILABLE" ||
		(sub.Conn.notRequestSent || sub.Conn.CloseTold) && code == "ERR" || sub.Conn.Held.Ended && code == "BUSY" {
		return true
	}
	if sub.waits && code == "UNAVAILABLE" {
		return false
	}
	if code == "WRONGPOS" { // another replica checks the position when it takes over
		return ck.Model.SkipsAfterLoss() ||
			slices.ContainsFunc(w.Machines, (*Machine).wasCorrupt) && ck.Excuse("position in a damaged log")
	}
	req := *sub.Request
	req.ReturnAt = ck.Sched.Now()
	if w.undisturbed() {
		return w.Checkers.Errors.failsUntilRepaired(&req, code)
	}
	switch code {
	case "UNAVAILABLE", "READERR", "DBOPFAILED":
		return w.Checkers.Errors.FaultExplains(&req, code) || w.Checkers.Errors.ClusterExplains(&req, code)
	}
	return false
}

// checkSubscriptions checks that the connection may have another subscription; it had
// live ones.
func (ck *subscriptionChecker) checkSubscriptions(sub *Subscription, live int) *model.Violation {
	ck.Checked("D7 limits")
	if n := ck.Knobs.SubscriptionsMax; n > 0 && live >= n {
		return model.Violated("D7 limits",
			"%s is answered with a subscription, but its connection had %d, expected at most %d",
			sub.Request, live, n)
	}
	return nil
}

// subscriptionsWereFull says whether the connection may have had its maximum of
// subscriptions while a request for another one waited.
func (ck *subscriptionChecker) subscriptionsWereFull(sub *Subscription) bool {
	n := 0
	for _, other := range sub.Conn.Subs {
		if other != sub && other.number < sub.number && (other.Alive() || other.endedAt >= sub.Request.Call) {
			n++
		}
	}
	return ck.Knobs.SubscriptionsMax > 0 && n >= ck.Knobs.SubscriptionsMax
}

// checkEnded demands that a session which hangs up because the node stops has ended
// every subscription with a message.
func (cn *Conn) checkEnded() *model.Violation {
	if !cn.Machine.Stopping || cn.Closing || cn.CloseTold {
		return nil
	}
	for _, sub := range cn.Subs {
		cn.w.Checked("D5 closed")
		if sub.Alive() {
			return model.Violated("D5 closed", "%s hangs up because the node stops, and the subscription of %s was not told",
				cn.ID, sub.Request)
		}
	}
	return nil
}
