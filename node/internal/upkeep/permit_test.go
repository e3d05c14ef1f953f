package upkeep

import (
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/job"
	"sierradb/vfs"
)

// permitRig is a node whose buckets always have a file to rewrite.
type permitRig struct {
	t       *testing.T
	buckets []*bucket
	steps   map[actor.ID]func(*actor.Env, *actor.Event)
}

// newPermitRig returns seven buckets, of which the first four have begun.
func newPermitRig(t *testing.T) *permitRig {
	r := &permitRig{t: t}
	r.steps = map[actor.ID]func(*actor.Env, *actor.Event){RewritePacerID: NewRewritePacer(actor.NoHooks{}).Step}
	for id := range event.BucketID(7) {
		b := newBucket(Options{Bucket: id})
		b.rewrite = new(countedWork).job(t, job.Compaction)
		b.awaitWork(1)
		r.buckets = append(r.buckets, b)
		r.steps[replicaID(id)] = b.planner.Step
		r.steps[WorkerID(id)] = (&Worker{Bucket: id}).Step
	}
	r.wantRewriting(0, 1, 2, 3)
	return r
}

// wantRewriting delivers all mail, and then checks which buckets rewrite a file.
func (r *permitRig) wantRewriting(want ...int) {
	r.t.Helper()
	var mail []actor.Tell
	for _, b := range r.buckets {
		mail = append(mail, b.env.Out.Tells...)
		b.env.Out.Reset()
	}
	for ; len(mail) > 0; mail = mail[1:] {
		env := &actor.Env{Self: mail[0].To, Hooks: actor.NoHooks{}}
		if step := r.steps[env.Self]; step != nil {
			step(env, &mail[0].Ev)
		}
		for _, told := range env.Out.Tells {
			told.Ev.From = env.Self
			mail = append(mail, told)
		}
	}
	var got []int
	for id, b := range r.buckets {
		if b.running != nil && b.running == b.rewrite {
			got = append(got, id)
		}
	}
	if !slices.Equal(got, want) {
		r.t.Fatalf("buckets %v rewrite a file, want %v", got, want)
	}
}

func (r *permitRig) discard(id event.BucketID) {
	r.buckets[id].running = nil
	delete(r.steps, replicaID(id))
	r.buckets[id].env.Tell(WorkerID(id), actor.Event{Kind: Discard, Body: func() error { return nil }})
}

func TestRewrites_FewAtATime(t *testing.T) {
	r := newPermitRig(t)
	r.buckets[0].endWork(nil)
	r.buckets[0].awaitWork(1)
	r.wantRewriting(1, 2, 3, 4)
	r.discard(5)
	r.discard(1)
	r.wantRewriting(2, 3, 4, 6)
	r.buckets[2].endWork(vfs.ErrIO)
	r.wantRewriting(0, 3, 4, 6)
}

func TestRewrites_WaitingBucketRepairsAndKeepsItsPlace(t *testing.T) {
	r := newPermitRig(t)
	b := r.buckets[4]
	b.unpacking = new(countedWork).job(t, job.Unpacking)
	b.awaitWork(1)
	if b.running != b.unpacking {
		t.Fatal("a repair waits for the rewrites of other buckets")
	}
	r.buckets[0].endWork(nil)
	r.wantRewriting(1, 2, 3)
	b.unpacking = nil
	b.endWork(nil)
	r.wantRewriting(1, 2, 3, 4)
}

func TestRewrites_UnusedPermitIsReturned(t *testing.T) {
	r := newPermitRig(t)
	r.buckets[4].isHalted = true
	r.buckets[5].rewrite = nil
	r.buckets[0].endWork(nil)
	r.wantRewriting(1, 2, 3, 6)
}

func TestRewrites_FailingWorkKeepsNoPermit(t *testing.T) {
	r := newPermitRig(t)
	r.buckets[4].compaction = new(countedWork).job(t, job.Compaction)
	r.buckets[0].endWork(nil)
	r.wantRewriting(1, 2, 3)
	r.buckets[4].endWork(vfs.ErrIO)
	r.wantRewriting(1, 2, 3, 5)
}
