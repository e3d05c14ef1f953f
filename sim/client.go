package sim

import (
	"strconv"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/plan"
)

// Client is a program that uses the node: it keeps up to Depth requests in flight on
// one connection, and connects again when that is lost.
type Client struct {
	w                 *World
	n                 int
	at                int // index of the node that it uses
	rand              *actor.Rand
	gen               Gen
	conn              *conn
	toMake            int // requests to make
	made              int
	retries           []*Append       // appends with an unknown outcome that are worth another try
	queue             []*Request      // requests to make first, one at a time
	queueOnly         bool            // it makes only those of queue
	scheduled         []*plan.Request // requests of a script whose time has not come
	wakeQueued        bool            // a wake-up is queued
	readsNothingUntil actor.Instant
	// Until then it loses its connection when the session waits for memory.
	leavesLineUntil actor.Instant
	dialogue        dialogue                          // nil: none is going on
	dialogueRequest *Request                          // its request in flight
	pauseAt         int                               // number of requests after which it pauses
	knownVersions   map[event.StreamKey]event.Version // next version of each stream, by the client's own replies
	subs            []*subscription                   // all that it asked for, in order
	subsByNumber    map[int]*subscription             // by the number that a script gives them
	acksDue         []*subscription                   // subscriptions of which it will acknowledge something
	resubscribe     [][][]byte                        // requests that start lost subscriptions again
	rivalry         rivalry
}

func newClient(w *World, n int) *Client {
	c := &Client{
		w: w, n: n, at: n % len(w.machines), toMake: w.knobs.Requests,
		rand:          actor.NewRand(actor.Mix(w.plan.Seed^uint64(n)<<20) + 0xc11),
		knownVersions: make(map[event.StreamKey]event.Version), subsByNumber: make(map[int]*subscription),
	}
	if w.knobs.NeverReads && n == 0 {
		c.readsNothingUntil = plan.WorkPhase
	}
	c.gen = Gen{Rand: c.rand.Fork(1), w: w, c: c, knobs: w.knobs}
	c.resubscribe = w.traffic.FirstSubscriptions(&c.gen)
	return c
}

// addClient adds a client of a node that makes only the requests in its queue.
func (w *World) addClient(node int) *Client {
	c := newClient(w, len(w.clients))
	c.at, c.queueOnly, c.toMake, c.resubscribe = node, true, 0, nil
	w.clients = append(w.clients, c)
	return c
}

// finished says whether the client has nothing left to do and no reply to wait for.
// Nobody waits for a client that never reads.
func (c *Client) finished() bool {
	mute := c.w.knobs.NeverReads && c.n == 0 && !c.w.healed && c.conn != nil && len(c.conn.waiting) > 0
	return c.done() || mute
}

// done says whether the client has made all its requests and got all replies.
func (c *Client) done() bool {
	return c.toMake == 0 && len(c.scheduled) == 0 && len(c.queue) == 0 && len(c.retries) == 0 && len(c.acksDue) == 0 &&
		len(c.resubscribe) == 0 &&
		c.dialogue == nil && (c.conn == nil || len(c.conn.waiting) == 0)
}

// wake lets the client act after d.
func (c *Client) wake(d actor.Instant) {
	if c.wakeQueued {
		return
	}
	c.wakeQueued = true
	c.w.sched.After(d, func() {
		c.wakeQueued = false
		c.act()
	})
}

// act makes requests while there is room for them.
func (c *Client) act() {
	if c.done() {
		return
	}
	if c.conn == nil && !c.connect() {
		return // boot wakes it again
	}
	room := c.w.knobs.Depth - len(c.conn.waiting)
	if c.queueOnly || c.dialogue != nil {
		room = 1 - len(c.conn.waiting)
	}
	if room <= 0 || c.conn.closing {
		return // a reply, or the end of the connection, wakes it again
	}
	burst := 1 + c.rand.Intn(room)
	if c.rand.Chance(1, 8) {
		burst = room
	}
	c.gen.focusBurst(burst)
	for range burst {
		req := c.next()
		if req == nil || c.conn == nil {
			break
		}
		c.conn.send(req)
		for len(c.queue) > 0 && c.queue[0].Pipelined && c.conn != nil {
			c.conn.send(c.next())
		}
		if c.conn == nil || c.conn.closing {
			break
		}
	}
	c.endBurst()
	if c.toMake > 0 || len(c.queue) > 0 || len(c.retries) > 0 || len(c.acksDue) > 0 || len(c.resubscribe) > 0 {
		c.wake(c.thinkTime())
	}
}

