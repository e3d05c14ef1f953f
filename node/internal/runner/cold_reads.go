package runner

import (
	"sync"
	"time"
)

// coldReads limits the rate of the cold reads of lookups and scans while they slow the syncs of the logs down, by
// filling the disk's queue or the processors. A reader waits after its reads, because the system sends a read to the
// disk as soon as it finds it cold. It is safe for concurrent use.
//
// If something else slows the syncs down, cold reads fall to coldRateMin until the node has learned that they are not
// the cause. The reads of consumer groups and of an embedding program are not limited, because one actor makes them for
// many callers, who would all have to wait.
type coldReads struct {
	line chan struct{} // holds a token of the reader that waits for next
	next time.Time     // when the next reader may go on; line guards it

	mu        sync.Mutex    // guards the fields below
	rate      float64       // reads a second; 0: any number
	atOnce    float64       // a moving average of the reads that a reader makes at once
	calmSync  time.Duration // what a sync takes when readers don't disturb it
	syncedAt  time.Time
	busyUntil time.Time // until then the readers count as a possible cause of slow syncs
	loweredAt time.Time // when the rate was last lowered
	settledAt time.Time // when the last read ended that had begun before that
}

const (
	// recent is for how long a sync or a read counts.
	recent = 200 * time.Millisecond
	// The first limit is coldRateFirst. Readers always get coldRateMin, and have no limit from coldRateMax on.
	coldRateMin, coldRateFirst, coldRateMax = 250, 4000, 256_000
	// Readers that make fewer than scanReadsMin reads at once count as lookups.
	scanReadsMin = 4
	// busyPerRead lets readers that stay below half of coldRateMin never count as busy for long.
	busyPerRead = 2 * time.Second / coldRateMin
	// coldWaitMax keeps a wait far below the time after which a replica gives its loads up.
	coldWaitMax = time.Second
	// oversleepMax is how much of a late wakeup the next readers make up for.
	oversleepMax = 2 * time.Millisecond
)

// steps returns from how many times its calm time on a sync is slow, and the factors for the rate after a slow sync and
// after another one. Scans fill the disk's queue, which shows at once, and larger steps down would leave the disk idle.
// Lookups fill the processors first, which delays the other parts of an append more than its sync.
func (c *coldReads) steps() (slowFrom, down, up float64) {
	if c.atOnce < scanReadsMin {
		return 1.5, 0.8, 1.006
	}
	return 2, 0.85, 1.03
}

// noteSync takes the time of a sync, and the moving average that includes it. A sync is slow only if both are: the
// average alone would lag behind a lower rate, and a single sync may be slow by chance.
func (c *coldReads) noteSync(took, usual time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	c.syncedAt = now
	slowFrom, down, up := c.steps()
	switch isSlow := float64(min(took, usual)) > slowFrom*float64(c.calmSync); {
	case now.After(c.busyUntil):
		c.rate = 0
		c.calmSync = usual
	case !isSlow && c.rate >= coldRateMax:
		c.rate = 0
	case !isSlow:
		c.rate *= up
	case now.Add(-took).Before(c.settledAt): // the sync has waited behind reads of the former rate
	default:
		c.lowerRate(down, usual)
		c.loweredAt = now
		c.settledAt = now
	}
}

func (c *coldReads) lowerRate(factor float64, usualSync time.Duration) {
	switch c.rate {
	case 0:
		c.rate = coldRateFirst
	case coldRateMin: // syncs stay slow even so, which suggests that the readers are not the cause
		c.calmSync += (usualSync - c.calmSync) / 4
		c.rate = coldRateFirst
	default:
		c.rate = max(c.rate*factor, coldRateMin)
	}
}

// run calls read, which makes so many cold reads, and returns when the rate lets its reader go on. The readers wait in
// a line, and not each for a time of its own, so that a new rate holds at once.
func (c *coldReads) run(reads int, read func()) {
	began := c.begin(reads)
	read()
	if !c.end(began) {
		return
	}
	select {
	case c.line <- struct{}{}:
	case <-time.After(coldWaitMax):
		return
	}
	early := time.Until(c.next)
	c.next = time.Now().Add(max(early, -oversleepMax) + c.timeFor(reads))
	time.Sleep(early)
	<-c.line
}

func (c *coldReads) begin(reads int) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	c.atOnce += (float64(reads) - c.atOnce) / 64
	busy := max(c.busyUntil.Sub(now), 0) + time.Duration(reads)*busyPerRead
	c.busyUntil = now.Add(min(busy, recent))
	return now
}

// end notes the end of some reads, and reports whether there is a limit.
func (c *coldReads) end(began time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	if began.Before(c.loweredAt) {
		c.settledAt = now
	}
	return c.rate > 0 && now.Sub(c.syncedAt) <= recent
}

// timeFor returns the time that the rate allots to so many reads.
func (c *coldReads) timeFor(reads int) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.rate == 0 {
		return 0
	}
	return time.Duration(float64(reads) / c.rate * float64(time.Second))
}
