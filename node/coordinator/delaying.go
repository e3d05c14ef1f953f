package coordinator

import (
	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/node/group"
	"sierradb/node/replica"
)

// delaying is how a table holds back the events of a group with AFTER (decision 0255). Commit times ascend, so the
// table stops reading at the first event that is not due. The group's head passes only events that are due, so whatever
// the group reads again, also with another filter or under another leader, is due as well.
type delaying struct {
	awaited *group.Event // the next event, at which the table has stopped; it is Bare
	// ignored has some of the unwanted events that the table has read behind the head, and the last one. It does not stop
	// at them, or EGROUP STATE would announce events that never come.
	ignored []commit

	first       commit // the bucket's first transaction with a commit time; zero until an earlier event has needed it
	asksFirst   bool
	timeIsAfter uint64 // the coordinator's time counts once its surveys have reached this number
}

// A commit is where a transaction stands, and its stored time. That is 0 before the bucket's first commit time.
type commit struct {
	place  event.Place
	stored int64
}

func commitOf(ev *group.Event) commit { return commit{ev.Place, ev.Stored} }

const (
	// ignoredMax is in how many steps the head follows unwanted events during one delay. What it has not passed may
	// expire, and would count as missed after a change of leader.
	ignoredMax = 32
	// subscribedMax is the longest wait in milliseconds for which a table keeps its subscription. What it has fetched
	// takes room from the other subscribers.
	subscribedMax = 1000
)

func (t *table) afterMillis() int64 { return int64(t.def.After / actor.Millisecond) }

// askForTime makes the table wait for a time that the gateway tells from now on. An earlier answer may lack the hold
// record before an event that the table has just got, whose stored time would then make it due at once.
func (t *table) askForTime(env *actor.Env) {
	t.timeIsAfter = t.surveys + 1
	t.survey(env)
}

// untilDue returns the milliseconds from a time until an event is due; they are 0 or less if it is. known is false
// while the time is in doubt, or the event has no commit time yet.
func (t *table) untilDue(now *replica.Time, c commit) (millis int64, known bool) {
	if c.stored == 0 {
		c = t.first
	}
	committed := now.Timeline.Time(deletion.MarkOf(c.place), c.stored)
	if c.stored == 0 || committed == deletion.Unknown || now.Doubt != event.ClockTrusted {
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

// catchUpWithTime deals with the events that have become due, and says whether the table may read on.
func (t *table) catchUpWithTime(env *actor.Env) bool {
	if t.surveys < t.timeIsAfter {
		return false
	}
	for len(t.ignored) > 0 && t.hasBecomeDue(t.ignored[0]) {
		t.g.Advance(t.ignored[0].place)
		t.ignored = t.ignored[1:]
	}
	if t.awaited != nil && t.hasBecomeDue(commitOf(t.awaited)) {
		t.awaited = nil
	}
	if t.awaited != nil && t.awaited.Stored == 0 || len(t.ignored) > 0 && t.ignored[0].stored == 0 {
		t.findFirstCommit(env)
	}
	return t.awaited == nil
}

// offerIfDue takes the next event of the log. It returns false if the table has to wait for that event.
func (t *table) offerIfDue(env *actor.Env, ev group.Event) bool {
	switch c := commitOf(&ev); {
	case t.hasBecomeDue(c):
		t.ignored = nil
		t.g.Offer(ev)
	case t.g.Ignores(ev.Event):
		t.ignore(c)
	default:
		env.Hooks.Sometimes("coordinator: event is not due")
		t.awaited = new(ev.Bare())
		return false
	}
	return true
}

// ignore notes an unwanted event that is not due.
func (t *table) ignore(c commit) {
	n := len(t.ignored)
	if n >= 2 && (n > ignoredMax || t.ignored[n-1].stored-t.ignored[n-2].stored <= t.afterMillis()/ignoredMax) {
		n--
	}
	t.ignored = append(t.ignored[:n], c)
}

// unsubscribeUntilDue ends the subscription if the awaited event is not due soon.
func (t *table) unsubscribeUntilDue(env *actor.Env) {
	if millis, known := t.untilDue(&t.time, commitOf(t.awaited)); !known || millis > subscribedMax {
		t.unsubscribe(env)
	}
}

// dueIn returns what EGROUP STATE says of an event that the table has awaited: the milliseconds until it is due. They
// are 0 if the table can't vouch that the events from there on are no lag.
func (t *table) dueIn(s *replica.Survey, ev *group.Event) int64 {
	if ev == nil || s.Deletions == nil {
		return 0
	}
	if fate, _ := s.Deletions.Fate(ev.Event, ev.Place); fate > ev.Fate { // after an error, the next STATE asks again
		t.awaited = nil // the group may not want it any more
		return 0
	}
	if millis, known := t.untilDue(&s.Time, commitOf(ev)); known {
		return max(millis, 1)
	}
	return 0
}

// findFirstCommit reads the first event of the bucket's own partition, with which commit times begin. That event exists
// once the group has stored a progress.
func (t *table) findFirstCommit(env *actor.Env) {
	if t.first.stored != 0 || t.asksFirst || t.version+t.batch == 0 {
		return
	}
	t.asksFirst = true
	take := func(env *actor.Env, ev group.Event) {
		env.Hooks.Sometimes("coordinator: delay counts from the first commit time")
		t.first = commitOf(&ev)
		t.askForTime(env)
	}
	t.recall(env, []event.Ref{{Partition: event.PartitionID(t.o.Partitions)}}, take, func(env *actor.Env, err error) {
		t.asksFirst = false
		t.pause(env, err)
	})
}
