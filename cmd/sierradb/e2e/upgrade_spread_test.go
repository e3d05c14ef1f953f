package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// TestUpgrade_MoreNodesThanReplicas upgrades five nodes of the last release under appends. Each node lacks buckets,
// so the readers and workers at a node of either release get events from nodes of the other one.
func TestUpgrade_MoreNodesThanReplicas(t *testing.T) {
	last := buildRelease(t, lastRelease)
	var nodes [5]*server
	var peers [len(nodes)]string
	for i := range peers {
		peers[i] = freeAddr(t)
	}
	begin := func(i int, program []string, addr, dir string) {
		nodes[i] = launchIn(t, program, addr, dir, "--node-index", fmt.Sprint(i), "--node-count", "5",
			"--cluster-address", peers[i], "--join", strings.Join(peers[:], ","), "--set", "bucket.count=8")
	}
	awaitWell := func() {
		for _, n := range nodes {
			n.await(t)
		}
		wantTool(t, 0, "nodes up: 5 of 5", "status", nodes[0].addr, "--wait", "60s")
	}
	for i := range nodes {
		begin(i, last, freeAddr(t), t.TempDir())
	}
	awaitWell()
	dial(t, nodes[0].addr).must(t, "EGROUP", "CREATE", "mails", "PREFIX", "mail-")
	contacted := &cluster{nodes: [3]*server(nodes[:3])}
	l, f := startAppends(t, contacted), startFollower(t, contacted)
	underOld := f.await(t, 100)
	for i := range nodes {
		nodes[i].stop(t)
		begin(i, nil, nodes[i].addr, nodes[i].dir)
		awaitWell()
		f.await(t, l.total())
		wantJobs(t, fmt.Sprintf("mail-%d-", i), nodes[:])
		if i == 1 {
			wantChainInOrder(t, 20, nodes[:1], nodes[1:3])
		}
	}
	l.stop()
	l.wantEachOnce(t, "the follower", f.await(t, l.total()))
	l.wantResumed(t, nodes[4], underOld)
	l.check(t, nodes[4])
}

// wantJobs appends one event for a worker of the group "mails" at each node, and wants that worker to get it.
func wantJobs(t *testing.T, prefix string, nodes []*server) {
	t.Helper()
	for i, n := range nodes {
		db, stream := dial(t, n.addr), fmt.Sprint(prefix, i)
		db.must(t, "EAPPEND", stream, "Wanted")
		var got []string
		eventually(t, "a worker gets "+stream, func() bool {
			events, _ := db.must(t, "EGREAD", "mails", "worker", "BLOCK", "1000").Get("events")
			for _, e := range events.Elems {
				receipt, _ := e.Get("receipt")
				id, _ := e.Get("stream_id")
				db.must(t, "EGACK", "mails", receipt.Text())
				got = append(got, id.Text())
			}
			return slices.Contains(got, stream)
		})
		db.Close()
	}
}
