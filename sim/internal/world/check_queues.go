package world

import (
	"math/bits"

	"sierradb/core/actor"
	"sierradb/internal/base/shares"
	"sierradb/node/replica"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
	"sierradb/sim/sched"
)

// queueChecker checks the mailboxes of actors and the queues of replicas ("D7 limits").
//
// Queues stay within the limits that the settings give (rules D7, S21, S22). The bounds follow from the knobs;
// counters named "most ..." say how near a run came to them.
type queueChecker struct {
	*checker.Run
	w *World
}

// requestsInFlightMax is how many requests of a connection the replicas have at most.
func requestsInFlightMax(k *plan.Knobs) int { return min(k.Inflight, k.Depth) }

// checkMailbox checks a mailbox after an event of a sender has arrived. n is how many
// of this sender wait there.
//
// A request has at most one event in the mailbox of each replica, and one answer in
// that of its session. A read that waits has up to four: it registers, is told,
// unregisters, and reads. A subscription has its request for events or the answer, and
// one message when it ends. With several buckets, each of the two may also have a check or its answer; so may a
// read of one bucket that waits.
// A session answers itself for buckets that are not served.
func (ck *queueChecker) checkMailbox(p *sched.Process, to, from actor.ID, n int) {
	w := ck.w
	most := 0
	who := ""
	asked := w.machineOf(p).subscriptionsAsked
	checks := func(session actor.ID) int { // for one bucket
		return min(ck.Knobs.Buckets-1, 1) * (requestsInFlightMax(ck.Knobs) + asked[session])
	}
	switch {
	case from == sched.Loads:
		most, who = ck.loadsMax(p, to), "of loads"
	case from.Role == 0 && from.N > 0:
		return // of another node: what does not fit is dropped
	case from.Role == actor.Planner:
		return // one event for each map or change request
	case from.Role == actor.Checker && to.Role == actor.Replica || from.Role == actor.Replica && to.Role == actor.Checker:
		most, who = 1, "between the checker and a replica"
	case from.Role == actor.ReadServer || to.Role == actor.ReadServer && from.Role == actor.Replica:
		most, who = ck.readServerMailMax(), "between a read server and its replica"
	case from.Role != 0 && (w.Lines.hasDialled(p, from) || w.Lines.hasDialled(p, to)):
		most, who = workerMailMax, "of a worker's session, or for it"
		if w.HasDeepLines {
			most = 2*ck.Knobs.Inflight + 1 // an answer and credits for each command, or the end of the session
		}
	case w.HasGroups && len(w.machineOf(p).Users.Files) > 0 && from.Role != 0 && asked[from]+asked[to] > 0:
		most, who = (asked[from]+asked[to])*workerMailMax, "of a visitor's session, or for it" // each visit may read a group
	case from.Role == actor.Coordinator || to.Role == actor.Coordinator && from.Role == actor.Replica:
		most, who = coordinatorMailMax, "of a dealer, or for it"
	case to.Role == actor.Replica && from.Role == actor.Session:
		most, who = 4*requestsInFlightMax(ck.Knobs)+1+2*asked[from]+checks(from), "of a session in a replica"
		w.Violate(ck.checkQueue(to, checker.ReplicaAt(p, to)))
	case to.Role == actor.Session && from.Role == actor.Replica:
		most, who = 2*requestsInFlightMax(ck.Knobs)+asked[to]+checks(to), "of a replica in a session"
		most++ // credits follow the answers of their turn, which the session may have taken already
	case to.Role == actor.Checker && from.Role == actor.Session:
		most, who = max(ck.Knobs.Buckets*checks(from), requestsInFlightMax(ck.Knobs)), "of a session in the checker"
	case to.Role == actor.Session && from == to:
		most, who = requestsInFlightMax(ck.Knobs)*ck.Knobs.Buckets, "of a session in itself"
	case to.Role == actor.Replica && from == to:
		most, who = 2, "of a replica in itself" // reminders to continue, of the replica and of its gateway
		if len(ck.Model.Buckets[to.N].Own) > 0 {
			most++ // the answer to a record that it has appended
		}
	case to.Role == actor.Replica && from.Role == actor.Indexer:
		// A flush, closed files, a compaction, the scrub, and a merge for each level of the index.
		most, who = 4+bits.Len(uint(len(ck.Model.Buckets[to.N].Entries))), "of an indexer in its replica"
	case to.Role == actor.Replica:
		most, who = 4, "of the world in a replica" // start, one tick, one barrier, stop
	default:
		return // input and news of sent bytes: bounded by checkSession
	}
	ck.Checked("D7 limits")
	if n > 1 || most == 1 { // most mailboxes hold one event, and the name takes time to make
		ck.Peak("mail "+who+", % of its bound", uint64(n), uint64(most))
	}
	if n > most {
		w.Violate(model.Violated("D7 limits", "%d events of %s wait for %s, expected at most %d", n, from, to, most))
	}
}

