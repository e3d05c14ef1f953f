package replica

import (
	"reflect"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/segment"
)

func TestRecoveriesIn_TellsAnInterruptedRecoveryFromAnOlderOne(t *testing.T) {
	member := memberContext(event.Member{ID: 1})
	alone := append([]byte(soleMark), member...)
	var changes []segment.Entry
	for i, c := range []*pb.ConfChangeV2{
		withFork(note(alone), nil), withFork(note(alone), ptr(uint64(15))), note(member), note(alone),
	} {
		data, err := proto.Marshal(c)
		if err != nil {
			t.Fatal(err)
		}
		changes = append(changes, segment.Entry{Term: uint64(i + 1), Kind: segment.ConfChange, Data: data})
	}
	want := []Recovery{{Term: 1}, {Term: 2, Fork: ptr(uint64(15))}}
	if got := recoveriesIn(changes); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestForceTerms_AreKnownToTheLog(t *testing.T) {
	if ForceTerms != bucket.RecoveryTerms {
		t.Errorf("a recovery skips %d terms, and the log expects %d", ForceTerms, bucket.RecoveryTerms)
	}
}
