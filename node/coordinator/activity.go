package coordinator

import (
	"slices"

	"sierradb/core/actor"
)

// A bucket may have a thousand tables, of which a batch of events concerns few. So Flush visits only the active tables.
// A table becomes active with an ask, an answer of the gateway or a timer of its own, and stays so while anything is
// under way for it. Ticks activate it for what becomes due with time or depends on other tables.

// activity is the part of a table that says whether Flush visits the table.
type activity struct {
	isActive bool
	tasks    int // that table.start has begun, and that have not ended
	tickedAt actor.Instant

	// While the table is inactive:
	tickAt  actor.Instant // see nextTick
	counted memoryUse     // its part of Coordinator.inactiveMemory
}

// activate lets the next Flush visit the table.
func (t *table) activate() {
	if !t.isActive {
		t.isActive = true
		t.inactiveMemory.add(t.counted, -1)
		t.active = append(t.active, t)
	}
}

// tickTables passes a tick to the tables that need it.
func (c *Coordinator) tickTables(env *actor.Env) {
	c.awaitingTime = nil
	for _, t := range c.tables {
		if !t.isActive && env.Now < t.tickAt {
			continue
		}
		t.activate()
		t.tickedAt = env.Now
		t.tick(env)
		if t.group != nil && (t.def.After > 0 || t.def.AfterDue || t.latest.PausedUntil != 0) {
			c.awaitingTime = append(c.awaitingTime, t)
		}
	}
}

// everyTick is the nextTick of a table that can't rest.
const everyTick actor.Instant = 0

// nextTick returns from when on the table needs a tick. One whose consumers only wait rests, as a coordinator does.
func (t *table) nextTick(env *actor.Env) actor.Instant {
	if t.needsTicks() || t.resumesSoon(env) {
		return everyTick
	}
	at := t.tickedAt + restMax
	for _, watch := range t.watches {
		at = min(at, t.endOfWatch(watch))
	}
	return at
}

// activateAfter sets a timer that activates the table.
func (t *table) activateAfter(env *actor.Env, d actor.Instant) { env.After(d, tableToken|uint64(t.id)) }

// hasWorkUnderWay reports whether the table may change without anything that activates it.
func (t *table) hasWorkUnderWay() bool {
	isSubscribing := t.isAsking && t.fetching == nil
	isSaving := t.isDue || t.isWriting || t.progress != nil
	hasAsks := len(t.queue)+len(t.awaitingEvents)+len(t.awaitingGateway)+len(t.awaitingNextSave) > 0
	awaitsTime := t.surveys < t.firstTrustedSurvey
	return !t.isServing || t.tasks > 0 || isSubscribing || isSaving || hasAsks || awaitsTime
}

// deactivate ends a Flush: it drops the closed tables, and leaves only those active that have work under way.
func (c *Coordinator) deactivate(env *actor.Env) {
	hasClosed := false
	c.active = slices.DeleteFunc(c.active, func(t *table) bool {
		if t.closed { // it keeps isActive, so that no late answer brings it back
			hasClosed = true
			return true
		}
		t.isActive = t.hasWorkUnderWay()
		if !t.isActive {
			t.tickAt, t.counted = t.nextTick(env), t.measure()
			c.inactiveMemory.add(t.counted, 1)
		}
		return !t.isActive
	})
	if hasClosed {
		c.tables = slices.DeleteFunc(c.tables, func(t *table) bool { return t.closed })
	}
}
