package replica

import (
	"sierradb/core/actor"
	"sierradb/node/replica/internal/timekeeping"
)

type (
	// Time is the time of a bucket at one instant.
	Time = timekeeping.Time
	// Clocks holds what the clocks of the other nodes showed in their last reports.
	Clocks = timekeeping.Clocks
)

// Time returns the time of the bucket.
func (r *Replica) Time(env *actor.Env) Time { return r.time.Time(env) }

func millis(t actor.Instant) int64 { return int64(t / actor.Millisecond) }