// focusBurst sends some long bursts to one stream, and so to one bucket.
func (g *Gen) focusBurst(burst int) {
	g.onlyStream = ""
	if burst > 8 && g.Chance(1, 4) {
		g.onlyStream = g.stream()
	}
}

// endBurst ends some bursts with bytes that are no request, or by closing the client's
// side of the connection: it reads on until everything is answered.
func (c *Client) endBurst() {
	c.gen.onlyStream = ""
	cn := c.conn
	if cn == nil || cn.closing || c.queueOnly || c.dialogue != nil || len(c.queue) > 0 || c.toMake == 0 {
		return
	}
	switch k := c.w.knobs; {
	case k.MalformedOneIn > 0 && c.rand.Chance(1, 4*k.MalformedOneIn):
		cn.send(c.gen.notARequest())
	case k.HalfCloseOneIn > 0 && c.rand.Chance(1, k.HalfCloseOneIn):
		cn.send(&Request{Raw: []byte{}, Bad: true})
	}
}

// thinkTime draws how long the client waits before it acts again: briefly, or long at
// the end of a burst.
func (c *Client) thinkTime() actor.Instant {
	if c.w.plan.Script != nil {
		return actor.Microsecond // each request has its time
	}
	if c.w.knobs.IdleMax > 0 && c.made >= c.pauseAt && !c.w.healed {
		c.pauseAt = c.made + c.rand.Range(5, 60)
		return actor.Instant(c.rand.Uint64n(uint64(c.w.knobs.IdleMax) + 1))
	}
	return actor.Instant(c.rand.Uint64n(uint64(c.w.knobs.ThinkMax)+1)) + actor.Microsecond
}

// next makes the next request.
func (c *Client) next() *Request {
	if c.toMake == 0 || c.rand.Chance(1, 2) {
		if req := c.nextAck(); req != nil {
			return req
		}
	}
	switch {
	case c.dialogueRequest != nil:
		return nil
	case c.w.plan.Script == nil && (c.toMake > 0 || len(c.retries) > 0 || c.dialogue != nil) && len(c.conn.refusing()) > 0:
		c.toMake = max(0, c.toMake-1)
		return c.w.traffic.BesideEvents(&c.gen)
	case c.dialogue != nil:
		c.toMake = max(0, c.toMake-1)
		return c.nextInDialogue()
	case len(c.queue) > 0:
		req := c.queue[0]
		c.queue = c.queue[1:]
		return req
	case len(c.retries) > 0 && (c.toMake == 0 || c.rand.Chance(3, 4)):
		ap := c.retries[0]
		c.retries = c.retries[1:]
		c.w.counters.Add("appends retried", 1)
		return c.gen.attempt(ap)
	case c.toMake > 0 && !c.queueOnly:
		c.toMake--
		n := c.w.knobs.DialogueOneIn
		if len(c.conn.machine.lost) > 0 {
			n = 5 // few runs have something to read around
		}
		if n > 0 && c.rand.Chance(1, n) {
			c.dialogue = c.w.traffic.Dialogue(&c.gen)
			return c.nextInDialogue()
		}
		return c.w.traffic.Request(&c.gen)
	}
	return nil
}

// nextInDialogue makes the next request of the dialogue, nil when that is over.
func (c *Client) nextInDialogue() *Request {
	c.dialogueRequest = c.dialogue.next(&c.gen)
	if c.dialogueRequest == nil {
		c.dialogue = nil
		c.wake(c.thinkTime())
	}
	return c.dialogueRequest
}

// skipDialogue ends the dialogue if the plan leaves out this request of it.
func (c *Client) skipDialogue(req *Request) {
	if c.dialogueRequest == req {
		c.dialogueRequest, c.dialogue = nil, nil
		c.wake(c.thinkTime())
	}
}

// dialogueAnswered tells the dialogue how its request went.
func (c *Client) dialogueAnswered(req *Request) {
	if c.dialogueRequest != req {
		return
	}
	c.dialogueRequest = nil
	if c.dialogue != nil {
		c.w.violate(c.dialogue.answered(c.w, req))
	}
}

