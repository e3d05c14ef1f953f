package coordinator

import (
	"errors"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/progress"
	"sierradb/node/replica"
)

// TestSearch_FailureIsNoEmptyStream: the end of the batches can't be looked up for one group, while another group is
// about to be loaded. That group must not take the batches for read, and begin anew.
func TestSearch_FailureIsNoEmptyStream(t *testing.T) {
	r, groups := newBatchRig(t, 2)
	r.pass(2 * saveEvery)
	r.appendTo("s")
	r.startCoordinator(ID(0))
	release := r.hold(func(m actor.Tell) bool { return m.Ev.Kind == replica.LookupReply })
	r.group = groups[0]
	later := r.ask(dealing(1))
	r.intercept = func(m actor.Tell) bool {
		if l, ok := m.Ev.Body.(*replica.Lookup); ok && m.To == ID(0) && l.Kind == event.LastVersion {
			l.Err = event.ErrUnavailable
		}
		return false
	}
	r.group = groups[1]
	if err := r.ask(dealing(1)).Answer.Err; !errors.Is(err, event.ErrUnavailable) {
		t.Errorf("the group that began the search gets %v", err)
	}
	release()
	if dealt := later.Answer.Dealt; len(dealt) != 1 || dealt[0].Sequence != 3 {
		t.Errorf("the other group gets %+v, want the new event", later.Answer)
	}
}

// TestSearch_EndsAtAMalformedBatch: that batch may have a newer progress than the batches before it.
func TestSearch_EndsAtAMalformedBatch(t *testing.T) {
	r, _ := newBatchRig(t, 1)
	first, _ := r.keptBatches()
	r.startCoordinator(ID(0))
	r.storeOwn(progress.Stream, []byte{0xff})
	r.storeBatch(progress.Batch{From: uint64(first)})
	if a := r.ask(dealing(1)).Answer; !errors.Is(a.Err, progress.ErrMalformed) {
		t.Errorf("the answer is %+v", a)
	}
}

// TestSearch_ReadsInSteps: one step reads about batchMax bytes, so that a long search holds up no other work. Once the
// last batch has said which batches are needed, no earlier one is looked up.
func TestSearch_ReadsInSteps(t *testing.T) {
	const perStep = 32
	r, _ := newBatchRig(t, 1)
	r.startCoordinator(ID(0))
	_, next := r.keptBatches()
	needed := uint64(next - 1)
	for range 2 * perStep {
		r.storeBatch(progress.Batch{From: needed, Entries: []progress.Entry{{Progress: make([]byte, batchMax/perStep)}}})
	}
	reads := r.noteLookups(isBatchRead)
	r.deal()
	if got := *reads; len(got) != 3 || got[2].From != needed || got[2].To != needed {
		t.Errorf("the search reads %+v", got)
	}
}
