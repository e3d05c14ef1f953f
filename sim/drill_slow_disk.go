package sim

import (
	"sierradb/core/actor"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
)

// When nothing else is wrong with a cluster, each sync of one node takes one to three seconds, while clients append
// through the other nodes. The slow node has to give up its leaderships, and must not get them back.

const (
	slowDiskLasts = 25 * actor.Second
	// slowLeaderMax is how long the slow node may still lead, or be given a leadership.
	slowLeaderMax = 15 * actor.Second
	// slowElectionMax is how long an election may take that needs the vote of the slow node.
	slowElectionMax = 90 * actor.Second
)

// slowDownDisk does that in half of the runs of clusters. The nodes have to be restarted afterwards, since the slow one
// would go on resting. It returns false when the run is over.
func (w *runner) slowDownDisk() bool {
	if w.Plan.Mode == "calm" || len(w.Members) < 3 || actor.Mix(w.Plan.Seed+0x510d)%2 != 0 {
		return true
	}
	if !w.restart() { // no node rests because of an earlier fault
		return false
	}
	w.Pass(5 * actor.Second) // the preferred leaders take over
	slow, began := w.LeaderOf(w.Rand.Intn(w.Knobs.Buckets)), w.Sched.Now()
	slow.Faults.SyncsWait = actor.Instant(w.Rand.Range(1300, 2800)) * actor.Millisecond
	slow.Logf("each sync takes %s", model.Seconds(slow.Faults.SyncsWait))
	w.Counters.Add("clusters with a slow disk", 1)
	w.SettledAt = 0
	probes := make([]*probe, w.Knobs.Buckets)
	for b := range probes {
		m := w.NextMember(slow, w.Rand.Range(1, len(w.Members)-1))
		probes[b] = &probe{c: w.AddClient(m.Index), m: m, bucket: b}
	}
	for ; w.Sched.Now() < began+slowDiskLasts && !w.Over(); w.Pass(actor.Second) {
		for b, p := range probes {
			if p.advance() {
				p.bucket = b
			}
		}
	}
	w.Violate(w.checkSlowLeader(slow, began))
	if len(w.Machines) == 3 && len(w.Members) == 3 && !w.IsSpread() && !w.Over() && w.Rand.Chance(1, 2) {
		w.Violate(w.electWithSlowDisk(slow, probes[0]))
	}
	slow.Faults.SyncsWait = 0
	w.RunUntil(w.Sched.Now()+world.ServeMax, w.ClientsDone)
	w.AwaitLeaders()
	return !w.Over()
}

// electWithSlowDisk kills the leader of bucket 0. The next one needs the vote of the slow node, which takes longer than
// an election timeout.
func (w *runner) electWithSlowDisk(slow *world.Machine, p *probe) *model.Violation {
	leader := w.LeaderOf(0)
	if leader == slow {
		return nil
	}
	w.Net.Isolate(slow.Index, w.Sched.Now()+actor.Second) // it misses an append, and so can't be elected itself
	p.advance()
	w.Pass(actor.Second / 2)
	leader.Kill("so that the next leader needs a slow disk")
	hasSuccessor := func() bool { return w.LeaderOf(0) != leader }
	w.RunUntil(w.Sched.Now()+slowElectionMax, hasSuccessor)
	w.Checked("D8 slow disk")
	if !hasSuccessor() {
		return model.Violated("D8 slow disk", "bucket 0 elects no leader within %s, while the syncs of node %d take %s",
			model.Seconds(slowElectionMax), slow.Index, model.Seconds(slow.Faults.SyncsWait))
	}
	slowSync := slow.Faults.SyncsWait
	slow.Faults.SyncsWait = 0
	w.Pass(slowSync) // the sync in flight ends
	leader.Boot()
	w.AwaitStart()
	return nil
}

// checkSlowLeader checks that a node which has been slow since a time has not led for long.
func (w *runner) checkSlowLeader(slow *world.Machine, since actor.Instant) *model.Violation {
	for b, log := range w.Model.Buckets {
		if len(w.Holders(b)) < 3 {
			continue
		}
		w.Checked("D8 slow disk")
		for i, l := range log.Leaders {
			until := w.Sched.Now()
			if i+1 < len(log.Leaders) {
				until = log.Leaders[i+1].Since
			}
			if l.Node == slow.Index && until > since+slowLeaderMax {
				return model.Violated("D8 slow disk", "node %d leads bucket %d %s after its syncs began to take %s",
					slow.Index, b, model.Seconds(until-since), model.Seconds(slow.Faults.SyncsWait))
			}
		}
	}
	return nil
}
