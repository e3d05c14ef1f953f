package sim

import (
	"fmt"
	"slices"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/node/replica"
)

// A node that may have lost acknowledged events waits for the one that has them. If that never comes back, only
// ECLUSTER ACCEPT-LOSS ends the wait.

// waitsInVain says whether a node shows such a wait, in a cluster that has lost a machine for good. Its own write was
// torn by a power cut, and not damaged, so the order loses nothing.
func (w *World) waitsInVain(m *machine) bool {
	lost := slices.ContainsFunc(w.machines, func(o *machine) bool { return o.diskLost || o.abandoned })
	for b := 0; lost && m.up() && !m.off && b < w.knobs.Buckets; b++ {
		if r := replicaAt(m.process, replica.ID(event.BucketID(b))); r != nil && r.Waits() {
			return true
		}
	}
	return false
}

// lossAccepted does what a server does when the order has reached a bucket.
func (w *World) lossAccepted(m *machine, f *event.LossAccepted) {
	m.logf("bucket %d waits no more: %s", f.Bucket, f.Reason)
	w.counters.Add("waits ended by an operator", 1)
	if f.Mending {
		m.node.AcceptLoss(f.Bucket)
	}
}

// acceptLoss loses the leader, which alone has the entries of a bucket behind known. The node that has lost them must
// say whom it waits for, and go on when it is told to. It returns false when the run is over.
func (w *World) acceptLoss(m, leader *machine, bucket int, known uint64) bool {
	logged := w.counters["waits logged"]
	leader.loseDisk()
	w.net.Heal()
	w.runUntil(w.sched.Now()+serveMax, func() bool {
		return w.counters["waits logged"] > logged || w.leaderOf(bucket) != leader
	})
	c := w.addClient(m.index)
	says := func(want string, words ...string) bool {
		req := &Request{Workload: changeWork, Args: argv(words...)}
		if !w.insist(c, req) {
			return false
		}
		if w.checked("D8 waits"); !slices.ContainsFunc(req.Reply.Elems, func(line resp3.Value) bool {
			return strings.Contains(line.Text(), want)
		}) {
			w.violate(violated("D8 waits", "%s is answered %s, expected %q", req, &req.Reply, want))
		}
		return !w.over()
	}
	if w.leaderOf(bucket) == leader { // else the damage has hit nothing that counts
		if w.counters["waits logged"] == logged {
			w.violate(violated("D8 waits", "bucket %d has no leader, and node %d logs no wait", bucket, m.index))
		}
		reason := fmt.Sprintf("node %d may have lost acknowledged events, and waits for node %d", m.index, leader.index)
		if !says(reason, "ECLUSTER") {
			return false
		}
		w.excuse("loss accepted")
		w.recovered = true
		w.model.loseFrom(bucket, int(known))
		if !says("acknowledged events may be lost", "ECLUSTER", "ACCEPT-LOSS") {
			return false
		}
	}
	if !w.demandService(slices.DeleteFunc(w.healthy(), func(o *machine) bool { return o == leader })) {
		return false
	}
	leader.beginAnew()
	return w.awaitWell(c)
}
