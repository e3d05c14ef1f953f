package world

import (
	"slices"
	"strconv"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
)

// Client is a program that uses the node: it keeps up to Depth requests in flight on
// one connection, and connects again when that is lost.
type Client struct {
	World             *World
	N                 int
	At                int // index of the node that it uses
	Rand              *actor.Rand
	Gen               Gen
	Conn              *Conn
	ToMake            int // requests to make
	made              int
	Retries           []*model.Append // appends with an unknown outcome that are worth another try
	Queue             []*Request      // requests to make first, one at a time
	QueueOnly         bool            // it makes only those of queue
	Scheduled         []*plan.Request // requests of a script whose time has not come
	wakeQueued        bool            // a wake-up is queued
	ReadsNothingUntil actor.Instant
	// Until then it loses its connection when the session waits for memory.
	leavesLineUntil actor.Instant
	Dialogue        Dialogue                          // nil: none is going on
	dialogueRequest *Request                          // its request in flight
	pauseAt         int                               // number of requests after which it pauses
	KnownVersions   map[event.StreamKey]event.Version // next version of each stream, by the client's own replies
	Subs            []*Subscription                   // all that it asked for, in order
	subsByNumber    map[int]*Subscription             // by the number that a script gives them
	acksDue         []*Subscription                   // subscriptions of which it will acknowledge something
	Resubscribe     [][][]byte                        // requests that start lost subscriptions again
	Rivalry         Rivalry
}

func newClient(w *World, n int) *Client {
	c := &Client{
		World: w, N: n, At: n % len(w.Machines), ToMake: w.Knobs.Requests,
		Rand:          actor.NewRand(actor.Mix(w.Plan.Seed^uint64(n)<<20) + 0xc11),
		KnownVersions: make(map[event.StreamKey]event.Version), subsByNumber: make(map[int]*Subscription),
	}
	if w.Knobs.NeverReads && n == 0 {
		c.ReadsNothingUntil = plan.WorkPhase
	}
	c.Gen = Gen{Rand: c.Rand.Fork(1), World: w, Client: c, Knobs: w.Knobs}
	c.Resubscribe = w.Traffic.FirstSubscriptions(&c.Gen)
	return c
}

// AddClient adds a client of a node that makes only the requests in its queue.
func (w *World) AddClient(node int) *Client {
	c := newClient(w, len(w.Clients))
	c.At = node
	c.QueueOnly = true
	c.ToMake = 0
	c.Resubscribe = nil
	w.Clients = append(w.Clients, c)
	return c
}

// Finished says whether the client has nothing left to do and no reply to wait for.
// Nobody waits for a client that never reads.
func (c *Client) Finished() bool {
	mute := c.World.Knobs.NeverReads && c.N == 0 && !c.World.Healed && c.Conn != nil && len(c.Conn.Waiting) > 0
	return c.Done() || mute
}

// Done says whether the client has made all its requests and got all replies.
func (c *Client) Done() bool {
	return c.ToMake == 0 && len(c.Scheduled) == 0 && len(c.Queue) == 0 && len(c.Retries) == 0 && len(c.acksDue) == 0 &&
		len(c.Resubscribe) == 0 &&
		c.Dialogue == nil && (c.Conn == nil || len(c.Conn.Waiting) == 0)
}

// Wake lets the client act after d.
func (c *Client) Wake(d actor.Instant) {
	if c.wakeQueued {
		return
	}
	c.wakeQueued = true
	c.World.Sched.After(d, func() {
		c.wakeQueued = false
		c.act()
	})
}

// act makes requests while there is room for them.
func (c *Client) act() {
	if c.Done() {
		return
	}
	if c.Conn == nil && !c.connect() {
		return // boot wakes it again
	}
	room := c.World.Knobs.Depth - len(c.Conn.Waiting)
	if c.QueueOnly || c.Dialogue != nil {
		room = 1 - len(c.Conn.Waiting)
	}
	if room <= 0 || c.Conn.Closing {
		return // a reply, or the end of the connection, wakes it again
	}
	burst := 1 + c.Rand.Intn(room)
	if c.Rand.Chance(1, 8) {
		burst = room
	}
	c.Gen.focusBurst(burst)
	for range burst {
		req := c.next()
		if req == nil || c.Conn == nil {
			break
		}
		c.Conn.Send(req)
		for len(c.Queue) > 0 && c.Queue[0].Pipelined && c.Conn != nil {
			c.Conn.Send(c.next())
		}
		if c.Conn == nil || c.Conn.Closing {
			break
		}
	}
	c.endBurst()
	if c.ToMake > 0 || len(c.Queue) > 0 || len(c.Retries) > 0 || len(c.acksDue) > 0 || len(c.Resubscribe) > 0 {
		c.Wake(c.thinkTime())
	}
}

// focusBurst sends some long bursts to one stream, and so to one bucket.
func (g *Gen) focusBurst(burst int) {
	g.onlyStream = ""
	if burst > 8 && g.Chance(1, 4) {
		g.onlyStream = g.Stream()
	}
}

