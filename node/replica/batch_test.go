package replica

import (
	"testing"

	"sierradb/core/event"
)

// Raft drops each proposal while the lead is handed over. If the lookups of a turn suffice for only a part of the
// queue, the replica must not begin turn after turn with the same appends.
func TestPropose_DroppedBatchAsksForNoFurtherTurn(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	leader, turns := c.nodes[0], 0
	leader.log.lookAhead = func(beginsTurn bool) bool {
		if beginsTurn {
			turns++
		}
		if turns > 100 {
			t.Fatal("the replica takes turn after turn")
		}
		return beginsTurn
	}
	c.cut[0][1] = true
	leader.replica.raft.TransferLeader(c.nodes[1].replica.group.self)
	for range 2 {
		c.steps++
		c.append(0, "s", event.Expected{}, false)
	}
	if len(leader.replica.queue) != 2 {
		t.Errorf("%d appends wait for the next leader, want 2", len(leader.replica.queue))
	}
}
