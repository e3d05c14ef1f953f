package main

import (
	"context"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/internal/testkit/servertest"
	"sierradb/sim/linear"
)

const (
	retriesMax = 8 // of an append with event ids whose outcome is unknown
	payloadMax = 300
	// largeMax is the size of one payload in twenty: nodes send large messages on another way.
	largeMax = 12 << 10
	// answerMax is how long a client waits for a reply before it gives up the connection.
	answerMax = 12 * time.Second
)

// A client appends and reads, at one node until that fails. It never sends anything twice but appends
// with event ids, which is what they are for. It belongs to one goroutine.
type client struct {
	r       *round
	number  int
	rand    *rand.Rand
	node    int
	conn    *servertest.Conn
	connID  int
	life    int                      // of the node that conn leads to; 0 if it is not known
	retries []*linear.Append         // whose outcome is unknown
	claims  map[*linear.Append]claim // of those with a condition
	ids     []uuid.UUID              // of events that it has appended
}

func newClient(r *round, number int) *client {
	nodes := r.cluster.others()
	return &client{
		r: r, number: number, rand: rand.New(rand.NewPCG(r.seed, uint64(number))), node: nodes[number%len(nodes)],
		claims: make(map[*linear.Append]claim),
	}
}

// run works until ctx ends.
func (c *client) run(ctx context.Context) {
	defer c.disconnect()
	for ctx.Err() == nil {
		if !c.visit() || c.rand.IntN(100) == 0 { // the node is not there, or can't serve: try any
			c.disconnect()
			c.node = pick(c.rand, c.r.cluster.others())
		}
		pause := time.Duration(c.rand.ExpFloat64() * float64(c.r.clients) / c.r.rate * float64(time.Second))
		rest(ctx, min(pause, time.Second))
	}
}

// visit takes a step, unless the node is about to be removed.
func (c *client) visit() bool {
	s := c.r.cluster.servers[c.node]
	s.use.RLock()
	defer s.use.RUnlock()
	return s.member.Load() && c.step()
}

// step does one thing that clients do. It returns false if the connection failed.
func (c *client) step() bool {
	if len(c.retries) > 0 && c.rand.IntN(2) == 0 {
		return c.retry()
	}
	s := c.r.streams[c.rand.IntN(len(c.r.streams))]
	switch n := c.rand.IntN(100); {
	case n < 10:
		return c.decide(s)
	case n < 15:
		return c.claimSeats(s)
	case n < 30: // without an id: if it fails, nobody knows
		return c.do(attempt(c.r.history.newAppend(s.Key, []event.NewEvent{c.event(s.ID, false)})))
	case n < 43:
		return c.do(attempt(c.r.history.newAppend(s.Key, []event.NewEvent{c.event(s.ID, true)})))
	case n < 60:
		return c.compareAndSet(s)
	case n < 70:
		return c.transaction(s)
	case n < 77:
		return c.pipeline(s)
	}
	return c.do(c.read(s))
}

// retry sends the oldest append again whose outcome is unknown.
func (c *client) retry() bool {
	a := c.retries[0]
	c.retries = c.retries[1:]
	tries := len(a.Attempts)
	ok := c.do(c.again(a))
	if len(a.Attempts) == tries {
		c.retries = append(c.retries, a) // there was no connection
	}
	return ok
}

// again returns a further attempt at an append.
func (c *client) again(a *linear.Append) *operation {
	if unless, ok := c.claims[a]; ok {
		return unless.attempt(a)
	}
	return attempt(a)
}

// event makes an event for a stream.
func (c *client) event(stream string, withID bool) event.NewEvent {
	size := c.rand.IntN(payloadMax)
	if c.rand.IntN(20) == 0 {
		size = c.rand.IntN(largeMax)
	}
	ev := event.NewEvent{Stream: stream, GivenID: withID, Payload: []byte(strings.Repeat("x", size))}
	if withID {
		for i := range ev.ID {
			ev.ID[i] = byte(c.rand.Uint32())
		}
		ev.ID[6], ev.ID[8] = ev.ID[6]&0x0f|0x40, ev.ID[8]&0x3f|0x80 // version 4
		c.ids = append(c.ids, ev.ID)
	}
	return ev
}

// compareAndSet appends to a stream if nobody else has since it was read.
func (c *client) compareAndSet(s event.StreamKey) bool {
	read := lastVersion(s, c.r.history.partitions)
	if !c.do(read) || read.Outcome != linear.Done {
		return false
	}
	ev := c.event(s.ID, c.rand.IntN(2) == 0)
	ev.Expected = expected(read.Count)
	return c.do(attempt(c.r.history.newAppend(s.Key, []event.NewEvent{ev})))
}

// expected is what a stream of that many events is at.
func expected(events uint64) event.Expected {
	if events == 0 {
		return event.Expected{Kind: event.Empty}
	}
	return event.At(event.Version(events - 1))
}