// endBurst ends some bursts with bytes that are no request, or by closing the client's
// side of the connection: it reads on until everything is answered.
func (c *Client) endBurst() {
	c.Gen.onlyStream = ""
	cn := c.Conn
	if cn == nil || cn.Closing || c.QueueOnly || c.Dialogue != nil || len(c.Queue) > 0 || c.ToMake == 0 {
		return
	}
	switch k := c.World.Knobs; {
	case k.MalformedOneIn > 0 && c.Rand.Chance(1, 4*k.MalformedOneIn):
		cn.Send(c.Gen.NotARequest())
	case k.HalfCloseOneIn > 0 && c.Rand.Chance(1, k.HalfCloseOneIn):
		cn.Send(&Request{Raw: []byte{}, Bad: true})
	}
}

// thinkTime draws how long the client waits before it acts again: briefly, or long at
// the end of a burst.
func (c *Client) thinkTime() actor.Instant {
	if c.World.Plan.Script != nil {
		return actor.Microsecond // each request has its time
	}
	if c.World.Knobs.IdleMax > 0 && c.made >= c.pauseAt && !c.World.Healed {
		c.pauseAt = c.made + c.Rand.Range(5, 60)
		return actor.Instant(c.Rand.Uint64n(uint64(c.World.Knobs.IdleMax) + 1))
	}
	most := c.World.Knobs.ThinkMax
	if c.World.Healed || !c.World.Begun { // the other phases have time limits
		most = min(most, 100*actor.Millisecond)
	}
	return actor.Instant(c.Rand.Uint64n(uint64(most)+1)) + actor.Microsecond
}

// next makes the next request.
func (c *Client) next() *Request {
	if c.ToMake == 0 || c.Rand.Chance(1, 2) {
		if req := c.nextAck(); req != nil {
			return req
		}
	}
	switch {
	case c.dialogueRequest != nil:
		return nil
	case c.World.Plan.Script == nil && (c.ToMake > 0 || len(c.Retries) > 0 || c.Dialogue != nil) &&
		len(c.Conn.refusing()) > 0:
		c.ToMake = max(0, c.ToMake-1)
		return c.World.Traffic.BesideEvents(&c.Gen)
	case c.Dialogue != nil:
		c.ToMake = max(0, c.ToMake-1)
		return c.nextInDialogue()
	case len(c.Queue) > 0:
		req := c.Queue[0]
		c.Queue = c.Queue[1:]
		return req
	case len(c.Retries) > 0 && (c.ToMake == 0 || c.Rand.Chance(3, 4)):
		ap := c.Retries[0]
		c.Retries = c.Retries[1:]
		c.World.Counters.Add("appends retried", 1)
		return c.Gen.Attempt(ap)
	case c.ToMake > 0 && !c.QueueOnly:
		c.ToMake--
		n := c.World.Knobs.DialogueOneIn
		if len(c.Conn.Machine.Checkers.Ranges.Lost) > 0 {
			n = 5 // few runs have something to read around
		}
		if n > 0 && c.Rand.Chance(1, n) {
			c.Dialogue = c.World.Traffic.Dialogue(&c.Gen)
			return c.nextInDialogue()
		}
		return c.World.Traffic.Request(&c.Gen)
	}
	return nil
}

// nextInDialogue makes the next request of the dialogue, nil when that is over.
func (c *Client) nextInDialogue() *Request {
	c.dialogueRequest = c.Dialogue.Next(&c.Gen)
	if c.dialogueRequest == nil {
		c.Dialogue = nil
		c.Wake(c.thinkTime())
	}
	return c.dialogueRequest
}

// skipDialogue ends the dialogue if the plan leaves out this request of it.
func (c *Client) skipDialogue(req *Request) {
	if c.dialogueRequest == req {
		c.dialogueRequest, c.Dialogue = nil, nil
		c.Wake(c.thinkTime())
	}
}

// dialogueAnswered tells the dialogue how its request went.
func (c *Client) dialogueAnswered(req *Request) {
	if c.dialogueRequest != req {
		return
	}
	c.dialogueRequest = nil
	if c.Dialogue != nil {
		c.World.Violate(c.Dialogue.Answered(c.World, req))
	}
}

// connect opens a connection.
func (c *Client) connect() bool {
	m := c.chooseMachine()
	if m == nil {
		return false
	}
	id := m.Node.Connect()
	c.Conn = &Conn{w: c.World, client: c, Machine: m, ID: id, life: m.Process.Life, Proto: resp3.RESP2,
		protoNow: resp3.RESP2, activeAt: c.World.Sched.Now(),
		AckedIndex: make([]uint64, c.World.Knobs.Buckets)}
	c.Conn.checker = sessionChecker{Run: c.World.Run, cn: c.Conn}
	m.Conns[id] = c.Conn
	c.World.Counters.Add("connections", 1)
	c.World.recorder.connected(c.Conn)
	if c.World.Plan.Script == nil {
		switch c.Rand.Intn(8) {
		case 0, 1, 2, 3:
			c.Conn.Send(c.Gen.Hello(3))
		case 4: // as redis-cli does, with a password or without
			if c.Rand.Chance(1, 2) {
				c.Conn.Send(c.World.WorkloadOf("AUTH").Gen(&c.Gen))
			}
			c.Conn.Send(&Request{Workload: c.World.WorkloadOf("COMMAND"), Args: Argv(c.Gen.MixCase("COMMAND"), "COUNT")})
		}
		if id.N%2 == 0 {
			c.Conn.Send(&Request{Workload: c.World.WorkloadOf("CLIENT"), Args: Argv("CLIENT", "COMMIT-TIMES", "ON")})
		}
		if c.World.Knobs.Imports && !c.World.Healed {
			c.Conn.Send(&Request{Workload: c.World.WorkloadOf("CLIENT"), Args: Argv("CLIENT", "SETNAME", event.ImportName)})
		}
	}
	return true
}

