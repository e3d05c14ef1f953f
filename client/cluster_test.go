package client_test

import (
	"errors"
	"slices"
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
	if node := c.Nodes[0]; node.State != "up" || node.ID != n.db.Report().ID || node.Leads != 4 || node.Version == "" ||
		node.Role != "active" || node.Copies != 4 {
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
	reply := strings.ReplaceAll("%6 +node :0 +nodes *0 +factor :1 +settled :1 +waiting *0 +buckets *1 "+
		"%9 +bucket :0 +state +unavailable +leader _ +leader_ms :5 +term :2 +reason _ +zone_at_risk _ +move _ "+
		"+replicas *1 %4 +node :0 +state +ok +entries_behind _ +behind_ms _ ", " ", "\r\n")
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

func TestCluster_Moves(t *testing.T) {
	const reply = "%7 +node :4 +nodes *1 %15 +zone +a +node :4 +state +up +node_id _ +address _ +version _ +up_ms :0 " +
		"+demoted :1 " +
		"+heard_ms :0 +leads :0 +reason _ +role +draining +copies :2 +bytes :5000000000 +free_bytes :70 +buckets *1 " +
		"%9 +zone_at_risk +a +bucket :0 +state +ok +leader :4 +leader_ms :5 +term :2 +reason _ +replicas *0 " +
		"+move %5 +from _ +to :7 +reason +factor +bytes :90 +bytes_done :30 +factor :3 +settled :0 +waiting *1 $4 room " +
		"+backup %6 +age_ms :1500 +error $6 denied +directory _ +other_directories *1 $3 old " +
		"+state $2 ok +warnings *1 %2 +kind $4 lost +cause $3 why "
	c, err := play(t, func(c *fakeConn) {
		c.want("ECLUSTER", "STATE")
		c.write(strings.ReplaceAll(reply, " ", "\r\n"))
	}).client().Cluster(t.Context())
	if err != nil || c.Factor != 3 || c.Settled || !slices.Equal(c.Waiting, []string{"room"}) {
		t.Fatalf("got %+v, %v", c, err)
	}
	if b := c.Backup; b.Age.Milliseconds() != 1500 || b.Error != "denied" || len(b.OtherDirectories) != 1 ||
		b.State != "ok" || b.Warnings["lost"] != "why" {
		t.Errorf("the archive is %+v", b)
	}
	if n := c.Nodes[0]; n.Role != "draining" || n.Copies != 2 || n.Bytes != 5e9 || n.FreeBytes != 70 || !n.Demoted {
		t.Errorf("the node is %+v", n)
	}
	if c.Nodes[0].Zone != "a" || c.Buckets[0].ZoneAtRisk != "a" {
		t.Errorf("the zones are missing in %+v", c)
	}
	want := client.ClusterMove{From: -1, To: 7, Reason: "factor", Bytes: 90, BytesDone: 30}
	if m := c.Buckets[0].Move; m == nil || *m != want {
		t.Errorf("the move is %+v, want %+v", m, want)
	}
}
