package leadership

import (
	"testing"

	"sierradb/core/actor"
)

// awaitingSave returns a demoted leader with groups, which has begun to wait for their progress.
func awaitingSave(t *testing.T) *replica {
	t.Helper()
	r := ledBy(1)
	r.NoteGroups()
	r.demoted = []uint64{1}
	if d := r.LookForSuccessor(actor.NoHooks{}); d.Action != SaveProgress || !r.AwaitsSave() {
		t.Fatalf("the decision is %+v, want a save first", d)
	}
	return r
}

func TestSave_EndsWithItsAnswer(t *testing.T) {
	r := awaitingSave(t)
	if d := r.EndSave(actor.NoHooks{}, r.SaveToken()-1); d.Action != Wait {
		t.Errorf("the answer to an earlier wait causes %+v", d)
	}
	if d := r.EndSave(actor.NoHooks{}, r.SaveToken()); d.Action != HandOver || r.AwaitsSave() || !r.WasPlanned() {
		t.Errorf("the answer causes %+v", d)
	}
}

func TestSave_IsBounded(t *testing.T) {
	r := awaitingSave(t)
	for tick := 1; tick <= SaveTicks; tick++ {
		r.ticks++
		r.hearAll()
		want := Wait
		if tick == SaveTicks {
			want = HandOver
		}
		if d := r.TickLeading(actor.NoHooks{}, false); d.Action != want {
			t.Fatalf("tick %d: %+v, want the action %d", tick, d, want)
		}
	}
}

func TestSave_SuccessorIsGone(t *testing.T) {
	r := awaitingSave(t)
	r.followers = nil
	if d := r.EndSave(actor.NoHooks{}, r.SaveToken()); d.Action != Wait || r.AwaitsSave() {
		t.Errorf("the answer causes %+v, and the leader waits: %t", d, r.AwaitsSave())
	}
}

func TestSave_DelaysNoUrgentHandOver(t *testing.T) {
	for _, health := range []Health{{IsShort: true}, {IsCorrupt: true}, {SyncHangs: true}, {HasDiverged: true}} {
		r := awaitingSave(t)
		r.health = health
		if d := r.LookForSuccessor(actor.NoHooks{}); d.Action != HandOver || r.AwaitsSave() || r.WasPlanned() {
			t.Errorf("%+v: %+v", health, d)
		}
	}
}
