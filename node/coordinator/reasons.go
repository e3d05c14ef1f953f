package coordinator

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/node/replica"
)

// The reasons of parked events are stored before the progress and the records that name them. See package deletion for
// how they are deleted.

const (
	// reasonAround is more than a reason takes in a transaction beside its text.
	reasonAround = 128 + event.StreamMax
	// reasonTries is how often an append of reasons may fail before their events are recorded without them.
	reasonTries = 10
	// reasonsMin is how many bytes of reasons a coordinator may keep unstored, however little memory it has.
	reasonsMin = 256 << 10
)

// fitReason returns what the table keeps of a reason: what fits a transaction, and nothing if too many wait.
func (t *table) fitReason(text string) string {
	t.unstored += len(text)
	if int64(t.unstored+t.explained) > max(t.o.Memory, reasonsMin) {
		return ""
	}
	return event.CutText(text, t.o.DataMax-2*reasonAround)
}

// takeFailure takes one receipt of an OpFail, and says whether its event has failed by that. The reasons of open events
// may stay for hours, so they leave half of the memory for reasons to those that are to be stored.
func (t *table) takeFailure(r event.Receipt, again actor.Instant, e *Request) bool {
	reason := t.fitReason(e.Reason)
	if !t.g.Fail(r, again, e.Park, reason) {
		return false
	}
	if int64(t.explained+len(reason)) <= max(t.o.Memory, reasonsMin)/2 {
		before := t.g.ReasonBytes()
		t.g.Explain(r.Ref, reason)
		t.explained += t.g.ReasonBytes() - before
	}
	return true
}

// storeReasons appends the first reasons that wait, as far as their subjects are in one segment.
func (t *table) storeReasons(env *actor.Env) {
	t.writing = true
	t.askGateway(env, nil, func(env *actor.Env, s *replica.Survey) {
		t.writing, t.upgraded = false, s.Upgraded
		if t.closed {
			return
		}
		if !s.Upgraded {
			env.Hooks.Observe(&event.ReasonsDropped{Group: t.def.Name})
		}
		var numbers []uint64
		var events []event.NewEvent
		var stream event.StreamKey
		room := t.o.DataMax - reasonAround
		for _, r := range slices.Clone(t.g.Reasons()) {
			isDropped := !s.Upgraded || t.refused >= reasonTries
			if !isDropped {
				isDropped, _ = r.Subject.IsDeletedIn(s.Deletions.Fate) // the leader refuses a reason whose fate is unknown
			}
			if isDropped {
				t.g.Settled(r.Number, 0)
			} else if of := deletion.ReasonStream(r.Subject.At.Segment()); len(events) == 0 || of == stream {
				room -= reasonAround + len(r.Text)
				if room < 0 {
					break
				}
				stream, numbers = of, append(numbers, r.Number)
				events = append(events, event.NewEvent{Name: "reason", Metadata: r.Subject.Append(nil), Payload: []byte(r.Text)})
			}
		}
		if len(events) == 0 {
			t.refused = 0
			return
		}
		t.writing = true
		t.appendEvents(env, t.o.Bucket, stream.ID, event.NewTransactionID(env.Rand), events,
			func(env *actor.Env, a *event.Append) {
				t.writing = false
				if a.Err != nil {
					t.refused, t.reasonsAt = t.refused+1, env.Now+retryAfter
					return
				}
				env.Hooks.Sometimes("coordinator: reason stored")
				t.refused = 0
				for i, n := range numbers {
					t.g.Settled(n, uint64(a.First)+uint64(i)+1)
				}
			})
	})
}
