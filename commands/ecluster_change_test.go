package commands_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	. "sierradb/commands"
	"sierradb/commands/internal/sessiontest"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/status"
)

func TestECluster_Changes(t *testing.T) {
	h := newHarness(t, Builtin(), sessiontest.NewStore(), Options{})
	f := func(line string, want ...placement.Change) {
		t.Helper()
		h.Store.Changes = nil
		if reply := h.Do(strings.Fields("ECLUSTER " + line)...); !reflect.DeepEqual(h.Store.Changes, want) {
			t.Errorf("%s wishes for %+v, and is answered %q; want %+v", line, h.Store.Changes, reply, want)
		}
	}
	f("drain 4 3 4", placement.Change{Kind: placement.DrainNode, Nodes: []int{4, 3}})
	f("STATE")
	f("UNDRAIN 0", placement.Change{Kind: placement.Undrain, Nodes: []int{0}})
	f("")
	f("demote 2 1", placement.Change{Kind: placement.Demote, Nodes: []int{2, 1}})
	f("UNDEMOTE 2", placement.Change{Kind: placement.Undemote, Nodes: []int{2}})
	f("REMOVE 1023", placement.Change{Kind: placement.Remove, Nodes: []int{1023}})
	f("FACTOR 5", placement.Change{Kind: placement.SetFactor, Factor: 5})
	f("RECOVER 1 2", placement.Change{Kind: placement.Abandon, Nodes: []int{1, 2}})
	f("RECOVER", placement.Change{Kind: placement.Abandon})
	for _, line := range []string{
		"DRAIN", "DRAIN 1 x", "REMOVE 1024", "FACTOR 4", "FACTOR 3 3", "RECOVER 1,2", "DEMOTE", "UNDEMOTE",
	} {
		f(line)
	}
	for code, err := range map[Code]error{
		InvalidArg: event.ErrInvalid, Unavailable: event.ErrUnavailable, Timeout: event.ErrTimeout,
	} {
		h.Store.Fail = fmt.Errorf("%w: the reason", err)
		if got := h.Do("ECLUSTER", "RECOVER", "1"); !strings.HasPrefix(got, "-"+string(code)) ||
			!strings.Contains(got, "the reason") {
			t.Errorf("%v is answered %q", err, got)
		}
	}
}

func TestECluster_ChangesNeedAdmin(t *testing.T) {
	h := guarded(t, Builtin(), sessiontest.UsersOf(t, "app # read=* write=*\nboss # admin=yes"))
	for sub := range ClusterChanges {
		h.Do("AUTH", "app", "pw")
		h.WantBegin("ECLUSTER "+strings.ToLower(sub)+" 1", "-NOPERM")
		h.Do("AUTH", "boss", "pw")
		h.Do("ECLUSTER", sub, "1")
	}
	if len(h.Store.Changes) != len(ClusterChanges) {
		t.Errorf("the store got %+v, want each change once", h.Store.Changes)
	}
}

