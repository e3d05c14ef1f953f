package runner

import (
	"sync"
	"time"
)

// loadPace slows cold readers down while they slow the syncs of the logs down, by filling the disk's queue or the
// processors. It delays the ends of loads, and so each reader's next read. It can't hold back the present one, which
// the system has sent to the disk when it found it cold. A loadPace is safe for concurrent use.
type loadPace struct {
	mu       sync.Mutex
	depth    float64       // how many reads may be under way on average; 0: any number
	calmSync time.Duration // what a sync takes when readers don't disturb it
	read     pace

	syncedAt, loadedAt time.Time
	next               time.Time // when the next load may end
}

const (
	// pacedFor is for how long a sync or a load counts as recent.
	pacedFor = 200 * time.Millisecond
	// depthMin is below 1, because even one read at a time can fill the processors if the disk is quick.
	depthMin = 1.0 / 4
	// depthStep is by how much each sync raises the depth, unless syncs are slow. Below 1 it is a part of the depth.
	depthStep = 1.0 / 8
	// pacedReadMax is the most that a read counts for, since the time of a slower one is mostly spent in a queue.
	pacedReadMax = time.Millisecond
	// delayMax keeps a delay far below the time after which a replica gives its loads up.
	delayMax = time.Second
)

// noteSync takes the time of a sync, and the moving average that includes it.
func (p *loadPace) noteSync(now time.Time, took, usual time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.syncedAt = now
	switch isSlow := usual > p.calmSync*3/2; {
	case now.Sub(p.loadedAt) > pacedFor && now.After(p.next):
		p.depth, p.calmSync = 0, usual
	case isSlow && p.depth == 0:
		p.depth = 2 // each further halving would cost a slow append
	case isSlow && p.depth == depthMin: // if syncs stay slow even so, the readers are not the cause
		p.calmSync += (took - p.calmSync) / 64
	case isSlow:
		p.depth = max(p.depth/2, depthMin)
	case p.depth >= loadsMax:
		p.depth = 0
	case p.depth > 0:
		p.depth += depthStep * min(p.depth, 1)
	}
}

// delay takes the time of a load of some reads, and returns how much later its actor is told of its end.
func (p *loadPace) delay(now time.Time, reads int, took time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.loadedAt = now
	p.read.note(min(took, pacedReadMax))
	if p.depth == 0 || now.Sub(p.syncedAt) > pacedFor {
		return 0
	}
	delay := min(max(p.next.Sub(now), 0), delayMax)
	p.next = now.Add(delay + time.Duration(float64(reads)*float64(p.read.usual())/p.depth))
	return delay
}
