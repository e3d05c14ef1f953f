package sim

import (
	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
	"sierradb/sim/plan"
)

// When nothing is wrong with a cluster, a leader is cut off with a client, and the others elect and go on. What the
// first leader took in vain must land behind what the next one has, and in its order. In some runs one of the two then
// loses what they have stored since, and the new leader, which alone has it still, is cut off, too. The first one and
// the corrupt node can talk to each other, but may not go on.

// briefly is how long those two are left to themselves: less than a replica waits as a precaution.
const briefly = 2 * actor.Second

// isolateLeader does that in runs of three nodes. It returns false when the run is over.
func (w *runner) isolateLeader(c *world.Client) bool {
	if w.Plan.Mode == "calm" || len(w.Machines) != 3 {
		return true
	}
	bucket := w.Rand.Intn(w.Knobs.Buckets)
	first, known := w.LeaderOf(bucket), uint64(len(w.Model.Buckets[bucket].Entries))
	refused := w.Knobs.AppendTimeout > 3*actor.Second && w.Rand.Chance(1, 2)
	if refused {
		w.cutBulk(first) // the others still confirm that it leads
	}
	inside := w.clientInside(first, bucket, refused)
	if refused {
		w.Pass(actor.Instant(w.Rand.Range(10, 300)) * actor.Millisecond)
	}
	w.Links.CutOff(first)
	w.RunUntil(w.Sched.Now()+world.StableMax, func() bool { return w.LeaderOf(bucket) != first })
	leader := w.LeaderOf(bucket)
	if leader == first { // nobody was elected in time
		return w.Links.Rejoin(inside)
	}
	c.Disconnect()
	c.At = leader.Index
	for range w.Rand.Range(1, 4) {
		c.Queue = append(c.Queue, c.Gen.AppendTo(c.Gen.SharedStream(bucket).ID, event.Expected{}))
	}
	if !w.RunClient(c, "D8 liveness", "two of three nodes do not answer appends") {
		return false
	}
	if !w.askCutOff(first, bucket) {
		return false
	}
	leader = w.LeaderOf(bucket) // it may have handed over
	return (refused || w.loseEnd(w.Machines[3-first.Index-leader.Index], leader, bucket, known)) && w.Links.Rejoin(inside)
}

// loseEnd lets a node lose all of a bucket but the entries up to known. The leader is cut off instead of the one before
// it, or lost. It returns false when the run is over.
func (w *runner) loseEnd(m, leader *world.Machine, bucket int, known uint64) bool {
	w.Counters.Add("ends of logs lost", 1)
	m.Kill("to lose the end of its log")
	w.Net.Heal()
	how := w.Rand.Intn(4)
	if how >= 2 {
		m.LoseUnsynced() // and with it the notes of what it has confirmed
	}
	m.Corrupter.CorruptEnd(bucket, known+1, how == 3 || how < 2 && w.Rand.Chance(1, 2))
	if how == 1 { // it knows no more than that it has lost how it voted
		m.Corrupter.CorruptState(bucket)
		m.Boot()
	}
	w.Links.CutOff(leader)
	m.Boot()
	switch {
	case how == 3: // nothing may show the loss, so a longer absence would be outside the fault model
		w.Pass(briefly)
	case how == 1 || w.Rand.Chance(1, 2):
		w.Pass(world.Choose(w.Rand, briefly, plan.LongAbsence))
	default:
		return w.acceptLoss(m, leader, bucket, known)
	}
	return !w.Over()
}

// clientInside lets a new client make appends to a leader that is cut off. Every second one is refused if refused is
// set.
func (w *runner) clientInside(m *world.Machine, bucket int, refused bool) *world.Client {
	c := w.AddClient(0)
	c.Rivalry = world.Rivalry{Until: w.Sched.Now() + world.ForGood, Node: m.Index, Inside: true}
	most := min(w.Knobs.Depth, 6)
	for len(c.Queue) < most {
		pair := c.Gen.AppendAndRefused(bucket)
		if !refused {
			pair = pair[:1]
		}
		c.Queue = append(c.Queue, pair...)
	}
	c.Queue = c.Queue[:most]
	for i, req := range c.Queue {
		req.Pipelined = i > 0
	}
	c.Wake(0)
	return c
}

