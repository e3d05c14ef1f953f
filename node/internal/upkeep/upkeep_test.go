package upkeep

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/fact"
	"sierradb/internal/base/job"
	"sierradb/vfs"
)

// bucket is the log and the replica of a planner. It always has the work that a test has set, and runs one at a time.
type bucket struct {
	Log
	Replica
	planner *Planner
	env     *actor.Env

	ticks                                   int
	isRepairing, isHalted                   bool
	compaction, packing, unpacking, running *job.Job
	rewrite                                 *job.Job // which needs a permit, and comes after compaction
	mayRewrite                              func() bool
	scrubRounds                             int
}

func newBucket(o Options) *bucket {
	b := &bucket{env: &actor.Env{Rand: actor.NewRand(1), Hooks: actor.NoHooks{}}}
	b.planner = NewPlanner(b, b, o)
	return b
}

func (b *bucket) Ticks() int                       { return b.ticks }
func (b *bucket) IsHalted() bool                   { return b.isHalted }
func (b *bucket) IsRepairing() bool                { return b.isRepairing }
func (b *bucket) Unshipped() uint64                { return 0 }
func (b *bucket) SaveApplied(*actor.Env)           {}
func (b *bucket) UnpackingEnded(*actor.Env, error) {}
func (b *bucket) Overdue(int64, int64) bool        { return false }
func (b *bucket) AwaitArchive(uint64)              {}
func (b *bucket) WasSkipped() bool                 { return false }
func (b *bucket) StoredBytes() int64               { return 0 }
func (b *bucket) LimitRewrites(may func() bool)    { b.mayRewrite = may }
func (b *bucket) NextPacking() *job.Job            { return b.take(b.packing) }
func (b *bucket) NextUnpacking() *job.Job          { return b.take(b.unpacking) }

func (b *bucket) Compactor() job.Compactor    { return b }
func (b *bucket) IsAwaited(int64, int64) bool { return b.compaction != nil }

func (b *bucket) Next(int64, int64) *job.Job {
	if b.running == nil && b.compaction == nil && b.rewrite != nil && b.mayRewrite() {
		return b.take(b.rewrite)
	}
	return b.take(b.compaction)
}

func (b *bucket) take(w *job.Job) *job.Job {
	if b.running != nil {
		return nil
	}
	b.running = w
	return w
}

func (b *bucket) End(_ *job.Job, failed error) (*job.Job, error) {
	b.running = nil
	return nil, failed
}

func (b *bucket) Scrub(uint64) func() *job.Job {
	b.scrubRounds++
	return func() *job.Job { return nil }
}

// awaitWork lets ticks pass until some work runs, and returns how many that took.
func (b *bucket) awaitWork(most int) (ticks int) {
	for ; b.running == nil && ticks < most; ticks++ {
		b.ticks++
		b.planner.TickCompaction(b.env)
	}
	return ticks
}

func (b *bucket) endWork(failed error) {
	b.planner.Step(b.env, &actor.Event{Kind: JobReply, Body: b.running, Err: failed})
}

func TestPacking_ComesLastAndDelaysNoCompaction(t *testing.T) {
	b, compaction, packing := newBucket(Options{}), &job.Job{}, &job.Job{Purpose: job.Packing}
	want := func(work *job.Job, ticks int) {
		t.Helper()
		b.awaitWork(ticks)
		if b.running != work {
			t.Fatalf("after %d ticks the work is %+v, want %+v", ticks, b.running, work)
		}
	}
	b.compaction, b.packing = compaction, packing
	want(compaction, 1)
	b.compaction = nil
	b.endWork(nil)
	want(packing, 1)
	b.endWork(vfs.ErrIO)
	b.compaction = compaction
	want(compaction, 1)
	b.compaction = nil
	b.endWork(nil)
	want(nil, firstPauseTicks/2)
	b.isRepairing = true
	want(nil, 2*firstPauseTicks)
	b.isRepairing = false
	want(packing, compactionTicks)
}

func TestPlanner_PausesDoubleAfterFailures(t *testing.T) {
	f := func(purpose job.Purpose, want ...int) {
		t.Helper()
		b, work := newBucket(Options{}), &job.Job{Purpose: purpose}
		b.compaction = work
		if purpose == job.Unpacking {
			b.compaction, b.unpacking = nil, work
		}
		b.awaitWork(1)
		for i, pause := range want {
			failed := error(vfs.ErrIO)
			if pause == 1 {
				failed = nil
			}
			b.endWork(failed)
			if got := b.awaitWork(1000); got != pause {
				t.Fatalf("pause %d takes %d ticks, want %d", i, got, pause)
			}
		}
	}
	f(job.Compaction, 10, 20, 40, 80, 160, 320, 320, 1, 10)
	f(job.Unpacking, 10, 20, 40, 50, 50, 1, 10)
}

func TestScrub_RoundsKeepTheirDistance(t *testing.T) {
	b := newBucket(Options{ScrubEvery: 10 * actor.Second})
	hooks := new(lastFact)
	b.env.Hooks = hooks
	b.planner.Start(b.env)
	for range 35 {
		b.env.Now += actor.Second
		b.planner.TickScrub(b.env)
	}
	if age := b.planner.ScrubAge(b.env.Now); b.scrubRounds != 3 || age != 5*actor.Second {
		t.Errorf("after 35 seconds and %d rounds, the last one is %d ns old", b.scrubRounds, age)
	}
	if _, isReported := hooks.fact.(*fact.Scrubbed); !isReported {
		t.Errorf("the end of a round is reported as %+v", hooks.fact)
	}
}

// lastFact is hooks that keep the last fact.
type lastFact struct {
	actor.NoHooks
	fact any
}

func (h *lastFact) Observe(fact any) { h.fact = fact }

func TestPlanner_FailedRebuildNamesDeletionsOnlyIfTheyWait(t *testing.T) {
	for _, isAwaited := range []bool{false, true} {
		b, hooks := newBucket(Options{}), new(lastFact)
		b.env.Hooks = hooks
		b.compaction = &job.Job{Purpose: job.Reindexing}
		b.awaitWork(1)
		if !isAwaited {
			b.compaction = nil
		}
		b.endWork(vfs.ErrNoSpace)
		_, isOfRebuild := hooks.fact.(*RebuildFailed)
		_, isOfCompaction := hooks.fact.(*fact.CompactionFailed)
		if isOfCompaction != isAwaited || isOfRebuild == isAwaited {
			t.Errorf("deletions wait: %t, and the failure is reported as %T", isAwaited, hooks.fact)
		}
	}
}
