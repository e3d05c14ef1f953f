package sim

import (
	"sierradb/commands"
	"sierradb/core/actor"
	"sierradb/node/replica"
	"sierradb/sim/plan"
	"sierradb/sim/sched"
)

// Queues stay within the limits that the settings give (rules D7, S21, S22): mailboxes, the
// appends that a replica holds, unread output of a session. The bounds follow from the
// knobs; counters named "most ..." say how near a run came to them.

// sizes are the sizes of what clients appended.
type sizes struct {
	largestAppend int64 // of an append, as a replica counts it
	largestEvent  int   // of an event in a reply
	allEvents     int   // of all events in replies, retries included
	largestReply  int   // of the reply to an append, or smallReplyMax
}

// eventOverhead is more than an event takes in a reply in addition to its stream id,
// name, metadata and payload.
const eventOverhead = 600

func (s *sizes) add(ap *Append) {
	size := int64(128)
	for i := range ap.Events {
		ev := &ap.Events[i]
		n := len(ev.Stream) + max(len(ev.Name), len(plan.EventName(ap.N, i))) + len(ev.Payload) + len(ev.Metadata)
		n += len(ev.Tags)
		size += int64(n) + 64
		s.largestEvent = max(s.largestEvent, n+eventOverhead)
		s.allEvents += n + eventOverhead
	}
	for _, req := range ap.Attempts {
		s.largestAppend = max(s.largestAppend, size+req.Facts().Unless.bytes())
	}
	s.largestAppend = max(s.largestAppend, size)
	reply := 256
	for i := range ap.Events {
		reply += 200 + len(ap.Events[i].Stream)
	}
	s.largestReply = max(s.largestReply, smallReplyMax, reply)
}

// requestsInFlightMax is how many requests of a connection the replicas have at most.
func requestsInFlightMax(k *plan.Knobs) int { return min(k.Inflight, k.Depth) }

// checkMailbox checks a mailbox after an event of a sender has arrived. n is how many
// of this sender wait there.
//
// A request has at most one event in the mailbox of each replica, and one answer in
// that of its session. A read that waits has up to four: it registers, is told,
// unregisters, and reads. A subscription has its request for events or the answer, and
// one message when it ends. With several buckets, each of the two may also have a check or its answer.
// A session answers itself for buckets that are not served.
func (w *World) checkMailbox(p *sched.Process, to, from actor.ID, n int) {
	most, who, asked := 0, "", w.machineOf(p).subscriptionsAsked
	checks := func(session actor.ID) int { // for one bucket
		return min(w.knobs.Buckets-1, 1) * (requestsInFlightMax(w.knobs) + asked[session])
	}
	switch {
	case from.Role == 0 && from.N > 0:
		return // of another node: what does not fit is dropped
	case from.Role == actor.Planner:
		return // one event for each map or wish
	case from.Role == actor.Checker && to.Role == actor.Replica || from.Role == actor.Replica && to.Role == actor.Checker:
		most, who = 1, "between the checker and a replica"
	case from.Role == actor.Guest || to.Role == actor.Guest && from.Role == actor.Replica:
		most, who = w.guestMailMax(), "between a guest and its replica"
	case from.Role != 0 && (w.hasDialled(p, from) || w.hasDialled(p, to)):
		most, who = workerMailMax, "of a worker's session, or for it"
	case w.hasGroups && len(w.machineOf(p).files) > 0 && from.Role != 0 && asked[from]+asked[to] > 0:
		most, who = (asked[from]+asked[to])*workerMailMax, "of a visitor's session, or for it" // each visit may read a group
	case from.Role == actor.Dealer || to.Role == actor.Dealer && from.Role == actor.Replica:
		most, who = dealerMailMax, "of a dealer, or for it"
	case to.Role == actor.Replica && from.Role == actor.Session:
		most, who = 4*requestsInFlightMax(w.knobs)+1+2*asked[from]+checks(from), "of a session in a replica"
		w.violate(w.checkQueue(to, replicaAt(p, to)))
	case to.Role == actor.Session && from.Role == actor.Replica:
		most, who = 2*requestsInFlightMax(w.knobs)+asked[to]+checks(to), "of a replica in a session"
	case to.Role == actor.Checker && from.Role == actor.Session:
		most, who = w.knobs.Buckets*checks(from), "of a session in the checker"
	case to.Role == actor.Session && from == to:
		most, who = requestsInFlightMax(w.knobs)*w.knobs.Buckets, "of a session in itself"
	case to.Role == actor.Replica && from == to:
		most, who = 1, "of a replica in itself" // a reminder to continue
		if len(w.model.buckets[to.N].own) > 0 {
			most++ // the answer to a record that it has appended
		}
	case to.Role == actor.Replica:
		most, who = 4, "of the world in a replica" // start, one tick, one barrier, stop
	default:
		return // input and news of sent bytes: bounded by checkSession
	}
	w.checked("D7 limits")
	if n > 1 || most == 1 { // most mailboxes hold one event, and the name takes time to make
		w.peak("mail "+who+", % of its bound", uint64(n), uint64(most))
	}
	if n > most {
		w.violate(violated("D7 limits", "%d events of %s wait for %s, expected at most %d", n, from, to, most))
	}
}

