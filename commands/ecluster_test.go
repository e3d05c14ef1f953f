package commands_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	. "sierradb/commands"
	"sierradb/commands/internal/sessiontest"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
)

// troubledCluster has lost node 2 and the leader of bucket 1; node 1 has no space, and node 0 repairs corruption.
func troubledCluster() *status.Cluster {
	ok := []status.BucketState{
		{Bucket: 0, Served: true, Format: 8, Mending: true},
		{Bucket: 1, Served: true, Format: 8},
	}
	full := []status.BucketState{
		{Bucket: 0, Served: true, Err: fmt.Errorf("bucket 0: %w", event.ErrDiskFull)},
		{Bucket: 1, Served: true, Voteless: true},
	}
	return &status.Cluster{
		Nodes: []status.NodeState{
			{Condition: status.Up, Version: "1.0.0", Speaks: 2, Up: actor.Second, Buckets: ok},
			{Condition: status.Up, Version: "1.0.0", Speaks: 2, Up: 26 * 3600 * actor.Second, Reason: "refused",
				Heard: 400 * actor.Millisecond, Buckets: full},
			{Condition: status.Lost, Version: "0.9.0", Speaks: 1, Address: "db3:9090", Up: actor.Second,
				Heard: 12 * actor.Second, Buckets: ok},
			{Heard: actor.Second},
		},
		Leaders: []status.Leadership{
			{Leader: 0, Term: 5, For: 11 * actor.Second, Reason: "the connection to node 2 broke",
				Followers: []status.Follower{
					{Node: 1}, {Node: 2, Behind: 1200, For: 11 * actor.Second}, {Node: 3, Behind: -1, For: 11 * actor.Second},
				}},
			{Leader: -1, Term: 6, For: 3 * actor.Second},
		},
	}
}

