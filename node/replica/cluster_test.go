package replica

import (
	"crypto/rand"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/internal/base/job"
	"sierradb/node/wire"
)

// Three replicas of a bucket over logs in memory, on one goroutine: the smallest cluster. Tests
// say what happens, message by message; the cluster checks every answer.

const nodeCount = 3

// testNode is a node with one replica.
type testNode struct {
	replica    *Replica
	log        *fakeLog
	env        *actor.Env
	barrier    []actor.Barrier
	durable    diskImage // as of the last barrier
	pending    diskImage // as of the barrier in flight
	seen       uint64    // entries that were compared
	events     int       // of these, transactions
	hadAmnesia bool      // entries that it had confirmed

	campaignAt actor.Instant // when the last timer for a campaign is due
}

type diskImage struct {
	state   segment.State
	entries []segment.Entry
}

// causeAmnesia corrupts the last entries of a node that nothing on its disk calls committed, if no other node has a
// fault that isn't made good yet. They look like a write that the crash tore, or it is known that they are lost.
func (c *cluster) causeAmnesia(i, entries int, known bool) {
	for _, n := range c.nodes {
		g := &n.replica.group
		if !g.votes(g.self) || len(g.conf.VotersOutgoing) > 0 || n.hasAmnesia() {
			return
		}
	}
	d := &c.nodes[i].durable
	if keep := max(int(d.state.Commit), len(d.entries)-entries); keep < len(d.entries) {
		d.entries = slices.Clone(d.entries[:keep])
	}
	d.state.Lost = known
	c.crash(i, true, true)
	c.nodes[i].hadAmnesia = true
}

// loseDisk replaces the disk of a node by an empty one, if the others can do without it.
func (c *cluster) loseDisk(i int) {
	for _, n := range c.nodes {
		g := &n.replica.group
		if !g.votes(g.self) || len(g.conf.VotersOutgoing) > 0 || n.hasAmnesia() {
			return // an earlier loss is not made good yet
		}
	}
	c.ids[i], c.livesOf[i] = 100+c.lives, 0
	c.nodes[i].log, c.nodes[i].durable = newFakeLog(), diskImage{}
	c.crash(i, true, false)
}

type testClient struct{ node, session int }

// faultFound is the panic value for a broken promise.
type faultFound string

type cluster struct {
	limits   limits
	nodes    [nodeCount]*testNode
	links    [nodeCount][nodeCount][]actor.Send
	cut      [nodeCount][nodeCount]bool
	clients  [nodeCount]testClient
	ops      []*operation
	steps    int
	sent     int      // messages between the nodes
	known    uint64   // events of the log that somebody has seen
	log      []string // payloads in the order of the log, as applied first
	streams  []string // their streams
	lives    uint64
	livesOf  [nodeCount]uint64 // of each disk
	ids      [nodeCount]uint64 // Raft ids of nodes that are no founders, or have lost their disk
	founders []event.Member
	trace    func(string, ...any)
}

func (c *cluster) fail(format string, args ...any) { panic(faultFound(fmt.Sprintf(format, args...))) }

// seededReader replaces the source from which Raft draws its election timeouts.
type seededReader struct{ rand *actor.Rand }

func (s *seededReader) Read(p []byte) (int, error) { return s.rand.Read(p) }

// newCluster returns three empty nodes with a client each. The caller restores rand.Reader.
func newCluster(l limits, trace func(string, ...any)) *cluster {
	rand.Reader = &seededReader{actor.NewRand(1)}
	c := &cluster{
		limits: l, trace: trace, founders: []event.Member{{ID: 11, Node: 0}, {ID: 12, Node: 1}, {ID: 13, Node: 2}},
	}
	if l.grows {
		c.founders, c.ids = c.founders[:1], [nodeCount]uint64{0, 12, 13}
	}
	for i := range c.nodes {
		c.nodes[i] = &testNode{}
		c.start(i, diskImage{})
		c.clients[i] = testClient{node: i, session: i + 1}
	}
	return c
}

// withLaterField adds a field to a message as a later version may.
func withLaterField(body []byte) []byte {
	switch body[0] {
	case wire.KindRaft:
		return append(slices.Clip(body), 0xc0, 0x3e, 1) // of protobuf: number 1000
	case wire.KindStopped:
		if len(body) == 1 {
			body = append(slices.Clip(body), 0)
		}
	}
	return append(slices.Clip(body), 0, 7, 7)
}

// start starts a node with what its disk holds.
func (c *cluster) start(i int, disk diskImage) {
	log := newFakeLog()
	log.state, log.entries = disk.state, slices.Clone(disk.entries)
	for log.applied < disk.state.Commit {
		if err := log.Apply(log.entries[log.applied]); err != nil {
			c.fail("recovery: node %d: %v", i, err)
		}
	}
	c.lives++
	c.livesOf[i]++
	r, err := New(log, Options{Buckets: 1, Partitions: 4, QueueBytes: c.limits.queueBytes, Timeout: c.limits.timeout,
		Members: c.founders, ID: c.ids[i], Nodes: nodeCount, Node: uint32(i), Life: c.livesOf[i],
		Clocks: new(Clocks)})
	if err != nil {
		c.fail("start: node %d: %v", i, err)
	}
	*c.nodes[i] = testNode{
		replica: r, log: log, durable: disk, env: &actor.Env{
			Self: ID(0), Rand: actor.NewRand(c.lives), Hooks: actor.NoHooks{},
		},
	}
	c.turn(i, actor.Event{Kind: actor.Start})
}

