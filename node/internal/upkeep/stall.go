package upkeep

import (
	"sync/atomic"

	"sierradb/core/actor"
	"sierradb/node/internal/timing"
)

// Activity says when a worker of the node last took a step of a compaction. A bucket may wait long for its turn, and
// is not stalled while another one is at work. All workers write it, and all planners read it. It may be nil.
type Activity struct{ last atomic.Int64 }

func (a *Activity) note(now actor.Instant) {
	if a != nil {
		a.last.Store(int64(now))
	}
}

func (a *Activity) lastStep() actor.Instant {
	if a == nil {
		return 0
	}
	return actor.Instant(a.last.Load())
}

// noteDue notes whether the bucket waits for a compaction. It asks the log too, which knows of a deletion for which no
// work was ever begun.
func (p *Planner) noteDue(env *actor.Env) {
	isDue := p.isWorking || p.permit == permitRequested || p.log.IsCompactionAwaited(env.Wall, p.o.Patience)
	if isDue && !p.isDue {
		p.dueSince = env.Now
	}
	p.isDue = isDue
}

// IsCompactionStalled says whether a compaction has been due for [timing.StalledAfter] without progress. After a
// failure, steps are no progress until one try has succeeded.
func (p *Planner) IsCompactionStalled(now actor.Instant) bool {
	progress := p.dueSince
	if p.compaction.pause == 0 {
		progress = max(progress, p.o.Activity.lastStep())
	}
	return p.isDue && now-progress >= timing.StalledAfter
}