// connect opens a connection.
func (c *Client) connect() bool {
	m := c.chooseMachine()
	if m == nil {
		return false
	}
	id := m.node.Connect()
	c.conn = &conn{w: c.w, client: c, machine: m, id: id, life: m.process.Life, proto: resp3.RESP2,
		protoNow: resp3.RESP2, activeAt: c.w.sched.Now(),
		ackedStep: make([]uint64, c.w.knobs.Buckets), ackedIndex: make([]uint64, c.w.knobs.Buckets)}
	m.conns[id] = c.conn
	c.w.counters.Add("connections", 1)
	c.w.recorder.connected(c.conn)
	if c.w.plan.Script == nil {
		switch c.rand.Intn(8) {
		case 0, 1, 2, 3:
			c.conn.send(c.gen.hello(3))
		case 4: // as redis-cli does, with a password or without
			if c.rand.Chance(1, 2) {
				c.conn.send(c.w.workloadOf("AUTH").Gen(&c.gen))
			}
			c.conn.send(&Request{Workload: c.w.workloadOf("COMMAND"), Args: argv(c.gen.mixCase("COMMAND"), "COUNT")})
		}
	}
	return true
}

// disconnect drops the connection, in the middle of a frame or not.
func (c *Client) disconnect() {
	if c.conn == nil {
		return
	}
	c.w.counters.Add("connections cut", 1)
	c.conn.lose(c.rand.Chance(1, 2))
}

// leaveLine drops the connection if its session still waits for memory a moment from now.
func (c *Client) leaveLine() {
	cn := c.conn
	c.w.sched.After(actor.Millisecond, func() {
		if c.conn == cn && cn.held.Borrows && !c.w.healed && c.w.sched.Now() < c.leavesLineUntil {
			c.leavesLineUntil = 0
			c.w.counters.Add("connections cut in the line for memory", 1)
			c.disconnect()
		}
	})
}

// stopReading lets the client read nothing for a while.
func (c *Client) stopReading(d actor.Instant) {
	c.readsNothingUntil = c.w.sched.Now() + d
	c.w.counters.Add("clients deaf", 1)
}

// connectionLost is called when the connection is gone: nobody knows the outcome of
// what was in flight on it.
func (c *Client) connectionLost() {
	if len(c.conn.waiting) > 0 {
		c.w.violate(c.w.checkWait(c.conn.waiting[0]))
	}
	for _, req := range c.conn.waiting {
		req.Return, req.ReturnAt, req.Outcome = c.w.sched.Steps(), c.w.sched.Now(), Unknown
		c.w.counters.Add("requests lost", 1)
		c.w.recorder.requestLost(req)
		c.w.violate(c.w.checkLost(req))
		c.queueRetry(req)
		c.dialogueAnswered(req)
	}
	cn := c.conn
	c.conn = nil
	c.queueResubscribes(cn)
	c.wake(c.thinkTime())
}

// queueRetry lets the client send an append again, when that is safe.
func (c *Client) queueRetry(req *Request) {
	ap := req.Append
	if ap == nil || req.Bad || c.w.healed || !ap.HasAllIDs() || len(ap.Attempts) > c.w.knobs.Retries {
		return
	}
	c.retries = append(c.retries, ap)
}

// answered is called with the reply to the oldest request in flight.
func (c *Client) answered(req *Request) {
	w := c.w
	w.counters.Add("replies", 1)
	if code := req.code(); code != "" {
		w.counters.Add("replies "+code, 1)
		w.violate(w.checkDeclared(req, code))
	}
	v := w.checkReply(req)
	w.recorder.requestAnswered(req)
	w.violate(v)
	if req.Outcome == Unknown || req.code() == "DISKFULL" && c.rand.Chance(2, 3) {
		c.queueRetry(req)
	}
	c.learn(req)
	c.dialogueAnswered(req)
	c.wake(c.thinkTime())
}

// learn notes the stream versions that a reply tells.
func (c *Client) learn(req *Request) {
	if req.Append == nil || req.Outcome != Done || c.w.violation != nil {
		return
	}
	for _, r := range req.Append.Landed {
		c.knownVersions[event.StreamKey{Key: r.Key, ID: r.Stream}] = r.Version + 1
	}
}

// encodeRequest encodes a request as an array of bulk strings; nil is null.
func encodeRequest(args [][]byte) []byte {
	b := append([]byte{'*'}, strconv.Itoa(len(args))...)
	b = append(b, "\r\n"...)
	for _, a := range args {
		if a == nil {
			b = append(b, "$-1\r\n"...)
			continue
		}
		b = append(b, '$')
		b = strconv.AppendInt(b, int64(len(a)), 10)
		b = append(b, "\r\n"...)
		b = append(b, a...)
		b = append(b, "\r\n"...)
	}
	return b
}