// transaction appends two or three events of one key at once, the first at an expected version.
func (c *client) transaction(s event.StreamKey) bool {
	withID := c.rand.IntN(2) == 0
	events := []event.NewEvent{c.event(s.ID, withID)}
	for range 1 + c.rand.IntN(2) {
		events = append(events, c.event(streamNames[c.rand.IntN(len(streamNames))], withID))
	}
	if c.rand.IntN(2) == 0 {
		read := lastVersion(s, c.r.history.partitions)
		if !c.do(read) || read.Outcome != linear.Done {
			return false
		}
		events[0].Expected = expected(read.Count)
	}
	return c.do(attempt(c.r.history.newAppend(s.Key, events)))
}

// pipeline sends several appends to a stream and then asks for its version, without waiting.
func (c *client) pipeline(s event.StreamKey) bool {
	var all []*operation
	for range 2 + c.rand.IntN(8) {
		all = append(all, attempt(c.r.history.newAppend(s.Key, []event.NewEvent{c.event(s.ID, false)})))
	}
	return c.do(append(all, lastVersion(s, c.r.history.partitions))...)
}

func (c *client) read(s event.StreamKey) *operation {
	p := event.PartitionID(c.rand.IntN(c.r.history.partitions))
	switch n := c.rand.IntN(10); {
	case n < 3:
		return lastVersion(s, c.r.history.partitions)
	case n < 5:
		return scanStream(s, uint64(c.rand.IntN(20)), 1+c.rand.IntN(50), c.r.history.partitions)
	case n < 7:
		return lastSequence(p)
	case n < 9 || len(c.ids) == 0:
		return scanPartition(p, uint64(c.rand.IntN(100)), 1+c.rand.IntN(50))
	}
	return get(c.ids[c.rand.IntN(len(c.ids))])
}

// do sends operations at once and reads their answers. It returns false if the connection failed.
func (c *client) do(all ...*operation) bool {
	if c.conn == nil && !c.connect() {
		return false
	}
	for _, op := range all {
		op.Client = c.number
		op.node = c.node
		op.life = c.life
		op.conn = c.connID
		c.r.history.begin(op)
		c.conn.Add(op.args...)
	}
	err := c.conn.Flush()
	for i, op := range all {
		if err == nil {
			err = c.answer(op)
		}
		c.r.history.end(op)
		if err != nil {
			op.answer = "no answer: " + err.Error()
		}
		if op.append != nil && mayRetry(op.append) {
			c.retries = append(c.retries, op.append)
		}
		if err != nil && i == len(all)-1 {
			c.disconnect()
			return false
		}
	}
	return true
}

// answer reads the answer to the oldest operation without one.
func (c *client) answer(op *operation) error {
	v, err := c.conn.Next()
	if err != nil {
		return err
	}
	if err := op.take(v); err != nil {
		c.r.violate("a malformed answer: %v", err)
	}
	return nil
}

// mayRetry says whether it is unknown if an append was done, and safe to send it again.
func mayRetry(a *linear.Append) bool {
	for i := range a.Events {
		if !a.Events[i].GivenID {
			return false
		}
	}
	unknown := false
	for _, r := range a.Attempts {
		if r.Outcome == linear.Done {
			return false
		}
		unknown = unknown || r.Outcome == linear.Unknown
	}
	return unknown && len(a.Attempts) < retriesMax
}

func dial(address string) (*servertest.Conn, error) {
	c, err := servertest.Dial(address, time.Second)
	if err == nil {
		c.Patience = answerMax
	}
	return c, err
}

func (c *client) connect() bool {
	s := c.r.cluster.servers[c.node]
	life := s.lives.Load()
	conn, err := dial(s.client)
	if err != nil {
		if c.number < c.r.clients {
			c.r.history.broke("client %d can't connect to node %d: %v", c.number, c.node, err)
		}
		return false
	}
	if s.lives.Load() != life {
		life = 0
	}
	c.conn = conn
	c.connID = int(c.r.connections.Add(1))
	c.life = int(life)
	return true
}

func (c *client) disconnect() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// finish sends what is left of the retries, at any node.
func (c *client) finish() {
	defer c.disconnect()
	for try := 0; len(c.retries) > 0 && try < 3*retriesMax; try++ {
		if !c.retry() {
			c.disconnect()
			c.node = c.r.cluster.after(c.node)
		}
	}
}

// firstWord returns the code of an error.
func firstWord(s string) string {
	word, _, _ := strings.Cut(s, " ")
	return word
}

// streamNames are the ids of the streams under each key.
var streamNames = []string{"orders", "payments", "stock"}

// Probes and chains have streams of their own under each key.
const (
	probeStream = "probes"
	chainStream = "chains"
)

// keysFor returns one partition key for each partition.
func keysFor(partitions int, r *rand.Rand) []uuid.UUID {
	keys := make([]uuid.UUID, partitions)
	for missing := partitions; missing > 0; {
		var key uuid.UUID
		for i := range key {
			key[i] = byte(r.Uint32())
		}
		if p := route.PartitionOf(key, partitions); keys[p] == uuid.Nil {
			keys[p] = key
			missing--
		}
	}
	return keys
}