func TestECluster_RecoverNamesTheLoss(t *testing.T) {
	h := newHarness(t, Builtin(), sessiontest.NewStore(), Options{})
	h.Store.Recovered = []status.Recovery{
		{Bucket: 1, Node: 4, Events: 90, Reported: 97}, {Bucket: 3, Events: 1, Reported: 1},
	}
	want := `*4
+removed: nodes 1, 2; a machine can join again with an empty directory
+bucket 1: resumes from the replica on node 4, with 90 events; another node had reported 97, so the loss is at least 7
+bucket 3: resumes from the replica on node 0, with 1 event; no node is known to have had more
+lost: whatever was acknowledged after these events. Its versions and sequences are assigned again, and readers ` +
		"whose position is after these events get WRONGPOS. Deletions among what is lost are undone"
	if got := strings.ReplaceAll(h.Do("ECLUSTER", "RECOVER", "1", "2"), "\r", ""); !strings.HasPrefix(got, want) {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// drainingCluster has removed node 1, and moves the replica of bucket 1 from node 2 to node 4, which has a quarter of
// it.
func drainingCluster() *status.Cluster {
	c := &status.Cluster{Node: 4, RepairAfter: 600 * actor.Second, Map: &placement.Map{
		Number: 9, Factor: 3,
		Nodes: []placement.Node{
			{State: placement.Active}, {State: placement.Removed}, {State: placement.Draining}, {State: placement.Active},
			{State: placement.Active},
		},
		Buckets: []placement.Bucket{
			{Homes: []int{0, 3, 4}}, {Homes: []int{3, 0, 4}, Move: placement.Move{From: 2, To: 4, Why: placement.Drain}},
		},
	}}
	voter := func(node int) placement.Member { return placement.Member{Node: node, Role: placement.Voter} }
	c.Leaders = []status.Leadership{
		{Leader: 0, Followers: []status.Follower{{Node: 3}, {Node: 4}}},
		{Leader: 3, Followers: []status.Follower{{Node: 0}, {Node: 2}, {Node: 4, Behind: 900, For: 40 * actor.Second}}},
	}
	members := [][]placement.Member{{voter(0), voter(3), voter(4)}, {voter(0), voter(2), voter(3), {Node: 4}}}
	for range c.Map.Nodes {
		n := status.NodeState{Condition: status.Up, Version: "1", Free: 1 << 40}
		for b := range members {
			n.Buckets = append(n.Buckets, status.BucketState{
				Served: true, Format: 8, Leadership: c.Leaders[b], Members: members[b],
				Bytes: 4 << 20, Events: 10,
			})
		}
		c.Nodes = append(c.Nodes, n)
	}
	c.Nodes[1] = status.NodeState{Gone: true}
	c.Nodes[2].Buckets[0] = status.BucketState{Served: true, Format: 8, Absent: true}
	c.Nodes[4].Buckets[1].Bytes, c.Nodes[4].Buckets[1].Voteless = 1<<20, true
	return c
}

func TestECluster_Moves(t *testing.T) {
	want := `nodes up: 4 of 4, buckets with a leader: 2 of 2, as node 4 sees it; store format 8
replication factor: 3; the replicas of bucket 1 are not in place yet
node 0: up for 0s, leads 1 of 2 buckets, has 2 replicas (8.0 MiB), 1.0 TiB free, version 1
node 2: up for 0s, leads 0 of 2 buckets, has 1 replica (4.0 MiB), draining, 1.0 TiB free, version 1
node 3: up for 0s, leads 1 of 2 buckets, has 2 replicas (8.0 MiB), 1.0 TiB free, version 1
node 4: up for 0s, leads 0 of 2 buckets, has 2 replicas (5.0 MiB), 1.0 TiB free, version 1
bucket 0: led by node 0 for 0s, assigned to nodes 0, 3, 4
bucket 1: led by node 3 for 0s, assigned to nodes 0, 3, 4; node 4 takes over the replica of node 2, which is draining: 1.0 MiB of 4.0 MiB`
	if got := strings.Join(ClusterLines(drainingCluster()), "\n"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	h := newHarness(t, Builtin(), sessiontest.NewStore(), Options{})
	h.Store.Cluster = drainingCluster()
	got := strings.ReplaceAll(h.Do("ECLUSTER", "STATE")+h.Do("INFO", "replication"), "\r\n", " ")
	for _, part := range []string{
		"+nodes *4 ", "+role +draining +copies :1 +bytes :4194304 ", "+move $-1 +replicas *3 ",
		"+from :2 +to :4 +reason +drain +bytes :4194304 +bytes_done :1048576 +replicas *4 ",
		"+node :4 +state +filling +partitions_damaged :0 +entries_behind :900 ", "+factor :3 +settled :0 +waiting *0 ",
		" nodes:4 nodes_up:4 ", " entries_behind:0 seconds_behind:0 caught_up:1 ",
	} {
		if !strings.Contains(got, part) {
			t.Errorf("there is no %q in %s", part, got)
		}
	}
	if got := fmt.Sprint(StoreFields(drainingCluster().Nodes[2].Buckets, 0)); !strings.Contains(got,
		"[events 10] [queue_bytes 0] [copies 1] [buckets_ok 2]") {
		t.Errorf("INFO store of a node with one copy has %s", got)
	}
}

// TestECluster_AdviceCanBeFollowed: DRAIN is refused where no node could take the replicas, so it is not advised there.
func TestECluster_AdviceCanBeFollowed(t *testing.T) {
	f := func(change func(c *status.Cluster), want string) {
		t.Helper()
		c := drainingCluster()
		change(c)
		if lines := ClusterLines(c); lines[len(lines)-1] != "advice: "+want {
			t.Errorf("got\n%s\nwant at the end: %s", strings.Join(lines, "\n"), want)
		}
	}
	lose := func(c *status.Cluster) {
		c.Nodes[4].Condition, c.Nodes[4].Silent, c.Node = status.Lost, 60*actor.Second, 0
	}
	f(lose, "start node 4 again; if its disk is lost, add a new node, and then send ECLUSTER DRAIN 4")
	f(func(c *status.Cluster) {
		lose(c)
		c.Map = nil
	}, "start node 4 again; if its disk is lost, see Replace a node in docs/operating/cluster.md")
	f(func(c *status.Cluster) {
		lose(c)
		c.Nodes[4].Refused, c.Nodes[4].Reason = true, "the secrets differ"
	}, "node 4 is running, but can't connect with node 0: the secrets differ")
	f(func(c *status.Cluster) {
		lose(c)
		c.Map.Nodes[2].State = placement.Active
	}, "start node 4 again; otherwise its replicas are rebuilt on other nodes in 9m0s, or at once after ECLUSTER DRAIN 4")
	f(func(c *status.Cluster) {
		lose(c)
		c.Map.Nodes[2].State = placement.Active
		c.Nodes[4].Successor, c.Nodes[4].HasSuccessor = 3, true
	}, "node 3 runs at the address of node 4: if that machine has a new disk, send ECLUSTER DRAIN 4, and then "+
		"ECLUSTER REMOVE 4. Otherwise start node 4 again")
	f(func(c *status.Cluster) {
		c.Map.Nodes[1].State, c.Nodes[1] = placement.Joining, status.NodeState{Silent: 60 * actor.Second}
	}, "node 1 is joining, but does not report: read its log, or remove it with ECLUSTER REMOVE 1")
	f(func(c *status.Cluster) {
		c.Map.Nodes[1].State, c.Nodes[1] = placement.Draining, status.NodeState{Condition: status.Stopped}
	}, "node 1 is drained: move its clients to other nodes, and remove it with ECLUSTER REMOVE 1")
}

// TestECluster_RecoverNeedsALostQuorum: an election under overload is no reason to give up a node's events.
func TestECluster_RecoverNeedsALostQuorum(t *testing.T) {
	f := func(want string, change func(nodes []status.NodeState)) {
		t.Helper()
		c := clusterInZones("   ", 0, 1, 2)
		c.Leaders[0].Leader, c.Leaders[0].For = -1, 2*WaitsLong
		c.Nodes[0].Buckets[0].LastIndex = 1
		change(c.Nodes)
		text := strings.Join(ClusterLines(c), "\n")
		if !strings.Contains(text, want) || strings.Contains(text, "RECOVER") != strings.Contains(want, "RECOVER") {
			t.Errorf("want %q in\n%s", want, text)
		}
	}
	f("a majority of their voters is up", func([]status.NodeState) {})
	f("a majority of their voters is up", func(n []status.NodeState) { n[1].Condition = status.Lost })
	f("RECOVER 1 2 resumes", func(n []status.NodeState) { n[1].Condition, n[2].Condition = status.Lost, status.Lost })
	f("RECOVER without arguments", func(n []status.NodeState) {
		n[1].Buckets[0].Voteless, n[2].Buckets[0].Voteless = true, true
	})
}

func TestECluster_CommitTimesAhead(t *testing.T) {
	c := sessiontest.ClusterOfOne([]status.BucketState{
		{CommitsAhead: 5000}, {CommitsAhead: 120_000}, {CommitsAhead: 1 << 30, Clock: status.ClockBehind},
	})
	lines := ClusterLines(c)
	last := lines[len(lines)-1]
	if !strings.Contains(last, "up to 2m0s late in bucket 1,") || !strings.HasSuffix(last, "ECLUSTER REWIND") {
		t.Errorf("the last line is %q", last)
	}
}

func TestECluster_ShowsDemotion(t *testing.T) {
	c := clusterInZones("   ", 0, 1, 2)
	c.Map.Nodes[0].Demoted = true
	text := strings.Join(ClusterLines(c), "\n")
	if strings.Count(text, ", demoted,") != 1 || !strings.Contains(text, "waiting: node 0 is demoted, and leads") {
		t.Errorf("node 0 is demoted in\n%s", text)
	}
}
