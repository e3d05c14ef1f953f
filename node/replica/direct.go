package replica

import (
	"bytes"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
)

// On a node without a network, a group of one can't get another member before the next start. Once Raft has made the
// replica the leader, there is nothing left to agree on: an entry is committed when it is synced. So the replica
// commits directly for the rest of its life. It puts the messages that Raft would have made into the same lists of
// r.disk, and everything that reaches the disk is the same.
//
// That saves Raft's allocations and copies for each batch, which matter because one client, or many buckets, make
// nearly each append a batch of its own. A store can change between the two ways at any start, as it does when a single
// server grows into a cluster. Both ways need tests, so the simulator runs both on the same store.

// direct is the state of a replica that commits without Raft.
type direct struct {
	isDecided bool
	isOn      bool          // Raft's log is out of date, so Raft must get no proposal, no read and no timer tick
	spare     []*pb.Message // applied messages; the capacity of their Entries holds entries for reuse
}

// sharedBytes is how much data of several entries may share one allocation. The feed keeps single entries in memory,
// and with each of them all that shares its allocation.
const sharedBytes = 32 << 10

// decideOnDirect decides whether the replica does without Raft. That happens once, at the first append or read that
// finds no work of Raft under way.
//
// A crash may have left the first map in the log alone. The node then adopts that map, and its planner may propose the
// next one, which needs Raft.
func (r *Replica) decideOnDirect(env *actor.Env) {
	if r.o.Closed && !r.direct.isDecided && r.group.single() && r.group.logged == nil && r.isRaftAtRest() {
		r.direct.isDecided = true
		r.direct.isOn = !env.Hooks.Buggify("replica/stay-with-raft")
	}
}

// isRaftAtRest says whether this replica leads, has applied its whole log, and owes Raft no response.
func (r *Replica) isRaftAtRest() bool {
	d := &r.disk
	hasMessages := len(d.appends)+len(d.syncing)+len(d.applies) > 0
	return r.canAppend() && r.log.Applied() == r.lastIndex && !hasMessages && !r.raft.HasReady()
}

// proposeDirectly copies the entries of the batch into the message that waits for the next write.
func (r *Replica) proposeDirectly(env *actor.Env) {
	env.Hooks.Sometimes("replica: batch proposed without Raft")
	data, ends := r.evaluator.Entries()
	d := &r.disk
	if len(d.appends) == d.batch { // the messages of a write that has begun must not change
		d.appends = append(d.appends, r.direct.newMessage())
	}
	m := d.appends[len(d.appends)-1]
	var copied []byte
	start := 0
	for i, end := range ends {
		if len(copied) == 0 {
			copied = bytes.Clone(data[start:sharedEnd(start, ends[i:])])
		}
		size := end - start
		e := addEntryTo(m)
		*e.Term = r.term
		*e.Index = r.lastIndex + uint64(i) + 1
		e.Data, copied = copied[:size:size], copied[size:]
		start = end
	}
	d.waitingEntries += len(ends)
	d.waitingBytes += int64(start)
}

// sharedEnd returns the end of the last entry that shares an allocation with the one from start to ends[0].
func sharedEnd(start int, ends []int) int {
	n := 1
	for n < len(ends) && ends[n]-start <= sharedBytes {
		n++
	}
	return ends[n-1]
}

// commitDirectly commits the entries whose barrier has ended.
func (r *Replica) commitDirectly() {
	d := &r.disk
	d.commit = d.synced
	d.applies = append(d.applies, d.syncing...)
}

func (p *direct) newMessage() *pb.Message {
	n := len(p.spare)
	if n == 0 {
		return new(pb.Message)
	}
	m := p.spare[n-1]
	p.spare[n-1] = nil
	p.spare = p.spare[:n-1]
	return m
}

// addEntryTo adds an entry to a message, and returns the entry for the caller to fill in.
func addEntryTo(m *pb.Message) *pb.Entry {
	n := len(m.Entries)
	if n < cap(m.Entries) && m.Entries[:n+1][n] != nil {
		m.Entries = m.Entries[:n+1]
	} else {
		m.Entries = append(m.Entries, &pb.Entry{Term: new(uint64), Index: new(uint64)})
	}
	return m.Entries[n]
}

// recycle takes a message after an apply, with the entries that it had before. Those that it still has are not applied.
func (p *direct) recycle(m *pb.Message, before []*pb.Entry) {
	if !p.isOn {
		return
	}
	for _, e := range before[:len(before)-len(m.Entries)] {
		e.Data = nil
	}
	if len(m.Entries) == 0 {
		m.Entries = before[:0]
		p.spare = append(p.spare, m)
	}
}
