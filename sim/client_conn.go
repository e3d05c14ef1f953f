package sim

import (
	"errors"
	"slices"
	"sort"

	"sierradb/commands"
	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/sim/plan"
)

// conn is one connection: two streams of bytes between a client and a session, with the
// delays, losses and buffers of a network.
type conn struct {
	w       *World
	client  *Client
	machine *machine // of the node that it leads to
	id      actor.ID
	life    int
	proto   resp3.Proto // of replies to requests made from now on

	waiting     []*Request // requests without a reply, in the order they were made
	closing     bool       // the client makes no more requests on it: QUIT, or bytes that are no request
	dead        bool
	writeClosed bool // the client has closed its side after out
	closeTold   bool // the session was told of that

	out           []byte // from the client, not yet at the session
	unconsumed    int    // bytes given to the session and not consumed
	sendQueued    bool   // a delivery to the session is queued
	stallsNext    bool   // the next delivery comes late
	in            []byte // from the session, not yet at the client
	receiveQueued bool   // a delivery to the client is queued
	hangup        bool   // the session has hung up; it ends when in is empty
	idle          idleTimer
	lastTakenAt   actor.Instant // when the client last took bytes of in, or when in was last empty
	postedSince   int           // events posted to the session and not yet taken at that time

	oldest, oldestIdle actor.Instant  // when the first of waiting became the oldest, and the idle time then
	oldestTaken        int            // events that the session had taken then
	oldestPieces       int            // pieces of remote scans that it had taken then
	oldestChecks       int            // and answers to the checks of merges
	held               commands.Usage // what the session held after its last Step
	toldToReturn       bool           // the session was told that others wait for its memory, and has some
	// recalledAt is when the session heard that others wait for its memory; 0: it has none, or nobody does.
	recalledAt actor.Instant
	unsent     int           // output that the session was not yet told was read
	lastSentAt actor.Instant // when the session last heard that output was read, or had none unsent
	// silentFor is for how long it had not heard so when it last looked at the clock; 0: it had nothing unsent.
	silentFor      actor.Instant
	lookedAt       actor.Instant // when that was
	notRequestSent bool          // bytes were sent that are no request: later requests get no reply
	decoder        resp3.Decoder

	frames     []*frame   // on their way from the session to the client
	arrived    int        // bytes of the first frame that reached the client
	unanswered []*Request // requests whose reply has not left the session
	wrote      int        // bytes that the client wrote
	consumed   int        // bytes of these that the session has consumed

	subs       []*subscription // in the order of the requests
	announcing *subscription   // subscription whose announcement must come next
	acks       []*Request      // EACKs that the session has not run
	activeAt   actor.Instant   // when the session last took input or wrote output
	protoNow   resp3.Proto     // after the last reply that left
	begun      bool            // a request was sent
	pushFrames bool            // the first one but for AUTH was COMMAND, as from redis-cli: RESP2 gets push frames, too

	name    string // by CLIENT SETNAME
	greeted bool   // HELLO was said
	waits   bool   // its client has said that it is that of the original SierraDB, whose subscriptions wait

	ackedStep  []uint64 // by bucket: step of the latest append that was acknowledged here
	ackedIndex []uint64 // by bucket: index of the last append that was acknowledged here
}

// window is how many bytes of input may wait for a session.
const window = 64 << 10

