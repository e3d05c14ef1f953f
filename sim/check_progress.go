package sim

import (
	"fmt"
	"slices"

	"sierradb/core/actor"
)

// Subscriptions never stall (rule D5). When nothing else is in the way, a visible event
// is sent in bounded time, and in the end every subscription has got all that it
// selects, as far as its window allows. A client that does not read or acknowledge
// holds up nobody else.

// deliveryMax bounds how long a session whose connection is idle may take to send what
// is visible.
//
// In a cluster a waiting read asks the leader before it looks again.
// Answers for all of its subscriptions may be ahead in its mailbox, and requests of all
// connections in those of the replicas. Events may be read in pieces of two. Delays are
// random, so the bound is three times the sum.
func (w *World) deliveryMax(cn *conn, events int) actor.Instant {
	k := w.knobs
	tell, turn := lateFactor(k)*k.TellMax, lateFactor(k)*k.TurnMax
	event := turn / actor.Instant((1+k.BatchMax)/2)
	one := 6*tell + 12*turn + actor.Instant(len(cn.subs))*(tell+event) + actor.Instant(events+1)/2*pieceMax(k)
	return linksMax(k) + 3*(5*actor.Millisecond+one+actor.Instant(8*k.Clients*k.Depth+cn.idle.posted-cn.idle.taken)*event)
}

// undisturbed says whether there are no faults now.
func (w *World) undisturbed() bool {
	return (w.inSecondBurst || w.plan.Mode == "calm") && w.settledSince(w.sched.Now())
}

// checkDelay checks how long an event that is sent now was visible while the connection
// was idle. Too long means that the session missed a wake-up and was woken by something
// later.
func (w *World) checkDelay(sub *subscription, r *Record) *Violation {
	if !w.undisturbed() {
		return nil
	}
	w.checked("D5 liveness")
	late, most := w.sched.Now()-max(sub.conn.machine.visibleSince(r), sub.conn.activeAt),
		w.deliveryMax(sub.conn, sub.toPass(w.model))
	w.peak("delay of a push, % of its bound", uint64(max(0, late)), uint64(most))
	if late > most {
		return violated("D5 liveness", "%s gets an event that was visible for %s while nothing was to do on its "+
			"connection, expected at most %s", sub.request, seconds(late), seconds(most))
	}
	return nil
}

// checkWoken checks how long a read that waited took to see the event that ended the
// wait.
func (w *World) checkWoken(req *Request, landed *Record) *Violation {
	if !w.undisturbed() {
		return nil
	}
	w.checked("D5 liveness")
	late, most := req.LeftAt-max(req.Conn.machine.visibleSince(landed), req.activeBefore, req.CallAt),
		w.deliveryMax(req.Conn, len(fieldList(&req.Reply, "events"))+req.toPass(w.model))
	w.peak("delay of a long poll, % of its bound", uint64(max(0, late)), uint64(most))
	if late > most {
		return violated("D5 liveness", "%s is answered %s after what it waits for was visible, expected at most %s",
			req, seconds(late), seconds(most))
	}
	return nil
}

// checkStalled finds a subscription that should have got an event long ago: its
// connection was idle, and its client reads.
func (w *World) checkStalled() *Violation {
	now := w.sched.Now()
	for _, c := range w.clients {
		cn := c.conn
		if cn == nil || cn.dead || cn.unsent > 0 || len(cn.in) > 0 || c.readsNothingUntil > now || cn.lacksMemory() {
			continue
		}
		for _, sub := range cn.subs {
			if !sub.alive() || sub.mayBeEnding() || sub.overdue(w.model) == 0 {
				continue
			}
			idle, most := now-max(cn.activeAt, sub.overdueSince(w.model)), w.deliveryMax(cn, sub.toPass(w.model))
			if idle > most {
				return violated("D5 liveness", "the subscription of %s is stalled: %d events are visible and were "+
					"not sent, nothing was to do on its connection for %s, expected at most %s",
					sub.request, sub.overdue(w.model), seconds(idle), seconds(most))
			}
		}
	}
	return nil
}