const (
	// workerMailMax bounds the events between a worker's session and one other actor. The worker has one EGREAD under
	// way, with a lookup for each event, and an EGACK or EGFAIL for each event of the one before.
	workerMailMax = workerCountMax + 8
	// dealerMailMax bounds those between a dealer and a home. Each of two groups loads at most 256 runs of events at a
	// time, beside a few reads and an append of its own, and one for each worker.
	dealerMailMax = 2 * (256 + 16)
)

// guestMailMax bounds the events between a guest and its replica: they are what the sessions of other nodes ask. While
// the plan holds their messages back, these give up and ask again, and all of that arrives at once. A replica whose
// sync stalls holds them, too, but only until their time-out.
func (w *World) guestMailMax() int {
	most, held := len(w.clients)*(4*requestsInFlightMax(w.knobs)+1)+w.knobs.Workers*workerMailMax, actor.Instant(0)
	for _, m := range w.machines {
		for _, n := range m.subscriptionsAsked { //det:ok a sum
			most += 2 * n
		}
	}
	for i := range w.plan.Faults {
		if f := &w.plan.Faults[i]; f.Kind == plan.Pause || f.Kind == plan.LinkClog {
			held = max(held, f.For)
		} else if f.Kind == plan.SyncStall {
			held = max(held, min(f.For, w.knobs.AppendTimeout))
		}
	}
	return most * int(1+held/min(w.knobs.AppendTimeout, 2*actor.Second))
}

// checkQueue checks what a replica counts as queued: at most the limit, or a single
// append.
func (w *World) checkQueue(id actor.ID, r *replica.Replica) *Violation {
	if r == nil {
		return nil
	}
	w.checked("D7 limits")
	queued, most := r.QueuedBytes(), max(w.knobs.QueueBytes, w.model.sizes.largestAppend)
	w.peak("bytes queued in a replica, % of its bound", uint64(queued), uint64(most))
	if queued <= w.knobs.QueueBytes {
		return nil
	}
	ownAppends := w.knobs.Workers > 0 || w.knobs.Deletes() // no client has chosen their size
	if _, appends := r.Usage(); appends == 1 && (queued <= most || ownAppends && queued <= 2*w.knobs.SegmentSize) {
		return nil
	}
	return violated("D7 limits", "%s holds %d bytes of appends, the limit is %d", id, queued, w.knobs.QueueBytes)
}

// checkHeld demands that a replica counts exactly what it holds. A count that drifts up
// ends in a bucket that is always busy, one that drifts down in no limit at all.
func (w *World) checkHeld(id actor.ID, r *replica.Replica) *Violation {
	if r.Halted() {
		return nil
	}
	w.checked("D7 limits")
	if held, appends := r.Usage(); held != r.QueuedBytes() {
		return violated("D7 limits", "%s counts %d bytes of appends and holds %d in %d appends",
			id, r.QueuedBytes(), held, appends)
	}
	return nil
}

// checkSize checks the size of a reply: a scan has at most ReplyMax bytes, or a single
// event; all other replies are small.
func (w *World) checkSize(req *Request) *Violation {
	w.checked("D7 limits")
	most := max(smallReplyMax, w.model.sizes.largestReply)
	if req.Selection.Kind != 0 {
		most = max(w.knobs.ReplyMax, w.model.sizes.largestEvent) + 128
	}
	w.peak("bytes of a reply, % of its bound", uint64(req.ReplySize), uint64(most))
	if req.ReplySize > most {
		return violated("D7 limits", "%s is answered with %d bytes, expected at most %d", req, req.ReplySize, most)
	}
	return nil
}

