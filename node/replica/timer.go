package replica

import (
	"sierradb/core/actor"
	"sierradb/node/internal/timing"
)

// UntilTick returns the time from now to the node's next timer tick.
func UntilTick(now actor.Instant) actor.Instant { return timing.UntilTick(now) }
