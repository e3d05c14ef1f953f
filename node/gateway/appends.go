package gateway

import (
	"cmp"
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/flow"
)

// An append may wait twice before a side gets it: in held, for the appends of its session on the other side, and then
// in the queue of flow control.

// stepAppend takes the request for an append.
func (g *Gateway) stepAppend(env *actor.Env, ev *actor.Event) {
	r := flow.Request{Note: flow.NoteOf(ev.Token), From: ev.From, Append: ev.Body.(*event.Append), Arrival: env.Now}
	if len(g.held) > 0 || g.otherSideWaits() {
		g.queue.ReturnCredits(&r) // the other side may hang
		g.held = append(g.held, r)
		return
	}
	g.offer(env, &r)
}

// otherSideWaits says whether the side that takes no new appends may still have some.
func (g *Gateway) otherSideWaits() bool {
	if g.away {
		return g.replica != nil && g.replica.QueuedBytes() > 0
	}
	return g.relay != nil && g.relay.QueuedBytes() > 0
}

// release passes on the held appends of those sessions that have no append left on the other side. An append must not
// overtake an earlier append of its session.
func (g *Gateway) release(env *actor.Env) {
	waits := make(map[actor.ID]bool)
	note := func(from actor.ID, isAppend bool) { waits[from] = waits[from] || isAppend }
	if g.away && g.replica != nil {
		g.replica.Waiting(note)
	} else if !g.away && g.relay != nil {
		g.relay.Waiting(note)
	}
	before := len(g.held)
	g.held = slices.DeleteFunc(g.held, func(r flow.Request) bool {
		if waits[r.From] {
			env.Hooks.Sometimes("gateway: append waits for the other side")
			return false
		}
		g.offer(env, &r)
		return true
	})
	if len(g.held) == before {
		return
	}
	g.flushReplica(env)
	if g.relay != nil {
		g.relay.Flush(env)
	}
}

// offer gives an append to flow control. Appends to the own partition pass at once: their senders have few in flight,
// and neither a deletion nor the progress of a group should wait for the clients' events.
func (g *Gateway) offer(env *actor.Env, r *flow.Request) {
	r.Deadline = cmp.Or(r.Deadline, env.Now+g.o.Timeout)
	if int(r.Append.Transaction.Partition) >= g.o.Partitions {
		g.append(env, r)
		return
	}
	// The embedding program has no connection that could hold it back, and no session that counts its memory.
	if waiting := g.queue.CallerBytes(); r.From.Role == actor.Caller && !g.callers.Takes(&g.o, waiting, r) {
		refuse(env, r, fmt.Errorf("bucket %d: %w: %d bytes of this program's appends are waiting (Options.QueueBytes)",
			g.o.Bucket, event.ErrBusy, waiting))
		return
	}
	if !g.queue.Offer(env.Now, r) {
		env.Hooks.Sometimes("gateway: append waits for its turn")
		return
	}
	g.append(env, r)
}

// mayAdmit says whether the present side should get an append that waits. A side that would refuse it needs no room.
func (g *Gateway) mayAdmit(env *actor.Env) bool {
	switch {
	case g.queue.IsEmpty() || g.away != g.shouldBeAway():
		return false
	case g.queue.HasRoom(env.Now):
		return true
	case g.away:
		return g.relay.IsCutOff(env.Now)
	}
	return g.replica == nil || g.replica.RefusesAppends(env.Now)
}

// admit passes waiting appends on, as far as there is room.
func (g *Gateway) admit(env *actor.Env) {
	for g.mayAdmit(env) {
		r := g.queue.Next(env.Now)
		if env.Now >= r.Deadline {
			g.refuseWaiting(env, &r, flow.NotTakenInTime)
		} else if g.queue.OutlastsCaller(env.Now, &r) {
			g.refuseWaiting(env, &r, contextEnds)
		} else {
			g.append(env, &r)
		}
	}
}

// flushQueue sends credits, and asks for another turn if the answers of this one have made room.
func (g *Gateway) flushQueue(env *actor.Env) {
	if g.away {
		g.queue.NoteBucket(g.relay.Term(), 0, g.o.Table.IsStarved())
	} else if g.replica != nil {
		g.queue.NoteBucket(g.replica.Term(), g.replica.SyncTime(), g.o.Table.IsStarved())
	}
	g.queue.Flush(env)
	if !g.resumes && g.mayAdmit(env) {
		g.resumes = true
		env.Tell(env.Self, actor.Event{Kind: flow.Resume})
	}
}

// dropAppends drops all waiting appends of a session that has ended, so that those which are stored have no gap.
func (g *Gateway) dropAppends(session actor.ID) {
	g.queue.Drop(session)
	g.held = slices.DeleteFunc(g.held, func(r flow.Request) bool { return r.From == session })
}

const contextEnds = "it is overloaded, and the context of the call ends too soon, " + flow.NothingStored

// refuseWaiting refuses an append that has waited in the queue.
func (g *Gateway) refuseWaiting(env *actor.Env, r *flow.Request, reason string) {
	refuse(env, r, fmt.Errorf("bucket %d: %w: %s", g.o.Bucket, event.ErrUnavailable, reason))
}

// append gives an append to the current side, or refuses it if neither side can serve.
func (g *Gateway) append(env *actor.Env, r *flow.Request) {
	switch {
	case g.away:
		g.relay.Append(env, r)
	case g.replica != nil:
		g.replica.Append(env, r)
	default:
		refuse(env, r, g.refusal())
	}
}

func refuse(env *actor.Env, r *flow.Request, why error) {
	r.Append.Err = why
	r.Ticket.Answer(env.Now, r.Append)
	env.Tell(r.From, actor.Event{Kind: event.AppendReply, Token: r.Append.Token, Body: r.Append})
}
