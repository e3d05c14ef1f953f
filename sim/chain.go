package sim

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
	"sierradb/sim/plan"
)

// A chain is a series of appends of which each is sent after the reply to the one before, through any node and to any
// bucket. So each is a cause of all later ones. One subscriber follows the chain with a filter. In half of the
// clusters the writers carry ticks, so that the order must hold whatever the clocks of their nodes show.

// writeChain starts the writers of the chain, and its subscriber.
func (w *runner) writeChain() {
	if w.Knobs.Chain == 0 || w.Plan.Script != nil || w.HasScenario {
		return
	}
	w.ChainLeft = w.Knobs.Chain
	reader := w.AddClient(len(w.Members) - 1)
	reader.Queue = []*world.Request{reader.Gen.Understood("EPSUB", "*", "FROM", "0", "PREFIX", "chain-")}
	var writers []*world.Client
	for node := range min(len(w.Members), 3) {
		writers = append(writers, w.AddClient(node))
	}
	if len(w.Members) > 1 && reader.Rand.Chance(1, 2) {
		carryTicks(writers)
	}
	c := writers[0]
	var next func()
	next = func() {
		if w.Healed || w.ChainLeft == 0 {
			return
		}
		w.Sched.After(w.Knobs.SyncMax/4+200*actor.Microsecond+w.Sched.Now()/1000, next)
		if !c.Done() {
			return
		}
		w.ChainLeft--
		if c.Rand.Chance(1, 2) {
			c = world.Choose(c.Rand, writers...)
		}
		c.Queue = []*world.Request{appendLink(&c.Gen, c.Rand.Intn(w.Knobs.Buckets))}
		if c.Gen.Carrier != nil && c.Rand.Chance(1, 4) { // all that its node has shown becomes a cause
			c.Queue = []*world.Request{c.Gen.AskTick()}
		}
		c.Wake(0)
	}
	w.Sched.After(0, next)
}

// carryTicks makes some clients the connections of one program, which names the tick of each reply in its next request.
func carryTicks(clients []*world.Client) {
	carrier := new(world.TickCarrier)
	for _, c := range clients {
		c.Gen.Carrier = carrier
	}
}

// chainBesideSlowLink writes a short chain when all nodes are well, since faults leave few links of the other one. The
// subscriber gets one bucket later than the others, and its read indexes too. Some links are a crowd of appends to one
// bucket, which the leader takes in another order than that of their ticks. It returns false when the run is over.
func (w *runner) chainBesideSlowLink() bool {
	lag := w.Knobs.ChainLag
	if lag == 0 || w.Plan.Script != nil || w.HasScenario || w.BeyondRepair {
		return true
	}
	slow := w.LeaderOf(0)
	reader := w.AddClient(w.NextMember(slow, 1).Index)
	reader.Queue = []*world.Request{reader.Gen.Understood("EPSUB", "*", "FROM", "LATEST", "PREFIX", "chain-")}
	writers := []*world.Client{w.AddClient(w.NextMember(slow, 2).Index)}
	for len(writers) < 4 {
		writers = append(writers, w.AddClient(writers[0].At))
	}
	if !w.RunClient(reader, "D8 liveness", "EPSUB is not answered") {
		return false
	}
	for link := 0; link < 8 && !w.Over(); link++ {
		if reader.At != slow.Index {
			w.Net.Slow(slow.Index, reader.At, w.Sched.Now()+lag, lag)
		}
		bucket, crowd := (1+w.Rand.Intn(w.Knobs.Buckets-1))*(1-link%2), writers[:world.Choose(w.Rand, 1, 1, len(writers))]
		for _, c := range crowd {
			for i := range min(len(crowd), w.Knobs.Depth) { // a pipeline that is overtaken gets ticks ahead of the clock
				req := appendLink(&c.Gen, bucket)
				req.Pipelined = i > 0
				c.Queue = append(c.Queue, req)
			}
			c.Wake(0)
		}
		for _, c := range crowd {
			w.RunClient(c, "D8 liveness", "an append of a chain is not answered")
		}
	}
	w.Pass(4 * lag)
	if reader.At != slow.Index {
		w.chainBesideEarlierCheck(slow, reader.At, writers[0])
		w.chainBehindFastClock(reader.At)
	}
	reader.Disconnect()
	return !w.Over()
}

