package flow

import (
	"cmp"
	"slices"

	"sierradb/core/actor"
)

const (
	// An append is late after lateTimes the latency without load, plus waitedSyncs syncs, plus lateSlack. Even in a bucket
	// with little work, it may have to wait for earlier syncs on several nodes.
	lateTimes   = 3
	waitedSyncs = 3
	lateSlack   = 10 * actor.Millisecond
	// firstMax bounds the first estimate, because the first append may have waited for an election. A gateway that took
	// that for the latency would admit seconds of work. A longer latency is learned as the estimate rises.
	firstMax = 150 * actor.Millisecond
	// periodTimes is how many times the latency without load a period lasts, if that is more than a second.
	periodTimes = 12
	// Under load, all appends of loadedPeriods periods must be loadedTimes too late before the estimate rises.
	loadedPeriods, loadedTimes = 4, 3
)

// latency estimates how long an append takes that has nothing before it.
type latency struct {
	unloaded  actor.Instant // 0: unknown
	isStarved bool          // the estimate does not rise, because waits for the processor are no slower link

	// The present period.
	since    actor.Instant
	least    actor.Instant
	isLoaded bool
}

// lateAfter returns the latency above which an append has waited in a queue.
func (l *latency) lateAfter(sync actor.Instant) actor.Instant {
	return lateTimes*max(l.unloaded, sync) + waitedSyncs*sync + lateSlack
}

// note takes the latency of an append. isLoaded says that the gateway had its floor of work in flight, or more.
//
// A link or the disk of another node may become slower, so the estimate also rises. The queues of other gateways look
// the same, and gateways that adapted to each other's queues would let those grow without end. So under load, the
// estimate rises only for a delay that no such queue explains.
func (l *latency) note(now, took, sync actor.Instant, isLoaded bool) {
	l.unloaded = min(cmp.Or(l.unloaded, firstMax), took)
	l.least = min(l.least, took)
	l.isLoaded = l.isLoaded || isLoaded
	period := max(actor.Second, periodTimes*l.unloaded)
	switch {
	case l.isStarved || l.isLoaded && l.least <= loadedTimes*l.lateAfter(sync): // the next period begins with this append
	case now-l.since < period || l.isLoaded && now-l.since < loadedPeriods*period:
		return
	default:
		l.unloaded = max(l.unloaded, l.least*2/3)
	}
	l.since = now
	l.least = took
	l.isLoaded = isLoaded
}

// Syncs measures how long the syncs of a replica take. Unlike the latency of appends, that time includes no queue.
type Syncs struct {
	began actor.Instant
	bytes int64
	last  [4]actor.Instant
}

// syncBytes is the most that a sync is measured for. More work makes larger syncs, which must not justify more work.
const syncBytes = 1 << 20

// Begin notes that a sync of so many bytes begins.
func (s *Syncs) Begin(now actor.Instant, bytes int64) { s.began, s.bytes = now, bytes }

// End notes that it has ended. Its time counts as no longer than most, unless that is 0.
func (s *Syncs) End(now, most actor.Instant) {
	took := (now - s.began) / actor.Instant(1+s.bytes/syncBytes)
	copy(s.last[1:], s.last[:])
	s.last[0] = min(took, cmp.Or(most, took))
}

// Time returns the shortest time of the last syncs, so that a single stall does not count.
func (s *Syncs) Time() actor.Instant { return slices.Min(s.last[:]) }
