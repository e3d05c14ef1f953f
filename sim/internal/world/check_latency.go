package world

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/netsim"
	"sierradb/node/replica"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
)

// latencyChecker checks how long requests and output wait ("D8 liveness").
//
// Without faults each request is answered in a time that follows from the settings
// (rule D8): in calm seeds from the first request on, in all others in the second burst.
// Time that bytes need on the network, or wait for a slow reader, does not count: the
// clock runs while nothing is on its way on the connection.
type latencyChecker struct {
	*checker.Run
	w *World
}

// idleTimer measures how long nothing is on its way on a connection.
type idleTimer struct {
	deliveries  int           // pieces on their way
	eventsShown int           // events that scans have returned, or may have passed over, so far
	posted      int           // actor events given to the session so far
	taken       int           // of these, events that it has taken
	pieces      int           // of scans so far, from another node and not the last
	checks      int           // of idle buckets that have been answered so far, for merges
	lookups     int           // that have been answered so far while a request with many lookups was open
	since       actor.Instant // when the last delivery ended
	total       actor.Instant // idle time before that
}

// add notes that a delivery begins (n is 1) or ends (-1).
func (wr *idleTimer) add(now actor.Instant, n int) {
	if wr.deliveries == 0 {
		wr.total += now - wr.since
	}
	wr.deliveries += n
	wr.since = now
}

// notePiece counts an event that the session has taken, if its scan goes on at another node after that, or if it
// answers the check of a merge.
func (wr *idleTimer) notePiece(ev *actor.Event) {
	switch l, ok := ev.Body.(*replica.Lookup); {
	case ev.From.Role == actor.Checker || ok && l.Kind == replica.ReadIndex:
		wr.checks++
	case ok && l.By == nil && len(l.Positions)+len(l.Next) > 0 &&
		(l.Kind == event.ScanStream || l.Kind == event.ScanPartition):
		wr.pieces++
	}
}

// noteLookup counts an event that the session has taken, if it may answer a request with many lookups.
func (cn *Conn) noteLookup(ev *actor.Event) {
	_, isLookup := ev.Body.(*replica.Lookup)
	if isLookup && slices.ContainsFunc(cn.Waiting, hasManyLookups) {
		cn.idle.lookups++
	}
}

// hasManyLookups is true for a page of a list of deletions, and for an erasure, which also looks for snapshots.
func hasManyLookups(req *Request) bool {
	d := req.Deletion
	return req.Listing != nil || d != nil && (d.Erases || d.ID != nil)
}

// at returns the idle time up to now.
func (wr *idleTimer) at(now actor.Instant) actor.Instant {
	if wr.deliveries > 0 {
		return wr.total
	}
	return wr.total + now - wr.since
}

// checkLatency checks how long the node let a request wait.
func (ck *latencyChecker) checkLatency(req *Request) *model.Violation {
	wr := &req.Conn.idle
	wr.eventsShown += len(FieldList(&req.Reply, "events")) + req.ToPass(ck.Model)
	if !ck.w.IsQuiet(req) || req.blockedAhead < 0 {
		return nil
	}
	ck.Checked("D8 liveness")
	waited, most := wr.at(ck.Sched.Now())-req.idleBefore,
		LatencyMax(ck.Knobs, wr.eventsShown-req.eventsBefore, wr.posted-req.takenBefore)+req.blockedAhead
	most += actor.Instant(ck.furtherReads(req)) * LatencyMax(ck.Knobs, 0, 0)
	most += actor.Instant(wr.pieces-req.piecesBefore) * 2 * hopMax(ck.Knobs) // each is asked for, and answered
	ck.Peak("latency, % of its bound", uint64(waited), uint64(most))
	if waited > most {
		return model.Violated("D8 liveness", "%s is answered after %s in which nothing else was to do on its connection, "+
			"expected at most %s", req, model.Seconds(waited), model.Seconds(most))
	}
	return nil
}

// LatencyMax bounds how long a request may wait.
//
// The requests before it on its connection may run one after another: each takes some
// messages between actors, some turns of session and replica, and a sync, which may
// wait for another one. Requests of all connections may be ahead of it in mailboxes,
// more than once. A scan may be read in pieces of two events; events is how many were
// shown while the request waited. posted is how many actor events the session had to
// take first. A tick may have to pass. Delays are random, so the bound is three times
// the sum.
func LatencyMax(k *plan.Knobs, events, posted int) actor.Instant {
	tell, turn := lateFactor(k)*k.TellMax, lateFactor(k)*k.TurnMax
	one := 4*tell + 16*turn + 4*k.SyncMax
	pieces := actor.Instant(events+1) / 2 * pieceMax(k)
	bound := 100*actor.Millisecond + pieces + actor.Instant(k.Depth+2)*one +
		(8*actor.Instant(k.Clients*k.Depth)+actor.Instant(posted))*eventMax(k)
	return linksMax(k) + 3*bound
}

