package web

import (
	"context"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/status"
)

// member is a node whose cluster is as a test wants it.
type member struct {
	Node
	cluster *status.Cluster
}

func (m member) State(context.Context) (*status.Cluster, status.MemoryState, error) {
	return m.cluster, status.MemoryState{}, nil
}

// drainingAs returns a cluster with one replica of each bucket, as one of its nodes sees it. Node 1 was removed. Node 0
// has both buckets, with 100 events each, and is drained: node 2 has a quarter of bucket 1.
func drainingAs(node int) *status.Cluster {
	led := status.BucketState{Served: true, Events: 100, Bytes: 4000, Members: []placement.Member{{Role: placement.Voter}}}
	moving := led
	moving.Followers = []status.Follower{{Node: 2, Behind: 75, For: 60 * actor.Second}}
	return &status.Cluster{
		Node: node, RepairAfter: 600 * actor.Second, Leaders: []status.Leadership{led.Leadership, moving.Leadership},
		Map: &placement.Map{
			Number: 9, Factor: 1,
			Nodes: []placement.Node{{State: placement.Draining}, {State: placement.Removed}, {State: placement.Active}},
			Buckets: []placement.Bucket{
				{Homes: []int{0}}, {Homes: []int{2}, Move: placement.Move{From: 0, To: 2, Why: placement.Drain}},
			},
		},
		Nodes: []status.NodeState{
			{Condition: status.Up, Buckets: []status.BucketState{led, moving}},
			{Gone: true},
			{Condition: status.Up, Free: 1 << 30, Buckets: []status.BucketState{
				{Served: true, Absent: true}, {Served: true, Voteless: true, Events: 25, Bytes: 1000},
			}},
		},
	}
}

func TestMetrics_Moves(t *testing.T) {
	s := newSite(t, "")
	f := func(c *status.Cluster, lines ...string) {
		t.Helper()
		s.Open(member{s.db, c})
		text := s.get(200, "/metrics")
		for _, line := range lines {
			if part, not := strings.CutPrefix(line, "!"); not && strings.Contains(text, prefix+part) {
				t.Errorf("node %d has %s", c.Node, part)
			} else if !not && !strings.Contains(text, "\n"+prefix+line+"\n") {
				t.Errorf("node %d lacks %s", c.Node, line)
			}
		}
	}
	f(drainingAs(2), `copies 1`, `copies_bytes 1000`, `buckets{state="ok"} 1`, `buckets_voteless 0`, `events_total 200`,
		`moves{reason="drain"} 1`, `moves{reason="loss"} 0`, `move_remaining_bytes 3000`, `settled 0`, `moves_held 0`,
		`node_role{node="0",role="draining"} 1`, `node_up{node="2"} 1`, `!node_up{node="1"}`, `!node_role{node="1"`)
	f(drainingAs(0), `copies 2`, `moves{reason="drain"} 0`, `move_remaining_bytes 0`, `!replica_behind`)

	c := drainingAs(2)
	c.Nodes[2].Free, c.Nodes[0].Buckets[0].Events = 2000, 99
	f(c, `moves_held 1`, `events_total 200`)

	c = drainingAs(2)
	f(c, `buckets_at_zone_risk 0`)
	c.Nodes[0].Zone, c.Nodes[2].Zone = "a", "b"
	f(c, `buckets_at_zone_risk 2`, `moves{reason="zone"} 0`)
	c.Nodes[2].SyncWait = 2500 * actor.Millisecond
	f(c, `sync_waiting_seconds 2.5`)

	c = drainingAs(2)
	c.Leaders[0].Leader, c.Nodes[2].Buckets[0].Leader, c.Nodes[2].Buckets[0].Err = -1, -1, event.ErrUnavailable
	f(c, `buckets_leaderless 1`, `buckets{state="unavailable"} 0`)

	c = drainingAs(0)
	c.Map.Buckets[1].Move = placement.Move{}
	f(c, `replica_behind_entries{node="2"} 75`, `!backup_age`, `backup_state{state="off"} 1`)

	c.Archive = &status.ArchiveState{Age: 1500 * actor.Millisecond, Interval: 5 * actor.Second}
	f(c, `backup_age_seconds 1.5`, `backup_interval_seconds 5`, `backup_failing 0`)
	c.Archive.Err = "access denied"
	f(c, `backup_failing 1`)
	c.Archive = &status.ArchiveState{
		Condition: status.ArchiveFilling, Shipped: 1, Entries: 4,
		Warnings: map[status.ArchiveWarning]string{status.ArchiveLocked: "no"},
	}
	f(c, `backup_state{state="filling"} 1`, `backup_state{state="ok"} 0`, `backup_state{state="off"} 0`,
		`backup_shipped_ratio 0.25`, `backup_warning{kind="locked"} 1`, `backup_warning{kind="lost"} 0`)
}
