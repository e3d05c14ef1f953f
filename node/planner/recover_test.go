package planner

import (
	"errors"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/status"
	"sierradb/node/wire"
	"sierradb/sim/mutants"
)

// lose lets nodes be silent for a time, in which no bucket has had a leader.
func (r *rig) lose(silent actor.Instant, nodes ...int) {
	for _, node := range nodes {
		r.cluster.Nodes[node].Condition, r.cluster.Nodes[node].Silent = status.Unheard, silent
	}
	for b := range r.cluster.Leaders {
		r.cluster.Leaders[b] = status.Leadership{Leader: -1, For: silent}
		for _, n := range r.cluster.Nodes {
			n.Buckets[b].Leadership = r.cluster.Leaders[b]
		}
	}
}

// forced returns the nodes that are told to go on alone with a bucket, by bucket.
func forced(out actor.Effects) map[uint32]uint32 {
	nodes := make(map[uint32]uint32)
	for _, t := range out.Tells {
		if body, ok := t.Ev.Body.([]byte); ok && t.To.Role == actor.Replica && body[0] == wire.KindForce {
			nodes[t.To.N] = 0
		}
	}
	for _, s := range out.Sends {
		if s.To.Role == actor.Replica && s.Body[0] == wire.KindForce {
			nodes[s.To.N] = s.Node
		}
	}
	return nodes
}

func TestRecover_Refusals(t *testing.T) {
	f := func(want error, text string, named []int, befall func(*rig)) {
		t.Helper()
		r := newRig()
		befall(r)
		before, q := r.stored, r.changeRequest(placement.Change{Kind: placement.Abandon, Nodes: named})
		r.tick(freshAfter - 1)
		if q.Err != nil {
			t.Errorf("%q: refused by reports that may be older than the command: %v", text, q.Err)
		}
		for q.Err == nil && r.env.Now < 2*recoverMax {
			if out := r.tick(resendEvery); len(forced(out)) > 0 || r.stored != before {
				t.Fatalf("%q: nodes or entries are given up", text)
			}
		}
		if !errors.Is(q.Err, want) || !strings.Contains(q.Err.Error(), text) {
			t.Errorf("answered %v, want %v with %q", q.Err, want, text)
		}
	}
	f(event.ErrInvalid, "node 1 is up", []int{1, 2}, func(r *rig) { r.lose(stuckAfter, 2) })
	f(event.ErrInvalid, "node 1 is not up, and may have the best", []int{2}, func(r *rig) { r.lose(stuckAfter, 1, 2) })
	f(event.ErrUnavailable, "node 1 was heard a moment ago", []int{1, 2}, func(r *rig) { r.lose(stuckAfter-1, 1, 2) })
	f(event.ErrUnavailable, "node 1 is not up", []int{2}, func(r *rig) { r.lose(stuckAfter-1, 1, 2) })
	f(event.ErrInvalid, "no node that is up has a replica of bucket 1", []int{1, 2}, func(r *rig) {
		r.cluster.Nodes[0].Buckets[1] = status.BucketState{Served: true, Absent: true}
		r.lose(stuckAfter, 1, 2)
	})
	f(event.ErrInvalid, "send ECLUSTER ACCEPT-LOSS there", []int{1, 2}, func(r *rig) {
		r.cluster.Nodes[0].Buckets[1] = status.BucketState{Waiting: true}
		r.lose(stuckAfter, 1, 2)
	})
	f(event.ErrUnavailable, "node 1 can't repair corruption in bucket 0", []int{2}, func(r *rig) {
		r.cluster.Nodes[1].Buckets[0].Mending = true
		r.cluster.Nodes[2].Condition, r.cluster.Nodes[2].Silent = status.Unheard, stuckAfter
	})
}

func TestRecover_RefusalShowsBug(t *testing.T) {
	mutants.Plant(t, "recovered-without-best")
	r := newRig()
	r.lose(stuckAfter, 1, 2)
	q := r.changeRequest(placement.Change{Kind: placement.Abandon, Nodes: []int{2}})
	r.tick(freshAfter + resendEvery)
	if q.Err != nil {
		t.Errorf("the planted bug is not found: %v", q.Err)
	}
}

