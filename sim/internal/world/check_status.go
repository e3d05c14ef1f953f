package world

import (
	"fmt"
	"slices"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/sim/internal/checker"
)

// StatusChecker compares what ECLUSTER STATE says with the world: the states of nodes and replicas, terms, replication
// lag, and the digests of the users files. Its callers name the property.
//
// A log grows without clients too: by seals, expiries, records of the time and the progress of groups. A majority
// commits such an entry, so a leader may report that a healthy replica lacks it.
type StatusChecker struct {
	*checker.Run
	w *World
}

// storedWithin is how long a healthy replica may take to confirm an entry, beside the delay of its links.
const storedWithin = actor.Second

// lag is a replica that a reply to ECLUSTER STATE shows behind its leader.
type lag struct {
	bucket, node, leader int
	entries              uint64
	behind               actor.Instant
	reportAge            actor.Instant // of the leader's report
}

func (l lag) String() string {
	return fmt.Sprintf("node %d is said to lack %d entries of bucket %d, for %d ms", l.node, l.entries, l.bucket,
		l.behind/actor.Millisecond)
}

// lagsIn returns the lags in a reply to ECLUSTER STATE, except those of a node that is down and those under a new
// leader.
func lagsIn(r *resp3.Value, down *Machine) (lags []lag) {
	millis := func(v *resp3.Value, field string) actor.Instant {
		return actor.Instant(Field64(v, field)) * actor.Millisecond
	}
	for _, b := range FieldList(r, "buckets") {
		l := lag{bucket: int(Field64(&b, "bucket")), leader: int(Field64(&b, "leader"))}
		for _, n := range FieldList(r, "nodes") {
			if int(Field64(&n, "node")) == l.leader {
				l.reportAge = millis(&n, "heard_ms")
			}
		}
		for _, n := range FieldList(&b, "replicas") {
			l.node = int(Field64(&n, "node"))
			l.entries = Field64(&n, "entries_behind")
			l.behind = millis(&n, "behind_ms")
			isDown := down != nil && l.node == down.Index
			if !isDown && millis(&b, "leader_ms") > storedWithin && (l.entries > 0 || l.behind > 0) {
				lags = append(lags, l)
			}
		}
	}
	return lags
}

// WrongLag says which lag in a reply to ECLUSTER STATE no healthy replica has, or "". All buckets must have a leader.
func (ck *StatusChecker) WrongLag(r *resp3.Value, down *Machine) string {
	for _, l := range lagsIn(r, down) {
		leader := ck.w.Machines[l.leader]
		seen := leader.Log(l.bucket).Seen
		last := uint64(len(seen))
		if log := leader.Served(l.bucket); log != nil {
			last = log.LastIndex() // a leader applies only what it has synced itself
		}
		if !(l.isOfNewEntries(seen, last, ck.Sched.Now(), ck.w.Net.Longest()) && ck.Excuse("lag of a new entry")) {
			return l.String()
		}
	}
	return ""
}

// isOfNewEntries says whether entries that were committed just before the leader's report explain the lag. seen has
// the times at which the leader has applied its entries, and last is the end of its log.
func (l lag) isOfNewEntries(seen []actor.Instant, last uint64, now, linkDelay actor.Instant) bool {
	window := l.reportAge + storedWithin + linkDelay
	older, _ := slices.BinarySearch(seen, now-window)
	return l.entries > 0 && uint64(older)+l.entries <= last && l.behind <= window
}

// TermKnown returns a term whose leader the node of a request had followed before, 0 if it knows
// none for sure.
func (ck *StatusChecker) TermKnown(req *Request, bucket int) (term uint64) {
	m := req.Conn.Machine
	if len(ck.w.Machines) == 1 || m.CorruptBuckets[bucket] || m.IsRepairing(bucket) || m.Log(bucket).WasAway {
		return 0
	}
	visible := m.Log(bucket).VisibleAt(req.Call)
	for _, l := range ck.Model.Buckets[bucket].Leaders {
		if l.First <= visible {
			term = max(term, l.Term)
		}
	}
	return term
}

// HeardWithin is how long a node may take to notice that another is there, or is not.
const HeardWithin = 5 * actor.Second

// WrongInCluster says what is wrong in a description of a cluster in which all nodes are well but
// one, or all (nil). [StatusChecker.WrongLag] judges the replication lag.
func (ck *StatusChecker) WrongInCluster(r *resp3.Value, down *Machine) string {
	if nodes := FieldList(r, "nodes"); len(nodes) != len(ck.w.Members) {
		return fmt.Sprintf("there are %d nodes, not %d", len(ck.w.Members), len(nodes))
	}
	if stalled := FieldList(r, "stalled"); len(stalled) > 0 {
		return stalled[0].Text()
	}
	for _, n := range FieldList(r, "nodes") {
		i, want := int(Field64(&n, "node")), "up"
		if down != nil && i == down.Index {
			want = "lost"
		}
		if got := FieldText(&n, "state"); got != want {
			return fmt.Sprintf("node %d is %s, not %s", i, want, got)
		}
		if reason, _ := n.Get("reason"); want == "up" && !reason.IsNull() {
			return fmt.Sprintf("node %d can be reached", i)
		}
	}
	for _, b := range FieldList(r, "buckets") {
		leader, _ := b.Get("leader")
		if n, ok := IsInt(&leader); !ok || down != nil && n == uint64(down.Index) {
			return "a bucket has no leader"
		}
		for _, n := range FieldList(&b, "replicas") {
			i := int(Field64(&n, "node"))
			if got := FieldText(&n, "state"); down == nil && got != "ok" {
				return fmt.Sprintf("a bucket on node %d is %s", i, got)
			}
		}
	}
	return ""
}

// WrongDigest returns a node of which ECLUSTER STATE has not the digest of its file, or -1: two nodes have the same
// one exactly if they have the same file.
func (ck *StatusChecker) WrongDigest(state resp3.Value) int {
	ck.Checked("D10 digests")
	nodes, _ := state.Get("nodes")
	digest := func(i int) string {
		users, _ := nodes.Elems[i].Get("users")
		return users.Text()
	}
	file := func(i int) string { return ck.w.Machines[Field64(&nodes.Elems[i], "node")].Users.File().String() }
	for i := range nodes.Elems {
		for j := range nodes.Elems {
			if digest(i) == "" || digest(i) == digest(j) != (file(i) == file(j)) {
				return i
			}
		}
	}
	return -1
}

// isOfEarlierLife says whether ECLUSTER STATE describes a node by a report of a process that has ended.
func (ck *StatusChecker) isOfEarlierLife(node resp3.Value) bool {
	m := ck.w.Machines[Field64(&node, "node")]
	return !m.Up() || actor.Instant(Field64(&node, "up_ms"))*actor.Millisecond > ck.Sched.Now()-m.startedAt
}
