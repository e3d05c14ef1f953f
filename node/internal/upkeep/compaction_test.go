package upkeep

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
)

// countedRewrite ends with its second step.
type countedRewrite struct{ countedWork }

func (*countedRewrite) RewritesFile() {}

func (w *countedRewrite) Step(int64) (bool, error) {
	w.steps++
	return w.steps == 2, nil
}

// rewriteRig has the workers of a node, and the pacer of their rewrites.
type rewriteRig struct {
	actors map[actor.ID]actor.Actor
	mail   []actor.Tell
}

func newRewriteRig(buckets event.BucketID) *rewriteRig {
	r := &rewriteRig{actors: map[actor.ID]actor.Actor{RewritePacerID: NewRewritePacer(actor.NoHooks{})}}
	for b := range buckets {
		r.actors[WorkerID(b)] = &Worker{Bucket: b}
	}
	return r
}

func (r *rewriteRig) post(b event.BucketID, ev actor.Event) {
	r.mail = append(r.mail, actor.Tell{To: WorkerID(b), Ev: ev})
}

func (r *rewriteRig) request(b event.BucketID, work deletion.Work) {
	r.post(b, actor.Event{Kind: workRequest, Body: work})
}

func (r *rewriteRig) giveTurn(b event.BucketID) {
	r.post(b, actor.Event{Kind: actor.Tick, Token: compactionToken})
}

func (r *rewriteRig) discard(b event.BucketID) {
	r.post(b, actor.Event{Kind: Discard, Body: func() error { return nil }})
}

// wantSteps delivers all mail, and then checks how many steps each rewrite has taken.
func (r *rewriteRig) wantSteps(t *testing.T, work []countedRewrite, want ...int) {
	t.Helper()
	for ; len(r.mail) > 0; r.mail = r.mail[1:] {
		env := &actor.Env{Self: r.mail[0].To, Hooks: actor.NoHooks{}}
		if a := r.actors[env.Self]; a != nil {
			a.Step(env, &r.mail[0].Ev)
		}
		for _, told := range env.Out.Tells {
			told.Ev.From = env.Self
			r.mail = append(r.mail, told)
		}
	}
	for i := range work {
		if work[i].steps != want[i] {
			t.Fatalf("the rewrites have taken %v steps, want %v", work, want)
		}
	}
}

func TestRewrites_FewAtATime(t *testing.T) {
	r := newRewriteRig(8)
	work := make([]countedRewrite, 7)
	for b := range event.BucketID(7) {
		r.request(b, &work[b])
	}
	var other countedWork
	r.request(7, &other)
	r.giveTurn(6) // earlier work of that bucket has asked for this turn
	r.wantSteps(t, work, 1, 1, 1, 1, 0, 0, 0)
	if other.steps != 1 {
		t.Errorf("work that is no rewrite has taken %d steps, want 1", other.steps)
	}

	r.giveTurn(0)
	r.wantSteps(t, work, 2, 1, 1, 1, 1, 0, 0)

	r.discard(5)
	r.discard(1)
	r.wantSteps(t, work, 2, 1, 1, 1, 1, 0, 1)
}

func TestRewrites_LateAnswerBeginsNoOtherRewrite(t *testing.T) {
	r := newRewriteRig(5)
	work := make([]countedRewrite, 6)
	for b := range event.BucketID(5) {
		r.request(b, &work[b])
	}
	r.discard(0)
	r.request(0, &work[5])
	r.wantSteps(t, work, 0, 1, 1, 1, 1, 0)
}