// send makes a request.
func (cn *conn) send(req *Request) {
	w := cn.w
	req.Client, req.N, req.Conn, req.AfterHealing = cn.client.n, cn.client.made, cn, w.healed
	cn.client.made++
	if !req.AfterHealing && w.skip[plan.RequestID{Client: req.Client, N: req.N}] {
		cn.client.skipDialogue(req)
		return
	}
	req.Proto = cn.proto
	cn.client.resolveSubscription(req)
	req.Call, req.CallAt, req.Outcome = w.sched.Steps(), w.sched.Now(), Pending
	if req.Append != nil {
		req.lag.most, req.lag.since = cn.machine.process.ClockLag()
		req.lag.mixed = slices.ContainsFunc(w.machines, (*machine).isOld)
	}
	req.InSecondBurst = w.inSecondBurst
	req.idleBefore, req.eventsBefore, req.takenBefore = cn.idle.at(w.sched.Now()), cn.idle.eventsShown, cn.idle.taken
	req.piecesBefore = cn.idle.pieces
	cn.notRequestSent = cn.notRequestSent || req.Raw != nil
	if req.Append != nil {
		req.Append.Attempts = append(req.Append.Attempts, req)
		w.model.sizes.add(req.Append)
	}
	noteDeletion(cn, req)
	w.sched.Note(func() string { return "-> " + req.String() }, 20, uint64(req.Client), uint64(req.N))
	w.history = append(w.history, req)
	if req.Raw != nil && len(req.Raw) == 0 {
		req.Outcome = Done
		cn.halfClose()
		return
	}
	w.counters.Add("requests", 1)
	w.recorder.requestMade(req)
	if len(cn.waiting) == 0 {
		cn.noteOldest()
	}
	cn.waiting = append(cn.waiting, req)
	cn.unanswered = append(cn.unanswered, req)
	cn.noteRefusing(req)
	if req.Workload != nil && req.Workload.Sent != nil && len(req.refusing) == 0 {
		req.Workload.Sent(cn, req)
	}
	cn.noteSubscription(req)
	raw := req.Raw
	switch {
	case raw != nil:
		cn.closing = true
	case w.knobs.InlineOneIn > 0 && cn.client.rand.Chance(1, w.knobs.InlineOneIn) && isPlain(req.Args):
		raw = inlineRequest(req.Args)
		w.counters.Add("requests in a line", 1)
	default:
		raw = encodeRequest(req.Args)
	}
	cn.out = append(cn.out, raw...)
	cn.wrote += len(raw)
	req.endsAt = cn.wrote
	if cn.closing && cn.client.rand.Chance(1, 2) {
		cn.out = append(cn.out, cn.client.gen.lateAppend()...)
		w.counters.Add("requests after the end", 1)
	}
	cn.queueSend()
}

// queueSend queues the delivery of the next piece to the session.
func (cn *conn) queueSend() {
	if cn.sendQueued || len(cn.out) == 0 || cn.unconsumed > window || cn.dead {
		return
	}
	cn.sendQueued = true
	cn.idle.add(cn.w.sched.Now(), 1)
	after, stalls := cn.transit(), cn.stalls()
	if stalls {
		after += 3 * recallTimeout
	}
	cn.w.sched.After(after, func() {
		cn.sendQueued = false
		cn.idle.add(cn.w.sched.Now(), -1)
		if cn.dead {
			return
		}
		n := len(cn.out)
		if chunk := cn.w.knobs.ChunkMax; chunk > 0 && !cn.client.rand.Chance(1, 10) {
			n = min(n, 1+cn.client.rand.Intn(chunk))
		}
		if cn.stallsNext = stalls && !cn.stallsNext; cn.stallsNext {
			n = 1 + cn.client.rand.Intn(n)
		}
		piece := append([]byte(nil), cn.out[:n]...)
		cn.out = cn.out[n:]
		cn.unconsumed += n
		cn.idle.posted++
		cn.machine.process.Post(cn.id, actor.Event{Kind: actor.Input, Body: piece})
		cn.queueSend()
		cn.tellClose()
	})
}

// stalls says whether the client sends nothing for a while. With a memory budget it does so now and then,
// and once more in the middle of a command.
func (cn *conn) stalls() bool {
	if cn.w.knobs.MemoryBudget == 0 || cn.w.healed || cn.client.queueOnly { // somebody waits for what is in the queue
		return false
	}
	return cn.stallsNext || cn.client.rand.Chance(1, 100)
}

func (cn *conn) transit() actor.Instant {
	return actor.Instant(cn.client.rand.Uint64n(uint64(cn.w.knobs.TransitMax) + 1))
}

// sessionOutput takes what a session wants done with its connection.
func (cn *conn) sessionOutput(out *actor.Effects) {
	cn.w.checked("S21 credits")
	cn.unconsumed -= out.Consumed
	if cn.unconsumed < 0 {
		cn.w.violate(violated("S21 credits", "%s consumed %d bytes more than it got", cn.id, -cn.unconsumed))
	}
	if len(cn.in) == 0 && len(out.Output) > 0 {
		cn.lastTakenAt = cn.w.sched.Now()
	}
	if cn.unsent == 0 && len(out.Output) > 0 {
		cn.lastSentAt = cn.w.sched.Now()
	}
	cn.in = append(cn.in, out.Output...)
	cn.unsent += len(out.Output)
	cn.w.violate(cn.w.checkUnsent(cn))
	cn.w.recorder.sessionOutput(cn)
	cn.cutFrames(out.Output, out.Consumed)
	cn.w.violate(cn.w.checkEnd(cn, out.Hangup, out.Abort))
	cn.silentFor, cn.lookedAt = 0, 0
	if out.Abort {
		cn.w.counters.Add("connections aborted", 1)
		cn.close()
		return
	}
	cn.hangup = cn.hangup || out.Hangup
	cn.queueSend()
	cn.queueReceive()
}

