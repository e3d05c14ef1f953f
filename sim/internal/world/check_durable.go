package world

import (
	"bytes"
	"encoding/binary"
	"path"
	"slices"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/journal"
	"sierradb/core/segment"
	"sierradb/node/replica"
	"sierradb/sim/internal/model"
)

// What must be durable before a message of Raft leaves a node: the table of rule S6 in docs/internals/contracts.md.
// The check reads the medium, and believes nothing that the replica says of its syncs.

// durableTerm is a term that a life of the node was seen to have on its disk, which spares most readings.
type durableTerm struct {
	life    int
	replica uint64
	term    uint64
}

// checkDurableBefore checks a message that an actor sends to another node.
func (m *Machine) checkDurableBefore(from actor.ID, s *actor.Send) *model.Violation {
	if from.Role != actor.Replica || s.To != from {
		return nil
	}
	h, isRaft := replica.RaftHeaderOf(s.Body)
	if !isRaft {
		return nil
	}
	bucket := event.BucketID(from.N)
	m.World.Checked("S6 durable before sent")
	lacks := ""
	switch {
	case h.Type == "MsgPreVote" || h.Type == "MsgPreVoteResp":
	case h.Type == "MsgVote":
		lacks = m.lacksVote(bucket, h.Term, h.From)
	case h.Type == "MsgVoteResp" && !h.Reject:
		lacks = m.lacksVote(bucket, h.Term, h.To)
	case h.Type == "MsgReadIndex":
		if h.From == m.Log(int(bucket)).ID { // the request of another member is only passed on
			lacks = m.lacksTerm(bucket, h.From, h.LogTerm)
		}
	default:
		lacks = m.lacksTerm(bucket, h.From, h.Term)
		if lacks == "" && h.Type == "MsgAppResp" && !h.Reject {
			lacks = m.lacksEntry(bucket, h.Term, h.Index)
		}
	}
	if lacks == "" {
		return nil
	}
	if lacks == "term" && m.isSoleVoterIn(bucket, h.Term) && m.World.Excuse("one slot of a sole voter") {
		return nil
	}
	if (m.Disk.WasCorrupt(int(bucket)) || m.Disk.WasCorrupt(-1)) && m.World.Excuse("synced write lost by the disk") {
		return nil
	}
	return model.Violated("S6 durable before sent", "node %d sends %+v in bucket %d, and its disk lacks the %s",
		m.Index, h, bucket, lacks)
}

// checkLeading checks a replica that begins to lead. A sole voter syncs its term in one slot only, so it wins that term
// again if the disk loses that write.
func (m *Machine) checkLeading(f *fact.Leading) *model.Violation {
	w := m.World
	b, r := w.Model.Buckets[f.Bucket], ReplicaAt(m.Process, replica.ID(f.Bucket))
	isOwnWin := func(l model.Leader) bool { return l.Term == f.Term && l.Node == m.Index }
	if slices.ContainsFunc(b.Leaders, isOwnWin) && r != nil && r.Alone() &&
		m.Disk.WasCorrupt(int(f.Bucket)) && w.Excuse("synced write lost by the disk") {
		b.Leaders = slices.DeleteFunc(b.Leaders, isOwnWin)
	}
	return w.Model.Lead(m.Index, m.Process.Life, f, w.Sched.Now())
}

// everySlot says whether each durable slot of a bucket's raft.state has a property.
func (m *Machine) everySlot(bucket event.BucketID, has func(segment.State) bool) bool {
	file, err := m.Disk.Durable(core.BucketDir(bucket) + "/raft.state")
	for slot := range slices.Chunk(file, segment.SlotSize) {
		if _, st, _ := segment.DecodeSlot(segment.Seed(m.Disk.Salt, bucket, 0), slot); !has(st) {
			return false
		}
	}
	return err == nil
}

// isSoleVoterIn says whether the node is the only voter of a bucket, and a durable slot of raft.state has a term.
func (m *Machine) isSoleVoterIn(bucket event.BucketID, term uint64) bool {
	r := ReplicaAt(m.Process, replica.ID(bucket))
	_, err := m.Disk.Durable(core.BucketDir(bucket) + "/raft.state")
	return r != nil && r.Alone() && err == nil &&
		!m.everySlot(bucket, func(st segment.State) bool { return st.Term < term })
}

func (m *Machine) lacksVote(bucket event.BucketID, term, vote uint64) string {
	if m.everySlot(bucket, func(st segment.State) bool { return st.Term > term || st.Term == term && st.Vote == vote }) {
		return ""
	}
	return "vote"
}

func (m *Machine) lacksTerm(bucket event.BucketID, id, term uint64) string {
	seen := durableTerm{m.Process.Life, id, term}
	if term == 0 || m.durableTerms[bucket] == seen {
		return ""
	}
	if !m.everySlot(bucket, func(st segment.State) bool { return st.Term >= term }) {
		return "term"
	}
	m.durableTerms[bucket] = seen
	return ""
}

// lacksEntry looks for the frame of a confirmed entry in the journal and in the segments. It leaves out an entry that
// is committed, whose frame may be compressed, and one that a leader of a later term may have replaced.
func (m *Machine) lacksEntry(bucket event.BucketID, term, index uint64) string {
	log := m.Served(int(bucket))
	if log == nil || index <= m.Log(int(bucket)).Shown() || index <= log.Applied() || log.HardState().Term > term {
		return ""
	}
	entryTerm, isWritten := log.Term(index)
	if !isWritten {
		return "entry"
	}
	const termBytes = 6
	head := binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, entryTerm)[:termBytes], index)
	dir := core.BucketDir(bucket)
	names, _ := m.Disk.List(dir)
	files := []string{journal.Name}
	for _, name := range names {
		if path.Ext(name) == ".seg" {
			files = append(files, path.Join(dir, name))
		}
	}
	for _, name := range slices.Backward(files) {
		if data, _ := m.Disk.Durable(name); bytes.Contains(data, head) {
			return ""
		}
	}
	return "entry"
}
