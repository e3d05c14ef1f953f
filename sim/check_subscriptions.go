package sim

import (
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
)

// A subscription delivers every event that it selects, from its start on, each once and
// in the order of its source, and only committed ones. It ends only with a message that
// says why and where to continue (rule D5). Each push is checked when it leaves the session.

// checkForm demands that a push is encoded for the connection's protocol. own is the
// map in it, nil for none.
func (w *World) checkForm(f *frame, own *resp3.Value) *Violation {
	cn := f.sub.conn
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
	return violated("D5 pushes", "%s pushes %s, but its client speaks protocol %d, in which pushes are %c and maps %c",
		cn.id, shorten(f.value.String()), want.proto, kind, inner)
}

// wantParts demands a push of n elements that begins with two simple strings, its kind
// and the subscription's id, and a number.
func wantParts(f *frame, n int) *Violation {
	e := f.value.Elems
	if len(e) != n || e[0].Kind != resp3.KindSimple || e[1].Kind != resp3.KindSimple ||
		e[2].Kind != resp3.KindInt || e[2].Int < 0 {
		return violated("D5 pushes", "%s pushes %s, expected %d parts: two simple strings and a number first",
			f.sub.conn.id, shorten(f.value.String()), n)
	}
	return nil
}

// checkAnnouncement checks the push after the reply to ESUB and EPSUB, which tells how
// many subscriptions the connection has. Commands that are not answered yet may have
// changed that number.
func (w *World) checkAnnouncement(f *frame) *Violation {
	sub := f.sub
	cn := sub.conn
	if sub.state != subReplied || cn.announcing != sub {
		return violated("D5 pushes", "%s announces the subscription of %s a second time", cn.id, sub.request)
	}
	cn.announcing, sub.state = nil, subLive
	if v := wantParts(f, 3); v != nil {
		return v
	}
	if v := w.checkForm(f, nil); v != nil {
		return v
	}
	least, most := cn.liveSubscriptions(), cn.liveSubscriptions()
	for _, other := range cn.subs {
		if other.state != subAsked && !other.alive() && other.endedAt >= sub.request.Call {
			most++
		}
	}
	for _, req := range cn.unanswered {
		switch {
		case req.Sub != nil:
			most++
		case req.AcksSub != nil && req.Workload.Name == "EUNSUB" && req.AcksSub.alive():
			least--
		case req.Workload != nil && req.Workload.Name == "RESET":
			least = 0
		}
	}
	if n := int(f.value.Elems[2].Int); n < least || n > most {
		return violated("D5 pushes", "%s announces the subscription of %s as one of %d, there are %d to %d",
			cn.id, sub.request, n, least, most)
	}
	return nil
}