// pieceMax bounds how long a further piece of a scan takes: its replica is asked for positions, and no other node.
func pieceMax(k *plan.Knobs) actor.Instant {
	return 2*lateFactor(k)*k.TellMax + 2*lateFactor(k)*k.TurnMax
}

// linksMax bounds how long a request of a cluster may be on its way between nodes: to the leader,
// from there to a majority and back, and the same again for a refusal, which needs a read index. A
// follower may hear with the next heartbeat only what is committed.
func linksMax(k *plan.Knobs) actor.Instant {
	if k.NodeCount() == 1 {
		return 0
	}
	return 12*hopMax(k) + 2*ReplicaTick
}

// hopMax bounds how long a message takes from one node to another.
func hopMax(k *plan.Knobs) actor.Instant {
	hop := k.LinkDelayMax + actor.Millisecond
	if k.LinkLateOneIn > 0 {
		hop *= lateTimes
		if k.LinkInOrder {
			hop += hop / 4 // more messages are late: those behind a late one
		}
	}
	if k.LinkBytes > 0 {
		hop += netsim.QueueMax / 6 // an append waits for the link twice: to the leader, and from there
	}
	return hop
}

// lateFactor is how much longer delays are on average because some are late.
func lateFactor(k *plan.Knobs) actor.Instant {
	if k.LateOneIn == 0 {
		return 1
	}
	return 2 + actor.Instant(20/k.LateOneIn)
}

// Whatever fails, nobody waits for ever (rule D8). An append whose sync hangs is given up at
// its timeout, so is a read that no leader answers, and a client that reads nothing is
// cut off. Time in which the process was paused does not count.

// ReplicaTick is how often a replica looks for what is overdue.
const ReplicaTick = 100 * actor.Millisecond

// readIndexTicks is how many ticks a replica waits for the answer of its leader before it looks
// whether a read is overdue.
const readIndexTicks = 3

// conversationMax is how long a node waits for events from another one before it asks a third.
const conversationMax = 10 * actor.Second

// remotePieceMax is what each piece of a scan through another node may add on average: a packet that is lost is missed
// after two ticks. Only pieces that have come count, so a scan that is stuck gains nothing by it.
const remotePieceMax = 2 * ReplicaTick

// ChangeMax is how long an operator may wait for the answer to a command that changes the cluster.
const ChangeMax = 30 * actor.Second

// checkWait checks how long the oldest request of a connection waited while nothing was
// on its way there. A read by event id may take twice as long: it asks one bucket, then
// all others. So may a read that has to borrow memory for what it found: it starts again.
func (ck *latencyChecker) checkWait(req *Request) *model.Violation {
	w := ck.w
	cn := req.Conn
	if cn.Machine.Stopping || req.Blocks && req.BlockFor == 0 {
		return nil // a session that stops answers no new requests
	}
	ck.Checked("D8 liveness")
	waited := cn.idle.at(ck.Sched.Now()) - cn.oldestIdle
	most := ck.Knobs.AppendTimeout + ReplicaTick
	if len(w.Machines) > 1 {
		most += readIndexTicks * ReplicaTick
	}
	further := actor.Instant(ck.furtherReads(req)) * (2*most + backlogMax(ck.Knobs, 0, 0))
	rechecked := actor.Instant(0)
	if req.Pulled != nil && len(w.Machines) > 1 { // each check is a read, and one that fails is followed by another
		rechecked = 2 * most * actor.Instant(cn.idle.checks-cn.oldestChecks)
	}
	if req.Append == nil {
		most *= 2
		if len(w.Machines) > 1 && ck.Knobs.MemoryBudget > 0 {
			most *= 2
		}
	}
	if req.Deletion != nil {
		most += ck.Knobs.AppendTimeout + ReplicaTick // it reads first, and then appends
	}
	if remote := w.IsSpread() || len(w.servers(req)) > 1; req.Pulled != nil && remote {
		most += conversationMax
	} else if req.Blocks && remote {
		most *= 2 // its events come from another node, which may be out of reach for a while
	}
	if req.Workload == ChangeWork {
		most += ChangeMax
	}
	events := cn.idle.eventsShown - req.eventsBefore
	if req.Return == 0 && req.Append == nil { // a scan that has not ended may have read everything
		for _, p := range ck.Model.Partitions {
			events += len(p.Records)
		}
	}
	most += req.BlockFor + backlogMax(ck.Knobs, events, cn.idle.posted-cn.oldestTaken) +
		cn.Machine.Checkers.delays.pausedSince(cn.oldest)
	piece := remotePieceMax
	if cn.oldest < w.Links.SlowUntil { // each is asked for, and answered
		piece += replica.RoundTripMax
	}
	most += cn.Machine.Checkers.delays.undecidedSince(cn.oldest) + actor.Instant(cn.idle.pieces-cn.oldestPieces)*piece
	most += cn.Machine.Checkers.delays.catchingUpSince(cn.oldest) + rechecked + further
	if waited > most {
		waited -= cn.Machine.Checkers.delays.waitForTurn(req, cn.oldest, most+max(ck.Sched.Now()-cn.oldest-waited, 0))
		waited = max(waited, 0)
	}
	ck.Peak("wait while faults strike, % of its bound", uint64(waited), uint64(most))
	mayBeCounting := req.Deletion != nil && req.Deletion.Tried != nil && waited <= most+dryRunMax
	if waited > most && !(mayBeCounting && ck.Excuse("dry run that counts")) {
		return model.Violated("D8 liveness", "%s waited for %s in which nothing was on its connection and no request was "+
			"before it, expected at most %s", req, model.Seconds(waited), model.Seconds(most))
	}
	return nil
}