// Disconnect drops the connection, in the middle of a frame or not.
func (c *Client) Disconnect() {
	if c.Conn == nil {
		return
	}
	c.World.Counters.Add("connections cut", 1)
	c.Conn.lose(c.Rand.Chance(1, 2))
}

// leaveLine drops the connection if its session still waits for memory a moment from now.
func (c *Client) leaveLine() {
	cn := c.Conn
	c.World.Sched.After(actor.Millisecond, func() {
		if c.Conn == cn && cn.Held.Borrows && !c.World.Healed && c.World.Sched.Now() < c.leavesLineUntil {
			c.leavesLineUntil = 0
			c.World.Counters.Add("connections cut in the line for memory", 1)
			c.Disconnect()
		}
	})
}

// stopReading lets the client read nothing for a while.
func (c *Client) stopReading(d actor.Instant) {
	c.ReadsNothingUntil = c.World.Sched.Now() + d
	c.World.Counters.Add("clients deaf", 1)
}

// connectionLost is called when the connection is gone: nobody knows the outcome of
// what was in flight on it.
func (c *Client) connectionLost() {
	if len(c.Conn.Waiting) > 0 {
		c.World.Checkers.waitEnded(c.Conn.Waiting[0])
	}
	for _, req := range c.Conn.Waiting {
		req.Return = c.World.Sched.Steps()
		req.ReturnAt = c.World.Sched.Now()
		req.Outcome = model.Unknown
		c.World.Counters.Add("requests lost", 1)
		c.World.recorder.requestLost(req)
		c.World.Checkers.requestLost(req)
		c.queueRetry(req)
		c.dialogueAnswered(req)
	}
	cn := c.Conn
	c.Conn = nil
	c.queueResubscribes(cn)
	c.Wake(c.thinkTime())
}

// queueRetry lets the client send an append again, when that is safe.
func (c *Client) queueRetry(req *Request) {
	ap := req.Append
	if ap == nil || req.Bad || c.World.Healed || !ap.HasAllIDs() || len(ap.Attempts) > c.World.Knobs.Retries {
		return
	}
	c.Retries = append(c.Retries, ap)
}

// answered is called with the reply to the oldest request in flight.
func (c *Client) answered(req *Request) {
	w := c.World
	w.Counters.Add("replies", 1)
	if code := req.Code(); code != "" {
		w.Counters.Add("replies "+code, 1)
	}
	w.Checkers.requestAnswered(req)
	if req.Outcome == model.Unknown || req.Code() == "DISKFULL" && c.Rand.Chance(2, 3) {
		c.queueRetry(req)
	}
	c.learn(req)
	c.dialogueAnswered(req)
	c.Wake(c.thinkTime())
}

// learn notes the stream versions that a reply tells.
func (c *Client) learn(req *Request) {
	if req.Append == nil || req.Outcome != model.Done || c.World.Violation != nil {
		return
	}
	for _, r := range req.Append.Landed {
		c.KnownVersions[event.StreamKey{Key: r.Key, ID: r.Stream}] = r.Version + 1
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

// RunClient lets a client make the requests in its queue.
func (w *World) RunClient(c *Client, property, what string) bool {
	c.Wake(0)
	w.Checked(property)
	w.RunUntil(w.Sched.Now()+ServeMax+actor.Instant(len(c.Queue))*actor.Second, c.Finished)
	if w.Violation == nil && !c.Finished() {
		w.Violate(model.Violated(property, "%s: %d requests are left", what, len(c.Queue)))
	}
	return !w.Over()
}

// askAgain lets a client repeat a request before all others that it has to make.
func (c *Client) askAgain(req *Request) {
	again := &Request{Workload: req.Workload, Args: req.Args, Selection: req.Selection, Deletion: req.Deletion,
		Pulled: req.Pulled}
	if req.Append != nil {
		again = c.Gen.Attempt(req.Append)
	}
	again.NoExcuse = true
	c.Queue = slices.Insert(c.Queue, 0, again)
}

// HoldsOut says whether the client itself would keep its connection from getting on: it reads nothing for long, or
// waits for events that may never come.
func (c *Client) HoldsOut() bool {
	return c.World.Knobs.NeverReads && c.N == 0 || c.ReadsNothingUntil > c.World.Sched.Now()+2*actor.Second ||
		slices.ContainsFunc(c.Conn.Waiting, func(req *Request) bool { return req.Blocks && req.BlockFor == 0 })
}
