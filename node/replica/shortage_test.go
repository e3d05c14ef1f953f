package replica

import (
	"errors"
	"testing"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/replica/internal/leadership"
	"sierradb/vfs"
)

// TestLookup_DiskFull: a follower whose disk is full serves what it has, and does not let clients wait for what it
// can't store.
func TestLookup_DiskFull(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	c.append(0, "s", event.Expected{}, false)
	c.settle(-1)
	c.tick(0, 1)
	c.settle(-1)
	read := func(what string, client int, want error) {
		t.Helper()
		c.read(client)
		c.settle(-1)
		if o := c.ops[len(c.ops)-1]; !o.done || !errors.Is(o.err, want) {
			t.Errorf("%s: done: %v, error: %v, expected: %v", what, o.done, o.err, want)
		}
	}
	log := c.nodes[2].log
	log.appendErr, log.reserveErr = vfs.ErrNoSpace, vfs.ErrNoSpace
	read("nothing is missing", 2, nil)
	c.steps++
	c.append(0, "s", event.Expected{}, false)
	c.settle(-1)
	read("an event is missing", 2, event.ErrUnavailable)
	read("on another node", 1, nil)
	log.appendErr, log.reserveErr = nil, nil
	c.tick(2, 1)
	c.settle(-1)
	read("there is space again", 2, nil)
	c.finish()
}

// TestLeadership_NotOfferedToFullDisk fills the disk of the node that should lead while another one does: whoever waits
// for it to take the leadership takes no appends.
func TestLeadership_NotOfferedToFullDisk(t *testing.T) {
	c := newTestCluster(t)
	c.elect(1)
	c.nodes[0].log.appendErr, c.nodes[0].log.reserveErr = vfs.ErrNoSpace, vfs.ErrNoSpace
	for tick := range 3 * moveTicks {
		if tick%moveTicks < leadership.MoveBehind/2 { // it lacks few enough entries to be asked at first
			c.steps++
			c.append(2, "s", event.Expected{}, false)
			c.settle(-1)
			if o := c.ops[len(c.ops)-1]; !o.done || o.err != nil {
				t.Fatalf("tick %d: the append is done: %v, error: %v", tick, o.done, o.err)
			}
		}
		for i := range c.nodes {
			c.tick(i, 1)
		}
		c.settle(-1)
	}
	c.nodes[0].log.appendErr, c.nodes[0].log.reserveErr = nil, nil
	c.leaderWithin(t, 2*moveTicks, func(node int) bool { return node == 0 })
	c.finish()
}

// TestForwarded_WaitsForSuccessor fills the disk of the leader. Clients of the other nodes wait until one of these
// leads.
func TestForwarded_WaitsForSuccessor(t *testing.T) {
	for _, appendErr := range []error{nil, vfs.ErrNoSpace} {
		c := newTestCluster(t)
		c.elect(0)
		c.nodes[0].log.reserveErr, c.nodes[0].log.appendErr = vfs.ErrNoSpace, appendErr
		for tick := range 20 {
			for client := range nodeCount {
				c.steps++
				c.append(client, "s", event.Expected{}, false)
			}
			c.settle(-1)
			for i := range c.nodes {
				c.tick(i, 1)
			}
			c.settle(-1)
			for _, o := range c.ops {
				if o.client > 0 && o.err != nil || tick > 10 && !o.done && o.client > 0 {
					t.Fatalf("tick %d: %s", tick, o)
				}
			}
		}
		c.finish()
	}
}

// TestForwarded_AllFull: if no other node has space, either, clients hear that soon.
func TestForwarded_AllFull(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	for _, n := range c.nodes {
		n.log.reserveErr = vfs.ErrNoSpace
	}
	for range 3 * handOverTicks {
		for i := range c.nodes {
			c.tick(i, 1)
		}
		c.steps++
		c.append(1, "s", event.Expected{}, false)
		c.settle(-1)
	}
	if o := c.ops[len(c.ops)-1]; !o.done || !errors.Is(o.err, event.ErrDiskFull) {
		t.Errorf("%s", o)
	}
	c.finish()
}

