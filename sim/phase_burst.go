package sim

import (
	"strconv"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// runSecondBurst lets all clients make some more requests when all faults are over, a
// quarter as many as before. It shows a node that is alive but takes no appends, or
// that missed a wake-up. No error is excused, and all requests must be answered in
// time.
func (w *World) runSecondBurst() bool {
	w.inSecondBurst = true
	w.watchForStalls()
	for _, c := range w.clients[:w.knobs.Clients] {
		c.toMake = w.knobs.Requests / 4
		c.wake(0)
	}
	w.checked("D8 liveness")
	w.runUntil(w.sched.Now()+serveMax+actor.Instant(w.knobs.Requests/4)*actor.Second, w.clientsDone)
	if w.violation == nil && !w.clientsDone() {
		w.violate(violated("D8 liveness", "the second burst does not end: %s", w.nameUnfinished()))
	}
	if w.violation == nil {
		w.finishSubscriptions(true)
	}
	w.inSecondBurst = false
	w.counters.Add("second bursts", 1)
	return w.violation == nil
}

// endConnections ends all connections: the node stops in order, or the clients
// disconnect.
func (w *World) endConnections(stop bool) {
	w.leaving = true
	w.counters.Add("watches at the end", uint64(w.countWatches()))
	if stop {
		w.stopNode()
		return
	}
	w.disconnectClients()
}

// stopNode stops a node in order while all of its clients wait for events: subscriptions get
// a message, reads an answer. Then the node starts again.
func (w *World) stopNode() {
	m := w.members[w.plan.Seed%uint64(len(w.members))]
	for _, c := range w.clients {
		if cn := c.conn; cn != nil && !cn.closing && cn.machine == m {
			cn.send(c.gen.blockingRead())
			w.pass(w.deliveryMax(cn, 0))
		}
	}
	life := m.process.Life
	m.stop()
	w.checked("D8 liveness")
	w.runUntil(w.sched.Now()+serveMax, func() bool { return m.process.Life != life && m.up() })
	if w.violation == nil && (m.process.Life == life || !m.up()) {
		w.violate(violated("D8 liveness", "the node does not stop and start again within %s", seconds(serveMax)))
	}
	w.awaitLeaders()
}

// blockingRead makes a read that waits until the node stops.
func (g *Gen) blockingRead() *Request {
	const beyond = 1 << 40
	req := g.read("EPREAD", event.Selection{Kind: event.ScanPartition, From: beyond, To: event.NoVersion,
		Limit: g.knobs.ScanCount}, argv("EPREAD", "0", "FROM", strconv.Itoa(beyond), "BLOCK", "0")...)
	req.Blocks = true
	return req
}

// guestMax is how long a node keeps what it watches for the sessions of one that is gone.
const guestMax = 5 * actor.Second

// disconnectClients disconnects all clients and demands that no replica watches
// anything for them.
func (w *World) disconnectClients() {
	for _, c := range w.clients {
		c.resubscribe = nil
		c.disconnect()
	}
	if w.hasGroups {
		return // dealers watch for their groups
	}
	deadline := w.sched.Now() + 100*actor.Millisecond + latencyMax(w.knobs, 0, 0)
	if len(w.machines) > 1 {
		deadline += guestMax + w.net.Longest()
	}
	w.checked("D5 watches")
	w.runUntil(deadline, func() bool { return w.countWatches() == 0 })
	if w.violation == nil {
		w.violate(checkWatches(w.countWatches()))
		w.checkSettled(deadline)
	}
}
