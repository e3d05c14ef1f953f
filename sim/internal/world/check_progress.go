package world

import (
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
)

// DeliveryChecker checks that subscriptions and blocked reads get their events in time ("D5 liveness").
//
// Subscriptions never stall (rule D5). When nothing else is in the way, a visible event
// is sent in bounded time, and in the end every subscription has got all that it
// selects, as far as its window allows. A client that does not read or acknowledge
// holds up nobody else.
type DeliveryChecker struct {
	*checker.Run
	w *World
}

// DeliveryMax bounds how long a session whose connection is idle may take to send what
// is visible.
//
// In a cluster a waiting read asks the leader before it looks again.
// Answers for all of its subscriptions may be ahead in its mailbox, and requests of all
// connections in those of the replicas. Events may be read in pieces of two. Delays are
// random, so the bound is three times the sum.
func (ck *DeliveryChecker) DeliveryMax(cn *Conn, events int) actor.Instant {
	k := ck.Knobs
	tell, turn := lateFactor(k)*k.TellMax, lateFactor(k)*k.TurnMax
	event := turn / actor.Instant((1+k.BatchMax)/2)
	one := 6*tell + 12*turn + actor.Instant(len(cn.Subs))*(tell+event) + actor.Instant(events+1)/2*pieceMax(k)
	return linksMax(k) + 3*(5*actor.Millisecond+one+actor.Instant(8*k.Clients*k.Depth+cn.idle.posted-cn.idle.taken)*event)
}

// checkDelay checks how long an event that is sent now was visible while the connection
// was idle. Too long means that the session missed a wake-up and was woken by something
// later.
func (ck *DeliveryChecker) checkDelay(sub *Subscription, r *model.Record) *model.Violation {
	if !ck.w.undisturbed() {
		return nil
	}
	ck.Checked("D5 liveness")
	late, most := ck.Sched.Now()-max(sub.Conn.Machine.VisibleSince(r), sub.Conn.activeAt),
		ck.DeliveryMax(sub.Conn, sub.toPass(ck.Model))
	ck.Peak("delay of a push, % of its bound", uint64(max(0, late)), uint64(most))
	if late > most {
		return model.Violated("D5 liveness", "%s gets an event that was visible for %s while nothing was to do on its "+
			"connection, expected at most %s", sub.Request, model.Seconds(late), model.Seconds(most))
	}
	return nil
}

// CheckWoken checks how long a read that waited took to see the event that ended the
// wait.
func (ck *DeliveryChecker) CheckWoken(req *Request, landed *model.Record) *model.Violation {
	if !ck.w.undisturbed() {
		return nil
	}
	ck.Checked("D5 liveness")
	late, most := req.LeftAt-max(req.Conn.Machine.VisibleSince(landed), req.activeBefore, req.CallAt),
		ck.DeliveryMax(req.Conn, len(FieldList(&req.Reply, "events"))+req.ToPass(ck.Model))
	ck.Peak("delay of a long poll, % of its bound", uint64(max(0, late)), uint64(most))
	if late > most {
		return model.Violated("D5 liveness", "%s is answered %s after what it waits for was visible, expected at most %s",
			req, model.Seconds(late), model.Seconds(most))
	}
	return nil
}

// checkStalled finds a subscription that should have got an event long ago: its
// connection was idle, and its client reads.
func (ck *DeliveryChecker) checkStalled() *model.Violation {
	now := ck.Sched.Now()
	for _, c := range ck.w.Clients {
		cn := c.Conn
		if cn == nil || cn.dead || cn.unsent > 0 || len(cn.in) > 0 || c.ReadsNothingUntil > now || cn.lacksMemory() {
			continue
		}
		for _, sub := range cn.Subs {
			if !sub.Alive() || sub.mayBeEnding() || sub.overdue(ck.Model) == 0 {
				continue
			}
			idle, most := now-max(cn.activeAt, sub.overdueSince(ck.Model)), ck.DeliveryMax(cn, sub.toPass(ck.Model))
			if idle > most {
				return model.Violated("D5 liveness", "the subscription of %s is stalled: %d events are visible and were "+
					"not sent, nothing was to do on its connection for %s, expected at most %s",
					sub.Request, sub.overdue(ck.Model), model.Seconds(idle), model.Seconds(most))
			}
		}
	}
	return nil
}

// mayBeEnding says whether the client may have ended the subscription with a command
// that is not answered yet.
func (sub *Subscription) mayBeEnding() bool {
	for _, req := range sub.Conn.Unanswered {
		if req.AcksSub == sub && req.Workload.Name == "EUNSUB" ||
			req.Workload != nil && (req.Workload.Name == "RESET" || req.Workload.Name == "QUIT") {
			return true
		}
	}
	return false
}