// cutBulk lets the others get only small messages of a node.
func (w *runner) cutBulk(m *world.Machine) {
	w.SettledAt = 0
	for _, o := range w.Machines {
		w.Net.CutBulk(m.Index, o.Index, w.Sched.Now()+world.ForGood)
	}
}

// A node that is cut off from the others serves nobody. Its clients have to hear that soon enough to go on elsewhere,
// and that nothing was done.

const (
	// deposedMax is how long a leader may take to notice that it reaches no majority. It counts from the last
	// message that arrives, which may be a stray copy, seconds after the cut.
	deposedMax = 3 * actor.Second
	// cutOffMax is how long a node without a leader may keep what it has sent to nobody.
	cutOffMax = 4 * actor.Second
)

// askCutOff lets a client append and read at a node that is cut off, and has led a bucket until then.
func (w *runner) askCutOff(m *world.Machine, bucket int) bool {
	if w.Knobs.AppendTimeout <= cutOffMax {
		return true // it gives up as soon for another reason
	}
	w.Pass(max(0, m.HearsUntil+deposedMax-w.Sched.Now()))
	c := w.AddClient(m.Index)
	c.Rivalry = world.Rivalry{Until: w.Sched.Now() + world.ForGood, Node: m.Index, Inside: true}
	stream := c.Gen.StreamIn(bucket, "cut-off-")
	for _, req := range []*world.Request{
		c.Gen.AppendTo(stream, event.Expected{}), c.Gen.Esver(event.StreamKey{Key: model.HomeOf(stream), ID: stream}, false),
	} {
		c.Queue = []*world.Request{req}
		if !w.RunClient(c, "D8 liveness", "a client of a node that is cut off gets no answer") {
			return false
		}
		w.Violate(w.checkAnswerCutOff(req))
		if req.Code() == "BUSY" {
			return w.Violation == nil
		}
	}
	const since = 100
	w.Pass(since * actor.Millisecond)
	w.Checked("S26 cluster")
	c.Queue = []*world.Request{{Workload: w.WorkloadOf("ECLUSTER"), Args: world.Argv("ECLUSTER", "STATE"),
		WantReply: func(r *resp3.Value) bool {
			here := world.FieldList(&world.FieldList(r, "buckets")[bucket], "replicas")[m.Index]
			if world.Field64(&here, "appends_wait_ms") < since || world.Field64(&here, "reads_wait_ms") < since {
				w.Violate(model.Violated("S26 cluster", "node %d has refused an append and a read of bucket %d, "+
					"since it is cut off, and says that nobody waits: %s", m.Index, bucket, r))
			}
			return true
		}}}
	return w.RunClient(c, "D8 liveness", "ECLUSTER is not answered at a node that is cut off")
}

// checkAnswerCutOff checks the answer to such a request.
func (w *runner) checkAnswerCutOff(req *world.Request) *model.Violation {
	if req.Code() == "BUSY" && w.Checkers.Errors.QueueWasFull(req) {
		return nil // with what the node took while it still led
	}
	if waited := req.ReturnAt - req.CallAt; req.Code() != "UNAVAILABLE" || waited > cutOffMax {
		return model.Violated("D8 liveness",
			"%s at a node that is cut off is answered %s after %s, expected UNAVAILABLE within %s",
			req, req.Reply, model.Seconds(waited), model.Seconds(cutOffMax))
	}
	return nil
}

// When nothing else is wrong with a cluster, some of its links are bad for long. Leaders must not change again and
// again, and each node that reaches a majority must serve. The liveness phase has the faults that strike a single node.

// badLinks is a way in which links can be bad. Node a leads a bucket, node b is another one.
type badLinks struct {
	name    string
	strike  func(w *world.World, until actor.Instant, a, b *world.Machine)
	serves  bool          // all nodes must have answers then
	lasts   actor.Instant // until these are demanded
	changes int           // of the leader of a bucket with three replicas until then, at most
}