// dryRunMax is for how long a dry run begins further reads.
const dryRunMax = 5 * actor.Second

// noteOldest notes the time at which another request became the oldest.
func (cn *Conn) noteOldest() {
	cn.oldest = cn.w.Sched.Now()
	cn.oldestIdle = cn.idle.at(cn.w.Sched.Now())
	cn.oldestTaken = cn.idle.taken
	cn.oldestPieces, cn.oldestChecks = cn.idle.pieces, cn.idle.checks
}

// checkCutOff demands that a client which read nothing for longer than OutputTimeout
// was cut off. It is called when the client reads again, and when the connection ends.
func (ck *latencyChecker) checkCutOff(cn *Conn) *model.Violation {
	if len(cn.in) == 0 {
		return nil
	}
	ck.Checked("D8 liveness")
	waited, most := ck.Sched.Now()-cn.lastTakenAt, ck.Knobs.OutputTimeout+backlogMax(ck.Knobs, 0,
		max(cn.postedSince, cn.idle.posted-cn.idle.taken))+cn.Machine.Checkers.delays.pausedSince(cn.lastTakenAt)
	ck.Peak("wait of output, % of its bound", uint64(waited), uint64(most))
	if waited > most {
		return model.Violated("D8 liveness", "%s is not cut off: its client left %d bytes of output unread for %s, "+
			"expected at most %s", cn.ID, len(cn.in), model.Seconds(waited), model.Seconds(most))
	}
	return nil
}

// backlogMax bounds what a request costs apart from the disk: some messages and turns,
// the requests of all connections that are ahead in a mailbox, and the pieces of a
// scan. Delays are random, so the bound is twice the sum.
func backlogMax(k *plan.Knobs, events, posted int) actor.Instant {
	turn := lateFactor(k) * k.TurnMax
	own := 4*k.TellMax + 4*k.TurnMax
	if k.LateOneIn > 0 {
		own *= lateTimes
	}
	pieces := actor.Instant(events+1) / 2 * pieceMax(k)
	return 2 * (10*actor.Millisecond + own + 16*turn + pieces +
		(2*actor.Instant(k.Clients*k.Depth)+actor.Instant(posted))*eventMax(k))
}

// eventMax is the share of a turn that one event of a full mailbox takes.
func eventMax(k *plan.Knobs) actor.Instant {
	return lateFactor(k) * k.TurnMax / actor.Instant((1+k.BatchMax)/2)
}

// lateTimes is how much longer than usual a late delay is at most.
const lateTimes = 21

// catchUpReads is how many reads the node may make, one after the other, before it runs the request.
func (ck *latencyChecker) catchUpReads(req *Request) int {
	if req.named == 0 {
		return 0
	}
	return ck.Knobs.Buckets
}

// furtherReads adds to catchUpReads the lookups that a request makes one after the other. Only the answered ones count,
// so a request that is stuck gains nothing by it.
func (ck *latencyChecker) furtherReads(req *Request) int {
	return ck.catchUpReads(req) + req.Conn.idle.lookups - req.lookupsBefore
}
