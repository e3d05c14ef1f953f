// Package timing has the periods that a replica and its parts share. They measure most times in timer ticks, and all
// names that end in Ticks count those.
package timing

import "sierradb/core/actor"

// RoundTripMax is the longest round trip between two nodes that a cluster supports. All timeouts between replicas
// derive from it, because a replica that waited for less would give up on answers that are on their way, and start over
// for ever. A larger value would cost every cluster time when an election fails, since the next one waits for
// ElectTicks. A second is more than a satellite link needs.
const RoundTripMax = actor.Second

const (
	// TickEvery is the period of a replica's timer, which drives Raft.
	TickEvery = 100 * actor.Millisecond
	// RoundTripTicks is RoundTripMax in timer ticks.
	RoundTripTicks = int(RoundTripMax / TickEvery)
	// ElectTicks is Raft's election timeout: a leader steps down after so many timer ticks without answers from a
	// majority, and followers campaign after at least so many without a leader. A new leader must hear from its followers
	// within this time, so it is a round trip plus a margin for a slow disk or a busy processor.
	ElectTicks = RoundTripTicks + 3
)

// StalledAfter is how long a move or a compaction may make no progress before it is reported. It exceeds the pauses
// between their tries, and the time of a step at the lowest rate.
const StalledAfter = 60 * actor.Second

// tickMargin is the shortest time to the next timer tick. An actor's clock may have been read just before its timer
// fired, and the same tick must not come twice. Nor should a late tick shorten a timeout by much.
const tickMargin = TickEvery / 2

// UntilTick returns the time from now to the node's next timer tick. The frequent timers of a node's actors end at
// these ticks, so that they share one wake-up, and their messages one write. The ticks count from the start of the
// node: by the wall clock, the elections of different nodes would collide more often.
func UntilTick(now actor.Instant) actor.Instant {
	return TickEvery + tickMargin - (now+tickMargin)%TickEvery
}
