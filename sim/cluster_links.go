package sim

import (
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/netsim"
	"sierradb/node/replica"
	"sierradb/sim/plan"
)

// When nothing else is wrong with a cluster, some of its links are bad for long. Whoever can must go on: after a time
// in which the nodes may notice, each of them that reaches a majority takes an append to each bucket, and reads it.

const (
	// noticedWithin is how long nodes may take to find a leader that serves all that can be served.
	noticedWithin = 25 * actor.Second
	flapsFor      = 80 * actor.Second
)

// badLinks is a way in which links can be bad. Node a leads a bucket, node b is another one.
type badLinks struct {
	name    string
	strike  func(net *netsim.Net, now, until actor.Instant, nodes, a, b int)
	served  served        // who must have answers then
	lasts   actor.Instant // until these are demanded
	changes int           // of the leader of a bucket with three copies until then, at most
}

// served says which nodes must serve.
type served int

const (
	nobody served = iota
	others        // all but node a
	everybody
)

var allBadLinks = []badLinks{
	{"all links are slow", func(net *netsim.Net, _, until actor.Instant, nodes, _, _ int) {
		for node := range nodes {
			eachLink(nodes, node, func(from, to int) { net.Slow(from, to, until, replica.RoundTripMax/2) })
		}
	}, everybody, noticedWithin, 4},
	{"only small messages pass from and to node a", func(net *netsim.Net, _, until actor.Instant, nodes, a, _ int) {
		eachLink(nodes, a, func(from, to int) { net.CutBulk(from, to, until) })
	}, others, noticedWithin, 4},
	{"only small messages pass between all nodes", func(net *netsim.Net, _, until actor.Instant, nodes, _, _ int) {
		for node := range nodes {
			eachLink(nodes, node, func(from, to int) { net.CutBulk(from, to, until) })
		}
	}, nobody, flapsFor, 4},
	{"the links of node a are thin", func(net *netsim.Net, _, until actor.Instant, nodes, a, _ int) {
		eachLink(nodes, a, func(from, to int) { net.Thin(from, to, until, 1) })
	}, others, noticedWithin, 4},
	{"nodes a and b don't reach each other", func(net *netsim.Net, _, until actor.Instant, _, a, b int) {
		net.Cut(a, b, until)
		net.Cut(b, a, until)
	}, everybody, noticedWithin, 4},
	{"no message gets from node a to node b", func(net *netsim.Net, _, until actor.Instant, _, a, b int) {
		net.Cut(a, b, until)
	}, everybody, noticedWithin, 4},
	{"node a is cut off again and again", func(net *netsim.Net, now, until actor.Instant, nodes, a, _ int) {
		eachLink(nodes, a, func(from, to int) { net.Flap(from, to, now, until, 2*actor.Second) })
	}, others, flapsFor, 10},
	{"node a is cut off again and again, and its connections survive that",
		func(net *netsim.Net, now, until actor.Instant, nodes, a, _ int) {
			eachLink(nodes, a, func(from, to int) { net.Stutter(from, to, now, until, 2*actor.Second) })
		}, others, flapsFor, 10},
}

// eachLink visits all links of a node.
func eachLink(nodes, node int, visit func(from, to int)) {
	for other := range nodes {
		if other != node {
			visit(node, other)
			visit(other, node)
		}
	}
}

// spoilLinks does that in runs whose requests wait long enough for their answers. It returns false when the run is
// over.
func (w *World) spoilLinks() bool {
	halted := func(m *machine) bool { return slices.Contains(m.isHalted, true) }
	if w.knobs.AppendTimeout < 10*actor.Second || w.anyDamage() || slices.ContainsFunc(w.members, halted) {
		return true
	}
	bad := &allBadLinks[actor.Mix(w.plan.Seed+0x11)%uint64(len(allBadLinks))]
	a := w.leaderOf(w.rand.Intn(w.knobs.Buckets)).index
	b := w.nextMember(w.machines[a], w.rand.Range(1, len(w.members)-1)).index
	w.logf("%s: a is %d, b is %d", bad.name, a, b)
	w.counters.Add("clusters with bad links", 1)
	began := w.sched.Now()
	w.settledAt, w.linksBrokenUntil = 0, began+10*forLong
	bad.strike(w.net, began, w.linksBrokenUntil, len(w.machines), a, b)

	var clients []*Client
	for _, m := range w.members {
		if bad.served != others || m.index != a {
			clients = append(clients, w.addClient(m.index))
		}
	}
	finished := func() bool { return !slices.ContainsFunc(clients, func(c *Client) bool { return !c.finished() }) }
	for round := 0; w.sched.Now() < began+bad.lasts && w.violation == nil; round++ {
		for _, c := range clients {
			if c.finished() {
				c.queue = c.gen.appendToEachBucket(fmt.Sprintf("links-%d-%d-", c.at, round))
				for _, req := range c.queue {
					req.NoExcuse = false
				}
				c.wake(0)
			}
		}
		w.pass(2 * actor.Second)
	}
	most := serveMax + actor.Instant(8*w.knobs.Buckets)*actor.Second
	w.runUntil(w.sched.Now()+most, finished)
	w.checkChanges(bad, began)
	w.checked("D8 bad links")
	if bad.served != nobody && bad.lasts != flapsFor { // a leader that is lost just then is no fault
		for _, c := range clients { // one after the other: the queue of some runs has no room for the appends of five
			c.queue = c.gen.appendAndRead(fmt.Sprintf("bad-links-%d-", c.at))
			c.wake(0)
			w.runUntil(w.sched.Now()+most, finished)
		}
	}
	if w.violation == nil && !finished() {
		w.violate(violated("D8 bad links", "%s (a is %d, b is %d), and the clients of others get no answers", bad.name, a, b))
	}
	w.net.Heal()
	w.linksBrokenUntil = w.sched.Now()
	w.awaitLeaders()
	return w.violation == nil && !w.givenUp
}

// checkChanges checks how often the leaders have changed since a time.
func (w *World) checkChanges(bad *badLinks, since actor.Instant) {
	for i, b := range w.model.buckets {
		n := 0
		for k, l := range b.leaders {
			if l.since > since && l.node != b.leaders[max(0, k-1)].node {
				n++
			}
		}
		most := bad.changes + max(0, len(w.holders(i))-3) // each further copy may try once whether it does better
		w.peak("changes of a leader because of bad links, % of their bound", uint64(n), uint64(most))
		if n > most {
			w.violate(violated("D8 bad links", "%s, and the leader of bucket %d has changed %d times in %s; "+
				"expected at most %d times", bad.name, i, n, seconds(w.sched.Now()-since), most))
		}
	}
}

// slowLinks makes all links slow in some runs, as long as other faults strike.
func (w *World) slowLinks() {
	if w.plan.Mode == "calm" || w.plan.Script != nil || actor.Mix(w.plan.Seed+0x510)%8 != 0 {
		return
	}
	w.counters.Add("clusters with slow links", 1)
	until := w.began + plan.WorkPhase
	w.linksBrokenUntil = until
	for node := range w.machines {
		eachLink(len(w.machines), node, func(from, to int) { w.net.Slow(from, to, until, replica.RoundTripMax/2) })
	}
}

// appendAndRead appends to each bucket, and reads what it has appended.
func (g *Gen) appendAndRead(prefix string) (ops []*Request) {
	for _, req := range g.appendToEachBucket(prefix) {
		stream := req.Append.Events[0].Stream
		read := g.esver(event.StreamKey{Key: req.Append.Key, ID: stream}, false)
		read.NoExcuse = true
		ops = append(ops, req, read)
	}
	return ops
}