var allBadLinks = []badLinks{
	{"all links are slow", func(w *world.World, until actor.Instant, _, _ *world.Machine) { w.Links.SlowAllLinks(until) },
		true, 15 * actor.Second, 4},
	{"only small messages pass between all nodes", func(w *world.World, until actor.Instant, _, _ *world.Machine) {
		for _, m := range w.Machines {
			m.EachLink(func(from, to int) { w.Net.CutBulk(from, to, until) })
		}
	}, false, 80 * actor.Second, 2 + 80/12}, // each follower tries at once, and later after 12 seconds
	{"nodes a and b don't reach each other", func(w *world.World, until actor.Instant, a, b *world.Machine) {
		w.Net.Cut(a.Index, b.Index, until)
		w.Net.Cut(b.Index, a.Index, until)
	}, true, 15 * actor.Second, 4},
	{"no message gets from node a to node b", func(w *world.World, until actor.Instant, a, b *world.Machine) {
		w.Net.Cut(a.Index, b.Index, until)
	}, true, 15 * actor.Second, 4},
	{"node a is cut off again and again", func(w *world.World, until actor.Instant, a, _ *world.Machine) {
		a.EachLink(func(from, to int) { w.Net.Flap(from, to, w.Sched.Now(), until, 2*actor.Second) })
	}, false, 80 * actor.Second, 10},
	{"node a is cut off again and again, and its connections survive that",
		func(w *world.World, until actor.Instant, a, _ *world.Machine) {
			a.EachLink(func(from, to int) { w.Net.Stutter(from, to, w.Sched.Now(), until, 2*actor.Second) })
		}, false, 80 * actor.Second, 10},
}

// spoilLinks does that in runs whose requests wait long enough for their answers. It returns false when the run is
// over.
func (w *runner) spoilLinks() bool {
	if w.Knobs.AppendTimeout < 10*actor.Second {
		return true
	}
	bad := world.Choose(w.Rand, allBadLinks...)
	a := w.LeaderOf(w.Rand.Intn(w.Knobs.Buckets))
	b := w.NextMember(a, w.Rand.Range(1, len(w.Members)-1))
	w.Logf("%s: a is %d, b is %d", bad.name, a.Index, b.Index)
	w.Counters.Add("clusters with bad links", 1)
	began := w.Sched.Now()
	w.SettledAt = 0
	bad.strike(w.World, began+world.ForGood, a, b)
	var probes []*probe
	for _, m := range w.Members {
		probes = append(probes, &probe{c: w.AddClient(m.Index), m: m})
	}
	for ; w.Sched.Now() < began+bad.lasts && !w.Over(); w.Pass(actor.Second) {
		for _, p := range probes {
			if p.advance() {
				p.bucket = 0
			}
		}
	}
	w.checkChanges(&bad, began)
	w.Checked("D8 bad links")
	if bad.serves && !w.demandService(w.Members) {
		return false
	}
	w.Net.Heal()
	w.RunUntil(w.Sched.Now()+world.ServeMax, w.ClientsDone)
	w.AwaitLeaders()
	return !w.Over()
}

// checkChanges checks how often the leaders have changed since a time.
func (w *runner) checkChanges(bad *badLinks, since actor.Instant) {
	for i, b := range w.Model.Buckets {
		n := 0
		for k, l := range b.Leaders {
			if l.Since > since && l.Node != b.Leaders[max(0, k-1)].Node {
				n++
			}
		}
		most := bad.changes + max(0, len(w.Holders(i))-3) // each further replica may try once whether it does better
		w.Peak("changes of a leader because of bad links, % of their bound", uint64(n), uint64(most))
		if n > most {
			w.Violate(model.Violated("D8 bad links", "%s, and the leader of bucket %d has changed %d times in %s; "+
				"expected at most %d times", bad.name, i, n, model.Seconds(w.Sched.Now()-since), most))
		}
	}
}
