package commands

import (
	"fmt"
	"time"

	"sierradb/commands/internal/link"
	"sierradb/core/actor"
	"sierradb/core/event"
)

var pauseOptions = Keywords{"UNTIL", "FOR"}

// parsePause reads the options of EGROUP PAUSE.
func (c *egroup) parsePause(a *Args) {
	g := &c.req.Group
	if !a.More() {
		g.PausedUntil = event.UntilResumed
		return
	}
	if a.Choice("UNTIL or FOR", pauseOptions) == "FOR" {
		c.req.Delay = actor.Instant(a.positive("duration", link.BlockMax)) * actor.Millisecond
		return
	}
	g.PausedUntil = a.Millis()
	if g.PausedUntil < event.PauseEndMin {
		a.Fail(Errorf(InvalidArg, "UNTIL takes milliseconds since 1970, got %d, which is before 1973: multiply seconds "+
			"by 1000, or give a duration with FOR", g.PausedUntil))
	}
}

// describePause says for the node's log how long a group is paused.
func describePause(g *event.Group) string {
	switch g.PausedUntil {
	case 0:
		return ""
	case event.UntilResumed:
		return "until EGROUP RESUME"
	}
	return fmt.Sprint("until ", time.UnixMilli(g.PausedUntil).UTC().Format(time.RFC3339Nano))
}

// pauseEnd returns the field paused_until of a group, or 0 if the group has no such field.
func pauseEnd(g *event.Group, isPaused bool) uint64 {
	if !isPaused || g.PausedUntil == event.UntilResumed {
		return 0
	}
	return uint64(g.PausedUntil)
}
