package runner

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// A volume serves a number of requests a second, in their order, in virtual time.
type volume struct {
	perSecond int
	burst     time.Duration // for how long it keeps an unused ration
	ofWrites  atomic.Int64  // further time of each write, for which no reader is to blame

	mu   sync.Mutex
	next time.Time
}

const volumeLatency = 1300 * time.Microsecond

// serve waits for so many requests at once.
func (v *volume) serve(requests int) {
	v.mu.Lock()
	queued := max(time.Until(v.next), -v.burst) + time.Duration(requests)*time.Second/time.Duration(v.perSecond)
	v.next = time.Now().Add(queued)
	v.mu.Unlock()
	<-time.After(max(queued, 0) + volumeLatency)
}

// A sharedDisk has a log that is synced with pauses, and cold readers.
type sharedDisk struct {
	volume
	syncs logSyncs
}

func newSharedDisk(perSecond int, burst time.Duration) *sharedDisk {
	d := &sharedDisk{volume: volume{perSecond: perSecond, burst: burst}}
	d.syncs.reads.line = make(chan struct{}, 1)
	d.run(time.Second, 0, 0, true)
	return d
}

// run returns the median time of the syncs, if there are any, and the part of the volume's requests that readers got.
func (d *sharedDisk) run(length time.Duration, readers, atOnce int, withSyncs bool) (time.Duration, float64) {
	var running sync.WaitGroup
	var reads atomic.Int64
	began := time.Now()
	for range readers {
		running.Go(func() {
			for time.Since(began) < length {
				d.syncs.reads.run(atOnce, func() { d.serve(atOnce) })
				reads.Add(int64(atOnce))
			}
		})
	}
	var times []time.Duration
	for withSyncs && time.Since(began) < length {
		asked := time.Now()
		d.serve(1)
		<-time.After(time.Duration(d.ofWrites.Load()))
		times = append(times, time.Since(asked))
		d.syncs.ended(time.Since(asked))
		<-time.After(12 * time.Millisecond)
	}
	running.Wait()
	var median time.Duration
	if withSyncs {
		slices.Sort(times)
		median = times[len(times)/2]
	}
	return median, float64(reads.Load()) / time.Since(began).Seconds() / float64(d.perSecond)
}

func TestColdReads_LeaveRoomInTheQueue(t *testing.T) {
	for _, c := range []struct {
		name                       string
		perSecond, readers, atOnce int
		burst                      time.Duration
		share                      float64 // the least that the readers get
	}{
		{"scans", 3000, 16, 32, 20 * time.Millisecond, 0.8},
		{"lookups", 3000, 64, 1, 20 * time.Millisecond, 0.75},
		{"scans on a larger volume", 16_000, 16, 32, 20 * time.Millisecond, 0.8},
		{"scans on a disk without bursts", 3000, 16, 32, 0, 0.5},
	} {
		synctest.Test(t, func(t *testing.T) {
			median, share := newSharedDisk(c.perSecond, c.burst).run(3*time.Second, c.readers, c.atOnce, true)
			if median > 3*volumeLatency || share < c.share {
				t.Errorf("%s: a sync takes %v, and the readers get %.2f of the requests", c.name, median, share)
			}
		})
	}
}

func TestColdReads_OnlyLookupsYieldBeforeSyncsHaveDoubled(t *testing.T) {
	for atOnce, wantsLimit := range map[int]bool{1: true, 32: false} {
		synctest.Test(t, func(t *testing.T) {
			d := newSharedDisk(1_000_000, 20*time.Millisecond)
			d.ofWrites.Store(int64(volumeLatency * 3 / 4))
			d.run(300*time.Millisecond, 16, atOnce, true)
			if rate := d.syncs.reads.rate; (rate > 0) != wantsLimit {
				t.Errorf("readers that make %d reads at once have the limit %.0f", atOnce, rate)
			}
		})
	}
}

func TestColdReads_HaveNoLimitWithoutAppends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newSharedDisk(3000, 0)
		d.run(time.Second, 16, 32, true)
		if _, share := d.run(5*time.Second, 16, 32, false); share < 0.95 {
			t.Errorf("the readers get %.2f of the requests", share)
		}
	})
}

func TestColdReads_DoNotPayForOtherCausesOfSlowSyncs(t *testing.T) {
	for _, readers := range []int{1, 16} {
		synctest.Test(t, func(t *testing.T) {
			d := newSharedDisk(3000, 20*time.Millisecond)
			d.ofWrites.Store(int64(20 * time.Millisecond))
			_, share := d.run(10*time.Second, readers, 32, true)
			if share < 0.7 {
				t.Errorf("%d readers get %.2f of the requests", readers, share)
			}
		})
	}
}

func TestWait_HoldsBackNoReaderThatOthersWaitFor(t *testing.T) {
	for _, c := range []struct {
		name       string
		conn       Conn
		held       int
		frame      int64
		isHeldBack bool
	}{
		{"a session", silentConn{}, 0, 0, true},
		{"a coordinator", nil, 0, 0, false},
		{"a session that keeps its turn", silentConn{}, 2 * pausedMax, 0, false},
		{"a session with a large frame", silentConn{}, 0, 1 << 20, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newOneTurnEach(t).Runner
			began := time.Now()
			r.syncs.reads.rate = coldRateMin
			r.syncs.reads.syncedAt = began
			turn := pageTurn{w: &worker{runner: r, conn: c.conn, frame: frameTurn{held: c.frame}}}
			for range 2 {
				turn.Wait(c.held, 32, func() {})
			}
			if waited := time.Since(began); (waited > 0) != c.isHeldBack {
				t.Errorf("%s has waited for %v", c.name, waited)
			}
		})
	}
}
