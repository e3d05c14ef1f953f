package world

import (
	"cmp"
	"math/bits"

	"sierradb/commands"
	"sierradb/core/actor"
	"sierradb/node/replica"
	"sierradb/node/wire"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
	"sierradb/sim/sched"
)

// Queues stay within the limits that the settings give (rules D7, S21, S22): mailboxes, the
// appends that a replica holds, unread output of a session. The bounds follow from the
// knobs; counters named "most ..." say how near a run came to them.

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
func (w *World) checkMailbox(p *sched.Process, to, from actor.ID, n int) {
	most := 0
	who := ""
	asked := w.machineOf(p).subscriptionsAsked
	checks := func(session actor.ID) int { // for one bucket
		return min(w.Knobs.Buckets-1, 1) * (requestsInFlightMax(w.Knobs) + asked[session])
	}
	switch {
	case from == sched.Loads:
		most, who = w.loadsMax(p, to), "of loads"
	case from.Role == 0 && from.N > 0:
		return // of another node: what does not fit is dropped
	case from.Role == actor.Planner:
		return // one event for each map or change request
	case from.Role == actor.Checker && to.Role == actor.Replica || from.Role == actor.Replica && to.Role == actor.Checker:
		most, who = 1, "between the checker and a replica"
	case from.Role == actor.ReadServer || to.Role == actor.ReadServer && from.Role == actor.Replica:
		most, who = w.readServerMailMax(), "between a read server and its replica"
	case from.Role != 0 && (w.hasDialled(p, from) || w.hasDialled(p, to)):
		most, who = workerMailMax, "of a worker's session, or for it"
		if w.HasDeepLines {
			most = 2*w.Knobs.Inflight + 1 // an answer and credits for each command, or the end of the session
		}
	case w.HasGroups && len(w.machineOf(p).Files) > 0 && from.Role != 0 && asked[from]+asked[to] > 0:
		most, who = (asked[from]+asked[to])*workerMailMax, "of a visitor's session, or for it" // each visit may read a group
	case from.Role == actor.Coordinator || to.Role == actor.Coordinator && from.Role == actor.Replica:
		most, who = coordinatorMailMax, "of a dealer, or for it"
	case to.Role == actor.Replica && from.Role == actor.Session:
		most, who = 4*requestsInFlightMax(w.Knobs)+1+2*asked[from]+checks(from), "of a session in a replica"
		w.Violate(w.checkQueue(to, ReplicaAt(p, to)))
	case to.Role == actor.Session && from.Role == actor.Replica:
		most, who = 2*requestsInFlightMax(w.Knobs)+asked[to]+checks(to), "of a replica in a session"
		most++ // credits follow the answers of their turn, which the session may have taken already
	case to.Role == actor.Checker && from.Role == actor.Session:
		most, who = max(w.Knobs.Buckets*checks(from), requestsInFlightMax(w.Knobs)), "of a session in the checker"
	case to.Role == actor.Session && from == to:
		most, who = requestsInFlightMax(w.Knobs)*w.Knobs.Buckets, "of a session in itself"
	case to.Role == actor.Replica && from == to:
		most, who = 2, "of a replica in itself" // reminders to continue, of the replica and of its gateway
		if len(w.Model.Buckets[to.N].Own) > 0 {
			most++ // the answer to a record that it has appended
		}
	case to.Role == actor.Replica && from.Role == actor.Indexer:
		// A flush, closed files, a compaction, the scrub, and a merge for each level of the index.
		most, who = 4+bits.Len(uint(len(w.Model.Buckets[to.N].Entries))), "of an indexer in its replica"
	case to.Role == actor.Replica:
		most, who = 4, "of the world in a replica" // start, one tick, one barrier, stop
	default:
		return // input and news of sent bytes: bounded by checkSession
	}
	w.Checked("D7 limits")
	if n > 1 || most == 1 { // most mailboxes hold one event, and the name takes time to make
		w.Peak("mail "+who+", % of its bound", uint64(n), uint64(most))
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
func (w *World) loadsMax(p *sched.Process, id actor.ID) int {
	switch {
	case id.Role == actor.Replica:
		return 2 * replicaLoadsMax // an earlier replica of the bucket may have left some
	case id.Role == actor.ReadServer:
		return w.readServerMailMax()
	case id.Role == actor.Coordinator:
		return coordinatorMailMax
	case w.hasDialled(p, id):
		return 2 * max(w.Knobs.Inflight, workerMailMax)
	}
	return 2 * requestsInFlightMax(w.Knobs)
}

// readServerMailMax bounds the events between a read server and its replica: they are what the sessions of other nodes
// ask. While the plan holds their messages back, these give up and ask again, and all of that arrives at once. A
// replica whose sync stalls holds them, too, but only until their time-out.
func (w *World) readServerMailMax() int {
	most, held := len(w.Clients)*(4*requestsInFlightMax(w.Knobs)+1)+w.Knobs.Workers*workerMailMax, actor.Instant(0)
	for _, m := range w.Machines {
		for _, n := range m.subscriptionsAsked { //det:ok a sum
			most += 2 * n
		}
	}
	if w.HasDeepLines {
		most += len(w.lines) * w.Knobs.Inflight
	}
	for i := range w.Plan.Faults {
		if f := &w.Plan.Faults[i]; f.Kind == plan.Pause || f.Kind == plan.LinkClog {
			held = max(held, f.For)
		} else if f.Kind == plan.SyncStall {
			held = max(held, min(f.For, w.Knobs.AppendTimeout))
		}
	}
	return most * int(1+held/min(w.Knobs.AppendTimeout, 2*actor.Second))
}

// checkQueue checks what a replica counts as queued: at most the limit, or a single
// append, and the headroom for light senders.
func (w *World) checkQueue(id actor.ID, r *replica.Replica) *model.Violation {
	if r == nil {
		return nil
	}
	w.Checked("D7 limits")
	limit := w.queueLimit()
	queued, headroom := r.QueuedBytes(), limit/replica.QueueHeadroom
	w.Peak("bytes queued in a replica, % of its bound", uint64(queued),
		uint64(max(limit, w.Model.Largest.LargestAppend)+headroom))
	if queued <= limit+headroom {
		return nil
	}
	largestMax := w.Model.Largest.LargestAppend
	if w.Knobs.Workers > 0 || w.Knobs.Deletes() { // no client has chosen the size of the store's own appends
		largestMax = max(largestMax, 2*w.Knobs.SegmentSize)
	}
	if queued <= min(r.LargestQueued(), largestMax)+headroom {
		return nil
	}
	return model.Violated("D7 limits", "%s holds %d bytes of appends, the limit is %d", id, queued, limit)
}

// checkHeld demands that a replica counts exactly what it holds. A count that drifts up
// ends in a bucket that is always busy, one that drifts down in no limit at all.
func (w *World) checkHeld(id actor.ID, r *replica.Replica) *model.Violation {
	if r.Halted() {
		return nil
	}
	w.Checked("D7 limits")
	if held, appends := r.Usage(); held != r.QueuedBytes() {
		return model.Violated("D7 limits", "%s counts %d bytes of appends and holds %d in %d appends",
			id, r.QueuedBytes(), held, appends)
	}
	return nil
}

// lightReplyMax bounds a reply without events. ECLUSTER describes each bucket with its replicas.
func (w *World) lightReplyMax() int {
	return max(model.SmallReplyMax, w.Model.Largest.LargestReply, w.Knobs.Buckets*2<<10)
}

// checkSize checks the size of a reply: a scan has at most ReplyMax bytes, or a single
// event; all other replies are small.
func (w *World) checkSize(req *Request) *model.Violation {
	w.Checked("D7 limits")
	most := w.lightReplyMax()
	if req.Selection.Kind != 0 {
		lost := 64 * len(FieldList(&req.Reply, "lost")) // RESUME adds that to a page with a single event, too
		most = max(w.Knobs.ReplyMax, w.Model.Largest.LargestEvent+lost) + 128
	}
	w.Peak("bytes of a reply, % of its bound", uint64(req.ReplySize), uint64(most))
	if req.ReplySize > most {
		return model.Violated("D7 limits", "%s is answered with %d bytes, expected at most %d", req, req.ReplySize, most)
	}
	return nil
}

// CheckIndexMemory checks how much memory the index of a bucket takes.
func (w *World) CheckIndexMemory(bucket int, bytes, most int64) *model.Violation {
	w.Checked("D7 limits")
	w.Peak("bytes of an index, % of its bound", uint64(bytes), uint64(most))
	if bytes > most {
		return model.Violated("D7 limits", "the index of bucket %d takes %d bytes, expected at most %d", bucket, bytes, most)
	}
	return nil
}

// largeReadsMax is how many reads with large answers a session runs at a time.
const largeReadsMax = 16

// checkSession checks what a session holds after a Step; sent is how many bytes of
// output that Step reported as read.
//
// A session takes a command only while fewer than Inflight are open with fewer than
// InflightBytes, and while at most OutputMax of output waits. So only the newest
// command may lie beyond InflightBytes. Output may grow beyond OutputMax by the replies
// to commands that were taken before: small ones for each, large ones for a few reads.
func (w *World) checkSession(cn *Conn, h *commands.Usage, sent int) *model.Violation {
	w.Checked("D7 limits")
	k, light := w.Knobs, w.lightReplyMax()
	before := max(0, cn.Held.Output()-sent)
	taken := h.Commands > cn.Held.Commands && !h.Ended // that ends with an error, which counts as one
	large := min(w.Model.Largest.AllEvents, max(k.ReplyMax, w.Model.Largest.LargestEvent)) + 128
	push := w.pushMax(cn)
	most := k.OutputMax + requestsInFlightMax(k)*light + min(largeReadsMax, requestsInFlightMax(k))*large + push
	w.Peak("commands of a session, % of its bound", uint64(h.Open), uint64(k.Inflight))
	w.Peak("bytes of commands in a session but the last, % of its bound",
		uint64(h.Bytes-h.Newest), uint64(k.InflightBytes))
	w.Peak("output of a session, % of its bound", uint64(h.Output()), uint64(most))
	switch {
	case h.Open > k.Inflight:
		return model.Violated("D7 limits", "%s holds %d commands that are not answered, expected at most %d",
			cn.ID, h.Open, k.Inflight)
	case h.Bytes > 0 && h.Bytes-h.Newest >= k.InflightBytes:
		return model.Violated("D7 limits", "%s took a command of %d bytes when the commands before it had %d, "+
			"and takes none from %d on", cn.ID, h.Newest, h.Bytes-h.Newest, k.InflightBytes)
	case taken && before > k.OutputMax:
		return model.Violated("D7 limits",
			"%s took a command though %d bytes of its output had not left, expected none above %d",
			cn.ID, before, k.OutputMax)
	case taken && h.Output() > k.OutputMax+light+push:
		return model.Violated("D7 limits", "%s took a command and has %d bytes of output, expected none to be taken above %d",
			cn.ID, h.Output(), k.OutputMax)
	case h.Output() > most:
		return model.Violated("D7 limits", "%s has %d bytes of output that were not read, expected at most %d",
			cn.ID, h.Output(), most)
	}
	return nil
}

// pushMax is how much pushes may add to the output. They may use half of OutputMax, and
// the last one may lie beyond; announcements and ends of subscriptions are always
// written.
func (w *World) pushMax(cn *Conn) int {
	n := w.Model.Largest.LargestEvent + model.EventOverhead
	for _, sub := range cn.Subs {
		n += 300
		for _, s := range sub.Sources {
			n += len(s.name) + 40
		}
	}
	return n
}

// checkUnsent demands that a session knows how much of its output was not read.
func (w *World) checkUnsent(cn *Conn) *model.Violation {
	w.Checked("D7 limits")
	if cn.Held.Unsent != cn.unsent {
		return model.Violated("D7 limits", "%s counts %d bytes as unsent, and there are %d", cn.ID, cn.Held.Unsent, cn.unsent)
	}
	return nil
}

// A read server that has dropped a conversation from memory, and gets its first packet once more, answers that anew.
// Its replies need not fit those of the first time, so a reader that has heard both must end the conversation.

// conversation is what a reader has heard in one.
type conversation struct {
	readServer uint64 // the first that has spoken
	mixedAt    uint64 // the step in which it took a packet of another; 0: it has taken none
}

// noteReplies notes an event that a gateway has taken.
func (m *Machine) noteReplies(ev *actor.Event) {
	body, _ := ev.Body.([]byte)
	if len(body) == 0 || body[0] != wire.KindReplies {
		return
	}
	p, _ := wire.DecodePacket(body[1:])
	c := m.conversations[p.Conversation]
	c.readServer = cmp.Or(c.readServer, p.ReadServer)
	if c.readServer != p.ReadServer {
		c.mixedAt = cmp.Or(c.mixedAt, m.World.Sched.Steps())
	}
	m.conversations[p.Conversation] = c
}

// checkAsks checks a message that the machine sends.
func (m *Machine) checkAsks(s *actor.Send) *model.Violation {
	if s.To.Role != actor.ReadServer {
		return nil
	}
	m.World.Checked("conversations")
	p, _ := wire.DecodePacket(s.Body)
	if at := m.conversations[p.Conversation].mixedAt; at > 0 && at < m.World.Sched.Steps() && !p.Over {
		return model.Violated("conversations", "node %d goes on with a conversation in which two guests have answered",
			m.Index)
	}
	return nil
}

// forwarding is the last message with which a replica has forwarded appends.
type forwarding struct {
	step   uint64 // in which it was sent
	stream wire.Stream
	last   uint64 // number of its last append
}

// checkForwarding checks that messages of one turn share out the appends. The leader passes over what it has already,
// so that a message which repeats the one before it would cost nothing but time. Two ticks in one turn may send
// everything twice.
func (w *World) checkForwarding(m *Machine, id actor.ID, body []byte) *model.Violation {
	f, ok := replica.Forwarded(body)
	if from, relayed := f.Relay(); !ok || relayed && int(from) != m.Index { // it passes them on as they come
		return nil
	}
	w.Checked("forwarding")
	now := forwarding{step: w.Sched.Steps(), stream: f.Stream, last: f.Appends[len(f.Appends)-1].Number}
	before, first := m.forwarded[id], f.Appends[0].Number
	m.forwarded[id] = now
	if before.step == now.step && before.stream == now.stream && first <= before.last && now.last > before.last {
		return model.Violated("forwarding", "%s forwards the appends %d to %d of a stream, and %d were in the message before",
			id, first, now.last, before.last-first+1)
	}
	return nil
}
