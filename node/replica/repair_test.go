package replica

import (
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/internal/upkeep"
	"sierradb/vfs"
)

// TestRepair_StaysCorrupt gives a node a disk that doesn't keep what is written: it must not ask the others for the
// same entry as fast as they answer.
func TestRepair_StaysCorrupt(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	c.append(0, "a", event.Expected{}, false)
	c.settle(-1)
	n := c.nodes[1]
	n.log.firstCorrupt = 1
	c.turn(1, actor.Event{Kind: CorruptionFound, Err: &event.CorruptionError{File: "1.seg"}})
	if !n.replica.repairer.IsBusy() {
		t.Fatal("the damaged entry is not asked for")
	}
	c.settle(-1)
	if n.replica.repairer.IsBusy() || n.log.repairs != 1 {
		t.Errorf("the repair goes on: %t, after %d writes", n.replica.repairer.IsBusy(), n.log.repairs)
	}
}

// newCorruptCluster returns a cluster of which node 1 has 25 corrupt entries in a row.
func corrupted(t *testing.T) (*cluster, *testNode) {
	c := newTestCluster(t)
	c.elect(0)
	for ; c.steps < 30; c.steps++ {
		c.append(0, "a", event.Expected{}, false)
	}
	c.settle(-1)
	n := c.nodes[1]
	n.log.firstCorrupt, n.log.corrupt = 2, 25
	return c, n
}

// TestRepair_Run: after the first corrupt entry, the others are fetched at once.
func TestRepair_Run(t *testing.T) {
	c, n := corrupted(t)
	repairs := func() bool { return n.replica.State(0).Mending }
	c.turn(1, actor.Event{Kind: CorruptionFound, Err: &event.CorruptionError{File: "1.seg"}})
	if !repairs() {
		t.Error("the replica does not say that it mends damage")
	}
	c.settle(-1)
	if repairs() {
		t.Error("the replica says that it still mends damage")
	}
	if n.log.corrupt > 0 || n.log.repairs != 2 {
		t.Errorf("%d entries are still damaged after %d answers, want none after 2", n.log.corrupt, n.log.repairs)
	}
}

// A packed segment is replaced with the first answer, so that has to have all of the lost block.
func TestRepair_PackedAtOnce(t *testing.T) {
	c, n := corrupted(t)
	n.log.packed = true
	c.turn(1, actor.Event{Kind: CorruptionFound, Err: &event.CorruptionError{File: "1.seg"}})
	c.settle(-1)
	if n.log.running == nil || n.log.repairs != 0 || !n.replica.State(0).Mending {
		t.Fatalf("the replica does not wait for the worker: %d repairs", n.log.repairs)
	}
	n.log.packed = false
	c.turn(1, actor.Event{Kind: upkeep.JobReply, Body: n.log.running})
	if n.log.corrupt > 0 || n.log.repairs != 1 {
		t.Errorf("%d entries are still damaged after %d answers, want none after 1", n.log.corrupt, n.log.repairs)
	}
}

// Each failure of the copy lengthens the pause, but never so far that the repair is late once the disk works again.
func TestRepair_PausesAfterUnpackingHasFailed(t *testing.T) {
	c, n := corrupted(t)
	n.log.packed = true
	c.turn(1, actor.Event{Kind: CorruptionFound, Err: &event.CorruptionError{File: "1.seg"}})
	c.settle(-1)
	for _, want := range []int{10, 20, 40, 50, 50} {
		c.turn(1, actor.Event{Kind: upkeep.JobReply, Body: n.log.running, Err: vfs.ErrNoSpace})
		pause := 0
		for ; n.log.running == nil && pause < 1000; pause++ {
			for node := range c.nodes {
				c.tick(node, 1)
			}
			c.settle(-1)
		}
		if pause < want || pause > max(want, roundTripTicks) {
			t.Fatalf("the next try begins after %d ticks, want %d", pause, want)
		}
	}
	n.log.packed = false
	c.turn(1, actor.Event{Kind: upkeep.JobReply, Body: n.log.running})
	if n.log.corrupt > 0 {
		t.Errorf("%d entries are still corrupt", n.log.corrupt)
	}
}

// TestRepair_FromLeavingVoter: only the voter that a change of members is about to remove can send the entries.
func TestRepair_FromLeavingVoter(t *testing.T) {
	c, n := corrupted(t)
	conf, leaving := n.replica.group.conf, c.nodes[0].replica.ID()
	conf.VotersOutgoing = slices.Clone(conf.Voters)
	conf.Voters = slices.DeleteFunc(slices.Clone(conf.Voters), func(id uint64) bool { return id == leaving })
	c.cut[1][2] = true
	c.turn(1, actor.Event{Kind: CorruptionFound, Err: &event.CorruptionError{File: "1.seg"}})
	c.settle(-1)
	if n.log.corrupt > 0 {
		t.Errorf("%d entries are still damaged", n.log.corrupt)
	}
}

// TestRepair_NodeAway: the node that is asked first is not there. Once another one has answered, that is asked for all
// else.
func TestRepair_NodeAway(t *testing.T) {
	c, n := corrupted(t)
	c.cut[1][0] = true
	c.turn(1, actor.Event{Kind: CorruptionFound, Err: &event.CorruptionError{File: "1.seg"}})
	for range roundTripTicks {
		c.tick(1, 1)
		c.settle(-1)
	}
	if n.log.corrupt > 0 {
		t.Errorf("%d entries are still damaged", n.log.corrupt)
	}
	n.log.firstCorrupt, n.log.corrupt = 2, 25
	c.turn(1, actor.Event{Kind: CorruptionFound, Err: &event.CorruptionError{File: "1.seg"}})
	c.settle(-1)
	if n.log.corrupt > 0 {
		t.Errorf("%d entries wait for a node that is away", n.log.corrupt)
	}
}

// TestRepair_EarlierSegmentFirst: the repair of a header needs the end of the segment before it, which nobody reads.
func TestRepair_EarlierSegmentFirst(t *testing.T) {
	c, n := corrupted(t)
	n.log.blocker = &event.CorruptionError{File: "1.seg"}
	c.turn(1, actor.Event{Kind: CorruptionFound, Err: &event.CorruptionError{File: "2.seg"}})
	c.settle(-1)
	if n.log.corrupt > 0 || n.replica.State(0).Mending {
		t.Errorf("%d entries are still corrupt, or the repair goes on", n.log.corrupt)
	}
}