// chainBesideEarlierCheck lets a second subscriber on the node of the first one wait for a read index of bucket 0,
// which is idle. Then the chain goes from that bucket to another one. The read index is too old for that effect.
func (w *runner) chainBesideEarlierCheck(slow *world.Machine, node int, writer *world.Client) {
	lag, g := w.Knobs.ChainLag, &writer.Gen
	other := w.AddClient(node)
	other.Queue = []*world.Request{other.Gen.Understood("EPSUB", "*", "FROM", "LATEST", "PREFIX", "other-")}
	w.RunClient(other, "D8 liveness", "EPSUB is not answered")
	for round := 0; round < 2 && !w.Over(); round++ {
		bucket := 1 + w.Rand.Intn(w.Knobs.Buckets-1)
		w.Net.Slow(slow.Index, node, w.Sched.Now()+2*lag, lag)
		writer.Queue = []*world.Request{
			g.AppendTo(g.StreamIn(bucket, "other-"), event.Expected{}), appendLink(g, 0), appendLink(g, bucket),
		}
		w.RunClient(writer, "D8 liveness", "an append of a chain is not answered")
		w.Pass(4 * lag)
	}
	other.Disconnect()
}

// chainBehindFastClock lets a program that carries ticks append at the leader of a bucket, whose clock runs fast, and
// then at a node that hears all others late. Only a later reader can get the two events in the wrong order.
func (w *runner) chainBehindFastClock(late int) {
	var ledByOthers []int
	for bucket := range w.Knobs.Buckets {
		if w.LeaderOf(bucket).Index != late {
			ledByOthers = append(ledByOthers, bucket)
		}
	}
	if len(ledByOthers) == 0 {
		return
	}
	cause := world.Choose(w.Rand, ledByOthers...)
	effect := (cause + 1 + w.Rand.Intn(w.Knobs.Buckets-1)) % w.Knobs.Buckets
	fast, lag := w.LeaderOf(cause), w.Knobs.ChainLag
	writers := []*world.Client{w.AddClient(fast.Index), w.AddClient(late)}
	carryTicks(writers)
	for _, m := range w.Machines {
		if m.Index != late {
			w.Net.Slow(m.Index, late, w.Sched.Now()+3*lag, lag)
		}
	}
	fast.Process.DriftTicks(3000)
	w.Pass(lag)
	for i, bucket := range []int{cause, effect} {
		c := writers[i]
		c.Queue = []*world.Request{c.Gen.AppendTo(c.Gen.StreamIn(bucket, "fast-"), event.Expected{})}
		w.RunClient(c, "D8 liveness", "an append of a chain is not answered")
	}
	fast.Process.DriftTicks(1000)
	w.Pass(4 * lag)
	reader := w.AddClient(fast.Index)
	reader.Queue = []*world.Request{reader.Gen.Understood("EPREAD", "*", "FROM", "0", "PREFIX", "fast-")}
	w.RunClient(reader, "D8 liveness", "EPREAD is not answered")
}

// appendLink makes an append of the chain. Some begin with an event that its subscriber passes over.
func appendLink(g *world.Gen, bucket int) *world.Request {
	tag := "{" + g.StreamIn(bucket, "link-") + "}"
	streams := world.Choose(g.Rand, []string{"chain-"}, []string{"chain-", "chain-"}, []string{"aside-", "chain-"})
	ap := &model.Append{Key: model.HomeOf(tag), Multi: len(streams) > 1}
	for _, prefix := range streams {
		ap.Events = append(ap.Events, event.NewEvent{Stream: prefix + tag})
	}
	ap = g.World.Model.Register(ap)
	for i := range ap.Events {
		ap.Events[i].Name = plan.EventName(ap.N, i)
	}
	return g.Attempt(ap)
}
