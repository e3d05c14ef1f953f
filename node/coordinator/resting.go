package coordinator

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/node/internal/timing"
	"sierradb/node/wire"
)

// A coordinator rests while its consumers only wait and its bucket's replica is asleep: it then takes a tick only once
// in restMax. The bucket can't get another leader unless the replica wakes, and the replica says when it does.

// restMax is about the longest time between two ticks of a coordinator that rests.
const restMax = actor.Second

// rest sets the timer for a rest. It returns false if the coordinator needs its ticks.
func (c *Coordinator) rest(env *actor.Env) bool {
	if !c.onlyWaits() {
		return false
	}
	until := env.Now + restMax
	for _, t := range c.tables {
		if t.isActive {
			t.tickAt = t.nextTick(env)
		}
		if t.tickAt == everyTick {
			return false
		}
		until = min(until, t.tickAt)
	}
	if !c.opts.Table.AwaitWaking(c.opts.Bucket, c.lead.Term) {
		return false
	}
	// The coordinators of a node share the moments of their ticks, so that the process wakes less often.
	until = (until + timing.TickEvery - 1) / timing.TickEvery * timing.TickEvery
	if c.restsUntil == 0 || until < c.restsUntil {
		env.Hooks.Sometimes("coordinator: rests while its bucket sleeps")
		c.restsUntil = until
		c.rests++
		env.After(max(until-env.Now, 1), tickToken+c.rests)
	}
	return true
}

// endRest takes the timer of the last rest.
func (c *Coordinator) endRest(env *actor.Env) {
	c.restsUntil = 0
	if !c.hasTimer {
		c.tick(env)
	}
}

// onlyWaits reports whether, apart from the tables, all open asks are watches, and nothing becomes due with time.
func (c *Coordinator) onlyWaits() bool {
	needsAnswer := func(req *Request) bool { return req != nil && req.Op != wire.OpWatch }
	switch {
	case c.opts.Table == nil || !c.knowsLead || c.isStopping:
	case len(c.unrouted) > 0:
	case c.outbound != nil && slices.ContainsFunc(c.outbound.open, needsAnswer):
	case c.batches != nil && c.batches.failed:
	default:
		return true
	}
	return false
}

func (t *table) needsTicks() bool {
	switch {
	case !t.isServing || t.woken > 0:
	case len(t.queue)+len(t.awaitingEvents)+len(t.awaitingGateway) > 0:
	case len(t.awaitingNextSave)+len(t.awaitingThisSave) > 0:
	case t.fetching == nil || t.readErr != nil:
	case t.awaited != nil:
	case !t.group.Idle() || t.group.HasDelays():
	case t.writeFailed || t.isUnsaved() || len(t.group.Reasons()) > 0:
	default:
		return false
	}
	return true
}
