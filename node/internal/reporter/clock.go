package reporter

import (
	"sierradb/core/actor"
	"sierradb/core/fact"
	"sierradb/core/status"
)

// A report that has waited, as during a pause of either node, looks like that of a clock that is behind. But the next
// reports have waited less, whereas a wrong clock differs by the same time in all of them.

// heardClock is what the reports of a node show of its clock.
type heardClock struct {
	off       bool          // it differs from that of this node, and the operator was told
	suspected bool          // it seems to differ, and later reports have to confirm that
	ahead     actor.Instant // if suspected: by how much
	since     actor.Instant // if suspected: when a report first showed that
}

const (
	// confirmAfter is for how long the reports must show the same difference.
	confirmAfter = reportEvery + reportEvery/2
	// sameDifference is by how much the differences in those reports may vary.
	sameDifference = actor.Second
)

// compareClocks tells the operator when the clock in the reports of a node begins or ceases to differ.
func (h *heard) compareClocks(env *actor.Env, node int) {
	if h.report.Wall <= 0 {
		return
	}
	c := &h.clock
	ahead := actor.Instant(h.report.Wall-env.Wall) * actor.Millisecond
	switch {
	case max(ahead, -ahead) <= status.ClockOffMax:
		if c.off {
			env.Hooks.Observe(&fact.ClockOff{Node: node, Ahead: ahead, Over: true})
		}
		*c = heardClock{}
	case c.off:
	case !c.suspected || max(ahead-c.ahead, c.ahead-ahead) > sameDifference:
		*c = heardClock{suspected: true, ahead: ahead, since: env.Now}
	case env.Now-c.since >= confirmAfter:
		*c = heardClock{off: true}
		env.Hooks.Observe(&fact.ClockOff{Node: node, Ahead: ahead})
	}
}
