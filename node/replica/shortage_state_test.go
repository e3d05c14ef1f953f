package replica

import (
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"sierradb/vfs"
)

// rebuildingLog has a corrupt file.
type rebuildingLog struct{ Log }

func (rebuildingLog) AwaitsRebuild() bool { return true }

func TestShortageState_SaysThatReadsAreRefusedDuringARebuild(t *testing.T) {
	r := &Replica{log: rebuildingLog{}}
	r.group.conf = &raftpb.ConfState{Voters: []uint64{r.group.self}}
	r.disk.shortage = vfs.ErrNoSpace
	if text := r.shortageState().Error(); !strings.Contains(text, "refused, and so are reads") {
		t.Errorf("the state is %q", text)
	}
}
