package loop

import (
	"runtime"
	"sync/atomic"
	"time"
)

// A loop has one core. When that limits its clients and other cores are free, the loop hands the clients over to
// goroutines, until their load has fallen. Clients are the sockets that have a [Taker].

const (
	// loadPeriod is the shortest time over which the load is measured.
	loadPeriod = 100 * time.Millisecond
	// busyShare is how much of its time a saturated loop does not wait for sockets. A sync on the loop counts as busy,
	// since the other clients wait for it.
	busyShare = 0.85
	// freeCoresMin is how many cores have to be free. On goroutines a request takes about twice the processor time, so
	// a single further core gains nothing.
	freeCoresMin = 1.5
	// calmPeriods is for how many periods in a row the load has to be low before the clients return.
	calmPeriods = 10
)

// cores is how many the process can use, before a server raises GOMAXPROCS.
var cores = min(runtime.GOMAXPROCS(0), runtime.NumCPU())

// HandOver lets goroutines serve the sockets that have a [Taker], or takes those sockets back. Each moves with its next
// input. The loop calls HandOver itself when its load changes.
func (l *Loop) HandOver(toGoroutines bool) { l.handedOver.Store(toGoroutines) }

// HandedOver reports whether the work for sockets that have a [Taker] should stay off the loop.
func (l *Loop) HandedOver() bool { return l.handedOver.Load() }

// load is what a loop and its clients have done in a period.
type load struct {
	period, busy time.Duration
	writes       int64 // to clients, also while they are handed over
	switches     int64 // writes to another client than the write before
}

// rate counts switches, so that neither a single client nor the pieces of a long reply keep the clients off the loop.
func (l load) rate() float64 { return float64(l.switches) / l.period.Seconds() }

// saturates reports whether clients wait for each other. A single one would be no faster on a goroutine.
func (l load) saturates() bool {
	return l.busy.Seconds() >= busyShare*l.period.Seconds() && l.switches > max(l.writes/32, 1)
}

// loadMeter counts the load of the current period.
type loadMeter struct {
	busy, writes, switches atomic.Int64
	lastWritten            atomic.Int64 // a descriptor
}

func (m *loadMeter) noteWrite(fd int) {
	m.writes.Add(1)
	if m.lastWritten.Swap(int64(fd)) != int64(fd) {
		m.switches.Add(1)
	}
}

// take ends a period.
func (m *loadMeter) take(period time.Duration) load {
	return load{period, time.Duration(m.busy.Swap(0)), m.writes.Swap(0), m.switches.Swap(0)}
}

// coreTimes are seconds, summed over all cores. A large machine would overflow a [time.Duration].
type coreTimes struct {
	used float64 // by the process
	idle float64 // of the machine; 0 if the system does not tell
}

// saturation decides when a loop hands its clients over, and when it takes them back.
type saturation struct {
	cores     int
	readTimes func() coreTimes

	before  *coreTimes // at the end of the last period, if that was saturated
	ceiling float64    // the rate at which the clients were handed over; 0 while the loop has them
	calm    int        // periods in a row with less than half of that rate
}

func (s *saturation) isHandedOver() bool { return s.ceiling > 0 }

// note takes the load of the next period, and reports whether isHandedOver has changed.
func (s *saturation) note(l load) bool {
	was, before := s.isHandedOver(), s.before
	s.before = nil
	switch {
	case was && l.rate() >= s.ceiling/2:
		s.calm = 0
	case was:
		s.calm++
		if s.calm == calmPeriods {
			s.ceiling, s.calm = 0, 0
		}
	case l.saturates() && float64(s.cores-1) >= freeCoresMin:
		now := s.readTimes()
		s.before = &now
		if before != nil && s.freeCores(*before, now, l.period) >= freeCoresMin {
			s.ceiling = l.rate()
		}
	}
	return s.isHandedOver() != was
}

// freeCores returns how many more cores the process could have used. In a container, most idle ones may be denied it.
func (s *saturation) freeCores(before, now coreTimes, period time.Duration) float64 {
	free := float64(s.cores)*period.Seconds() - (now.used - before.used)
	if before.idle > 0 && now.idle > 0 {
		free = min(free, now.idle-before.idle)
	}
	return free / period.Seconds()
}
