package runner

import (
	"sync/atomic"
	"testing"
	"time"

	"sierradb/core/actor"
	"sierradb/node/internal/loop"
)

func TestPace_SlowDiskIsNeverQuick(t *testing.T) {
	var p pace
	for i := range 100 {
		took := 2 * time.Millisecond
		if i == 50 { // a sync that had nothing to write
			took = 50 * time.Microsecond
		}
		p.note(took)
		if p.quickest() < syncQuick {
			t.Fatalf("after %d syncs, the quickest ones seem to take %v", i+1, p.quickest())
		}
	}
}

func TestLogSyncs_FitLoop(t *testing.T) {
	const us = time.Microsecond
	for _, c := range []struct {
		name             string
		times            []time.Duration // of the syncs, in a cycle
		open             int32
		alone, inCluster bool
	}{
		{"a quick disk", []time.Duration{200 * us}, 1, true, true},
		{"two syncs on a quick disk", []time.Duration{200 * us}, 2, false, true},
		{"many syncs on a quick disk", []time.Duration{200 * us}, 3, false, false},
		{"one delayed sync", []time.Duration{200 * us, 200 * us, 200 * us, 200 * us, 3000 * us}, 1, true, true},
		{"a quick disk on a busy machine", []time.Duration{200 * us, 3000 * us, 2000 * us}, 1, false, true},
		{"a quick disk that stalls", []time.Duration{200 * us, 20_000 * us}, 1, false, false},
		{"a network disk", []time.Duration{900 * us, 1500 * us}, 1, false, false},
	} {
		var s logSyncs
		for i := range 1000 {
			s.pace.note(c.times[i%len(c.times)])
		}
		s.open.Store(c.open)
		if alone, inCluster := s.fitLoop(false), s.fitLoop(true); alone != c.alone || inCluster != c.inCluster {
			t.Errorf("%s: the loop of a single node syncs: %t; that of a cluster: %t", c.name, alone, inCluster)
		}
	}
}

func TestBarrier_JournalResumesAfterTheBucketsThatItAnswers(t *testing.T) {
	r := newRunner(t)
	loops, err := r.Loops(1)
	if err != nil {
		t.Skipf("this system has no event loops: %v", err)
	}
	const buckets = fewBuckets
	journal := actor.ID{Role: actor.Journal}
	var answered atomic.Int32
	answeredBefore := make(chan int32, 1)
	for bucket := range uint32(buckets) {
		r.Add(replicaID(bucket), stepper(func(_ *actor.Env, ev *actor.Event) {
			if ev.Kind == actor.BarrierDone {
				answered.Add(1)
			}
		}))
	}
	r.Add(journal, stepper(func(env *actor.Env, ev *actor.Event) {
		switch ev.Kind {
		case actor.BarrierDone:
			for bucket := range uint32(buckets) {
				env.Tell(replicaID(bucket), actor.Event{Kind: actor.BarrierDone})
			}
			env.Tell(journal, actor.Event{Kind: actor.Tick})
		case actor.Tick:
			answeredBefore <- answered.Load()
		}
	}))
	const rounds = 20
	inOrder := 0
	for round := 0; round < rounds; {
		r.Quiesce()
		answered.Store(0)
		wasCold := loops[0].Cold()
		r.syncs.pace.note(time.Second) // such a sync leaves the loop
		r.syncs.open.Add(1)
		r.running.Add(1)
		loops[0].Post(&barrier{of: r.find(journal)}, loop.Last)
		isInOrder := <-answeredBefore == buckets
		if wasCold || loops[0].Cold() { // the loop then runs no actors
			continue
		}
		round++
		if isInOrder {
			inOrder++
		}
	}
	if inOrder < rounds/2 { // on a busy machine, a task may lose the loop
		t.Errorf("the journal resumes after the buckets in %d of %d rounds", inOrder, rounds)
	}
}
