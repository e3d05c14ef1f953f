package upgrade

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

// TestUpgrade_MoreNodesThanReplicas upgrades five nodes of the last release under appends. Each node lacks buckets,
// so the readers and workers at a node of either release get events from nodes of the other one.
func TestUpgrade_MoreNodesThanReplicas(t *testing.T) {
	last := buildRelease(t, lastRelease)
	var nodes [5]*e2e.Server
	var peers [len(nodes)]string
	for i := range peers {
		peers[i] = e2e.FreeAddr(t)
	}
	begin := func(i int, program []string, addr, dir string) {
		nodes[i] = e2e.LaunchIn(t, program, addr, dir, "--node-index", fmt.Sprint(i), "--node-count", "5",
			"--cluster-address", peers[i], "--join", strings.Join(peers[:], ","), "--set", "bucket.count=8")
	}
	awaitWell := func() {
		for _, n := range nodes {
			n.AwaitPing(t)
		}
		e2e.WantTool(t, 0, "nodes up: 5 of 5", "status", nodes[0].Addr, "--wait", "60s")
	}
	for i := range nodes {
		begin(i, last, e2e.FreeAddr(t), t.TempDir())
	}
	awaitWell()
	e2e.Dial(t, nodes[0].Addr).Must(t, "EGROUP", "CREATE", "mails", "PREFIX", "mail-")
	contacted := &e2e.Cluster{Nodes: [3]*e2e.Server(nodes[:3])}
	l, f := e2e.StartAppends(t, contacted), startFollower(t, contacted)
	underOld := f.await(t, 100)
	for i := range nodes {
		nodes[i].Stop(t)
		begin(i, nil, nodes[i].Addr, nodes[i].Dir)
		awaitWell()
		f.await(t, l.Total())
		wantJobs(t, fmt.Sprintf("mail-%d-", i), nodes[:])
		if i == 1 {
			e2e.WantChainInOrder(t, 20, nodes[:1], nodes[1:3])
		}
	}
	l.Stop()
	wantEachOnce(t, l, "the follower", f.await(t, l.Total()))
	wantResumed(t, l, nodes[4], underOld)
	l.Check(t, nodes[4])
}

// wantJobs appends one event for a worker of the group "mails" at each node, and wants that worker to get it.
func wantJobs(t *testing.T, prefix string, nodes []*e2e.Server) {
	t.Helper()
	for i, n := range nodes {
		db, stream := e2e.Dial(t, n.Addr), fmt.Sprint(prefix, i)
		db.Must(t, "EAPPEND", stream, "Wanted")
		var got []string
		e2e.Eventually(t, "a worker gets "+stream, func() bool {
			events, _ := db.Must(t, "EGREAD", "mails", "worker", "BLOCK", "1000").Get("events")
			for _, e := range events.Elems {
				receipt, _ := e.Get("receipt")
				id, _ := e.Get("stream_id")
				db.Must(t, "EGACK", "mails", receipt.Text())
				got = append(got, id.Text())
			}
			return slices.Contains(got, stream)
		})
		db.Close()
	}
}
