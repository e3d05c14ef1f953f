package upkeep

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/job"
)

// countedWork never ends.
type countedWork struct{ steps int }

func (w *countedWork) Step(int64) (bool, error) { w.steps++; return false, nil }

func (w *countedWork) job(t *testing.T, purpose job.Purpose) *job.Job {
	j := &job.Job{Purpose: purpose, Run: func(p *job.Pace) error { return p.Repeat(w.Step) }}
	t.Cleanup(j.Task().Stop)
	return j
}

// compactFor runs the workers of some buckets and their pacer for a second, and returns the steps of each.
func compactFor(t *testing.T, buckets int, step actor.Instant) []countedWork {
	pacer, env := &Pacer{Rate: 100 * compactionLane.stepBytes}, &actor.Env{Hooks: actor.NoHooks{}}
	workers, work, due := make([]Worker, buckets), make([]countedWork, buckets), make([]actor.Instant, buckets)
	run := func(i int, ev actor.Event) {
		workers[i].Step(env, &ev)
		env.Now += step
		for len(env.Out.Tells) > 0 {
			told := env.Out.Tells[0]
			env.Out.Tells = env.Out.Tells[1:]
			if told.To == CompactionPacerID {
				pacer.Step(env, &told.Ev)
			} else {
				due[i] = env.Now + actor.Instant(told.Ev.Token)
			}
		}
	}
	for i := range workers {
		workers[i].Bucket = event.BucketID(i)
		run(i, actor.Event{Kind: JobRequest, Body: work[i].job(t, job.Compaction)})
	}
	for i := 0; due[i] < actor.Second; i = (i + 1) % buckets {
		env.Now = max(env.Now, due[i])
		run(i, actor.Event{Kind: actor.Tick, Token: workers[i].lastToken})
	}
	return work
}

func TestPacer_OneRateForAllBuckets(t *testing.T) {
	for _, buckets := range []int{1, 4} {
		for _, step := range []actor.Instant{0, 8 * actor.Millisecond} {
			for i, w := range compactFor(t, buckets, step) {
				if want := 100 / buckets; w.steps < want-1 || w.steps > want+1 {
					t.Errorf("%d buckets, steps of %d ns: bucket %d takes %d steps, want %d", buckets, step, i, w.steps, want)
				}
			}
		}
	}
}

func TestPacer_RisesToWhatTheBucketsWant(t *testing.T) {
	pacer, env := &Pacer{Rate: 100}, &actor.Env{Hooks: actor.NoHooks{}}
	f := func(bucket event.BucketID, rate uint64, want actor.Instant) {
		t.Helper()
		pacer.Step(env, &actor.Event{Kind: rateWanted, From: replicaID(bucket), Token: rate})
		if got := pacer.timeFor(1000); got != want {
			t.Errorf("bucket %d wants %d bytes a second: 1000 bytes take %d ns, want %d", bucket, rate, got, want)
		}
	}
	f(0, 50, 10*actor.Second)
	f(1, 150, 5*actor.Second)
	f(1, 450, 2*actor.Second)
	f(1, 10, 10*actor.Second)
}

func TestPacer_DropsTheRateOfAReplicaThatHasMoved(t *testing.T) {
	pacer, env := &Pacer{Rate: 100}, &actor.Env{Hooks: actor.NoHooks{}}
	pacer.Step(env, &actor.Event{Kind: rateWanted, From: replicaID(3), Token: 1000})
	worker := Worker{Bucket: 3}
	worker.Step(env, &actor.Event{Kind: Discard, Body: func() error { return nil }})
	for _, told := range env.Out.Tells {
		if told.To == ScrubPacerID {
			told.Ev.From = WorkerID(3)
			pacer.Step(env, &told.Ev)
		}
	}
	if got := pacer.timeFor(100); got != actor.Second {
		t.Errorf("100 bytes take %d ns, want a second", got)
	}
}