const (
	// workerMailMax bounds the events between a worker's session and one other actor. The worker has one EGREAD under
	// way, with a lookup for each event, and an EGACK or EGFAIL for each event of the one before.
	workerMailMax = WorkerCountMax + 8
	// coordinatorMailMax bounds those between a coordinator and a gateway. Each of two groups loads at most 256 runs of
	// events at a time, beside a few reads and an append of its own, and one for each worker.
	coordinatorMailMax = 2 * (256 + 16)
	// replicaLoadsMax repeats the limit of a replica, so that a mistake there is found.
	replicaLoadsMax = 64
)

// loadsMax bounds the loads of cold bytes that an actor has under way. An open request has at most two.
func (ck *queueChecker) loadsMax(p *sched.Process, id actor.ID) int {
	switch {
	case id.Role == actor.Replica:
		return 2 * replicaLoadsMax // an earlier replica of the bucket may have left some
	case id.Role == actor.ReadServer:
		return ck.readServerMailMax()
	case id.Role == actor.Coordinator:
		return coordinatorMailMax
	case ck.w.Lines.hasDialled(p, id):
		return 2 * max(ck.Knobs.Inflight, workerMailMax)
	}
	return 2 * requestsInFlightMax(ck.Knobs)
}

// readServerMailMax bounds the events between a read server and its replica: they are what the sessions of other nodes
// ask. While the plan holds their messages back, these give up and ask again, and all of that arrives at once. A
// replica whose sync stalls holds them, too, but only until their time-out.
func (ck *queueChecker) readServerMailMax() int {
	w := ck.w
	most, held := len(w.Clients)*(4*requestsInFlightMax(ck.Knobs)+1)+ck.Knobs.Workers*workerMailMax, actor.Instant(0)
	for _, m := range w.Machines {
		for _, n := range m.subscriptionsAsked { //det:ok a sum
			most += 2 * n
		}
	}
	if w.HasDeepLines {
		most += len(w.Lines.lines) * ck.Knobs.Inflight
	}
	for i := range ck.Plan.Faults {
		if f := &ck.Plan.Faults[i]; f.Kind == plan.Pause || f.Kind == plan.LinkClog {
			held = max(held, f.For)
		} else if f.Kind == plan.SyncStall {
			held = max(held, min(f.For, ck.Knobs.AppendTimeout))
		}
	}
	return most * int(1+held/min(ck.Knobs.AppendTimeout, 2*actor.Second))
}

// checkQueue checks what a replica counts as queued: at most the limit, or a single
// append, and the headroom for light senders.
func (ck *queueChecker) checkQueue(id actor.ID, r *replica.Replica) *model.Violation {
	if r == nil {
		return nil
	}
	ck.Checked("D7 limits")
	limit := ck.queueLimit()
	queued, headroom := r.QueuedBytes(), limit/replica.QueueHeadroom
	ck.Peak("bytes queued in a replica, % of its bound", uint64(queued),
		uint64(max(limit, ck.Model.Largest.LargestAppend)+headroom))
	if queued <= limit+headroom {
		return nil
	}
	largestMax := ck.Model.Largest.LargestAppend
	if ck.Knobs.Workers > 0 || ck.Knobs.Deletes() { // no client has chosen the size of the store's own appends
		largestMax = max(largestMax, 2*ck.Knobs.SegmentSize)
	}
	if queued <= min(r.LargestQueued(), largestMax)+headroom {
		return nil
	}
	return model.Violated("D7 limits", "%s holds %d bytes of appends, the limit is %d", id, queued, limit)
}

// checkHeld demands that a replica counts exactly what it holds. A count that drifts up
// ends in a bucket that is always busy, one that drifts down in no limit at all.
func (ck *queueChecker) checkHeld(id actor.ID, r *replica.Replica) *model.Violation {
	if r.Halted() {
		return nil
	}
	ck.Checked("D7 limits")
	if held, appends := r.Usage(); held != r.QueuedBytes() {
		return model.Violated("D7 limits", "%s counts %d bytes of appends and holds %d in %d appends",
			id, r.QueuedBytes(), held, appends)
	}
	return nil
}

// queueLimit returns the most bytes of appends in a queue that has the whole pool.
func (ck *queueChecker) queueLimit() int64 {
	if m := ck.w.Machines[0]; ck.Knobs.MemoryBudget == 0 || len(m.Users.Files) > 0 {
		return ck.Knobs.QueueBytes
	}
	return min(ck.Knobs.QueueBytes, (checker.QueueFixed(ck.Knobs)+ck.Knobs.MemoryBudget)/shares.QueueCopies)
}
