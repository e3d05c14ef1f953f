package sim

import (
	"strconv"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/plan"
)

// What a replica gets wrong about the others shows only to clients on both sides of a broken link that want the same
// streams at that moment. Most clients of a run have finished by then, or have gone to another node. So a plan can
// send them: half of them to one node, as programs on the same computer use it, the others elsewhere.

// rivalry is a client's part in that.
type rivalry struct {
	until  actor.Instant // the end; 0: there was none
	node   int
	inside bool // it uses only this node, and waits for it if it is down; else all but this one
	bucket int  // of the streams that all want
}

// takeSides sends every second client to a node, and the others away from it.
func (w *World) takeSides(node, bucket int, d actor.Instant) {
	w.counters.Add("rivalries", 1)
	for i, c := range w.clients {
		if w.knobs.NeverReads && i == 0 {
			continue
		}
		c.rivalry = rivalry{until: w.sched.Now() + d, node: node, inside: i%2 == 0, bucket: bucket % w.knobs.Buckets}
		if c.conn != nil && !c.rivalry.allows(c.conn.machine) {
			c.disconnect()
		}
		w.sched.After(d, func() { c.wake(0) }) // it may go to any node again
	}
}

func (r *rivalry) allows(m *machine) bool { return r.inside == (m.index == r.node) }

// choose returns a node on the client's side, nil if none is up.
func (r *rivalry) choose(machines []*machine) *machine {
	for _, m := range machines {
		if r.allows(m) && m.up() {
			return m
		}
	}
	return nil
}

// task makes one request about a bucket, or some that go out together.
type task func(g *Gen, bucket int) []*Request

// compete lets each client of one side do n of some tasks in about a time.
func (w *World) compete(inside bool, n int, d actor.Instant, tasks ...task) {
	for _, c := range w.clients {
		if r := &c.rivalry; r.inside == inside && w.sched.Now() < r.until && w.plan.Script == nil {
			c.compete(n, d/actor.Instant(n), tasks)
		}
	}
}

// askAgain is how often a client looks whether its node is up, and has answered enough.
const askAgain = 3 * actor.Millisecond

// compete does one of the tasks now, and the others later, each after about pace.
func (c *Client) compete(n int, pace actor.Instant, tasks []task) {
	w := c.w
	if n == 0 || w.sched.Now() >= c.rivalry.until || w.healed || w.violation != nil {
		return
	}
	if c.conn == nil && !c.connect() || c.conn != nil && len(c.conn.waiting) >= w.knobs.Depth {
		w.sched.After(askAgain, func() { c.compete(n, pace, tasks) })
		return
	}
	if cn := c.conn; cn != nil && !cn.closing && len(c.queue) == 0 {
		for _, req := range choose(c.rand, tasks...)(&c.gen, c.rivalry.bucket) {
			if c.conn == cn && len(cn.waiting) < w.knobs.Depth {
				cn.send(req)
			}
		}
	}
	w.sched.After(actor.Microsecond+actor.Instant(c.rand.Uint64n(uint64(2*pace)+1)), func() {
		c.compete(n-1, pace, tasks)
	})
}

// sharedStream draws one of the streams of a bucket that all rivals use.
func (g *Gen) sharedStream(bucket int) event.StreamKey {
	id := g.streamIn(bucket, "shared-"+strconv.Itoa(g.Intn(2))+"-")
	return event.StreamKey{Key: homeOf(id), ID: id}
}

// readShared reads the end of a shared stream.
func (g *Gen) readShared(bucket int) []*Request {
	return []*Request{g.esver(g.sharedStream(bucket), false)}
}

// appendShared appends to a shared stream, mostly if it is as the client knows it, or claims a tag in it.
func (g *Gen) appendShared(bucket int) []*Request {
	if g.knobs.Tags > 0 && g.Chance(1, 2) {
		return g.claimShared(bucket)
	}
	name := g.sharedStream(bucket)
	if g.Chance(1, 3) {
		return []*Request{g.appendTo(name.ID, event.Expected{})}
	}
	return []*Request{g.appendTo(name.ID, expectNext(event.Version(g.streamLength(name))))}
}

// appendTooEarly makes two appends, the first of which expects what only the second makes true: so it must be refused.
func (g *Gen) appendTooEarly(bucket int) []*Request {
	stream := g.streamIn(bucket, "early-"+strconv.Itoa(len(g.w.model.appends))+"-")
	return []*Request{g.appendTo(stream, event.Expected{Kind: event.Exists}), g.appendTo(stream, event.Expected{})}
}

// appendAndRefused makes an append that an isolated leader can't get stored, and one behind it that expects more of a
// shared stream than there is. If it is refused at once, others may have made it true before the first one lands.
func (g *Gen) appendAndRefused(bucket int) []*Request {
	stream, shared := g.streamIn(bucket, "first-"+strconv.Itoa(len(g.w.model.appends))+"-"), g.sharedStream(bucket)
	return []*Request{
		g.appendTo(stream, event.Expected{}), g.appendTo(shared.ID, expectNext(event.Version(g.streamLength(shared))+1)),
	}
}

func (g *Gen) appendTo(stream string, expected event.Expected) *Request {
	ap := g.w.model.register(&Append{Key: homeOf(stream), Events: []event.NewEvent{{Stream: stream, Expected: expected}}})
	ap.Events[0].Name = plan.EventName(ap.N, 0)
	return g.attempt(ap)
}

// streamIn returns the first stream in a bucket whose name is prefix and a number.
func (g *Gen) streamIn(bucket int, prefix string) string {
	for n := 0; ; n++ {
		stream := prefix + strconv.Itoa(n)
		if g.w.model.bucketOf(route.PartitionOf(homeOf(stream), g.knobs.Partitions)) == bucket {
			return stream
		}
	}
}