// overdueSince is when the first event became visible that should be sent next.
func (sub *Subscription) overdueSince(m *model.Model) (at actor.Instant) {
	at = -1
	on := sub.Conn.Machine
	for _, s := range sub.Sources {
		if due := s.due(m, on.Index); len(due) > 0 {
			if since := on.VisibleSince(due[0]); at < 0 || since < at {
				at = since
			}
		}
	}
	return at
}

// WatchForStalls looks for stalled subscriptions as long as there are no faults.
func (ck *DeliveryChecker) WatchForStalls() {
	w := ck.w
	ck.Sched.After(50*actor.Millisecond, func() {
		if w.undisturbed() && !w.Leaving && w.Violation == nil {
			w.Violate(ck.checkStalled())
			ck.WatchForStalls()
		}
	})
}

// subscriptionsDone says whether all subscriptions have got everything and all
// acknowledgements are answered.
func (ck *DeliveryChecker) subscriptionsDone() bool {
	for _, c := range ck.w.Clients {
		cn := c.Conn
		if cn == nil || cn.dead || cn.Closing || c.ReadsNothingUntil > ck.Sched.Now() ||
			len(cn.Subs) == 0 && slices.ContainsFunc(cn.Waiting, isOperators) {
			continue
		}
		if len(c.acksDue) > 0 || len(c.Resubscribe) > 0 || len(cn.Waiting) > 0 || len(cn.frames) > 0 {
			return false
		}
		for _, sub := range cn.Subs {
			if sub.Alive() && (sub.overdue(ck.Model) > 0 || sub.ackQueued || ck.w.Checkers.Positions.owesPosition(sub)) {
				return false
			}
		}
	}
	return true
}

// isOperators says whether a request changes the cluster. An operator repeats it for as long as a move is held up.
func isOperators(req *Request) bool { return req.Workload == ChangeWork }

// FinishSubscriptions waits until all subscriptions have got everything. Each event may
// need an acknowledgement first. With strict it is a violation if some are not done in
// time; slow readers may need longer.
func (ck *DeliveryChecker) FinishSubscriptions(strict bool) {
	w := ck.w
	ck.Checked("D5 liveness")
	live, owed := ck.countUndelivered()
	ck.Counters.Add("subscriptions followed to the end", live)
	most := ServeMax + actor.Instant(owed)*actor.Second/2
	for end := ck.Sched.Now() + most; !w.Over() && ck.Sched.Now() < end &&
		!ck.subscriptionsDone(); w.Pass(ReplicaTick / 10) {
		if w.undisturbed() {
			w.Violate(ck.checkStalled())
		}
	}
	if strict && w.Violation == nil && !ck.subscriptionsDone() {
		w.Violate(model.Violated("D5 liveness", "the subscriptions do not come to their end within %s: %s",
			model.Seconds(most), ck.nameUndelivered()))
	}
}

// countUndelivered counts the live subscriptions and the events that they have not got.
func (ck *DeliveryChecker) countUndelivered() (live, owed uint64) {
	for _, c := range ck.w.Clients {
		if c.Conn == nil {
			continue
		}
		live += uint64(c.Conn.LiveSubscriptions())
		for _, sub := range c.Conn.Subs {
			if sub.Alive() {
				owed += sub.undelivered(ck.Model)
			}
		}
	}
	return live, owed
}

// nameUndelivered says what is not done.
func (ck *DeliveryChecker) nameUndelivered() string {
	for _, c := range ck.w.Clients {
		if c.Conn == nil {
			continue
		}
		for _, sub := range c.Conn.Subs {
			if n := sub.overdue(ck.Model); sub.Alive() && n > 0 {
				return sub.Request.String() + " is owed events"
			} else if sub.Alive() && ck.w.Checkers.Positions.owesPosition(sub) {
				return sub.Request.String() + " is not told how far it is"
			}
		}
		if len(c.acksDue)+len(c.Resubscribe)+len(c.Conn.Waiting) > 0 {
			return fmt.Sprintf("client %d has %d acknowledgements to send and %d subscriptions to make, and waits for %v",
				c.N, len(c.acksDue), len(c.Resubscribe), c.Conn.Waiting)
		}
	}
	return "messages are on their way"
}

// What a replica watches for subscriptions and blocked reads ends with their connection
// (rule D5); otherwise it would be held for ever.

// CheckWatches demands that nothing is watched.
func CheckWatches(n int) *model.Violation {
	if n == 0 {
		return nil
	}
	return model.Violated("D5 watches", "%d watches are held for connections that are gone", n)
}

// CountWatches adds up what all replicas watch.
func (ck *DeliveryChecker) CountWatches() (n int) {
	for _, m := range ck.w.Members {
		for b := range ck.Knobs.Buckets {
			if r := checker.ReplicaAt(m.Process, replica.ID(event.BucketID(b))); r != nil {
				n += r.Watches()
			}
		}
	}
	return n
}