// checkMessage checks the push of an event.
func (w *World) checkMessage(f *frame) *Violation {
	sub := f.sub
	parts := 4
	if sub.at != nil {
		parts++
	}
	if v := wantParts(f, parts); v != nil {
		return v
	}
	ev, cursor := &f.value.Elems[3], uint64(f.value.Elems[2].Int)
	if v := w.checkForm(f, ev); v != nil {
		return v
	}
	key, err := uuid.Parse(fieldText(ev, "partition_key"))
	s := sub.source(field64(ev, "partition_id"), event.StreamKey{Key: key, ID: fieldText(ev, "stream_id")})
	if err != nil || s == nil {
		return violated("D5 events", "%s gets event %s, which it did not ask for", sub.request, shorten(ev.String()))
	}
	pos := field64(ev, "stream_version")
	if s.wholePartition {
		pos = field64(ev, "partition_sequence")
	}
	w.counters.Add("events pushed", 1)
	w.recorder.pushed(sub, s, pos, cursor)
	if v := w.checkNext(sub, s, pos); v != nil {
		return v
	}
	w.checked("D5 committed")
	records, log := s.records(w.model), sub.conn.machine.log(w.model.bucketOf(s.partition))
	if pos >= uint64(len(records)) || records[pos].Index >= log.next && !log.wasAway {
		return violated("D5 committed", "%s gets event %d of %s, which is not visible yet: %s",
			sub.request, pos, s.name, shorten(ev.String()))
	}
	req := *sub.request
	req.Proto = sub.conn.protoNow
	if v := wantEvent(&req, ev, records[pos]).as("D5 events"); v != nil {
		return v
	}
	if want := sub.cursorOf(pos); cursor != want {
		return violated("D5 events", "%s gets event %d of %s with cursor %d, expected %d",
			sub.request, pos, s.name, cursor, want)
	}
	w.checked("D5 window")
	if done := sub.acked(); sub.window > 0 && sub.sent-done >= sub.window {
		return violated("D5 window", "%s gets event %d of %s, the window is %d, and of %d messages before it %d were "+
			"acknowledged at most", sub.request, pos, s.name, sub.window, sub.sent, done)
	}
	if v := w.checkDelay(sub, records[pos]); v != nil {
		return v
	}
	if v := w.checkOrder(sub, records[pos]); v != nil {
		return v
	}
	if v := w.checkMerged(sub, records[pos]); v != nil {
		return v
	}
	if sub.at != nil {
		text := f.value.Elems[4].Text()
		if v := w.checkReaches(sub.request, text, records[pos], s.filter.of(records[pos+1:])); v != nil {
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
func (w *World) checkOrder(sub *subscription, r *Record) *Violation {
	w.checked("D5 order")
	if sub.last == nil {
		sub.last = make([]*Record, w.knobs.Buckets)
	}
	last := &sub.last[w.model.bucketOf(r.Partition)]
	if l := *last; l != nil && (r.Index < l.Index || r.Index == l.Index && r.Sequence <= l.Sequence) {
		return violated("D5 order", "%s gets an event of entry %d behind one of entry %d", sub.request, r.Index, l.Index)
	}
	*last = r
	return nil
}

// checkNext demands that a source continues with the next position, or begins with the
// requested one. LATEST begins where the source ended at one point between the request
// and its reply.
func (w *World) checkNext(sub *subscription, s *source, pos uint64) *Violation {
	w.checked("D5 events")
	switch {
	case s.mayResumeAt(pos, w.model):
		s.starts = nil
		return nil
	case s.decided():
		return violated("D5 events", "%s gets event %d of %s, expected %d: %d messages were sent before",
			sub.request, pos, s.name, s.wantedFrom(s.next, w.model), sub.sent)
	}
	return violated("D5 events", "%s gets event %d of %s first, but its beginning was one of %v",
		sub.request, pos, s.name, s.starts)
}

// checkClosed checks the push with which the node ends a subscription: it has a reason,
// and for each source the position to continue from.
func (w *World) checkClosed(f *frame) *Violation {
	sub := f.sub
	w.checked("D5 closed")
	w.counters.Add("subscriptions closed by the node", 1)
	sub.state, sub.endedAt = subClosed, w.sched.Steps()
	if v := wantParts(f, 5); v != nil {
		return v
	}
	if v := w.checkForm(f, nil); v != nil {
		return v
	}
	cursor, reason, list := uint64(f.value.Elems[2].Int), &f.value.Elems[3], &f.value.Elems[4]
	if sub.at != nil {
		return w.checkClosedAt(f)
	}
	if list.Kind != resp3.KindArray || len(list.Elems) != len(sub.sources) {
		return violated("D5 closed", "%s is closed with %s, expected a position for each of its %d sources",
			sub.request, shorten(f.value.String()), len(sub.sources))
	}
	for i, at := range sub.matched(list.Elems) {
		s := sub.sources[i]
		if at == nil || !s.mayResumeAt(*at, w.model) {
			return violated("D5 closed", "%s is closed with %s: for %s expected position %d %v",
				sub.request, shorten(f.value.String()), s.name, s.next, s.starts)
		}
		if !s.decided() {
			s.next, s.starts = *at, nil
		}
		if want := sub.cursorOf(*at); cursor != want {
			return violated("D5 closed", "%s is closed with cursor %d, expected %d", sub.request, cursor, want)
		}
	}
	return w.checkReason(sub, reason)
}

// checkClosedAt checks the end of a subscription that began at a position: it names the one that the last event had.
func (w *World) checkClosedAt(f *frame) *Violation {
	sub, reason, position := f.sub, &f.value.Elems[3], &f.value.Elems[4]
	if text := position.Text(); position.Kind != resp3.KindBulk ||
		sub.sent > 0 && !sub.passesOver(w.model) && text != sub.position {
		return violated("D5 closed", "%s is closed with %s, expected the position %s of the last event",
			sub.request, shorten(f.value.String()), sub.position)
	}
	for _, s := range sub.sources {
		if v := w.checkNotBehind(sub.request, position.Text(), s.due(w.model, sub.conn.machine.index)); v != nil {
			return v
		}
	}
	w.positions.note(position.Text(), sub.at)
	if v := w.checkReason(sub, reason); v != nil {
		return v
	}
	_, v := sub.conn.machine.checkSkip(reason.Text(), sub.pulled(w.knobs.Partitions), position.Text(), sub.at)
	return v
}

// checkReason demands that something in the world explains why the node ended a subscription.
func (w *World) checkReason(sub *subscription, reason *resp3.Value) *Violation {
	code, _, _ := strings.Cut(reason.Text(), " ")
	if reason.Kind != resp3.KindBulk || !w.mayClose(sub, code) {
		return violated("D5 closed", "%s is closed with %s, and nothing in the world explains it", sub.request, reason)
	}
	w.counters.Add("closed "+code, 1)
	return nil
}

// matched returns the position for each source in a list of name=position, nil for
// none. A name that several sources share is used for them in order.
func (sub *subscription) matched(words []resp3.Value) []*uint64 {
	out := make([]*uint64, len(sub.sources))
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
		for j, s := range sub.sources {
			if s.name == text[:at] && out[j] == nil {
				out[j] = &n
				break
			}
		}
	}
	return out
}

// mayResumeAt says whether the source may go on at a position: only what may be passed over lies before it.
func (s *source) mayResumeAt(pos uint64, m *Model) bool {
	mayReach := func(from int) bool { return uint64(from) <= pos && pos <= s.wantedFrom(uint64(from), m) }
	if s.decided() {
		return mayReach(int(s.next))
	}
	return slices.ContainsFunc(s.starts, mayReach)
}

// mayClose says whether the node had a reason to end a subscription: it stops, the
// client has closed its side, or a fault explains it.
func (w *World) mayClose(sub *subscription, code string) bool {
	if sub.conn.machine.stopping && code == "UNAVAILABLE" ||
		(sub.conn.notRequestSent || sub.conn.closeTold) && code == "ERR" || sub.conn.held.Ended && code == "BUSY" {
		return true
	}
	if sub.waits && code == "UNAVAILABLE" {
		return false
	}
	req := *sub.request
	if req.ReturnAt = w.sched.Now(); w.undisturbed() {
		return w.failsUntilMended(&req, code)
	}
	switch code {
	case "UNAVAILABLE", "READERR", "DBOPFAILED":
		return w.faultExplains(&req, code) || w.clusterExplains(&req, code)
	}
	return false
}

// checkSubscriptions checks that the connection may have another subscription; it had
// live ones.
func (w *World) checkSubscriptions(sub *subscription, live int) *Violation {
	w.checked("D7 limits")
	if n := w.knobs.SubscriptionsMax; n > 0 && live >= n {
		return violated("D7 limits", "%s is answered with a subscription, but its connection had %d, expected at most %d",
			sub.request, live, n)
	}
	return nil
}

// subscriptionsWereFull says whether the connection may have had its maximum of
// subscriptions while a request for another one waited.
func (w *World) subscriptionsWereFull(sub *subscription) bool {
	n := 0
	for _, other := range sub.conn.subs {
		if other != sub && other.number < sub.number && (other.alive() || other.endedAt >= sub.request.Call) {
			n++
		}
	}
	return w.knobs.SubscriptionsMax > 0 && n >= w.knobs.SubscriptionsMax
}

// checkEnded demands that a session which hangs up because the node stops has ended
// every subscription with a message.
func (cn *conn) checkEnded() *Violation {
	if !cn.machine.stopping || cn.closing || cn.closeTold {
		return nil
	}
	for _, sub := range cn.subs {
		cn.w.checked("D5 closed")
		if sub.alive() {
			return violated("D5 closed", "%s hangs up because the node stops, and the subscription of %s was not told",
				cn.id, sub.request)
		}
	}
	return nil
}

// checkStopped demands that a blocked read is answered when the node has been stopping
// since a time. If the client does not read, the session may not have begun with the
// read.
func (cn *conn) checkStopped(since actor.Instant) *Violation {
	w := cn.w
	if cn.dead || cn.hangup || cn.lacksMemory() || cn.unsent > 0 || len(cn.unanswered) == 0 ||
		!cn.unanswered[0].Blocks || cn.machine.stalledUntil > since || cn.machine.spaceShort ||
		cn.machine.spaceShortAt > since || cn.machine.pausedSince(since) > 0 {
		return nil
	}
	if len(w.machines) > 1 { // whose own stop hands leaders over
		return nil // the scan waits for a leader
	}
	w.checked("D5 long polls")
	return violated("D5 long polls", "%s was not answered in the %s in which the node stops",
		cn.unanswered[0], seconds(w.sched.Now()-since))
}

// checkPoll checks EREAD and EPREAD: what they show, as for any read, and how long they
// wait.
func (w *World) checkPoll(req *Request) *Violation {
	if v := w.checkScan(req); v != nil || !req.Blocks || req.Selection.Limit == 0 {
		return v
	}
	w.checked("D5 long polls")
	records := w.model.recordsOf(&req.Selection)
	var landed *Record
	if due := req.filter().of(records[min(req.Selection.From, uint64(len(records))):]); len(due) > 0 {
		landed = due[0]
	}
	empty := len(fieldList(&req.Reply, "events")) == 0
	if landed != nil && len(w.model.visibleOn(req.Conn.machine.index, w.model.bucketOf(landed.Partition),
		[]*Record{landed})) > 0 && req.Conn.machine.visibleSince(landed) < req.LeftAt {
		if v := w.checkWoken(req, landed); v != nil {
			return v
		}
	}
	waited := req.LeftAt - req.CallAt
	switch {
	case !empty:
		w.counters.Add("long polls answered", 1)
	case req.Conn.machine.stopping:
		w.counters.Add("long polls ended by a stop", 1)
	case req.Conn.closeTold:
		w.counters.Add("long polls of clients that closed", 1)
	case req.Conn.held.PollsEnded > 0 || req.Conn.held.WaitsEnded:
		w.counters.Add("long polls called back", 1)
	case req.BlockFor == 0 || waited < req.BlockFor:
		return violated("D5 long polls", "%s is answered with nothing after %s, expected it to wait longer",
			req, seconds(waited))
	default:
		w.counters.Add("long polls that waited in vain", 1)
	}
	return nil
}

// wantSubscription is the Check of ESUB and EPSUB. Most was checked when the reply left
// the session.
func wantSubscription(_ *World, req *Request) *Violation {
	req.Sub.known = true
	if req.Reply.Kind != resp3.KindSimple || req.Reply.Text() != req.Sub.id {
		return violated("replies", "%s is answered %s, expected the id of a subscription", req, &req.Reply)
	}
	return nil
}