func TestECluster_Lines(t *testing.T) {
	want := `nodes up: 2 of 4, buckets with a leader: 1 of 2, as node 0 sees it; store format 8; an upgrade is in progress
node 0: up for 1s, leads 1 of 2 buckets, version 1.0.0
node 1: up for 26h0m0s, leads 0 of 2 buckets, but node 0 can't reach it (refused), version 1.0.0
node 2: unreachable, last contact 12s ago, clients connect to db3:9090, version 0.9.0, older than others
node 3: no contact since node 0 started 1s ago
bucket 0: led by node 0 for 11s (the connection to node 2 broke); node 0 is repairing corruption; node 1 is full: DISKFULL bucket 0: disk is full; node 2 lacks 1200 entries, 11s behind
bucket 1: no leader for 3s; node 1 has no vote yet
advice: too few nodes are up for a quorum: start nodes 2, 3 again. If one of them is running, this node is partitioned from it: ask that node. This node's log says if it is refused, as a copy with another secret is. Only if their disks are permanently lost, ECLUSTER RECOVER 2 3 resumes from the surviving replicas: see Most nodes are lost in docs/operating/backup-and-restore.md
advice: node 0 is repairing corruption. If the repair does not finish, start any node that is down, read the node's log, and see Corruption in docs/operating/failures.md
advice: make room on the disk of node 1, or add nodes`
	if got := strings.Join(ClusterLines(troubledCluster()), "\n"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// TestECluster_Service: what clients of a node feel, and clocks that differ, are told with what to do.
func TestECluster_Service(t *testing.T) {
	c := &status.Cluster{Leaders: []status.Leadership{{}}, Nodes: []status.NodeState{
		{Condition: status.Up, Version: "1", Wall: 1e9,
			Buckets: []status.BucketState{{Served: true, Format: 8, ReadsWait: actor.Second}}},
		{Condition: status.Up, Version: "1", Wall: 1e9 + 5*3600*1000,
			Buckets: []status.BucketState{{Served: true, AppendsWait: 7 * actor.Second}}},
		{Condition: status.Up, Version: "1", Wall: 1e9 - 4000, Buckets: []status.BucketState{{Served: true}}},
	}}
	want := `node 0: up for 0s, leads 1 of 1 buckets, version 1
node 1: up for 0s, leads 0 of 1 buckets, its clock is 5h0m0s ahead, version 1
node 2: up for 0s, leads 0 of 1 buckets, version 1
bucket 0: led by node 0 for 0s; at node 1, appends have waited for 7s and reads for 0s
advice: the clocks of nodes 0 and 1 differ by 5h0m0s: events get wrong timestamps. Synchronize the clocks with NTP`
	if got := strings.Join(ClusterLines(c)[1:], "\n"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	store := sessiontest.NewStore()
	store.Cluster = c
	got := strings.ReplaceAll(newHarness(t, Builtin(), store, Options{}).Do("ECLUSTER", "STATE"), "\r\n", " ")
	for _, part := range []string{
		"+clock_ahead_ms :18000000 ", "+clock_ahead_ms :-4000 ", "+appends_wait_ms :7000 +reads_wait_ms :0 ",
		"+appends_wait_ms :0 +reads_wait_ms :1000 ",
	} {
		if !strings.Contains(got, part) {
			t.Errorf("there is no %q in %s", part, got)
		}
	}
}

func TestECluster_SlowDisk(t *testing.T) {
	c := troubledCluster()
	c.Nodes[1].SlowSync = 2500 * actor.Millisecond
	c.Nodes[2].SlowSync = actor.Second // it is down
	got := strings.Join(ClusterLines(c), "\n")
	if !strings.Contains(got, "advice: the disk of node 1 is slow or hangs: a sync has waited for 2.5s") ||
		strings.Contains(got, "the disk of node 2") {
		t.Error(got)
	}
}

func TestECluster_OldIndexFiles(t *testing.T) {
	c := sessiontest.ClusterOfOne([]status.BucketState{{OldIndexFiles: 2}, {OldIndexFiles: 1}})
	const want = "note: 3 index files of an older format left to rebuild, on node 0;"
	if got := strings.Join(ClusterLines(c), "\n"); !strings.Contains(got, want) {
		t.Error(got)
	}
}

// TestECluster_Format: an old store is told what it lacks, and a bucket of which nothing is known is no reason to.
func TestECluster_Format(t *testing.T) {
	f := func(wantFormat string, wantsNote bool, wantOrdered string, buckets ...status.BucketState) {
		t.Helper()
		store := sessiontest.NewStore()
		store.Cluster = sessiontest.ClusterOfOne(slices.Clone(buckets))
		store.Cluster.Nodes[0].Buckets = buckets
		lines := ClusterLines(store.Cluster)
		if _, format, _ := strings.Cut(lines[0], "; store format "); format != wantFormat {
			t.Errorf("the first line is %q, want format %q", lines[0], wantFormat)
		}
		_, note, _ := strings.Cut(strings.Join(lines, "\n"), "\nnote: ")
		if strings.Contains(note, "send ECLUSTER UPGRADE to begin format 8") != wantsNote {
			t.Errorf("in format %q, the note is %q", wantFormat, note)
		}
		var flags []string
		state := newHarness(t, Builtin(), store, Options{}).Do("ECLUSTER", "STATE")
		for _, rest := range strings.Split(state, "+ordered")[1:] {
			flags = append(flags, strings.Fields(rest)[0])
		}
		if got := strings.Join(flags, " "); got != wantOrdered {
			t.Errorf("ordered is %s, want %s", got, wantOrdered)
		}
	}
	in := func(format int) status.BucketState { return status.BucketState{Served: true, Format: format} }
	f("8", false, ":1 :1 :1", in(8), in(8))
	f("8", false, ":1 $-1 $-1", in(8), status.BucketState{Err: event.ErrCorrupt})
	f("8", false, ":1 :1 :1", in(7), in(8))
	f("7", true, ":1 :1 :1", in(7), in(7))
	f("7", true, ":1 :0 :0", in(7), in(0))
	f("", false, ":0 :0 :0", in(0), in(0))
}

// TestECluster_KeepPaused: the advice leaves out a node that is down, since it may start without the setting.
func TestECluster_KeepPaused(t *testing.T) {
	c := troubledCluster()
	if text := strings.Join(ClusterLines(c), "\n"); strings.Contains(text, "keep.paused") {
		t.Errorf("no node has the setting, and the text is\n%s", text)
	}
	for _, n := range c.Nodes {
		for b := range n.Buckets {
			n.Buckets[b].KeepPaused = true
		}
	}
	text := strings.Join(ClusterLines(c), "\n")
	if !strings.Contains(text, "advice: keep.paused is set on nodes 0, 1, so") {
		t.Errorf("the text is\n%s", text)
	}
}

// TestInfo_Replication: INFO sums up what ECLUSTER tells.
func TestInfo_Replication(t *testing.T) {
	store := sessiontest.NewStore()
	store.Cluster = troubledCluster()
	got := newHarness(t, Builtin(), store, Options{}).Do("INFO", "server", "replication")
	for _, line := range []string{
		"redis_mode:standalone", "sierradb_mode:cluster", "uptime_in_seconds:1", "role:master", "nodes:4",
		"nodes_up:2", "buckets_led:1", "buckets_without_leader:1", "entries_behind:1200", "seconds_behind:11",
	} {
		if !strings.Contains(got, "\n"+line+"\r\n") {
			t.Errorf("there is no %s in %q", line, got)
		}
	}
}

// TestECluster_State: what is not known is null, and a leader is there.
func TestECluster_State(t *testing.T) {
	store := sessiontest.NewStore()
	store.Cluster = troubledCluster()
	got := strings.ReplaceAll(newHarness(t, Builtin(), store, Options{}).Do("ECLUSTER", "STATE"), "\r\n", " ")
	for _, part := range []string{
		"+node :3 +state +unheard +node_id $-1 +address $-1 +version $-1",
		"+node :2 +state +unavailable +partitions_damaged :0 +entries_behind :1200 +behind_ms :11000",
		"+node :3 +state +unavailable +partitions_damaged :0 +entries_behind $-1 +behind_ms :11000",
		"+bucket :0 +state +ok",
		"+node :0 +state +mending +partitions_damaged :0",
		"+node :1 +state +voteless +partitions_damaged :0",
		"+bucket :1 +state +unavailable +leader $-1 +leader_ms :3000 +term :6 +reason $-1",
	} {
		if !strings.Contains(got, part) {
			t.Errorf("there is no %q in %s", part, got)
		}
	}
}

// For a moment, the others follow a leader that has started anew. An operator who took it for well might stop the next.
func TestReplicaState_LeaderThatHasStartedAnew(t *testing.T) {
	f := func(want string, b status.BucketState) {
		t.Helper()
		if got := ReplicaState(sessiontest.ClusterOfOne([]status.BucketState{b}), 0, 0); got != want {
			t.Errorf("%+v is %s, want %s", b, got, want)
		}
	}
	f(StateOK, status.BucketState{Served: true, Err: event.ErrUnavailable}) // a report from before its election
	f(StateUnavailable, status.BucketState{Err: event.ErrUnavailable, Damaged: 1})
	f(StateUnavailable, status.BucketState{Served: true, Err: event.ErrUnavailable, Voteless: true})
	f(StateVoteless, status.BucketState{Served: true, Voteless: true})
}

// The first node of a restored cluster is alone, too, when an old machine boots beside it.
func TestECluster_RestoredNodeIsToldToStopTheOldMachine(t *testing.T) {
	got := strings.Join(StrangerLines(&status.Cluster{Nodes: []status.NodeState{{OtherStoreAt: "db2"}}}), "\n")
	restored, otherwise, _ := strings.Cut(got, "Only if that cluster is still in use")
	if !strings.Contains(restored, "keep it running, and stop the old machine at db2") ||
		strings.Contains(restored, "--join") || !strings.Contains(otherwise, "--join") {
		t.Errorf("got %q", got)
	}
}

func TestECluster_AdviceForAFailedDisk(t *testing.T) {
	c := troubledCluster()
	c.Nodes[1].Buckets[0].Err = fmt.Errorf("%w: input/output error", event.ErrReadOnly)
	if got := DiskAdvice(c); len(got) != 1 || !strings.HasPrefix(got[0], "advice: node 1 can't write to its disk") {
		t.Errorf("the advice is %q", got)
	}
}
