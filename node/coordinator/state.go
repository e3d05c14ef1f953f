package coordinator

import (
	"cmp"
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/internal/await"
	"sierradb/node/replica"
)

// This file tells operators how far a group is, and whether the group is full.

// fullMax is how long a group is full before the coordinator reports that.
const fullMax = 10 * actor.Second

// describe answers an OpState.
func (t *table) describe(k *await.Task, req *Request) {
	if t.next == nil {
		notRead := fmt.Errorf("bucket %d: %w: the group is not read yet: try again", t.opts.Bucket, event.ErrUnavailable)
		t.answer(k.Env, req, cmp.Or(t.readErr, notRead))
		return
	}
	awaited := t.awaited // the table may be between two fetches when the gateway answers
	t.askForPassed(k.Env)
	s := t.askGateway(k, slices.Concat(t.sources, t.group.Unmeasured()))
	t.activate()
	t.passIgnored()
	unread := uint64(0)
	for i, end := range s.Next {
		if stream := s.Sources[i].Stream; stream != nil {
			t.group.Measured(*stream, event.Version(end))
		} else {
			unread += end - min(end, t.next[i])
		}
	}
	t.pruneTrimmed(s)
	through := t.group.Through()
	state := t.group.State(k.Now, func(at event.Place, stored int64) int64 {
		if t.def.AfterDue { // stored may be a due time, which no record corrects
			return max(s.Time.Earliest-stored, 1)
		}
		return max(s.Time.Age(at, stored)-t.afterMillis(), 1)
	})
	state.Due = t.dueIn(s, awaited)
	if state.Due == 0 {
		state.Lag += unread
	}
	if t.isFull() {
		state.Full = 1
	}
	if t.isPaused(k.Env) {
		state.Paused = 1
	}
	var err error
	if t.def.AfterDue {
		through = event.Place{} // events from any earlier place may still be to come
		err = t.describeDue(k, &state, cmp.Or(s.Time.Earliest, k.Wall))
	}
	req.Answer.State = state
	req.Answer.Through = &through
	t.answer(k.Env, req, err)
}

// pruneTrimmed finishes the open events that the deletions in a survey have trimmed.
func (t *table) pruneTrimmed(s *replica.Survey) {
	if s.Deletions != nil && s.Deletions.Any() {
		t.group.Prune(s.Deletions.Fate)
	}
}

// erasedBelow is [group.Options.ErasedBelow].
func (c *Coordinator) erasedBelow(p event.PartitionID, stream event.StreamKey) (below event.Version) {
	if c.deletions != nil {
		below, _ = c.deletions.ErasedBelow(p, stream) // after an error, the events count as missed
	}
	return below
}

// isFull reports whether delayed events or held streams leave the group no room. If leased events take the room, the
// group only has a backlog.
func (t *table) isFull() bool {
	_, readyStreams := t.group.Ready()
	return readyStreams == 0 && (t.holdsTooMany() || t.group.IsMostlyDelayed() && t.room() == 0)
}

// reportIfFull reports the fact Full each time that the group has been full for fullMax.
func (t *table) reportIfFull(env *actor.Env) {
	switch {
	case !t.isFull():
		t.fullSince = 0
	case t.fullSince == 0:
		t.fullSince = env.Now
	case env.Now-t.fullSince >= fullMax:
		t.fullSince = env.Now
		env.Hooks.Observe(&Full{Bucket: t.opts.Bucket, Group: t.def.Name, OfHolds: t.holdsTooMany()})
	}
}
