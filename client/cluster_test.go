package client_test

import (
	"errors"
	"strings"
	"testing"

	"sierradb/client"
)

// TestCluster asks a real node, which is alone.
func TestCluster(t *testing.T) {
	n := serve(t)
	conn := open(t, n.addr)
	c, err := conn.Cluster(t.Context())
	for err == nil && c.Nodes[0].Leads < len(c.Buckets) { // it has just been started
		c, err = conn.Cluster(t.Context())
	}
	if err != nil || len(c.Nodes) != 1 || len(c.Buckets) != 4 {
		t.Fatalf("got %+v, %v", c, err)
	}
	if node := c.Nodes[0]; node.State != "up" || node.ID != n.db.Report().ID || node.Leads != 4 || node.Version == "" {
		t.Errorf("the node is %+v", node)
	}
	b := c.Buckets[3]
	if b.Bucket != 3 || b.State != "ok" || b.Leader != 0 || len(b.Replicas) != 1 ||
		b.Replicas[0] != (client.ClusterReplica{State: "ok"}) {
		t.Errorf("bucket 3 is %+v", b)
	}
}

// TestCluster_Unknown: null is not zero where that would say that all is well.
func TestCluster_Unknown(t *testing.T) {
	const reply = "%3\r\n+node\r\n:0\r\n+nodes\r\n*1\r\n%9\r\n+node\r\n:1\r\n+state\r\n+unheard\r\n+node_id\r\n_\r\n" +
		"+address\r\n_\r\n+version\r\n_\r\n+up_ms\r\n:0\r\n+heard_ms\r\n:9\r\n+leads\r\n:0\r\n+reason\r\n_\r\n" +
		"+buckets\r\n*1\r\n%7\r\n+bucket\r\n:0\r\n+state\r\n+unavailable\r\n+leader\r\n_\r\n+leader_ms\r\n:5\r\n" +
		"+term\r\n:2\r\n+reason\r\n_\r\n" +
		"+replicas\r\n*1\r\n%4\r\n+node\r\n:0\r\n+state\r\n+ok\r\n+entries_behind\r\n_\r\n+behind_ms\r\n_\r\n"
	answer := func(text string) func(*fakeConn) {
		return func(c *fakeConn) {
			c.want("ECLUSTER", "STATE")
			c.write(text)
		}
	}
	c, err := play(t, answer(reply)).client().Cluster(t.Context())
	if err != nil || c.Buckets[0].Leader != -1 || c.Buckets[0].Replicas[0].EntriesBehind != -1 ||
		c.Buckets[0].Replicas[0].Behind != -1 {
		t.Errorf("got %+v, %v", c, err)
	}
	_, err = play(t, answer(strings.Replace(reply, "+term", "+turn", 1))).client().Cluster(t.Context())
	if err == nil || errors.Is(err, client.ErrClosed) || !strings.Contains(err.Error(), "term") {
		t.Errorf("without a term: %v", err)
	}
}
