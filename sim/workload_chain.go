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
	if w.knobs.Chain == 0 || w.plan.Script != nil || w.scenario != nil {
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
