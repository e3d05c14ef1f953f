package coordinator

import (
	"errors"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/core/route"
	"sierradb/core/segment"
	"sierradb/node/replica"
)

// drawRefs returns references with runs of sequences below end.
func drawRefs(r *actor.Rand, n, partitions, end int) (refs []event.Ref) {
	next := make([]int, partitions)
	jumpsIn := r.Range(1, 20)
	for range n {
		p := r.Intn(partitions)
		if next[p] == end || r.Chance(1, jumpsIn) {
			next[p] = r.Intn(end)
		}
		refs = append(refs, event.Ref{Partition: event.PartitionID(p), Sequence: event.Sequence(next[p])})
		next[p]++
	}
	return refs
}

// TestRecall_AsksOnceForEachRun: each lookup goes to the bucket of its partition, and has one run of sequences.
func TestRecall_AsksOnceForEachRun(t *testing.T) {
	for seed := range uint64(30) {
		rand, env := actor.NewRand(seed), new(actor.Env)
		r := &Recall{Bucket: 5, Buckets: rand.Intn(2) * 3, Refs: drawRefs(rand, rand.Range(1, 2*event.DealMax), 4, 500)}
		var want []event.Selection
		last := make(map[event.PartitionID]int)
		for _, ref := range r.Refs[:min(len(r.Refs), event.DealMax)] {
			sequence := uint64(ref.Sequence)
			if i, ok := last[ref.Partition]; ok && want[i].To+1 == sequence {
				want[i].To++
				continue
			}
			if len(want) == lookupsMax {
				break
			}
			last[ref.Partition] = len(want)
			want = append(want, event.Selection{Partition: ref.Partition, From: sequence, To: sequence})
		}
		r.Ask(env, nil)
		if len(env.Out.Tells) != len(want) {
			t.Fatalf("seed %d: %d lookups, want %d", seed, len(env.Out.Tells), len(want))
		}
		for i, tell := range env.Out.Tells {
			l, w, bucket := tell.Ev.Body.(*replica.Lookup), want[i], r.Bucket
			if r.Buckets > 0 {
				bucket = route.BucketOf(w.Partition, r.Buckets)
			}
			if l.Partition != w.Partition || l.From != w.From || l.To != w.To || l.Limit != int(w.To-w.From+1) ||
				tell.To != replica.ID(bucket) || r.Answered() != (i == len(want)-1) {
				t.Fatalf("seed %d: lookup %d to %v is %+v, want %+v", seed, i, tell.To, l.Selection, w)
			}
		}
	}
}

// TestRecall_ReadsEachEventOnce: answers are cut short, and the reader pauses. It still gets the events in order, and
// then an error for the event that the log lacks.
func TestRecall_ReadsEachEventOnce(t *testing.T) {
	const events = 40
	r := newRig(t)
	for range events - 3 {
		r.appendTo("s")
	}
	for seed := range uint64(20) {
		rand := actor.NewRand(seed)
		want := drawRefs(rand, 60, 1, events)
		recall := &Recall{Refs: append(slices.Clone(want), event.Ref{Sequence: events + 1})}
		var got []event.Ref
		var cursor segment.Cursor
		var err error
		for round := 0; err == nil && round < 200; round++ {
			r.env.Out = actor.Effects{}
			asked := len(recall.Refs)
			recall.Ask(&r.env, nil)
			r.mail = nil
			r.carryOut(session, &r.env.Out)
			r.run(r.mail...)
			for i := range recall.lookups {
				l := &recall.lookups[i]
				l.Positions = l.Positions[:min(len(l.Positions), rand.Range(1, 8))]
			}
			err = recall.Read(&r.env, &cursor, func(ev group.Event) bool {
				takes := rand.Chance(9, 10)
				if takes {
					got = append(got, event.Ref{Partition: ev.Partition, Sequence: ev.Sequence})
				}
				return takes
			})
			keepsAnswer := slices.ContainsFunc(recall.lookups, func(l replica.Lookup) bool { return l.Positions != nil })
			if keepsAnswer || hasPositions(recall.positions) || hasPlan(cursor) || len(recall.lookupOf) != asked {
				t.Fatalf("seed %d: after a read of %d events, the recall keeps %+v", seed, asked, recall)
			}
		}
		if !slices.Equal(got, want) || len(recall.Refs) != 1 || !errors.Is(err, event.ErrUnavailable) {
			t.Fatalf("seed %d: read %v, want %v; the error is %v", seed, got, want, err)
		}
	}
}

func TestRefsOf(t *testing.T) {
	want := drawRefs(actor.NewRand(1), 3, 4, 500)
	list := []event.Dealt{{Receipt: event.Receipt{Ref: want[1]}}, {Receipt: event.Receipt{Ref: want[2]}}}
	if got := RefsOf(slices.Clone(want[:1]), list); !slices.Equal(got, want) {
		t.Errorf("the references are %v, want %v", got, want)
	}
}
