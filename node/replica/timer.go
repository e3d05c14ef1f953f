package replica

import "sierradb/core/actor"

// tickMargin is the shortest time to the next timer tick. An actor's clock may have been read just before its timer
// fired, and the same tick must not come twice. Nor should a late tick shorten a timeout by much.
const tickMargin = tickEvery / 2

// UntilTick returns the time from now to the node's next timer tick. The frequent timers of a node's actors end at
// these ticks, so that they share one wake-up, and their messages one write. The ticks count from the start of the
// node: by the wall clock, the elections of different nodes would collide more often.
func UntilTick(now actor.Instant) actor.Instant {
	return tickEvery + tickMargin - (now+tickMargin)%tickEvery
}
