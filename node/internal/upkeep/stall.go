package upkeep

import (
	"sync/atomic"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/internal/timing"
)

// Activity has the time of each worker's last step of a compaction, or of the turn that it has been given. The workers
// and planners of a node share it. It may be nil.
type Activity struct {
	latest   atomic.Int64 // of any bucket
	byBucket []atomic.Int64
}

// NewActivity returns the activity of a node with so many buckets.
func NewActivity(buckets int) *Activity { return &Activity{byBucket: make([]atomic.Int64, buckets)} }

func (a *Activity) note(b event.BucketID, at actor.Instant) {
	if a != nil {
		a.latest.Store(int64(at))
		a.byBucket[b].Store(int64(at))
	}
}

// noteDue notes whether the bucket waits for a compaction. It asks the log too, which knows of a deletion for which no
// work was ever begun.
func (p *Planner) noteDue(env *actor.Env) {
	isDue := p.isWorking || p.permit == permitRequested || p.compactor.IsAwaited(env.Wall, p.o.Patience)
	if isDue && !p.isDue {
		p.dueSince = env.Now
	}
	p.isDue = isDue
}

// IsCompactionStalled says whether a compaction has been due for [timing.StalledAfter] without progress.
func (p *Planner) IsCompactionStalled(now actor.Instant) bool {
	progress := p.dueSince
	switch a := p.o.Activity; {
	case a == nil:
	case p.compaction.pause > firstPauseTicks: // the steps of tries that keep failing are no progress
	case p.isWorking:
		progress = max(progress, actor.Instant(a.byBucket[p.o.Bucket].Load()))
	default: // the bucket may wait for a permit or the reserve, which another one has
		progress = max(progress, actor.Instant(a.latest.Load()))
	}
	return p.isDue && now-progress >= timing.StalledAfter
}
