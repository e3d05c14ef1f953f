package coordinator

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/core/index"
	"sierradb/core/status"
	"sierradb/node/internal/await"
	"sierradb/node/internal/timing"
	"sierradb/node/replica"
	"sierradb/vfs"
)

// scanning is the part of a table that moves the due head of a group with AFTER DUE: see core/group/due.go. A scan asks
// the index for the next keys that are due. The head in the log stands still meanwhile, so the answer has every event
// that this head has passed.
type scanning struct {
	isScanning bool
	// nextDue is a time before which no event is due that the head in the log has passed, and the due head has not.
	nextDue   int64
	scannedAt actor.Instant // when the last scan began that has found all due events
	scanFrom  actor.Instant // the end of the pause after that scan
	wakeAt    actor.Instant // of the last timer for a scan

	// An event without a due time counts as due when it is fetched, so it follows the events that were due by then.
	fetchedAt  int64
	awaitsScan bool // the next event of the log is such an event, and those others have not all been offered

	// awaitsClockUntil is when the table reads the next event of the log again, which is not due although the due head has
	// passed it. That happens only if the time is in doubt, or has gone back. 0: there is no such event.
	awaitsClockUntil actor.Instant
}

const (
	neverDue = math.MaxInt64
	// scanEvery is the pause after a scan that has found all due events, because each scan needs a read index.
	scanEvery = 5 * actor.Millisecond
	// wakeMillisMax is the longest wait for a scan that gets a timer. A coordinator takes a tick sooner than that.
	wakeMillisMax = int64(2 * restMax / actor.Millisecond)
)

// trustedTime returns a time that has certainly been reached, or 0 while the time is in doubt.
func (c *Coordinator) trustedTime(env *actor.Env) int64 {
	if c.time.Doubt != status.ClockTrusted || c.time.Latest == 0 {
		return 0
	}
	return c.time.Later(env.Now).Earliest
}

// firstDueHead returns the due head of a group without a progress. The catalog has its start by the clock of one node.
// If that clock was ahead, the group would skip events that are not due yet.
func (t *table) firstDueHead(env *actor.Env) (event.DueKey, error) {
	now := t.trustedTime(env)
	if now == 0 && t.def.DueStart > 0 {
		return event.DueKey{}, fmt.Errorf("bucket %d: %w: the group can't begin, because %s", t.opts.Bucket,
			event.ErrUnavailable, t.time.Doubt.Explain())
	}
	return event.DueKey{Time: min(t.def.DueStart, now)}, nil
}

// mayOfferLog reports whether the head in the log may move.
func (t *table) mayOfferLog(env *actor.Env) bool {
	t.awaitsScan = t.awaitsScan && t.lacksEarlierEvents(env)
	if env.Now >= t.awaitsClockUntil {
		t.awaitsClockUntil = 0
	}
	return !t.isScanning && !t.awaitsScan && t.awaitsClockUntil == 0
}

// lacksEarlierEvents reports whether the due head has yet to offer events that were due at the last fetch.
func (t *table) lacksEarlierEvents(env *actor.Env) bool {
	until := min(t.fetchedAt, t.trustedTime(env))
	return until > 0 && t.nextDue <= until
}

// offerByDueTime takes the next event of the log. It returns false if the table has to wait for that event.
func (t *table) offerByDueTime(env *actor.Env, ev group.Event) bool {
	switch {
	case ev.Fate != event.Kept || t.group.Ignores(ev.Event):
	case !t.group.IsBeforeDueHead(ev.Event):
		t.nextDue = min(t.nextDue, ev.Due)
	case ev.Due == 0 && t.lacksEarlierEvents(env):
		t.awaitsScan = true
		return false
	case ev.Due > t.trustedTime(env):
		env.Hooks.Sometimes("coordinator: clock is behind the due head")
		t.awaitsClockUntil = env.Now + timing.TickEvery
		return false
	default:
		t.group.OfferDue(ev)
	}
	t.group.Advance(ev.Place)
	return true
}

