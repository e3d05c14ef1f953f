package replica

import (
	"fmt"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/internal/base/logpoint"
	"sierradb/node/internal/idle"
)

const noRow = "no row"

// rowOf gives a node a table if it has none, and describes its row.
func (c *cluster) rowOf(node int) string {
	r := c.nodes[node].replica
	if r.o.Table == nil {
		r.o.Table = idle.NewTable(1)
		r.sleeper = idle.NewSleeper(r.o.Table, 0, sleepHost{host{r}})
		r.sleeper.Publish(r.row())
	}
	row := r.o.Table.Row(0)
	if row.Term == 0 {
		return noRow
	}
	return fmt.Sprintf("term %d, commit %d, applied %d", row.Term, row.Commit, row.Applied)
}

// rowAfter returns a script that changes the replica of a node, and describes its row. Node 0 leads.
func rowAfter(node int, change func(*Replica)) func(*cluster) string {
	return func(c *cluster) string {
		change(c.nodes[node].replica)
		return c.rowOf(node)
	}
}

var rowScripts = []messageScript{
	{"the row of a leader", "", "term 1, commit 1, applied 1", rowAfter(0, func(*Replica) {})},
	{"a row with amnesia", "row-with-amnesia", noRow, rowAfter(1, func(r *Replica) {
		r.amnesia = &amnesia{lostUpTo: position{9, 9}}
	})},
	{"a row before the term is saved", "row-before-term-is-saved", noRow, rowAfter(1, func(r *Replica) { r.term++ })},
	{"the row of a learner", "", noRow, rowAfter(1, func(r *Replica) {
		r.group.conf = &pb.ConfState{Voters: []uint64{11, 13, 14}, Learners: []uint64{12}}
	})},
	{"a row in a joint change", "row-while-joint", noRow, rowAfter(0, func(r *Replica) {
		r.group.conf.VotersOutgoing = []uint64{11, 13, 14}
	})},
	{"a row in a pending change", "row-during-change", noRow, rowAfter(0, func(r *Replica) {
		r.changeIndex = r.lastIndex + 1
	})},
	{"a row in a forced recovery", "row-while-forced", noRow, rowAfter(0, func(r *Replica) { r.group.forced = true })},
	{"a row beside a removed node", "row-beside-removed-node", noRow, rowAfter(1, func(r *Replica) {
		r.o.Map = &placement.Map{Nodes: []placement.Node{{State: placement.Removed}}}
	})},
	{"a row after a divergence", "row-of-diverged", noRow, rowAfter(0, func(r *Replica) {
		r.log.(*fakeLog).divergence.Entry = 1
		r.makeParts()
	})},
	{"a row before the first commit", "row-before-commit", noRow, rowAfter(0, func(r *Replica) { r.termStart++ })},
	{"the row of a replica that has halted", "row-outlives-replica", noRow, func(c *cluster) string {
		c.rowOf(0)
		c.nodes[0].replica.halt(c.nodes[0].env, errReplaced) // its gateway may drop it before the turn ends
		return c.rowOf(0)
	}},
	{"the row follows the commit index", "row-of-applied", "term 1, commit 2, applied 1", func(c *cluster) string {
		c.rowOf(0)
		c.appendAt(0)
		for follower := 1; follower < nodeCount; follower++ {
			c.deliverAtOnce(0, follower)
			c.sync(follower, nil)
			c.deliverAtOnce(follower, 0)
		}
		return c.rowOf(0)
	}},
	{"a lookup brings a read index that is applied", "", "1 answer, 0 messages", lookUpWithIndex(11, 1)},
	{"a lookup brings a later read index", "brought-index-not-awaited", "0 answer, 0 messages", lookUpWithIndex(11, 2)},
	{"a lookup brings the read index of another history", "index-of-any-leader", "0 answer, 1 messages",
		lookUpWithIndex(13, 1)},
}

func lookUpWithIndex(leader, index uint64) func(*cluster) string {
	return func(c *cluster) string {
		n := c.nodes[1]
		l := &Lookup{Selection: event.Selection{Kind: ReadIndex}}
		l.SetReadIndex(logpoint.ReadIndex{Point: logpoint.Point{Term: 1, Leader: leader, Index: index}})
		n.replica.Step(n.env, &actor.Event{Kind: LookupRequest, Body: l})
		n.replica.Flush(n.env)
		return fmt.Sprintf("%d answer, %d messages", len(n.env.Out.Tells), len(n.env.Out.Sends))
	}
}
