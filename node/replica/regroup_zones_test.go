package replica

import (
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/sim/mutants"
)

// voteInZones returns the member whose vote the learner 13 gets, or 0. That learner is on node 2, and takes over from
// node 3 in zone c. Meanwhile another move takes the replica of node 1, in zone b, which has not answered for longer.
func voteInZones() uint64 {
	c := newCluster(roomy, func(string, ...any) {})
	c.elect(0)
	n0 := c.nodes[0].replica
	n0.changeMembers(&pb.ConfChangeV2{Changes: []*pb.ConfChangeSingle{noVote(13)}})
	c.turn(0)
	c.settle(-1)
	n0.group.learn(event.Member{ID: 14, Node: 3})
	n0.group.conf.Voters = append(n0.group.conf.Voters, 14)
	n0.ticks++
	n0.leadership.NoteAnswer(14)
	n0.o.Map = &placement.Map{Number: 1, Buckets: []placement.Bucket{{Homes: []int{0, 2, 4}}}}
	for _, zone := range "abccb" {
		n0.o.Map.Nodes = append(n0.o.Map.Nodes, placement.Node{State: placement.Active, Zone: string(zone)})
	}
	if changes := n0.nextVotes(&actor.Env{Hooks: actor.NoHooks{}}); len(changes) == 2 {
		return changes[1].GetNodeId()
	}
	return 0
}

func TestRegroup_VoteStaysInItsZone(t *testing.T) {
	if got := voteInZones(); got != 14 {
		t.Errorf("member %d gives up its vote, expected 14", got)
	}
}

func TestRegroup_VoteInZonesShowsBug(t *testing.T) {
	mutants.Plant(t, "votes-paired-blindly")
	if got := voteInZones(); got != 12 {
		t.Errorf("the planted bug is not found: member %d gives up its vote", got)
	}
}