// mayScan reports whether the table can take events from the due head, and returns the time up to which they are due.
func (t *table) mayScan(env *actor.Env) (now int64, ok bool) {
	if !t.def.AfterDue || t.subscriber == nil || t.readErr != nil {
		return 0, false
	}
	now = t.trustedTime(env)
	return now, now > 0 && t.wantsMore()
}

// needsScan reports whether a scan may bring the group events now.
func (t *table) needsScan(env *actor.Env) bool {
	now, ok := t.mayScan(env)
	return ok && t.nextDue <= now
}

// hasScannedFor reports whether the group has been offered the events that were due when a request arrived.
func (t *table) hasScannedFor(env *actor.Env, req *Request) bool {
	return t.scannedAt > req.arrivedAt || !t.needsScan(env)
}

// scanIfDue begins a scan, or sets a timer for the next one.
func (t *table) scanIfDue(env *actor.Env) {
	now, ok := t.mayScan(env)
	if !ok || t.isScanning || t.nextDue-now > wakeMillisMax {
		return
	}
	at := env.Now + actor.Instant(max(t.nextDue-now, 0))*actor.Millisecond
	if !t.awaitsScan {
		at = max(at, t.scanFrom)
	}
	switch {
	case at <= env.Now:
		t.start(env, t.scanDue)
	case t.wakeAt <= env.Now || at < t.wakeAt-actor.Millisecond:
		t.wakeAt = at
		t.activateAfter(env, at-env.Now)
	}
}

// scanDue moves the due head past the next events that are due.
func (t *table) scanDue(k *await.Task) {
	began, revision := k.Now, t.def.Revision
	l := replica.DueLookup(index.DueSearch{
		From: t.group.DueHead(), Until: t.trustedTime(k.Env), Filter: &t.def.Filter, Limit: min(t.room(), fetchMax),
	})
	t.isScanning = true
	lookUp(k, t.opts.Bucket, l)
	t.isScanning = false
	t.pauseOnError(k.Env, l.Err)
	if l.Err != nil || revision != t.def.Revision || !t.offerScanned(k.Env, l) {
		return
	}
	t.group.AdvanceDue(l.Due.Rest)
	t.nextDue = cmp.Or(l.Due.Next, neverDue)
	if t.nextDue > l.Due.Until {
		t.scannedAt = began
		t.scanFrom = k.Now + scanEvery
	}
}

// offerScanned offers the group the events that a scan has found, and reports whether it has come through all of them.
func (t *table) offerScanned(env *actor.Env, l *replica.Lookup) bool {
	t.cursor.Plan(l.Positions)
	defer t.cursor.Plan(nil)
	var stored event.Event
	for i, key := range l.Due.Keys {
		if !t.isBefore(key.Ref, t.next) { // the head in the log will offer it
			continue
		}
		if t.room() == 0 {
			return false
		}
		ev, err := t.readScanned(env, l, i, &stored)
		if err != nil {
			if !errors.Is(err, vfs.ErrClosed) { // a closed file was replaced, and the next scan finds the new file
				t.pauseOnError(env, err)
			}
			return false
		}
		env.Hooks.Sometimes("coordinator: due head offers an event")
		before := t.group.Len()
		t.group.AdvanceDue(key.Next())
		t.group.OfferDue(ev)
		t.eventsInMemory += t.group.Len() - before
	}
	return true
}

// readScanned reads the event with an index in the answer to a scan.
func (t *table) readScanned(env *actor.Env, l *replica.Lookup, i int, stored *event.Event) (group.Event, error) {
	isSought := func() bool { return stored.DueKey().Ref == l.Due.Keys[i].Ref }
	ev, err := readEvent(&t.cursor, l.Positions[i], stored, isSought)
	if err != nil && !errors.Is(err, vfs.ErrClosed) {
		replica.ReportUnreadable(env, t.opts.Bucket, err)
	}
	return ev, err
}

// isBefore reports whether an event comes before next, which has a sequence for each of the table's sources.
func (t *table) isBefore(ref event.Ref, next []uint64) bool {
	source, found := slices.BinarySearchFunc(t.sources, ref.Partition, func(s event.Source, p event.PartitionID) int {
		return cmp.Compare(s.Partition, p)
	})
	return found && uint64(ref.Sequence) < next[source]
}
