package replica

import (
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/mutants"
)

func TestSaveCommit_AfterEachBatch(t *testing.T) {
	b := newBench(t, 1<<20)
	for range 3 {
		b.turn(appending(appendTo("orders", event.Expected{})))
		b.syncAll()
		if b.log.state.Commit != b.log.LastIndex() {
			t.Fatalf("raft.state has %d of %d entries", b.log.state.Commit, b.log.LastIndex())
		}
	}
}

func TestSaveCommit_InABucketThatIsNeverIdle(t *testing.T) {
	b := newBench(t, 1<<20)
	b.turn(appending(appendTo("orders", event.Expected{})))
	for range 3 {
		synced := b.log.LastIndex()
		b.turn(appending(appendTo("orders", event.Expected{})))
		b.sync(nil)
		if b.log.state.Commit != synced || b.log.LastIndex() != synced+1 {
			t.Fatalf("raft.state has %d of %d entries, want %d", b.log.state.Commit, b.log.LastIndex(), synced)
		}
	}
}

func TestStop_SavesTheCommitIndexWithoutATick(t *testing.T) {
	for _, isSyncing := range []bool{false, true} {
		b := newBench(t, 1<<20)
		b.turn(appending(appendTo("orders", event.Expected{})))
		b.syncAll()
		if isSyncing {
			b.turn(appending(appendTo("orders", event.Expected{})))
		}
		b.turn(actor.Event{Kind: actor.Stop})
		b.syncAll()
		if b.log.state.Commit != b.log.LastIndex() {
			t.Errorf("syncing %t: raft.state has %d of %d entries", isSyncing, b.log.state.Commit, b.log.LastIndex())
		}
	}
}

// unsavedInCluster returns how many replicas of three lack a commit index after some appends within one timer tick.
func unsavedInCluster() (replicas int) {
	c := newCluster(roomy, func(string, ...any) {})
	c.elect(0)
	for range 3 {
		c.appendAt(0)
		c.settle(-1)
	}
	for _, n := range c.nodes {
		if n.log.state.Commit != n.log.LastIndex() {
			replicas++
		}
	}
	return replicas
}

func TestSaveCommit_AtOnceInACluster(t *testing.T) {
	if n := unsavedInCluster(); n > 0 {
		t.Errorf("%d replicas wait for a timer tick", n)
	}
}

func TestSaveCommit_FindsBugInACluster(t *testing.T) {
	mutants.Plant(t, "cluster-commit-waits")
	if unsavedInCluster() == 0 {
		t.Error("nothing shows it")
	}
}

func TestSyncNote_CarriesTheCommitIndex(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	c.commitWithout1()
	var together []actor.Event
	for _, s := range c.links[0][1] {
		together = append(together, actor.Event{From: c.nodes[0].env.Self, Kind: actor.Received, Body: s.Body})
	}
	c.turn(1, together...)
	log := c.nodes[1].log
	log.saves, log.notedCommits = 0, 0
	c.sync(1, nil)
	if log.state.Commit != 2 || log.saves != 1 || log.notedCommits != 1 {
		t.Errorf("raft.state has the index %d after %d writes, %d with a note", log.state.Commit, log.saves, log.notedCommits)
	}
}

func TestSyncNote_CommitsNoReplacedEntry(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	c.isolate(0, true)
	c.appendAt(0)
	deposed := c.nodes[0]
	hanging := deposed.barrier
	deposed.barrier = nil
	c.elect(1)
	leader := c.nodes[1].replica
	c.deliver(1, 0, actor.Send{Body: encodeRaft(&pb.Message{
		Type: pb.MsgApp.Enum(), From: &leader.group.self, To: &deposed.replica.group.self, Term: &leader.term,
		LogTerm: &deposed.replica.term, Index: ptr[uint64](1), Commit: ptr[uint64](2),
		Entries: []*pb.Entry{{Term: &leader.term, Index: ptr[uint64](2)}},
	})})
	deposed.barrier = hanging
	c.sync(0, nil)
	if known, saved := deposed.replica.disk.commit, deposed.log.state.Commit; known != 2 || saved != 1 {
		t.Errorf("the commit index is %d, and %d in raft.state; want 2 and 1", known, saved)
	}
}
