package node

import (
	"runtime"
	"sync"
	"time"
)

// paceBytes is how many bytes the jobs of the archive may read or compress in a second, for each core. That takes about
// a tenth of the core.
const paceBytes = 24 << 20

// archivePace spreads the work of all jobs of the archive over time.
type archivePace struct {
	// delayMax is how long one job is slowed down at most, so that its point is not much later.
	delayMax time.Duration

	mu       sync.Mutex
	next     time.Time // when the next step of any job may begin
	hasEnded bool
}

// end lets all jobs run at full speed, because a stop waits for them.
func (p *archivePace) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hasEnded = true
}

// newPause is archive.Options.NewPause.
func (p *archivePace) newPause() func(bytes int) {
	var end time.Time
	return func(bytes int) {
		now := time.Now()
		if end.IsZero() {
			end = now.Add(p.delayMax)
		}
		time.Sleep(p.wait(now, end, bytes))
	}
}

// wait books a step of a job whose pauses are over at end, and returns how long the step has to wait.
func (p *archivePace) wait(now, end time.Time, bytes int) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	wait := max(p.next.Sub(now), 0)
	if p.hasEnded || now.Add(wait).After(end) {
		return 0
	}
	p.next = now.Add(wait + time.Duration(bytes)*time.Second/time.Duration(paceBytes*runtime.GOMAXPROCS(0)))
	return wait
}
