package upkeep

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/internal/base/job"
	"sierradb/node/internal/timing"
	"sierradb/vfs"
)

func TestStall(t *testing.T) {
	f := func(name string, want bool, eachTick func(b *bucket)) {
		t.Helper()
		b := newBucket(Options{Activity: NewActivity(2)})
		began := 1000 * actor.Second
		for b.env.Now = began; b.env.Now < began+2*timing.StalledAfter; b.env.Now += timing.TickEvery {
			eachTick(b)
			b.ticks++
			b.planner.TickCompaction(b.env)
			if b.env.Now < began+timing.StalledAfter && b.planner.IsCompactionStalled(b.env.Now) {
				t.Fatalf("%s: it counts as stalled too early", name)
			}
		}
		if got := b.planner.IsCompactionStalled(b.env.Now); got != want {
			t.Errorf("%s: stalled is %t, want %t", name, got, want)
		}
	}
	work := &job.Job{}
	f("nothing is due", false, func(*bucket) {})
	f("the worker never answers, beside a busy one", true, func(b *bucket) {
		b.compaction = work
		b.planner.o.Activity.note(1, b.env.Now)
	})
	f("a long try follows one failure", false, func(b *bucket) {
		b.compaction = work
		b.planner.o.Activity.note(0, b.env.Now)
		if b.ticks == 1 {
			b.endWork(vfs.ErrIO)
		}
	})
	f("the permit never comes", true, func(b *bucket) { b.rewrite = work })
	f("other buckets use the permits", false, func(b *bucket) {
		b.rewrite = work
		b.planner.o.Activity.note(1, b.env.Now)
	})
	f("each try fails", true, func(b *bucket) {
		b.compaction = work
		if b.running != nil {
			b.planner.o.Activity.note(0, b.env.Now)
			b.endWork(vfs.ErrIO)
		}
	})
}