// The node that waits can repair its replica from the other one, once the silent node is removed.
func TestRecover_BesideACopyThatWaits(t *testing.T) {
	r := newRig()
	r.lose(stuckAfter, 2)
	r.cluster.Nodes[0].Buckets[1] = status.BucketState{Waiting: true}
	q := r.changeRequest(placement.Change{Kind: placement.Abandon, Nodes: []int{2}})
	r.tick(freshAfter + resendEvery)
	if r.stored.State(2) != placement.Removed {
		t.Errorf("node 2 is not removed: %v", q.Err)
	}
	r.cluster.Nodes[0].Placed, r.cluster.Nodes[1].Placed = r.stored.Number, r.stored.Number
	r.tick(resendEvery)
	r.tick(recoverMax)
	if q.Err == nil || !strings.Contains(q.Err.Error(), "send ECLUSTER ACCEPT-LOSS there") {
		t.Errorf("the copy still waits, and the answer is %v", q.Err)
	}
}

func TestRecover_CorruptionRefusesOnlyBeforeTheRemoval(t *testing.T) {
	r := newRig()
	r.cluster.Nodes[1].Buckets[0].Mending = true
	r.cluster.Nodes[2].Condition, r.cluster.Nodes[2].Silent = status.Unheard, stuckAfter
	p := &Planner{cluster: r.cluster}
	if before, after := p.checkRecovery([]int{2}, false), p.checkRecovery([]int{2}, true); before == nil || after != nil {
		t.Errorf("before node 2 is removed: %v; afterwards: %v", before, after)
	}
}

func TestRecover_GoesOnFromTheBestReplica(t *testing.T) {
	r := newRig()
	r.lose(stuckAfter, 2)
	own, other := r.cluster.Nodes[0].Buckets, r.cluster.Nodes[1].Buckets
	own[0].LastIndex, other[0].LastTerm = 99, 2 // the later term counts, not the length
	own[1].LastIndex = 11
	q := r.changeRequest(placement.Change{Kind: placement.Abandon, Nodes: []int{2}})
	if out := r.tick(resendEvery); r.stored.State(2) != placement.Removed || len(forced(out)) > 0 {
		t.Fatalf("want node 2 removed, and no bucket to go on before all nodes know that: %v, %v", r.stored, forced(out))
	}
	r.cluster.Nodes[0].Placed, r.cluster.Nodes[1].Placed = r.stored.Number, r.stored.Number
	if got := forced(r.tick(resendEvery)); len(got) != 2 || got[0] != 1 || got[1] != 0 || status.ChangeOf(q).Map != nil {
		t.Errorf("the buckets go on from the nodes %v, want 1 and 0; answered: %t", got, status.ChangeOf(q).Map != nil)
	}
}

func TestRecover_WaitsForACopyThatCannotBeUsed(t *testing.T) {
	r := newRig()
	r.lose(stuckAfter, 2)
	r.cluster.Nodes[1].Buckets[1].Err = event.ErrReadOnly
	r.cluster.Nodes[0].Placed, r.cluster.Nodes[1].Placed = 1<<40, 1<<40
	q := r.changeRequest(placement.Change{Kind: placement.Abandon, Nodes: []int{2}})
	if _, goesOn := forced(r.tick(resendEvery))[1]; goesOn {
		t.Error("bucket 1 goes on without a copy that may be the best")
	}
	r.tick(recoverMax)
	if q.Err == nil || !strings.Contains(q.Err.Error(), "bucket 1 on node 1 may be the best") {
		t.Errorf("answered %v", q.Err)
	}
}

func TestRecover_DivergedLogIsTheLastChoice(t *testing.T) {
	for diverged := range 2 {
		r := newRig()
		r.lose(stuckAfter, 2)
		s := &r.cluster.Nodes[diverged].Buckets[0]
		s.LastIndex, s.DiffersAt, s.Diverged = 99, 3, true
		if node, err := bestReplica(r.cluster, 0); node != 1-diverged || err != nil {
			t.Errorf("node %d has diverged, and the bucket goes on from node %d: %v", diverged, node, err)
		}
		r.lose(stuckAfter, 1-diverged)
		if node, err := bestReplica(r.cluster, 0); node != diverged || err != nil {
			t.Errorf("only node %d is left, and the bucket goes on from node %d: %v", diverged, node, err)
		}
	}
}

func TestDecide_NoLowerFactorWhileLogsDiffer(t *testing.T) {
	r := newRig()
	r.cluster.Nodes[1].Buckets[0].DiffersAt = 3
	lower := wire.ChangeRequest{Base: r.stored.Number, Change: placement.Change{Kind: placement.SetFactor, Factor: 1}}
	if proposed, verdict := r.decide(lower); proposed != nil || !strings.Contains(verdict.Refusal, "differs") {
		t.Errorf("the map %v is proposed, and the verdict is %+v", proposed, verdict)
	}
}
