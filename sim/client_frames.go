package sim

import (
	"strings"

	"sierradb/commands/resp3"
)

// Output of a session is cut into frames as soon as it leaves: replies, each to the
// oldest request without one, and pushes between them. So a push is checked against
// what was committed when it left, not when it arrived. The client sees a frame when
// all of its bytes have arrived.

// frame is a reply or a push.
type frame struct {
	value   resp3.Value
	size    int      // in bytes
	replyTo *Request // nil: it is a push, or the refusal of half a request

	// Of a push:
	sub      *subscription
	source   *source // source of a message
	position uint64  // position of its event
}

// isPush says whether a frame is a push. In RESP2 that is an array which begins as no
// reply does.
func isPush(v *resp3.Value) bool {
	if v.Kind == resp3.KindPush {
		return true
	}
	if v.Kind != resp3.KindArray || len(v.Elems) < 3 || v.Elems[0].Kind != resp3.KindSimple ||
		v.Elems[1].Kind != resp3.KindSimple {
		return false
	}
	switch v.Elems[0].Text() {
	case "message", "subscribe", "closed", "passed":
		return true
	}
	return false
}

// cutFrames takes output of a session, and how many bytes of input it consumed since
// the last output.
func (cn *conn) cutFrames(out []byte, consumed int) {
	w := cn.w
	cn.consumed += consumed
	cn.runAcks()
	cn.decoder.Feed(out)
	for w.violation == nil {
		before := cn.decoder.Buffered()
		v, ok, err := cn.decoder.Next()
		if err != nil {
			w.violate(violated("replies", "%s sends bytes that are no reply: %v", cn.id, err))
			return
		}
		if !ok {
			break
		}
		f := &frame{value: v, size: before - cn.decoder.Buffered()}
		switch {
		case isPush(&v):
			w.violate(cn.pushLeft(f))
		case len(cn.unanswered) == 0 && cn.closing && v.IsError() && strings.HasPrefix(v.Text(), "BUSY "):
			// Half a request stood at the end, and more of it did not come in time: see halfClose.
		case len(cn.unanswered) == 0:
			w.violate(violated("replies", "%s sends a reply that nobody asked for: %v", cn.id, v))
			return
		default:
			f.replyTo = cn.unanswered[0]
			cn.unanswered = cn.unanswered[1:]
			w.violate(f.unpack())
			w.violate(cn.replyLeft(f))
		}
		cn.frames = append(cn.frames, f)
	}
	cn.endAcks()
	if len(out) > 0 {
		cn.activeAt = w.sched.Now()
	}
}

// replyLeft notes that a reply leaves the session.
func (cn *conn) replyLeft(f *frame) *Violation {
	req := f.replyTo
	req.LeftAt, req.activeBefore = cn.w.sched.Now(), cn.activeAt
	cn.activeAt = req.LeftAt // for the next reply, which may have waited for this one
	cn.protoNow = req.ProtoAfter
	if cn.announcing != nil {
		return violated("D5 pushes", "%s is answered %s, but after the reply to %s its announcement must come first",
			req, shorten(f.value.String()), cn.announcing.request)
	}
	req.noteMustRefuse()
	failed := f.value.IsError()
	switch {
	case req.Bad:
	case req.Sub != nil:
		return cn.subscriptionOpened(req.Sub, &f.value)
	case req.AcksSub != nil:
		req.acksState = req.AcksSub.state
		if req.Workload.Name == "EUNSUB" && !failed {
			req.AcksSub.end()
		}
	case req.Workload != nil && req.Workload.Name == "RESET" && !failed:
		for _, sub := range cn.subs {
			if sub.alive() || sub.state == subClosed {
				sub.end()
			}
		}
	}
	return nil
}

// subscriptionOpened notes the reply to ESUB or EPSUB.
func (cn *conn) subscriptionOpened(sub *subscription, v *resp3.Value) *Violation {
	if v.IsError() {
		sub.state, sub.endedAt = subRefused, cn.w.sched.Steps()
		return nil
	}
	live := cn.liveSubscriptions()
	if v.Kind != resp3.KindSimple || len(v.Str) != 36 || cn.subscriptionOf(v.Text()) != nil {
		return violated("D5 pushes", "%s is answered %s, expected the id of a new subscription", sub.request, v)
	}
	sub.id, sub.state = v.Text(), subReplied
	cn.announcing = sub
	for _, s := range sub.sources {
		if s.latest {
			s.starts = lengthsIn(s.records(cn.w.model), cn.stepsOf(sub.request, cn.w.model.bucketOf(s.partition)))
			for n := range s.records(cn.w.model) {
				if cn.machine.holeIn(s.partition) { // the latest events may be hidden
					s.starts = append(s.starts, n)
				}
			}
		}
	}
	if sub.ownPosition {
		sub.opened(cn.w)
	}
	cn.w.counters.Add("subscriptions", 1)
	return cn.w.checkSubscriptions(sub, live)
}

