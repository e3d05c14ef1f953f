package replica

import (
	"fmt"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"sierradb/core/event"
	"sierradb/core/segment"
)

// The replica of node 2 moves to node 7: that node becomes a learner, and then takes the vote in a joint change.
func TestVoterSets(t *testing.T) {
	members := []event.Member{{ID: 10, Node: 0}, {ID: 11, Node: 1}, {ID: 12, Node: 2}}
	single := func(kind pb.ConfChangeType, id uint64) *pb.ConfChangeSingle {
		return &pb.ConfChangeSingle{Type: kind.Enum(), NodeId: &id}
	}
	var changes []segment.Entry
	for i, c := range []*pb.ConfChangeV2{
		{
			Changes: []*pb.ConfChangeSingle{single(pb.ConfChangeAddLearnerNode, 17)},
			Context: memberContext(event.Member{ID: 17, Node: 7}),
		},
		{Changes: []*pb.ConfChangeSingle{single(pb.ConfChangeAddNode, 17), single(pb.ConfChangeRemoveNode, 12)}},
		{},
	} {
		data, err := proto.Marshal(c)
		if err != nil {
			t.Fatal(err)
		}
		changes = append(changes, segment.Entry{Kind: segment.ConfChange, Term: 2, Index: uint64(i + 1), Data: data})
	}
	for _, c := range []struct {
		last               int
		commit, restoredAt uint64
		want               string
	}{
		{last: 1, commit: 1, want: "[[0 1 2]]"},
		{last: 2, commit: 2, want: "[[0 1 7] [0 1 2]]"},
		{last: 3, commit: 2, want: "[[0 1 7] [0 1 2]]"},
		{last: 3, commit: 3, want: "[[0 1 7]]"},
		{last: 3, commit: 3, restoredAt: 2, want: "[[0 1 2]]"},
	} {
		sets, err := VoterSets(members, changes[:c.last], c.commit, c.restoredAt)
		if got := fmt.Sprint(sets); err != nil || got != c.want {
			t.Errorf("%+v: got %s, %v", c, got, err)
		}
	}
}
