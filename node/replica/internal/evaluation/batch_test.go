package evaluation

import (
	"errors"
	"slices"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/core/status"
)

// Undo takes back one batch, and nothing of the batch before it, which is not applied yet.
func TestUndo_LeavesEarlierBatches(t *testing.T) {
	l := newLeader(t, segment.FormatNewest)
	kept := l.events(1)
	l.propose(kept)
	undone := l.events(2, func(t *event.Transaction) { t.Events[0].Name = "Undone" })
	l.e.Begin(1)
	l.e.Evaluate(l.env, undone)
	l.e.Undo()
	l.e.End(0)
	if v := l.propose(&event.Append{Transaction: kept.Transaction}); v.Outcome != Await || v.Index != 1 {
		t.Errorf("a retry of the earlier append gets %+v", v)
	}
	unless("Undone", 0)(&undone.Transaction)
	if v := l.propose(undone); v.Outcome != Await || v.Index != 2 || undone.First != 1 || undone.Assigned[0].Version != 1 {
		t.Errorf("the append that was taken back gets %+v, and is %+v", v, undone)
	}
}

// A leadership may end in the middle of a batch.
func TestReset_LeavesNothingToUndo(t *testing.T) {
	for _, givenID := range []bool{false, true} {
		l := newLeader(t, segment.FormatNewest)
		l.e.Begin(0)
		l.e.Evaluate(l.env, l.events(1, inStream(0, "a")))
		l.e.Evaluate(l.env, l.events(1, inStream(0, "a"), func(t *event.Transaction) { t.Events[0].GivenID = givenID }))
		l.e.Reset()
		l.e.Undo()
		if !l.e.IsReset() {
			t.Errorf("the evaluator keeps %+v", l.e.uncommitted)
		}
	}
	for n := range 8 {
		e, _ := newEvaluator(false)
		if n&1 > 0 {
			e.uncommitted.streams[streamRef{}] = uncommittedVersion{}
		}
		if n&2 > 0 {
			e.uncommitted.ids[idRef{}] = 1
		}
		e.uncommitted.sequences = make([]event.Sequence, n/4)
		if e.IsReset() != (n == 0) {
			t.Errorf("%+v counts as reset: %t", e.uncommitted, e.IsReset())
		}
	}
}

func TestEnd_ReleasesOnlyALargeBuffer(t *testing.T) {
	l := newLeader(t, segment.FormatNewest)
	l.e.Begin(0)
	l.e.Evaluate(l.env, l.events(1))
	data, _ := l.e.Entries()
	if spare := cap(data) - len(data); spare < frameRoom {
		t.Errorf("the buffer leaves the log %d bytes for its frames", spare)
	}
	for _, keep := range []int{cap(data), cap(data) - 1} {
		isReleased := l.e.End(int64(keep))
		if left, _ := l.e.Entries(); isReleased != (keep < cap(data)) || isReleased != (left == nil) {
			t.Errorf("with a limit of %d, %d of %d bytes are left; released: %t", keep, cap(left), cap(data), isReleased)
		}
	}
}

func hasOnlyZeros[T comparable](list []T) bool {
	return !slices.ContainsFunc(list[:cap(list)], func(v T) bool { return v != *new(T) })
}

// The names of streams and events refer to the input of clients, which the memory limit no longer counts afterwards.
func TestEvaluator_KeepsNoInputOfClients(t *testing.T) {
	l := newLeader(t, segment.FormatNewest)
	u := &l.e.uncommitted
	refused := l.events(3, func(t *event.Transaction) {
		t.Events[0].Stream, t.Events[1].Stream, t.Events[2].Expected = "a", "b", event.At(9)
	})
	l.e.Begin(0)
	v := l.e.Evaluate(l.env, refused)
	if !errors.Is(v.Err, event.ErrWrongVersion) || len(u.versionUndo) > 0 || !hasOnlyZeros(u.versionUndo) {
		t.Errorf("after %+v, the evaluator keeps %+v", v, u.versionUndo[:cap(u.versionUndo)])
	}
	l.propose(l.events(1), l.events(4))
	u.dropUpTo(1)
	if !hasOnlyZeros(u.versionUndo) || u.events.list[0] != (proposedEvent{}) {
		t.Errorf("after an entry is applied, the evaluator keeps %+v", u)
	}
}

func TestProposedEvents_KeepOnlyAShortList(t *testing.T) {
	for _, room := range []int{proposedKeep, proposedKeep + 1} {
		q := proposedEvents{list: make([]proposedEvent, 0, room)}
		q.add(claimOf("a", 2), 1)
		q.add(claimOf("b", 1), 2)
		q.dropUpTo(1)
		if len(q.all()) != 1 || len(q.list) != 1 {
			t.Errorf("after the first entry, the list is %+v", q.list)
		}
		for name, want := range map[string]int{"Made": 1, "Other": 0} {
			if got := q.candidates(&event.Filter{Names: []string{name}}); len(got) != want {
				t.Errorf("the name %s has %d candidates", name, len(got))
			}
		}
		q.dropUpTo(2)
		if isKept := cap(q.list) > 0; isKept != (room == proposedKeep) {
			t.Errorf("an empty list with room for %d events is kept: %t", room, isKept)
		}
	}
}