// stepsOf returns the steps in which the session may have looked at a bucket for a
// request whose reply leaves now: after the earlier appends of the connection and
// before the later ones (rule S15).
func (cn *conn) stepsOf(req *Request, bucket int) stepRange {
	m := cn.w.model
	iv := stepRange{from: max(req.Call, cn.ackedStep[bucket]), to: cn.w.sched.Steps() + 1}
	for _, f := range cn.frames { // replies that have not reached the client
		if f.replyTo != nil && f.replyTo.Append != nil && !f.value.IsError() && f.replyTo.Append.Landed != nil &&
			f.replyTo.concerns(m, bucket) {
			iv.from = max(iv.from, f.replyTo.Append.Step)
		}
	}
	for _, later := range cn.unanswered {
		ap := later.Append
		if ap != nil && !later.Bad && ap.Landed != nil && len(ap.Attempts) == 1 && later.concerns(m, bucket) {
			iv.to = min(iv.to, ap.Step)
		}
	}
	return iv
}

// pushLeft checks a push that leaves the session.
func (cn *conn) pushLeft(f *frame) *Violation {
	w := cn.w
	w.checked("D5 pushes")
	w.counters.Add("pushes", 1)
	kind, id := "", ""
	if len(f.value.Elems) > 2 {
		kind, id = f.value.Elems[0].Text(), f.value.Elems[1].Text()
	}
	what := shortened{&f.value}
	if cn.announcing != nil && (kind != "subscribe" || id != cn.announcing.id) {
		return violated("D5 pushes", "%s pushes %s between the reply to %s and its announcement",
			cn.id, what, cn.announcing.request)
	}
	f.sub = cn.subscriptionOf(id)
	if f.sub == nil {
		return violated("D5 pushes", "%s pushes %s, but no reply told of a subscription with this id", cn.id, what)
	}
	switch f.sub.state {
	case subClosed:
		return violated("D5 pushes", "%s pushes %s after the end of the subscription of %s", cn.id, what, f.sub.request)
	case subEnded:
		return violated("D5 pushes", "%s pushes %s, but the client ended the subscription of %s, and was told so",
			cn.id, what, f.sub.request)
	}
	switch kind {
	case "subscribe":
		return w.checkAnnouncement(f)
	case "message":
		return w.checkMessage(f)
	case "passed":
		return w.checkPassed(f)
	case "closed":
		return w.checkClosed(f)
	}
	return violated("D5 pushes", "%s pushes %s, which is no kind of push", cn.id, what)
}

// runAcks notes which acknowledgements the session has run. A command runs when it is
// cut from the input, and EACK waits for nothing, so consumed input tells.
func (cn *conn) runAcks() {
	for len(cn.acks) > 0 && cn.acks[0].endsAt <= cn.consumed {
		req := cn.acks[0]
		cn.acks = cn.acks[1:]
		if sub := req.AcksSub; sub.alive() {
			sub.ackedMin = max(sub.ackedMin, sub.countUpTo(req.Cursor))
			sub.newAcks = append(sub.newAcks, req.Cursor)
		}
	}
}

// endAcks is called at the end of an output in which acknowledgements ran: they count
// for no more events than were sent by then.
func (cn *conn) endAcks() {
	for _, sub := range cn.subs {
		if sub.newAcks != nil {
			sub.ackedMax = sub.acked()
			sub.newAcks = nil
		}
	}
}

// acked is how many messages the session may regard as acknowledged now.
func (sub *subscription) acked() uint64 {
	n := sub.ackedMax
	for _, cursor := range sub.newAcks {
		n = max(n, sub.countUpTo(cursor))
	}
	return n
}

func (sub *subscription) end() { sub.state, sub.endedAt = subEnded, sub.conn.w.sched.Steps() }

// receive takes bytes that reached the client.
func (cn *conn) receive(piece []byte) {
	cn.arrived += len(piece)
	for cn.w.violation == nil && !cn.dead && len(cn.frames) > 0 && cn.arrived >= cn.frames[0].size {
		f := cn.frames[0]
		cn.frames = cn.frames[1:]
		cn.arrived -= f.size
		if f.replyTo != nil {
			cn.replyArrived(f)
		} else if !f.value.IsError() {
			cn.client.pushArrived(f)
		}
	}
}

// replyArrived hands the client a reply.
func (cn *conn) replyArrived(f *frame) {
	w, req := cn.w, f.replyTo
	cn.waiting = cn.waiting[1:]
	w.checked("replies")
	req.Reply, req.ReplySize = f.value, f.size
	req.Return, req.ReturnAt = w.sched.Steps(), w.sched.Now()
	w.sched.Note(func() string {
		return "<- " + req.Name() + " " + shorten(f.value.String())
	}, 21, uint64(req.Client), uint64(req.N))
	w.violate(w.checkLatency(req))
	w.violate(w.checkWait(req))
	cn.noteOldest()
	w.violate(w.checkSize(req))
	cn.client.answered(req)
}
