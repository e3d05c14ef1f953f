package runner

import (
	"sync/atomic"
	"time"
)

// pace is how long some recurring work has taken lately. It is safe for concurrent use, but if two notes are made at
// once, one of them may not count.
type pace struct{ mean, least atomic.Int64 }

// note takes the time of one piece of the work. A single slow one counts little, because it has most often only waited
// for a processor.
func (p *pace) note(took time.Duration) {
	mean, least := p.mean.Load(), p.least.Load()
	p.mean.Store(mean + (int64(took)-mean)/8)
	p.least.Store(min(int64(took), least+(int64(took)-least)/256))
}

// usual returns a moving average.
func (p *pace) usual() time.Duration { return time.Duration(p.mean.Load()) }

// quickest returns the shortest time, which rises only over dozens of slower ones.
func (p *pace) quickest() time.Duration { return time.Duration(p.least.Load()) }
