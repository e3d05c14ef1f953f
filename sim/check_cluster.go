package sim

import (
	"fmt"
	"slices"
	"strings"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
)

// checkCluster checks what ECLUSTER STATE says at any time: it is about all nodes and buckets,
// names only leaders that there were, and none of a time before the last that its node knew.
func (w *World) checkCluster(req *Request) *Violation {
	r, asked := &req.Reply, req.Conn.machine.index
	if v := wantMap(req, r, 7); v != nil {
		return v
	}
	w.checked("S26 cluster")
	nodes, buckets := fieldList(r, "nodes"), fieldList(r, "buckets")
	self := slices.IndexFunc(nodes, func(n resp3.Value) bool { return field64(&n, "node") == uint64(asked) })
	if len(nodes) != len(w.machines) && !w.isSpread() || len(buckets) != len(w.model.buckets) ||
		field64(r, "node") != uint64(asked) || self < 0 || fieldText(&nodes[self], "state") != "up" {
		return violated("S26 cluster", "%s at node %d of %d, with %d buckets, is answered %s",
			req, asked, len(w.machines), len(w.model.buckets), r)
	}
	if ordered, _ := r.Get("ordered"); w.model.ordered && !ordered.IsNull() && ordered.Int != 1 {
		return violated("S26 cluster", "%s says that a store which was founded in format 5 is not ordered: %s", req, r)
	}
	for b := range buckets {
		term := field64(&buckets[b], "term")
		if known := w.termKnown(req, b); term < known {
			return violated("S26 cluster",
				"%s shows the leader of bucket %d in term %d, but the node knew the one of term %d: %s", req, b, term, known, r)
		}
		named, _ := buckets[b].Get("leader")
		led := func(l leader) bool { return uint64(l.node) == uint64(named.Int) && l.term == term }
		if _, ok := isInt(&named); ok && !slices.ContainsFunc(w.model.buckets[b].leaders, led) {
			return violated("S26 cluster", "%s says that node %d leads bucket %d in term %d, which it never did: %s",
				req, named.Int, b, term, r)
		}
	}
	return nil
}

// termKnown returns a term whose leader the node of a request had followed before, 0 if it knows
// none for sure.
func (w *World) termKnown(req *Request, bucket int) (term uint64) {
	m := req.Conn.machine
	if len(w.machines) == 1 || m.isDamaged[bucket] || m.isMending(bucket) || m.log(bucket).wasAway {
		return 0
	}
	visible := m.log(bucket).visibleAt(req.Call)
	for _, l := range w.model.buckets[bucket].leaders {
		if l.first <= visible {
			term = max(term, l.term)
		}
	}
	return term
}

// heardWithin is how long a node may take to notice that another is there, or is not.
const heardWithin = 5 * actor.Second

// askCluster asks what a cluster without faults looks like, and then after the death of a node.
func (w *World) askCluster(c *Client) bool {
	asked := w.machines[c.at]
	dead := w.nextMember(asked, 1)
	ask := func(down *machine) bool {
		since, askedAgain := w.sched.Now(), false
		for settled := false; !settled; {
			w.pass(500 * actor.Millisecond)
			w.checked("S26 cluster")
			req := &Request{Workload: w.workloadOf("ECLUSTER"), Args: argv("ECLUSTER", "STATE"), NoExcuse: true}
			// Late messages of a leader that is gone keep the others waiting.
			settled = w.sched.Now() > since+heardWithin+w.net.Longest()
			if settled && (down == nil || !down.process.Alive()) { // somebody may have started it again
				req.WantReply = func(r *resp3.Value) bool {
					if !askedAgain && slices.ContainsFunc(fieldList(r, "buckets"), isHandedOver) {
						askedAgain, settled = true, false
					} else if wrong := w.wrongInCluster(r, down); wrong != "" {
						w.violate(violated("S26 cluster", "%s: node %d says %s", wrong, asked.index, r))
					}
					return true
				}
			}
			c.queue = []*Request{req}
			if !w.runClient(c, "D8 liveness", "ECLUSTER is not answered") {
				return false
			}
		}
		return true
	}
	if !ask(nil) {
		return false
	}
	dead.kill("to be missed")
	ok := ask(dead)
	dead.boot()
	w.awaitLeaders()
	return ok && w.violation == nil
}

// isHandedOver says whether a bucket is between two leaders because the nodes share their work, which they may do at
// any time.
func isHandedOver(bucket resp3.Value) bool {
	leader, _ := bucket.Get("leader")
	return leader.IsNull() && strings.HasPrefix(fieldText(&bucket, "reason"), "handed over")
}

// wrongInCluster says what is wrong in a description of a cluster in which all nodes are well but
// one, or all (nil).
func (w *World) wrongInCluster(r *resp3.Value, down *machine) string {
	if nodes := fieldList(r, "nodes"); len(nodes) != len(w.members) {
		return fmt.Sprintf("there are %d nodes, not %d", len(w.members), len(nodes))
	}
	for _, n := range fieldList(r, "nodes") {
		i, want := int(field64(&n, "node")), "up"
		if down != nil && i == down.index {
			want = "lost"
		}
		if got := fieldText(&n, "state"); got != want {
			return fmt.Sprintf("node %d is %s, not %s", i, want, got)
		}
		if reason, _ := n.Get("reason"); want == "up" && !reason.IsNull() {
			return fmt.Sprintf("node %d can be reached", i)
		}
	}
	for _, b := range fieldList(r, "buckets") {
		leader, _ := b.Get("leader")
		if n, ok := isInt(&leader); !ok || down != nil && n == uint64(down.index) {
			return "a bucket has no leader"
		}
		for _, n := range fieldList(&b, "replicas") {
			i := int(field64(&n, "node"))
			if got := fieldText(&n, "state"); down == nil && got != "ok" {
				return fmt.Sprintf("a bucket on node %d is %s", i, got)
			}
			if (down == nil || i != down.index) && field64(&b, "leader_ms") > 1000 &&
				(field64(&n, "entries_behind") > 0 || field64(&n, "behind_ms") > 0) {
				return fmt.Sprintf("node %d lacks nothing", i)
			}
		}
	}
	return ""
}

// checkClusterLines checks what ECLUSTER says for people.
func (w *World) checkClusterLines(req *Request) *Violation {
	if n := 1 + min(w.nodes(), w.votesMin()) + len(w.model.buckets); len(req.Reply.Elems) < n { // advice may follow
		return violated("replies", "%s is answered with %d lines, expected %d at least", req, len(req.Reply.Elems), n)
	}
	for i := range req.Reply.Elems {
		if line := &req.Reply.Elems[i]; line.Kind != resp3.KindSimple || !strings.Contains(line.Text(), ": ") {
			return violated("replies", "%s is answered with the line %s", req, line)
		}
	}
	return nil
}
