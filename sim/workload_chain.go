package sim

import (
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/plan"
)

// A chain is a series of appends of which each is sent after the reply to the one before, through any node and to any
// bucket. So each is a cause of all later ones. One subscriber follows the chain with a filter.

// writeChain starts the writers of the chain, and its subscriber.
func (w *World) writeChain() {
	if w.knobs.Chain == 0 || w.plan.Script != nil || w.hasScenario {
		return
	}
	w.chainLeft = w.knobs.Chain
	reader := w.addClient(len(w.members) - 1)
	reader.queue = []*Request{reader.gen.understood("EPSUB", "*", "FROM", "0", "PREFIX", "chain-")}
	var writers []*Client
	for node := range min(len(w.members), 3) {
		writers = append(writers, w.addClient(node))
	}
	c := writers[0]
	var next func()
	next = func() {
		if w.healed || w.chainLeft == 0 {
			return
		}
		if w.sched.After(w.knobs.SyncMax/4+200*actor.Microsecond+w.sched.Now()/1000, next); !c.done() {
			return
		}
		if w.chainLeft--; c.rand.Chance(1, 2) {
			c = choose(c.rand, writers...)
		}
		c.queue = []*Request{c.gen.appendLink(c.rand.Intn(w.knobs.Buckets))}
		c.wake(0)
	}
	w.sched.After(0, next)
}

// chainBesideSlowLink writes a short chain when all nodes are well, since faults leave few links of the other one. The
// subscriber gets one bucket later than the others, and its read indexes too. Some links are a crowd of appends to one
// bucket, which the leader takes in another order than that of their ticks. It returns false when the run is over.
func (w *World) chainBesideSlowLink() bool {
	lag := w.knobs.ChainLag
	if lag == 0 || !w.model.ordered || w.plan.Script != nil || w.hasScenario || w.beyondRepair {
		return true
	}
	slow := w.leaderOf(0)
	reader := w.addClient(w.nextMember(slow, 1).index)
	reader.queue = []*Request{reader.gen.understood("EPSUB", "*", "FROM", "LATEST", "PREFIX", "chain-")}
	writers := []*Client{w.addClient(w.nextMember(slow, 2).index)}
	for len(writers) < 4 {
		writers = append(writers, w.addClient(writers[0].at))
	}
	if !w.runClient(reader, "D8 liveness", "EPSUB is not answered") {
		return false
	}
	for link := 0; link < 8 && !w.over(); link++ {
		if reader.at != slow.index {
			w.net.Slow(slow.index, reader.at, w.sched.Now()+lag, lag)
		}
		bucket, crowd := (1+w.rand.Intn(w.knobs.Buckets-1))*(1-link%2), writers[:choose(w.rand, 1, 1, len(writers))]
		for _, c := range crowd {
			c.queue = []*Request{c.gen.appendLink(bucket)}
			c.wake(0)
		}
		for _, c := range crowd {
			w.runClient(c, "D8 liveness", "an append of a chain is not answered")
		}
	}
	w.pass(4 * lag)
	reader.disconnect()
	return !w.over()
}

// appendLink makes an append of the chain. Some begin with an event that its subscriber passes over.
func (g *Gen) appendLink(bucket int) *Request {
	tag := "{" + g.streamIn(bucket, "link-") + "}"
	streams := choose(g.Rand, []string{"chain-"}, []string{"chain-", "chain-"}, []string{"aside-", "chain-"})
	ap := &Append{Key: homeOf(tag), Multi: len(streams) > 1}
	for _, prefix := range streams {
		ap.Events = append(ap.Events, event.NewEvent{Stream: prefix + tag})
	}
	ap = g.w.model.register(ap)
	for i := range ap.Events {
		ap.Events[i].Name = plan.EventName(ap.N, i)
	}
	return g.attempt(ap)
}
