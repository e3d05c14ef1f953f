package coordinator

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/node/internal/await"
	"sierradb/node/wire"
)

// This file tells an operator what a group has done with one event.

// A foundJob is an event, with the records under which a group has parked it.
type foundJob struct {
	group.Event
	numbers []uint64
	records []group.Parked // by index in numbers
}

// describeJob answers an OpJob. That an event is finished is said only once that is stored, or else a new leader could
// deliver the event again.
func (t *table) describeJob(k *await.Task, req *Request) error {
	if err := t.rereadCatalog(k); err != nil || t.closed {
		return err
	}
	ref := req.Receipts[0].Ref
	j, err := t.findJob(k, ref)
	if err != nil {
		return err
	}
	if t.moveStep != notMoving {
		t.stopAwaitingGateway(req)
		t.queue = append(t.queue, req)
		return nil
	}
	state := t.group.JobState(j.Event, j.numbers)
	var d event.Dealt
	switch state {
	case event.JobLeased, event.JobAwaitsDelay:
		d = t.group.Describe(ref, k.Now)
	case event.JobParked:
		i := slices.IndexFunc(j.numbers, t.group.IsParked)
		var page parkedPage
		t.addToPage(&page, j.numbers[i], &j.records[i])
		t.readReasons(k, &page)
		d = page.events[0]
	case event.JobAwaitsWorker, event.JobAwaitsStream:
		state, d.Due = t.explainWait(k.Env, &j.Event, state)
	}
	d.Receipt = event.Receipt{Ref: ref, Group: t.id, CRC: j.Place.CRC}
	d.Run = t.group.RunOf(j.Event)
	if j.Fate != event.Kept {
		d.Reason = ""
	}
	req.Answer = wire.GroupAnswer{Count: uint64(state), Dealt: []event.Dealt{d}, HasDetails: true}
	if j.Fate == event.Trimmed {
		req.Answer.Dealt = nil
	} else if state.IsFinished() {
		t.answerWhenStored(k, req)
	}
	return nil
}

// findJob reads an event and its records. The result is up to date when findJob returns.
func (t *table) findJob(k *await.Task, ref event.Ref) (*foundJob, error) {
	j := new(foundJob)
	searched := uint64(0)
	unsearched := func() group.Span {
		numbers := t.group.TellingRecords()
		numbers.From = max(numbers.From, searched)
		return numbers
	}
	for {
		err := t.recall(k, []event.Ref{ref}, func(_ int, ev group.Event) {
			j.Event = ev
			j.Event.Event = new(ev.Clone())
		})
		if numbers := unsearched(); err != nil || numbers.From >= numbers.To || t.group.IsOpen(ref) {
			return j, err
		}
		err = t.visitRecords(k, t.group, unsearched, func(number uint64, record *group.Parked) {
			searched = number + 1
			if record.Ref == ref {
				j.numbers = append(j.numbers, number)
				j.records = append(j.records, *record)
			}
		})
		if err != nil {
			return nil, err
		}
	}
}

// explainWait adds what the group does not know to the state of a waiting event. It also returns how long the event
// still has to wait for its time, or 0.
func (t *table) explainWait(env *actor.Env, ev *group.Event, state event.JobState) (event.JobState, actor.Instant) {
	now := t.time.Later(env.Now)
	millis, known := int64(0), true
	switch {
	case t.group.HasPassed(*ev):
	case t.def.AfterDue && ev.Due > 0:
		known = t.trustedTime(env) > 0
		millis = ev.Due - now.Earliest
	case t.def.After > 0:
		millis, known = t.untilDue(&now, commitOf(ev))
	}
	switch {
	case !known:
		return event.JobAwaitsDueTime, 0
	case millis > 0:
		const millisMax = 1 << 42 // 139 years, and an actor.Instant has room for it
		return event.JobAwaitsDueTime, actor.Instant(min(millis, millisMax)) * actor.Millisecond
	case state == event.JobAwaitsWorker && t.isPaused(env):
		return event.JobAwaitsResume, 0
	}
	return state, 0
}

// answerWhenStored answers a request once a stored progress has all that the group has done so far.
func (t *table) answerWhenStored(k *await.Task, req *Request) {
	if changed, _, _ := t.group.Unsaved(); changed || t.progress != nil {
		t.awaitProgress(k.Env, req)
		return
	}
	t.stopAwaitingGateway(req)
	t.start(k.Env, func(k *await.Task) { t.answerIfLeading(k, req) })
}
