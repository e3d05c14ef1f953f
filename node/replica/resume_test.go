package replica

import (
	"slices"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"sierradb/core/event"
	"sierradb/core/segment"
)

func TestRecordedForks_NotesARecoveryWithoutAFork(t *testing.T) {
	member := memberContext(event.Member{ID: 1})
	alone := append([]byte(soleMark), member...)
	var changes []segment.Entry
	for i, c := range []*pb.ConfChangeV2{note(alone), withFork(note(alone), ptr(uint64(15))), note(member)} {
		data, err := proto.Marshal(c)
		if err != nil {
			t.Fatal(err)
		}
		changes = append(changes, segment.Entry{Index: uint64(10 * (i + 1)), Kind: segment.ConfChange, Data: data})
	}
	if forks, unrecorded := recordedForks(changes); !slices.Equal(forks, []uint64{15}) || unrecorded != 10 {
		t.Errorf("got the forks %v and the unrecorded recovery %d, want [15] and 10", forks, unrecorded)
	}
}
