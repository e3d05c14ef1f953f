package coordinator

import (
	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/core/status"
	"sierradb/node/internal/await"
	"sierradb/node/replica"
)

// delaying is the part of a table that holds back the events of a group with AFTER (decision 0255). Commit times
// ascend, so the table stops reading at the first wanted event that is not due. The group's head passes only events
// that are due. So any event that the group reads again is due as well, even with another filter or another leader.
type delaying struct {
	awaited *group.Event // a Bare copy of the event at which the table has stopped; nil: the table has not stopped
	// ignored has a sample of the unwanted events that the table has read after the head, and always the last of these
	// events. The table does not stop at unwanted events, or EGROUP STATE would announce events that never come.
	ignored []commit

	// firstCommit is the bucket's first transaction with a commit time. The delay of all earlier events counts from that
	// transaction. firstCommit is zero until such an event has needed it.
	firstCommit        commit
	readsFirstCommit   bool
	firstTrustedSurvey uint64 // the coordinator's time counts only once Coordinator.surveys has reached this number
}

// A commit is the place and the stored time of a transaction. That time is 0 before the bucket's first commit time.
type commit struct {
	place  event.Place
	stored int64
}

func commitOf(ev *group.Event) commit { return commit{ev.Place, ev.Stored} }

const (
	// ignoredMax is the number of steps in which the head follows unwanted events during one delay. Events that the head
	// has not passed may expire, and would count as missed after a change of leader.
	ignoredMax = 32
	// subscribedMillisMax is the longest wait for which a table keeps its subscription. The events that the table has
	// fetched take room from the other subscribers.
	subscribedMillisMax = 1000
)

func (t *table) afterMillis() int64 { return int64(t.def.After / actor.Millisecond) }

// askForTime makes the table wait for the answer to a survey. An earlier answer may lack the hold record before an
// event that the table has just fetched, and the stored time of that event would then make the event due at once.
func (t *table) askForTime(env *actor.Env) {
	t.firstTrustedSurvey = t.surveys + 1
	t.survey(env)
}

// untilDue returns the milliseconds from now until an event is due, which are 0 or less if the event is due already.
// known is false while the time is in doubt, or the event has no commit time yet.
func (t *table) untilDue(now *replica.Time, c commit) (millis int64, known bool) {
	if c.stored == 0 {
		c = t.firstCommit
	}
	committed := now.Timeline.Time(deletion.MarkOf(c.place), c.stored)
	if c.stored == 0 || committed == deletion.Unknown || now.Doubt != status.ClockTrusted {
		return 0, false
	}
	return committed + 1 + t.afterMillis() - now.Earliest, true // the commit time is rounded down
}

func (t *table) hasBecomeDue(c commit) bool {
	if t.def.After == 0 {
		return true
	}
	millis, known := t.untilDue(&t.time, c)
	return known && millis <= 0
}

// catchUpWithTime passes the unwanted events that have become due, and reports whether the table may read on.
func (t *table) catchUpWithTime(env *actor.Env) bool {
	if t.surveys < t.firstTrustedSurvey {
		return false
	}
	t.passIgnored()
	if t.awaited != nil && t.hasBecomeDue(commitOf(t.awaited)) {
		t.awaited = nil
	}
	awaitedLacksTime := t.awaited != nil && t.awaited.Stored == 0
	ignoredLacksTime := len(t.ignored) > 0 && t.ignored[0].stored == 0
	if awaitedLacksTime || ignoredLacksTime {
		t.readFirstCommit(env)
	}
	return t.awaited == nil
}

// passIgnored moves the head behind the unwanted events that have become due.
func (t *table) passIgnored() {
	for len(t.ignored) > 0 && t.surveys >= t.firstTrustedSurvey && t.hasBecomeDue(t.ignored[0]) {
		t.group.Advance(t.ignored[0].place)
		t.ignored = t.ignored[1:]
	}
}

// offerIfDue takes the next event of the log. It returns false if the table has to wait for that event.
func (t *table) offerIfDue(env *actor.Env, ev group.Event) bool {
	switch c := commitOf(&ev); {
	case t.def.AfterDue:
		return t.offerByDueTime(env, ev)
	case t.hasBecomeDue(c):
		t.ignored = nil
		t.group.Offer(ev)
	case t.group.Ignores(ev.Event):
		t.ignore(c)
	default:
		env.Hooks.Sometimes("coordinator: event is not due")
		t.awaited = new(ev.Bare())
		return false
	}
	return true
}

// ignore notes an unwanted event that is not due. The event replaces the last sample if there are too many samples, or
// if the last sample is close to the sample before it.
func (t *table) ignore(c commit) {
	n := len(t.ignored)
	lastIsClose := n >= 2 && t.ignored[n-1].stored-t.ignored[n-2].stored <= t.afterMillis()/ignoredMax
	if n > ignoredMax || lastIsClose {
		n--
	}
	t.ignored = append(t.ignored[:n], c)
}

// unsubscribeUntilDue ends the subscription if the awaited event is not due soon.
func (t *table) unsubscribeUntilDue(env *actor.Env) {
	if millis, known := t.untilDue(&t.time, commitOf(t.awaited)); !known || millis > subscribedMillisMax {
		t.unsubscribe(env)
	}
}

// dueIn returns the milliseconds until an awaited event is due, for EGROUP STATE. The result is 0 if the table can't be
// sure that the event is still awaited; the unread events then count as lag.
func (t *table) dueIn(s *replica.Survey, ev *group.Event) int64 {
	if ev == nil || s.Deletions == nil {
		return 0
	}
	if fate, _ := s.Deletions.Fate(ev.Event, ev.Place); fate > ev.Fate { // after an error, the next STATE asks again
		t.awaited = nil // the event was deleted, so the group may no longer want it
		return 0
	}
	if millis, known := t.untilDue(&s.Time, commitOf(ev)); known {
		return max(millis, 1)
	}
	return 0
}

// readFirstCommit reads the first event of the bucket's own partition, with which commit times begin. That event exists
// once the group has stored a progress.
func (t *table) readFirstCommit(env *actor.Env) {
	if t.firstCommit.stored != 0 || t.readsFirstCommit || !t.hasStoredProgress {
		return
	}
	t.readsFirstCommit = true
	t.start(env, func(k *await.Task) {
		err := t.recall(k, []event.Ref{{Partition: t.ownPartition()}}, func(_ int, ev group.Event) {
			k.Hooks.Sometimes("coordinator: delay counts from the first commit time")
			t.firstCommit = commitOf(&ev)
			t.askForTime(k.Env)
		})
		t.readsFirstCommit = false
		t.pauseOnError(k.Env, err)
	})
}