// checkIndexMemory checks how much memory the index of a bucket takes.
func (w *World) checkIndexMemory(bucket int, bytes, most int64) *Violation {
	w.checked("D7 limits")
	w.peak("bytes of an index, % of its bound", uint64(bytes), uint64(most))
	if bytes > most {
		return violated("D7 limits", "the index of bucket %d takes %d bytes, expected at most %d", bucket, bytes, most)
	}
	return nil
}

// What a client can make a session hold is bounded by settings (rules D7, S21, S22). It is
// checked after each Step, by the session's own account.

// smallReplyMax is more than any reply has that shows no events and answers no large
// transaction.
const smallReplyMax = 16 << 10

// largeReadsMax is how many reads with large answers a session runs at a time.
const largeReadsMax = 16

// checkSession checks what a session holds after a Step; sent is how many bytes of
// output that Step reported as read.
//
// A session takes a command only while fewer than Inflight are open with fewer than
// InflightBytes, and while at most OutputMax of output waits. So only the newest
// command may lie beyond InflightBytes. Output may grow beyond OutputMax by the replies
// to commands that were taken before: small ones for each, large ones for a few reads.
func (w *World) checkSession(cn *conn, h *commands.Usage, sent int) *Violation {
	w.checked("D7 limits")
	k, light := w.knobs, max(smallReplyMax, w.model.sizes.largestReply)
	before := max(0, cn.held.Output()-sent)
	taken := h.Commands > cn.held.Commands && !h.Ended // that ends with an error, which counts as one
	large := min(w.model.sizes.allEvents, max(k.ReplyMax, w.model.sizes.largestEvent)) + 128
	push := w.pushMax(cn)
	most := k.OutputMax + requestsInFlightMax(k)*light + min(largeReadsMax, requestsInFlightMax(k))*large + push
	w.peak("commands of a session, % of its bound", uint64(h.Open), uint64(k.Inflight))
	w.peak("bytes of commands in a session but the last, % of its bound",
		uint64(h.Bytes-h.Newest), uint64(k.InflightBytes))
	w.peak("output of a session, % of its bound", uint64(h.Output()), uint64(most))
	switch {
	case h.Open > k.Inflight:
		return violated("D7 limits", "%s holds %d commands that are not answered, expected at most %d",
			cn.id, h.Open, k.Inflight)
	case h.Bytes > 0 && h.Bytes-h.Newest >= k.InflightBytes:
		return violated("D7 limits", "%s took a command of %d bytes when the commands before it had %d, "+
			"and takes none from %d on", cn.id, h.Newest, h.Bytes-h.Newest, k.InflightBytes)
	case taken && before > k.OutputMax:
		return violated("D7 limits", "%s took a command though %d bytes of its output had not left, expected none above %d",
			cn.id, before, k.OutputMax)
	case taken && h.Output() > k.OutputMax+light+push:
		return violated("D7 limits", "%s took a command and has %d bytes of output, expected none to be taken above %d",
			cn.id, h.Output(), k.OutputMax)
	case h.Output() > most:
		return violated("D7 limits", "%s has %d bytes of output that were not read, expected at most %d",
			cn.id, h.Output(), most)
	}
	return nil
}

// pushMax is how much pushes may add to the output. They may use half of OutputMax, and
// the last one may lie beyond; announcements and ends of subscriptions are always
// written.
func (w *World) pushMax(cn *conn) int {
	n := w.model.sizes.largestEvent + eventOverhead
	for _, sub := range cn.subs {
		n += 300
		for _, s := range sub.sources {
			n += len(s.name) + 40
		}
	}
	return n
}

// checkUnsent demands that a session knows how much of its output was not read.
func (w *World) checkUnsent(cn *conn) *Violation {
	w.checked("D7 limits")
	if cn.held.Unsent != cn.unsent {
		return violated("D7 limits", "%s counts %d bytes as unsent, and there are %d", cn.id, cn.held.Unsent, cn.unsent)
	}
	return nil
}