// mayBeEnding says whether the client may have ended the subscription with a command
// that is not answered yet.
func (sub *subscription) mayBeEnding() bool {
	for _, req := range sub.conn.unanswered {
		if req.AcksSub == sub && req.Workload.Name == "EUNSUB" ||
			req.Workload != nil && (req.Workload.Name == "RESET" || req.Workload.Name == "QUIT") {
			return true
		}
	}
	return false
}

// overdueSince is when the first event became visible that should be sent next.
func (sub *subscription) overdueSince(m *Model) (at actor.Instant) {
	at = -1
	on := sub.conn.machine
	for _, s := range sub.sources {
		if due := s.due(m, on.index); len(due) > 0 {
			if since := on.visibleSince(due[0]); at < 0 || since < at {
				at = since
			}
		}
	}
	return at
}

// watchForStalls looks for stalled subscriptions as long as there are no faults.
func (w *World) watchForStalls() {
	w.sched.After(50*actor.Millisecond, func() {
		if w.undisturbed() && !w.leaving && w.violation == nil {
			w.violate(w.checkStalled())
			w.watchForStalls()
		}
	})
}

// subscriptionsDone says whether all subscriptions have got everything and all
// acknowledgements are answered.
func (w *World) subscriptionsDone() bool {
	for _, c := range w.clients {
		cn := c.conn
		if cn == nil || cn.dead || cn.closing || c.readsNothingUntil > w.sched.Now() ||
			len(cn.subs) == 0 && slices.ContainsFunc(cn.waiting, isOperators) {
			continue
		}
		if len(c.acksDue) > 0 || len(c.resubscribe) > 0 || len(cn.waiting) > 0 || len(cn.frames) > 0 {
			return false
		}
		for _, sub := range cn.subs {
			if sub.alive() && (sub.overdue(w.model) > 0 || sub.ackQueued || w.owesPosition(sub)) {
				return false
			}
		}
	}
	return true
}

// isOperators says whether a request changes the cluster. An operator repeats it for as long as a move is held up.
func isOperators(req *Request) bool { return req.Workload == changeWork }

// finishSubscriptions waits until all subscriptions have got everything. Each event may
// need an acknowledgement first. With strict it is a violation if some are not done in
// time; slow readers may need longer.
func (w *World) finishSubscriptions(strict bool) {
	w.checked("D5 liveness")
	live, owed := w.countUndelivered()
	w.counters.Add("subscriptions followed to the end", live)
	most := serveMax + actor.Instant(owed)*actor.Second/2
	for end := w.sched.Now() + most; !w.over() && w.sched.Now() < end && !w.subscriptionsDone(); w.pass(tick / 10) {
		if w.undisturbed() {
			w.violate(w.checkStalled())
		}
	}
	if strict && w.violation == nil && !w.subscriptionsDone() {
		w.violate(violated("D5 liveness", "the subscriptions do not come to their end within %s: %s",
			seconds(most), w.nameUndelivered()))
	}
}

// countUndelivered counts the live subscriptions and the events that they have not got.
func (w *World) countUndelivered() (live, owed uint64) {
	for _, c := range w.clients {
		if c.conn == nil {
			continue
		}
		live += uint64(c.conn.liveSubscriptions())
		for _, sub := range c.conn.subs {
			if sub.alive() {
				owed += sub.undelivered(w.model)
			}
		}
	}
	return live, owed
}

// nameUndelivered says what is not done.
func (w *World) nameUndelivered() string {
	for _, c := range w.clients {
		if c.conn == nil {
			continue
		}
		for _, sub := range c.conn.subs {
			if n := sub.overdue(w.model); sub.alive() && n > 0 {
				return sub.request.String() + " is owed events"
			} else if sub.alive() && w.owesPosition(sub) {
				return sub.request.String() + " is not told how far it is"
			}
		}
		if len(c.acksDue)+len(c.resubscribe)+len(c.conn.waiting) > 0 {
			return fmt.Sprintf("client %d has %d acknowledgements to send and %d subscriptions to make, and waits for %v",
				c.n, len(c.acksDue), len(c.resubscribe), c.conn.waiting)
		}
	}
	return "messages are on their way"
}
