package commands_test

import (
	"slices"
	"strings"
	"testing"

	. "sierradb/commands"
	"sierradb/commands/internal/sessiontest"
	"sierradb/core/status"
)

// waitingCluster is seen by a node. Node 1 waits in bucket 1 for node 2.
func waitingCluster(seenBy int) *status.Cluster {
	c := troubledCluster()
	c.Node, c.Nodes[1].Address = seenBy, "db2:9090"
	c.Nodes[1].Buckets[1].Waiting = true
	c.Nodes[1].Buckets[1].Reason = "node 1 may have lost acknowledged events, and waits for node 2"
	return c
}

func TestECluster_AdviceForAWait(t *testing.T) {
	want := "advice: no leader can be elected for bucket 1, because node 1 may have lost acknowledged events, and waits " +
		"for node 2. Start any node that is down, or fix its network. Only if neither a node nor a backup can bring the " +
		"events back, ECLUSTER ACCEPT-LOSS on node 1 (db2:9090) resumes without them: " +
		"see A bucket waits for a node in docs/operating/failures.md"
	if got := ClusterLines(waitingCluster(0)); !slices.Contains(got, want) {
		t.Errorf("got\n%s\nwant the line\n%s", strings.Join(got, "\n"), want)
	}
}

func TestECluster_AcceptLoss(t *testing.T) {
	f := func(c *status.Cluster, want ...string) {
		t.Helper()
		h := newHarness(t, Builtin(), sessiontest.NewStore(), Options{})
		h.Store.Cluster = c
		got := h.Do("ECLUSTER", "accept-loss")
		for _, text := range want {
			if !strings.Contains(got, text) {
				t.Errorf("the reply is %q, expected %q in it", got, text)
			}
		}
	}
	f(waitingCluster(1), "*3\r\n", "bucket 1: no longer waits", "acknowledged events may be lost",
		"deletions may be undone")
	f(waitingCluster(0), "-INVALIDARG nothing was done", "node 1 (db2:9090) waits")
	f(troubledCluster(), "-INVALIDARG nothing was done, since no bucket waits for another node")
}
