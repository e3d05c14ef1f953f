package world

import (
	"encoding/base64"
	"encoding/binary"
	"strconv"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
)

// What a replica gets wrong about the others shows only to clients on both sides of a broken link that want the same
// streams at that moment. Most clients of a run have finished by then, or have gone to another node. So a plan can
// send them: half of them to one node, as programs on the same computer use it, the others elsewhere.

// Rivalry is a client's part in that.
type Rivalry struct {
	Until  actor.Instant // the end; 0: there was none
	Node   int
	Inside bool // it uses only this node, and waits for it if it is down; else all but this one
	bucket int  // of the streams that all want
}

// takeSides sends every second client to a node, and the others away from it.
func (w *World) takeSides(node, bucket int, d actor.Instant) {
	w.Counters.Add("rivalries", 1)
	for i, c := range w.Clients {
		if w.Knobs.NeverReads && i == 0 {
			continue
		}
		c.Rivalry = Rivalry{Until: w.Sched.Now() + d, Node: node, Inside: i%2 == 0, bucket: bucket % w.Knobs.Buckets}
		if c.Conn != nil && !c.Rivalry.allows(c.Conn.Machine) {
			c.Disconnect()
		}
		w.Sched.After(d, func() { c.Wake(0) }) // it may go to any node again
	}
}

func (r *Rivalry) allows(m *Machine) bool { return r.Inside == (m.Index == r.Node) }

// choose returns a node on the client's side, nil if none is up.
func (r *Rivalry) choose(machines []*Machine) *Machine {
	for _, m := range machines {
		if r.allows(m) && m.Up() {
			return m
		}
	}
	return nil
}

// task makes one request about a bucket, or some that go out together.
type task func(g *Gen, bucket int) []*Request

// compete lets each client of one side do n of some tasks in about a time.
func (w *World) compete(inside bool, n int, d actor.Instant, tasks ...task) {
	for _, c := range w.Clients {
		if r := &c.Rivalry; r.Inside == inside && w.Sched.Now() < r.Until && w.Plan.Script == nil {
			c.compete(n, d/actor.Instant(n), tasks)
		}
	}
}

// askAgain is how often a client looks whether its node is up, and has answered enough.
const askAgain = 3 * actor.Millisecond

// compete does one of the tasks now, and the others later, each after about pace.
func (c *Client) compete(n int, pace actor.Instant, tasks []task) {
	w := c.World
	if n == 0 || w.Sched.Now() >= c.Rivalry.Until || w.Healed || w.Violation != nil {
		return
	}
	if c.Conn == nil && !c.connect() || c.Conn != nil && len(c.Conn.Waiting) >= w.Knobs.Depth {
		w.Sched.After(askAgain, func() { c.compete(n, pace, tasks) })
		return
	}
	if cn := c.Conn; cn != nil && !cn.Closing && len(c.Queue) == 0 {
		for _, req := range Choose(c.Rand, tasks...)(&c.Gen, c.Rivalry.bucket) {
			if c.Conn == cn && len(cn.Waiting) < w.Knobs.Depth {
				cn.Send(req)
			}
		}
	}
	w.Sched.After(actor.Microsecond+actor.Instant(c.Rand.Uint64n(uint64(2*pace)+1)), func() {
		c.compete(n-1, pace, tasks)
	})
}

// SharedStream draws one of the streams of a bucket that all rivals use.
func (g *Gen) SharedStream(bucket int) event.StreamKey {
	id := g.StreamIn(bucket, "shared-"+strconv.Itoa(g.Intn(2))+"-")
	return event.StreamKey{Key: model.HomeOf(id), ID: id}
}

// readShared reads the end of a shared stream.
func (g *Gen) readShared(bucket int) []*Request {
	return []*Request{g.Esver(g.SharedStream(bucket), false)}
}

// appendShared appends to a shared stream, mostly if it is as the client knows it, or claims a tag in it.
func (g *Gen) appendShared(bucket int) []*Request {
	if g.Knobs.Tags > 0 && g.Chance(1, 2) {
		return g.claimShared(bucket)
	}
	name := g.SharedStream(bucket)
	if g.Chance(1, 3) {
		return []*Request{g.AppendTo(name.ID, event.Expected{})}
	}
	return []*Request{g.AppendTo(name.ID, ExpectNext(event.Version(g.StreamLength(name))))}
}

// appendTooEarly makes two appends, the first of which expects what only the second makes true: so it must be refused.
func (g *Gen) appendTooEarly(bucket int) []*Request {
	stream := g.StreamIn(bucket, "early-"+strconv.Itoa(len(g.World.Model.Appends))+"-")
	return []*Request{g.AppendTo(stream, event.Expected{Kind: event.Exists}), g.AppendTo(stream, event.Expected{})}
}

// AppendAndRefused makes an append that an isolated leader can't get stored, and one behind it that expects more of a
// shared stream than there is. If it is refused at once, others may have made it true before the first one lands.
func (g *Gen) AppendAndRefused(bucket int) []*Request {
	stream, shared := g.StreamIn(bucket, "first-"+strconv.Itoa(len(g.World.Model.Appends))+"-"), g.SharedStream(bucket)
	return []*Request{
		g.AppendTo(stream, event.Expected{}), g.AppendTo(shared.ID, ExpectNext(event.Version(g.StreamLength(shared))+1)),
	}
}

// AppendTo makes an append of one event to a stream.
func (g *Gen) AppendTo(stream string, expected event.Expected) *Request {
	ev := event.NewEvent{Stream: stream, Expected: expected}
	if strings.HasPrefix(stream, "snapshot-") {
		// The revision makes the event a snapshot. The search for deleted bytes needs a unique beginning.
		unique := base64.RawURLEncoding.EncodeToString(binary.LittleEndian.AppendUint64(nil, g.Uint64()))
		ev.Metadata = []byte(`{"` + unique + `":0,"revision":"1"}`)
	}
	ap := g.World.Model.Register(&model.Append{Key: model.HomeOf(stream), Events: []event.NewEvent{ev}})
	ap.Events[0].Name = plan.EventName(ap.N, 0)
	return g.Attempt(ap)
}

// StreamIn returns the first stream in a bucket whose name is prefix and a number.
func (g *Gen) StreamIn(bucket int, prefix string) string {
	for n := 0; ; n++ {
		stream := prefix + strconv.Itoa(n)
		if g.World.Model.BucketOf(route.PartitionOf(model.HomeOf(stream), g.Knobs.Partitions)) == bucket {
			return stream
		}
	}
}
