package logging

import (
	"maps"
	"time"

	"sierradb/core/fact"
	"sierradb/node/coordinator"
)

// fullEvery is how often a full group is logged, however many of its buckets are full.
const fullEvery = time.Minute

// groups logs the troubles of consumer groups.
func (j *EventLogger) groups(observed any) {
	switch f := observed.(type) {
	case *fact.Parked:
		j.log.Warn("events are parked: EGROUP PARKED shows them", "group", f.Group, "events", f.Events,
			"partition", f.Last.Partition, "sequence", f.Last.Sequence, "tries", f.Last.Tries, "cause", f.Last.Cause)
	case *coordinator.Rewound:
		j.log.Warn("a consumer group has its progress from a diverged replica, and goes on before the first difference",
			"group", f.Group, "bucket", f.Bucket)
	case *coordinator.Full:
		switch {
		case !j.isNewlyFull(f.Group):
		case f.OfHolds:
			j.log.Warn("a consumer group holds as many streams as fit into its memory, and delivers no others: replay or "+
				"discard its parked events", "group", f.Group, "bucket", f.Bucket)
		default:
			j.log.Warn("a consumer group is full of delayed events, and delivers no others: EGROUP PENDING "+
				"shows them; for timeouts, create a group with AFTER", "group", f.Group, "bucket", f.Bucket)
		}
	default:
		j.retention(observed)
	}
}

func (j *EventLogger) isNewlyFull(group string) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	maps.DeleteFunc(j.full, func(_ string, logged time.Time) bool { return time.Since(logged) >= fullEvery })
	if _, isLogged := j.full[group]; isLogged {
		return false
	}
	if j.full == nil {
		j.full = make(map[string]time.Time)
	}
	j.full[group] = time.Now()
	return true
}
