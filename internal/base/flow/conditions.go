package flow

import (
	"cmp"
	"errors"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// A condition takes between a microsecond and milliseconds, and only its answer shows which. A gateway that has seen
// cheap appends would admit seconds of costly conditions, so a session has only a few of them open.

const (
	// A session may have conditionsMin conditions open, or one for each conditionTime of the latency without load. So a
	// slow disk or a distant leader still takes thousands of them in a second.
	conditionsMin, conditionsMax = 64, 1024
	conditionTime                = 250 * actor.Microsecond

	// A condition is expected to be as much work as the session's last one. searchMin makes a session ask for credits,
	// and so hear of its limit, before it has reached conditionsMin. A leader on another node tells only of the
	// searches that it has given up.
	searchMin, searchUnknown, searchMax = 3, 15, creditsMin
	lookupsEachWork                     = 4
)

// conditions is the account of a session's appends with conditions.
type conditions struct {
	open   int
	most   int // as a gateway has said; 0: none has
	search int // the work of the last one; 0: unknown
}

func (c *conditions) hasRoom() bool { return c.open < max(conditionsMin, c.most) }

// OpenCondition counts a condition that is sent, and returns its Note.Search.
func (c *Credits) OpenCondition() (search int) {
	c.conditions.open++
	return cmp.Or(c.conditions.search, searchUnknown)
}

// OpenConditions returns how many conditions have been sent, and are not answered yet.
func (c *Credits) OpenConditions() int { return c.conditions.open }

// CloseCondition takes the answer to an append with a condition.
func (c *Credits) CloseCondition(a *event.Append) {
	c.conditions.open--
	switch {
	case a.Lookups > 0:
		c.conditions.search = min(max(a.Lookups/lookupsEachWork, searchMin), searchMax)
	case errors.Is(a.Err, event.ErrTooLarge):
		c.conditions.search = searchMax
	default:
		c.conditions.search = 0
	}
}

// conditions returns how many conditions the latency of the bucket justifies for one session.
func (l *limit) conditions() int {
	return int(min(max(l.stored.unloaded, l.sync)/conditionTime, conditionsMax))
}