// A client may choose an id that the server has given to an earlier event.
func TestDropApplied_KeepsTheIDOfALaterEntry(t *testing.T) {
	l := newLeader(t, segment.FormatNewest)
	withID := func(isGiven bool) func(*event.Transaction) {
		return func(t *event.Transaction) { t.Events[0].ID, t.Events[0].GivenID = uuid.UUID{9}, isGiven }
	}
	l.propose(l.events(1, withID(false)), l.events(1, withID(true)))
	l.e.uncommitted.dropUpTo(1)
	if v := l.propose(l.events(1, withID(true))); v.Outcome != Await || v.Index != 2 {
		t.Errorf("the retry gets %+v", v)
	}
}

// A batch that is taken back or lost leaves no trace: not of its hold, nor of its events.
func TestBatch_IsDroppedWhole(t *testing.T) {
	for how, drop := range map[string]func(*Evaluator){"Undo": (*Evaluator).Undo, "Reset": (*Evaluator).Reset} {
		l := newLeader(t, segment.Format7) // in which the first append gets no commit time
		l.time.Doubt = status.ClocksDisagree
		hurry := deletion.Record{Kind: deletion.Hurry}
		l.e.Begin(0)
		var holds []uint64
		for _, a := range []*event.Append{l.events(1), l.events(1, inStream(leaderOwn, "s")), l.events(1)} {
			holds = append(holds, l.e.Evaluate(l.env, a).Hold)
		}
		if !slices.Equal(holds, []uint64{0, 2, 0}) {
			t.Errorf("the holds are %v, want one before the first commit time", holds)
		}
		drop(l.e)
		l.e.End(0)
		wrong := l.events(1, unless("Made", 0), func(t *event.Transaction) { t.Events[0].Expected = event.At(0) })
		if v := l.propose(wrong); !errors.Is(v.Err, event.ErrWrongVersion) || v.Index != 0 {
			t.Errorf("after %s, an append that expects the event gets %+v", how, v)
		}
		if v := l.propose(l.record(hurry)); v.Hold != 1 || len(l.e.uncommitted.streams) != 1 {
			t.Errorf("after %s, a record gets %+v, beside the streams %v", how, v, l.e.uncommitted.streams)
		}
	}
}

type fullDisk struct{ *leader }

func (fullDisk) Reserve(*actor.Env, int, int64, bool) error { return event.ErrDiskFull }

func TestBatch_GoesOnBehindAnAppendWithoutSpace(t *testing.T) {
	l := newLeader(t, segment.FormatNewest)
	l.e.Begin(0)
	l.e.replica = fullDisk{l}
	refused := l.e.Evaluate(l.env, l.events(2))
	l.e.replica = l
	a := l.events(1)
	v := l.e.Evaluate(l.env, a)
	if refused.Outcome != NoSpace || v.Index != 1 || a.First != 0 || a.Assigned[0].Version != 0 {
		t.Errorf("behind %+v, the append gets %+v and is %+v", refused, v, a)
	}
}

// A refusal depends on the last earlier entry of its stream, and not on the refused transaction (contract D4).
func TestBatch_RefusalNamesAnEarlierEntry(t *testing.T) {
	l := newLeader(t, segment.FormatNewest)
	l.propose(l.events(1), l.events(1, inStream(0, "other")))
	for count := 2; count <= 3; count++ {
		a := l.events(count, inStream(0, "other"), func(t *event.Transaction) { t.Events[count-1].Expected = event.At(9) })
		if v := l.propose(a); v.Outcome != Refuse || v.Index != 1 {
			t.Errorf("with %d events, the verdict is %+v", count, v)
		}
	}
}

// An append whose entry was lost is evaluated again, and its stream may have grown meanwhile.
func TestEvaluate_ReplacesAnEarlierResult(t *testing.T) {
	l := newLeader(t, segment.FormatNewest)
	l.commit(l.events(1))
	a := l.events(1)
	a.Assigned = []event.Assigned{{ID: a.Transaction.Events[0].ID}}
	if v := l.propose(a); len(a.Assigned) != 1 || a.Assigned[0].Version != 1 {
		t.Errorf("the append gets %+v with %+v", v, a.Assigned)
	}
}

// Neighbouring events of a stream share one lookup, but each has its own expectation.
func TestAssignVersions_ChecksEachEventOfARun(t *testing.T) {
	for _, wrong := range []event.Expected{{Kind: event.Empty}, event.At(2)} {
		for i := 1; i < 3; i++ {
			l := newLeader(t, segment.FormatNewest)
			v := l.propose(l.events(3, func(t *event.Transaction) { t.Events[i].Expected = wrong }))
			if !errors.Is(v.Err, event.ErrWrongVersion) {
				t.Errorf("event %d expects %s, and the verdict is %+v", i, wrong, v)
			}
		}
	}
}

// The index lacks the ids of an entry until that entry is applied, however many batches and entries come in between.
func TestRetry_FindsAnEntryBehindTheAppliedOnes(t *testing.T) {
	l := newLeader(t, segment.FormatNewest)
	first := l.events(2)
	l.propose(l.events(1), first)
	l.propose(l.events(1))
	if err := errors.Join(l.Append(l.proposed[:1]), l.Apply(l.proposed[0])); err != nil {
		t.Fatal(err)
	}
	l.proposed = l.proposed[1:]
	l.e.DropApplied()
	if v := l.propose(&event.Append{Transaction: first.Transaction}); v.Outcome != Await || v.Index != 2 {
		t.Errorf("the verdict on a retry of entry 2 is %+v", v)
	}
}