// TestForwarded_WaitInOrder: a leader without space leaves an append to its successor, and finds space before it comes
// to a later one of the same client.
func TestForwarded_WaitInOrder(t *testing.T) {
	wrong := play(roomy, []step{{fillDisk, 2, 0, 2}, {elect, 2, 0, 0}, {appends, 1, 2, 0}, {deliver, 1, 2, 0},
		{appends, 1, 2, 0}, {appends, 2, 0, 0}}, t.Logf)
	if wrong != "" {
		t.Error(wrong)
	}
}

// TestForwarded_Unseen: the disk of a follower becomes full while an append is on its way to the leader.
func TestForwarded_Unseen(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	c.nodes[2].log.appendErr = vfs.ErrNoSpace
	c.append(2, "s", event.Expected{}, false)
	c.settle(-1)
	c.tick(2, unseenTicks+1)
	if o := c.ops[0]; !o.done || !errors.Is(o.err, event.ErrTimeout) {
		t.Errorf("%s", o)
	}
	c.finish()
}

// TestDisk_SyncFindsNoSpace: the sync of an append fails on each node in turn, since there is no space. The append
// waits until it could be written again, and nothing was lost when power is.
func TestDisk_SyncFindsNoSpace(t *testing.T) {
	for i := range nodeCount {
		c := newTestCluster(t)
		c.elect(0)
		c.settle(-1)
		c.append(0, "s", event.Expected{}, false)
		end := c.nodes[i].log.LastIndex()
		for len(c.nodes[i].barrier) == 0 {
			c.deliverAll(0, i)
			c.turn(i)
		}
		c.sync(i, vfs.ErrNoSpace)
		if n := c.nodes[i]; n.replica.Halted() || n.replica.disk.shortage == nil || n.log.LastIndex() > end {
			t.Fatalf("node %d: halted: %t, shortage: %v, its log ends at %d, before at %d",
				i, n.replica.Halted(), n.replica.disk.shortage, n.log.LastIndex(), end)
		}
		c.tick(i, 1)
		c.settle(-1)
		if o := c.ops[0]; !o.done || o.err != nil {
			t.Errorf("node %d: the append is done: %v, error: %v", i, o.done, o.err)
		}
		c.crash(i, true, false)
		c.finish()
	}
}

// The leader asks a follower again after each heartbeat. The answers wait for the disk, and must not pile up.
func TestDisk_RepeatedAnswersWaitOnce(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	c.nodes[2].log.appendErr = vfs.ErrNoSpace
	c.append(0, "a", event.Expected{}, false)
	for range 200 {
		c.tick(0, 1)
		c.settle(-1)
	}
	if n := len(c.nodes[2].replica.disk.appends); n == 0 || n > 5 {
		t.Errorf("%d messages wait for the disk", n)
	}
	c.nodes[2].log.appendErr = nil
	c.finish()
}

// onceUnsavable is a log of which one write of raft.state finds no space.
type onceUnsavable struct {
	Log
	writes, failing int
}

func (l *onceUnsavable) SaveState(st segment.State, sync bool) error {
	l.writes++
	if l.writes == l.failing {
		return vfs.ErrNoSpace
	}
	return l.Log.SaveState(st, sync)
}

// Whichever write of raft.state finds no space, the replica does not take it for done, which the cluster checks after
// each turn. It writes the term and the vote again, and goes on.
func TestDisk_StateFindsNoSpace(t *testing.T) {
	for i := range nodeCount {
		for failing := 1; ; failing++ {
			c := newTestCluster(t)
			n := c.nodes[i]
			log := &onceUnsavable{Log: n.log, failing: failing}
			n.replica.log = log
			for leader := range 2 {
				c.elect(leader)
				c.steps++
				c.append(leader, "s", event.Expected{}, false)
				c.pass(2)
			}
			c.finish()
			if n.replica.log != log || n.log.state.Term != n.replica.term {
				t.Errorf("node %d has halted after its write %d, or has saved %+v in term %d", i, failing, n.log.state,
					n.replica.term)
			}
			if log.writes < failing {
				break
			}
		}
	}
}
