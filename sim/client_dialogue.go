package sim

import (
	"sierradb/core/actor"
	"sierradb/sim/plan"
)

// dialogue is a series of requests of one client in which each depends on the last
// reply. Every reply is checked on its own like any other; the dialogue checks them
// together, by what the client knows and not by the node's log.
type dialogue interface {
	// next makes the next request, or returns nil to end the dialogue.
	next(g *Gen) *Request
	// answered takes how the request went: its reply, or the outcome Unknown when the
	// connection was lost first.
	answered(w *World, req *Request) *Violation
}

// newDialogue starts a dialogue of some kind.
func (g *Gen) newDialogue() dialogue {
	if len(g.c.conn.machine.lost) > 0 && g.Chance(1, 2) {
		return g.newProjection()
	}
	if g.knobs.Tags > 0 && g.Chance(1, 3) {
		return g.newDecision()
	}
	switch g.Intn(5) {
	case 0:
		return g.newRace()
	case 2:
		return g.newProjection()
	case 1:
		if p := g.newTransactionRead(); p != nil {
			return p
		}
		return g.newRace()
	}
	return g.newPagedRead()
}

// disconnectSoon makes the client lose its connection while the next request or its
// reply is on the way. It connects again and goes on.
func (g *Gen) disconnectSoon() { g.disconnectWithin(2 * g.knobs.TransitMax) }

// disconnectWithin makes the client lose its connection after max at the latest.
func (g *Gen) disconnectWithin(most actor.Instant) {
	if g.w.healed {
		return
	}
	c, cn := g.c, g.c.conn
	g.w.sched.After(actor.Instant(g.Uint64n(uint64(most)+1)), func() {
		if c.conn == cn && !g.w.over() {
			if c.n < g.knobs.Clients {
				g.w.disconnects = append(g.w.disconnects, plan.Fault{
					Kind: plan.ConnectionLoss, At: g.w.sched.Now(), Arg: int64(c.n),
				})
			}
			c.disconnect()
		}
	})
}

// succeeded says whether the request got a reply that is no error.
func (req *Request) succeeded() bool { return req.Outcome == Done }
