package flow

import (
	"errors"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// How much work a gateway admits. A fixed amount would either starve a bucket whose disk is slow or whose nodes are far
// apart, or let a queue build up in a fast one. So the limit follows the latency of the answers.

const (
	// A gateway admits its floor of work however late the answers are. The buckets of a node share its processors, and
	// so divide floorOfNode.
	floorOfNode        = 2048
	floorMin, floorMax = 128, 512
	// startFloors is the limit, in floors, of a gateway that has no recent measurement.
	startFloors = 4
	// growthMax is how many times the work that was seen in flight the limit can be.
	growthMax = 8
	// measurementLasts is for how many times the latency of a late append a measurement counts.
	measurementLasts = 20
	// The limit grows only to the work that the bucket does in 1/timeoutShare of the append timeout.
	timeoutShare = 3

	// stalledAfter is how long a bucket may decide no append before it counts as unavailable, rather than as busy.
	stalledAfter = actor.Second
)

// limit is the account of the appends that were admitted and are not answered.
type limit struct {
	floor    int
	timeout  actor.Instant // of appends; 0: none
	work     int           // of the open appends
	beyond   int           // the part of that which light senders have in the headroom
	timedOut int           // the work of appends that have timed out, and that the leader may still have

	open []admission // from the oldest open append on
	head uint64      // the number of that append

	measured   int // the work that the bucket can take
	measuredAt actor.Instant

	// Refusals and retries need no sync, so their latency counts only until an append is stored.
	stored, unstored latency
	sync             actor.Instant // see Syncs; 0 for a relay
	term             uint64        // in which the latency was measured
	decidedAt        actor.Instant // when a decision has last shown that the bucket works
	storeTime        actor.Instant // how long the last append took that was stored
}

type admission struct {
	at       actor.Instant
	since    actor.Instant // when the oldest append was admitted that was open then
	work     int           // 0 once the append is answered
	inFlight int           // the open work when the append was admitted, with its own
	beyond   int           // its part of limit.beyond
}

func newLimit(buckets int) *limit {
	return &limit{floor: min(max(floorOfNode/max(buckets, 1), floorMin), floorMax)}
}

func (l *limit) lateAfter() actor.Instant {
	if l.stored.unloaded == 0 {
		return l.unstored.lateAfter(l.sync)
	}
	return l.stored.lateAfter(l.sync)
}

// most returns the work that may be open while no append is late.
func (l *limit) most(now actor.Instant) int {
	if l.measured == 0 || now-l.measuredAt > measurementLasts*l.lateAfter() {
		return startFloors * l.floor
	}
	return l.measured
}

// hasRoom says whether another append may be admitted. Once one is late, the queues drain down to the floor, or to
// the work that keeps a slow disk busy. That also corrects a latency without load that was estimated too high.
// One append always has room, because only its answer can show that the leader is done with those that timed out.
func (l *limit) hasRoom(now actor.Instant) bool {
	taken := l.work + l.timedOut
	if l.work == 0 || taken < l.floor {
		return true
	}
	most := int64(l.most(now))
	if late := l.lateAfter(); now-l.open[0].at > late {
		most = most * int64(waitedSyncs*l.sync) / int64(late+late/2)
	}
	return int64(taken) < most
}

// hasHeadroom says whether the append of a light sender may go beyond the limit, and need not wait for an answer first.
func (l *limit) hasHeadroom(now actor.Instant, work int) bool {
	return work <= floorMin && l.beyond < l.floor/4 && l.timedOut == 0 && !l.isStalled(now)
}

func (l *limit) isStalled(now actor.Instant) bool {
	return l.work > 0 && now-max(l.open[0].at, l.decidedAt) > stalledAfter
}

func (l *limit) admit(now actor.Instant, work int, isBeyond bool) Ticket {
	work = max(work, 1)
	l.work += work
	if cap(l.open) == 0 {
		l.open = make([]admission, 0, floorMin) // or each append of a lone client would allocate
	}
	a := admission{at: now, since: now, work: work, inFlight: l.work}
	if len(l.open) > 0 {
		a.since = l.open[0].at
	}
	if isBeyond {
		a.beyond = work
		l.beyond += work
	}
	l.open = append(l.open, a)
	return Ticket{l, l.head + uint64(len(l.open)-1)}
}

// Ticket stands for an append in the limit of its gateway. The zero Ticket stands for none.
type Ticket struct {
	limit  *limit
	number uint64
}

// Answer has to be called once, when the append has its result.
func (t Ticket) Answer(now actor.Instant, a *event.Append) {
	l := t.limit
	if l == nil {
		return
	}
	admitted, isOldest := l.open[t.number-l.head], t.number == l.head
	l.work -= admitted.work
	l.beyond -= admitted.beyond
	l.open[t.number-l.head].work = 0
	for len(l.open) > 0 && l.open[0].work == 0 {
		l.open = l.open[1:]
		l.head++
	}
	isStored := a.Err == nil && !a.Repeated
	switch {
	case isStored:
		l.timedOut = 0
		l.decidedAt = now
	case errors.Is(a.Err, event.ErrTimeout):
		l.timedOut += admitted.work
		return
	case errors.Is(a.Err, event.ErrUnavailable) || errors.Is(a.Err, event.ErrBusy):
		return
	case l.timedOut > 0: // a leader whose disk hangs still answers retries and refuses wrong versions
		l.timedOut = max(l.timedOut-admitted.work, 0)
	case isOldest:
		l.decidedAt = now
	}
	took := max(now-admitted.at, 1)
	if isStored {
		l.storeTime = took
		l.stored.note(now, took, l.sync, admitted.inFlight >= l.floor)
	} else {
		l.unstored.note(now, took, l.sync, admitted.inFlight >= l.floor)
	}
	if isOldest { // an answer that overtakes others does not show how long their work takes
		// The bucket may have done much of that work before this append came, and answer all of it at once. So the work
		// counts as done no faster than it was admitted, as far as that does not make the append late.
		l.measure(now, admitted.inFlight, max(took, min(admitted.at-admitted.since, l.lateAfter())))
	}
}

// measure takes the time in which some work was done. The limit is half as much again as the bucket does at that rate
// before an append is late. Little work says little about the rate, so only a late append lowers the limit.
func (l *limit) measure(now actor.Instant, work int, took actor.Instant) {
	late := l.lateAfter()
	allowed := late + late/2
	if took <= late && l.timeout > 0 {
		allowed = min(allowed, l.timeout/timeoutShare)
	}
	fits := int(min(int64(work)*int64(allowed)/int64(took), int64(work)*growthMax))
	if took > late || fits >= l.most(now) {
		l.measured = max(fits, l.floor)
		l.measuredAt = now
	}
}