// queueReceive queues the delivery of the next piece to the client.
func (cn *conn) queueReceive() {
	if cn.receiveQueued || cn.dead || len(cn.in) == 0 && !cn.hangup {
		return
	}
	cn.receiveQueued = true
	cn.idle.add(cn.w.sched.Now(), 1)
	after := cn.transit()
	if now := cn.w.sched.Now(); cn.client.readsNothingUntil > now && !cn.w.healed {
		after += cn.client.readsNothingUntil - now
	}
	cn.w.sched.After(after, func() {
		cn.receiveQueued = false
		cn.idle.add(cn.w.sched.Now(), -1)
		if cn.dead {
			return
		}
		n := len(cn.in)
		if rate := cn.w.knobs.ReadMax; rate > 0 && !cn.w.healed {
			n = min(n, 1+cn.client.rand.Intn(rate))
		}
		cn.w.violate(cn.w.checkCutOff(cn))
		piece := cn.in[:n]
		cn.in = cn.in[n:]
		if n > 0 {
			cn.lastTakenAt = cn.w.sched.Now()
			cn.idle.posted++
			cn.postedSince = cn.idle.posted - cn.idle.taken
			cn.machine.process.Post(cn.id, actor.Event{Kind: actor.Sent, Token: uint64(n)})
			cn.w.recorder.delivered(cn, piece)
			cn.receive(piece)
		}
		if cn.hangup && len(cn.in) == 0 && !cn.dead {
			cn.w.violate(cn.checkHangup())
			cn.close()
			return
		}
		cn.queueReceive()
	})
}

func shorten(s string) string {
	if len(s) > 400 {
		return s[:400] + "..."
	}
	return s
}

var errReset = errors.New("connection reset")

// lose ends the connection because the client or the network failed. Bytes on the way
// are gone in both directions; told says whether the session hears of it.
func (cn *conn) lose(told bool) {
	if !told {
		cn.close()
		return
	}
	ev := actor.Event{Kind: actor.Closed}
	if cn.id.N%2 == 0 {
		ev.Err = errReset // otherwise the client closed its side in order
	}
	cn.machine.process.Post(cn.id, ev)
	cn.drop()
	cn.w.sched.After(10*actor.Millisecond, cn.disconnect)
}

// close ends the connection on both sides.
func (cn *conn) close() {
	cn.drop()
	cn.disconnect()
}

// disconnect removes the session, if its process still lives.
func (cn *conn) disconnect() {
	if n := cn.machine.node; n != nil && cn.machine.process.Life == cn.life {
		n.Disconnect(cn.id)
	}
}

// drop ends the connection on the client's side.
func (cn *conn) drop() {
	if cn.dead {
		return
	}
	cn.dead = true
	for _, sub := range cn.subs {
		sub.lostAlive = sub.alive()
		sub.state = subEnded
	}
	cn.w.violate(cn.w.checkCutOff(cn))
	cn.w.recorder.dropped(cn)
	delete(cn.machine.conns, cn.id)
	if cn.client.conn == cn {
		cn.client.connectionLost()
	}
}

// openConns returns the connections in the order of their ids.
func (m *machine) openConns() []*conn {
	var out []*conn
	for _, cn := range m.conns { //det:ok sorted below
		out = append(out, cn)
	}
	sort.Slice(out, func(i, j int) bool { return out[i].id.N < out[j].id.N })
	return out
}

// dropConns ends all connections because their process is gone. Bytes that it had sent
// may still arrive, and an acknowledgement among them counts.
func (m *machine) dropConns() {
	for _, cn := range m.openConns() {
		if len(cn.in) > 0 && m.w.rand.Chance(1, 2) {
			cn.receive(cn.in)
			cn.in = nil
		}
		cn.drop()
	}
}

// shortened shows a reply in the text of a violation, and costs nothing unless there is one.
type shortened struct{ value *resp3.Value }

func (s shortened) String() string { return shorten(s.value.String()) }