// crash ends a node and starts it again. What its sessions asked for has no outcome. torn says that recovery finds
// traces of a write that was not completed.
func (c *cluster) crash(i int, power, torn bool) {
	n := c.nodes[i]
	disk := diskImage{n.log.state, n.log.entries}
	if power {
		disk = n.durable
	}
	if torn {
		disk.state.Amnesia = disk.state.Term
	}
	for _, o := range c.ops {
		if !o.done && c.nodeOf(o) == i {
			o.done, o.err = true, event.ErrTimeout
		}
	}
	for k := range c.clients {
		if c.clients[k].node == i {
			c.clients[k].session += nodeCount
		}
	}
	hadAmnesia := n.hasAmnesia()
	c.start(i, disk)
	c.nodes[i].hadAmnesia = hadAmnesia
}

// hasAmnesia says whether a node may still lack entries that it had confirmed.
func (n *testNode) hasAmnesia() bool { return n.hadAmnesia && n.replica.amnesia != nil }

// nodeOf is the node that an operation was sent to, -1 if its connection is gone.
func (c *cluster) nodeOf(o *operation) int {
	if cl := c.clients[o.client]; cl.session == o.session {
		return cl.node
	}
	return -1
}

// turn gives a node a batch of events, and carries out what comes of it.
func (c *cluster) turn(i int, events ...actor.Event) {
	n := c.nodes[i]
	for first := true; first || len(events) > 0; first = false {
		for k := range events {
			n.replica.Step(n.env, &events[k])
		}
		n.replica.Flush(n.env)
		c.compare(n)
		if broken := n.replica.Broken(); broken != "" {
			c.fail("node %d: %s", i, broken)
		}
		events = nil
		out := &n.env.Out
		if len(out.Barriers) > 0 {
			n.barrier = append(n.barrier, out.Barriers...)
			n.pending = diskImage{n.log.state, slices.Clone(n.log.entries)}
		}
		if st := n.log.state; st.Term != n.durable.state.Term || st.Vote != n.durable.state.Vote {
			n.durable.state.Term, n.durable.state.Vote, n.durable.state.Amnesia = st.Term, st.Vote, st.Amnesia // synced at once
		}
		n.durable.state.Commit = max(n.durable.state.Commit, n.log.synced)
		for _, timer := range out.Timers {
			if timer.Token == campaignToken {
				n.campaignAt = n.env.Now + timer.After
			}
		}
		c.sent += len(out.Sends)
		for _, s := range out.Sends {
			if !c.cut[i][s.Node] {
				if c.limits.later {
					s.Body = withLaterField(s.Body)
				}
				c.links[i][s.Node] = append(c.links[i][s.Node], s)
			}
		}
		for _, t := range out.Tells {
			if t.To == n.env.Self {
				events = append(events, t.Ev)
			} else if _, isWork := t.Ev.Body.(*job.Job); !isWork { // the test gives the work back
				c.answered(t.Ev)
			}
		}
		out.Reset()
	}
}

// send gives a client's request to its node.
func (c *cluster) send(o *operation) {
	cl := c.clients[o.client]
	o.session, o.known = cl.session, c.known
	c.ops = append(c.ops, o)
	from := actor.ID{Role: actor.Session, N: uint32(cl.session)}
	if o.lookup != nil {
		c.turn(cl.node, actor.Event{From: from, Kind: LookupRequest, Body: o.lookup})
		return
	}
	o.payload, o.given = string(o.append.Transaction.Events[0].Payload), o.append.Transaction.Events[0].GivenID
	c.turn(cl.node, actor.Event{From: from, Kind: event.AppendRequest, Body: o.append})
}

// append sends an append that nobody sent before.
func (c *cluster) append(client int, stream string, expected event.Expected, given bool) {
	id := uuid.UUID{1, byte(c.steps >> 16), byte(c.steps >> 8), byte(c.steps)}
	ev := event.NewEvent{
		ID: id, GivenID: given, Stream: stream, Name: "n", Expected: expected, Payload: fmt.Appendf(nil, "e%d", c.steps),
	}
	t := event.Transaction{ID: id, Key: route.KeyOf("key"), Partition: 1, Events: []event.NewEvent{ev}}
	c.send(&operation{client: client, append: &event.Append{Transaction: t}})
}

func (c *cluster) read(client int) {
	c.send(&operation{client: client, lookup: &Lookup{Selection: event.Selection{Kind: event.LastSequence, Partition: 1}}})
}

