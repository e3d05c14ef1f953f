package runner

import (
	"sync/atomic"
	"time"
)

// pace is how long some recurring work has taken lately. It is safe for concurrent use, but if two notes are made at
// once, one of them may not count.
type pace struct{ mean, least atomic.Int64 }

// note takes the time of one piece of the work.
func (p *pace) note(took time.Duration) {
	mean, least := p.mean.Load(), p.least.Load()
	p.mean.Store(mean + (int64(took)-mean)/8)
	switch gap := int64(took) - least; {
	case least == 0:
		p.least.Store(int64(took))
	case gap < 0:
		p.least.Store(least + gap/2)
	default:
		p.least.Store(least + gap/256)
	}
}

// usual returns a moving average.
func (p *pace) usual() time.Duration { return time.Duration(p.mean.Load()) }

// quickest returns a time near the shortest ones. It falls with a few notes, and rises only with dozens.
func (p *pace) quickest() time.Duration { return time.Duration(p.least.Load()) }