// retry sends a client's last append with an id of its own again.
func (c *cluster) retry(client int) {
	for i := len(c.ops) - 1; i >= 0; i-- {
		if o := c.ops[i]; o.client == client && o.append != nil && o.given {
			a := &event.Append{Transaction: o.append.Transaction}
			a.Transaction.Events = slices.Clone(a.Transaction.Events)
			c.send(&operation{client: client, append: a, repeated: true})
			return
		}
	}
}

// reconnect lets a client go to another node.
func (c *cluster) reconnect(client, node int) {
	for _, o := range c.ops {
		if o.client == client && !o.done {
			o.done, o.err = true, event.ErrTimeout // the connection is gone
		}
	}
	c.clients[client] = testClient{node, c.clients[client].session + nodeCount}
}

func (c *cluster) deliver(from, to int, s actor.Send) {
	c.turn(to, actor.Event{
		From: c.nodes[from].env.Self, Kind: actor.Received, Token: uint64(from), Body: slices.Clone(s.Body),
	})
}

// settle delivers and syncs until nothing is under way, but for one node, if that is not -1.
func (c *cluster) settle(without int) {
	for round, busy := 0, true; busy; round++ {
		busy = false
		if round > 1000 {
			c.fail("endless: nodes keep each other busy")
		}
		for i, n := range c.nodes {
			if i == without {
				continue
			}
			if len(n.barrier) > 0 {
				c.sync(i, nil)
				busy = true
			}
			for j := range c.nodes {
				for q := c.links[i][j]; len(q) > 0 && j != without && !c.cut[i][j]; q = c.links[i][j] {
					c.links[i][j] = q[1:]
					c.deliver(i, j, q[0])
					busy = true
				}
			}
		}
	}
}

// sync ends the barrier of a node.
func (c *cluster) sync(i int, err error) {
	n := c.nodes[i]
	if len(n.barrier) == 0 {
		return
	}
	barrier := n.barrier[0]
	n.barrier = nil
	if err == nil {
		n.durable = n.pending
	}
	c.turn(i, endOf(barrier, err))
}

func (c *cluster) tick(i, times int) {
	for range times {
		c.nodes[i].env.Now += tickEvery
		c.turn(i, actor.Event{Kind: actor.Tick, Token: tickToken})
	}
}

// elect lets the followers take their leader for dead, and a node stand for election.
func (c *cluster) elect(i int) {
	for j, n := range c.nodes {
		if !n.replica.isLeader && !n.replica.Halted() {
			_ = n.replica.raft.ForgetLeader()
			c.turn(j)
		}
	}
	if r := c.nodes[i].replica; !r.isLeader && !r.Halted() {
		_ = r.raft.Campaign()
		c.turn(i)
	}
	c.settle(-1)
}

// transfer lets the leader hand its leadership over.
func (c *cluster) transfer(to int) {
	for j, n := range c.nodes {
		if n.replica.isLeader && !n.replica.Halted() {
			n.replica.raft.TransferLeader(c.nodes[to].replica.group.self)
			c.turn(j)
		}
	}
}

// finish ends all faults, waits for all answers, and looks at the whole.
func (c *cluster) finish() {
	c.cut = [nodeCount][nodeCount]bool{}
	for i, n := range c.nodes {
		n.log.reserveErr, n.log.appendErr = nil, nil
		if n.replica.Halted() {
			c.crash(i, false, false)
		}
	}
	const patience = 300
	diskLost := slices.ContainsFunc(c.ids[:], func(id uint64) bool { return id != 0 })
	for round := 0; !c.converged(); round++ {
		if round == patience {
			for _, o := range c.ops {
				if !o.done {
					c.fail("no answer: %s after %d ticks without faults", o, round)
				}
			}
			for i, n := range c.nodes {
				if held, appends := n.replica.Usage(); held+n.replica.QueuedBytes() != 0 {
					c.fail("leak: node %d counts %d bytes and holds %d bytes in %d appends", i, n.replica.QueuedBytes(), held, appends)
				}
			}
			c.fail("no convergence: logs differ after %d ticks without faults", round)
		}
		for i, n := range c.nodes {
			c.tick(i, 1)
			if diskLost && n.replica.Waits() { // for a replica that will never answer
				n.replica.AcceptLoss(n.env)
			}
		}
		c.settle(-1)
	}
	for i, n := range c.nodes {
		for k, e := range n.log.entries {
			if f := c.nodes[0].log.entries[k]; e.Term != f.Term || string(e.Data) != string(f.Data) {
				c.fail("logs differ: entry %d of nodes 0 and %d", k+1, i)
			}
		}
	}
	c.checkOrder()
}

func (c *cluster) converged() bool {
	for _, o := range c.ops {
		if !o.done {
			return false
		}
	}
	end := c.nodes[0].log.applied
	for _, n := range c.nodes {
		if n.log.applied != end || n.log.LastIndex() != end || n.replica.QueuedBytes() != 0 ||
			!n.replica.group.votes(n.replica.group.self) {
			return false
		}
	}
	return end > 0
}
