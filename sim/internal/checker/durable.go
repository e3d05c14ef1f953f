package checker

import (
	"bytes"
	"encoding/binary"
	"path"
	"slices"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/journal"
	"sierradb/core/segment"
	"sierradb/node/replica"
	"sierradb/node/wire"
	"sierradb/sim/internal/model"
)

// Durability checks that a node has on its disk what it promises to another one ("S6 durable before sent"). The table
// of rule S6 in docs/internals/contracts.md says what that is for each message of Raft. The checks read the medium, and
// believe nothing that the replica says of its syncs.
type Durability struct {
	*Run
	m *Machine

	durableTerms []durableTerm // by bucket
}

// NewDurability returns the checker for a machine.
func NewDurability(r *Run, m *Machine) *Durability {
	return &Durability{Run: r, m: m, durableTerms: make([]durableTerm, r.Knobs.Buckets)}
}

// durableTerm is a term that a life of the node was seen to have on its disk, which spares most readings.
type durableTerm struct {
	life    int
	replica uint64
	term    uint64
}

// CheckDurableBefore checks a message that an actor sends to another node.
func (ck *Durability) CheckDurableBefore(from actor.ID, s *actor.Send) *model.Violation {
	m := ck.m
	if from.Role != actor.Replica || s.To != from {
		return nil
	}
	h, isRaft := replica.RaftHeaderOf(s.Body)
	if !isRaft {
		return nil
	}
	bucket := event.BucketID(from.N)
	ck.Checked("S6 durable before sent")
	lacks := ""
	switch {
	case h.Type == "MsgPreVote" || h.Type == "MsgPreVoteResp":
	case h.Type == "MsgVote":
		lacks = ck.lacksVote(bucket, h.Term, h.From)
	case h.Type == "MsgVoteResp" && !h.Reject:
		lacks = ck.lacksVote(bucket, h.Term, h.To)
	case h.Type == "MsgReadIndex":
		if h.From == m.Log(int(bucket)).ID { // the request of another member is only passed on
			lacks = ck.lacksTerm(bucket, h.From, h.LogTerm)
		}
	default:
		lacks = ck.lacksTerm(bucket, h.From, h.Term)
		if lacks == "" && h.Type == "MsgAppResp" && !h.Reject {
			lacks = ck.lacksEntry(bucket, h.Term, h.Index)
		}
	}
	if lacks == "" {
		return nil
	}
	if lacks == "term" && ck.isSoleVoterIn(bucket, h.Term) && ck.Excuse("one slot of a sole voter") {
		return nil
	}
	if (m.Disk().WasCorrupt(int(bucket)) || m.Disk().WasCorrupt(-1)) && ck.Excuse("synced write lost by the disk") {
		return nil
	}
	return model.Violated("S6 durable before sent", "node %d sends %+v in bucket %d, and its disk lacks the %s",
		m.Index, h, bucket, lacks)
}

// CheckPollAnswer checks the terms with which a node answers a poll.
func (ck *Durability) CheckPollAnswer(s *actor.Send) *model.Violation {
	if !isOfPoll(s) {
		return nil
	}
	var answer wire.Rows
	if s.Body[0] != wire.KindRows || answer.Decode(s.Body[1:]) != nil {
		return nil
	}
	ck.Checked("S6 durable before sent")
	for _, row := range answer.Rows {
		if ck.lacksTerm(row.Bucket, row.Replica, row.Term) == "" {
			continue
		}
		if (ck.m.Disk().WasCorrupt(int(row.Bucket)) || ck.m.Disk().WasCorrupt(-1)) &&
			ck.Excuse("synced write lost by the disk") {
			continue
		}
		return model.Violated("S6 durable before sent", "node %d answers with %+v, and its disk lacks the term", ck.m.Index,
			row)
	}
	return nil
}

// everySlot says whether each durable slot of a bucket's raft.state has a property.
func (ck *Durability) everySlot(bucket event.BucketID, has func(segment.State) bool) bool {
	file, err := ck.m.Disk().Durable(core.BucketDir(bucket) + "/raft.state")
	for slot := range slices.Chunk(file, segment.SlotSize) {
		if _, st, _ := segment.DecodeSlot(segment.Seed(ck.m.Disk().Salt, bucket, 0), slot); !has(st) {
			return false
		}
	}
	return err == nil
}

// isSoleVoterIn says whether the node is the only voter of a bucket, and a durable slot of raft.state has a term.
func (ck *Durability) isSoleVoterIn(bucket event.BucketID, term uint64) bool {
	r := ReplicaAt(ck.m.Process, replica.ID(bucket))
	_, err := ck.m.Disk().Durable(core.BucketDir(bucket) + "/raft.state")
	return r != nil && r.Alone() && err == nil &&
		!ck.everySlot(bucket, func(st segment.State) bool { return st.Term < term })
}

func (ck *Durability) lacksVote(bucket event.BucketID, term, vote uint64) string {
	if ck.everySlot(bucket, func(st segment.State) bool { return st.Term > term || st.Term == term && st.Vote == vote }) {
		return ""
	}
	return "vote"
}

func (ck *Durability) lacksTerm(bucket event.BucketID, id, term uint64) string {
	seen := durableTerm{ck.m.Process.Life, id, term}
	if term == 0 || ck.durableTerms[bucket] == seen {
		return ""
	}
	if !ck.everySlot(bucket, func(st segment.State) bool { return st.Term >= term }) {
		return "term"
	}
	ck.durableTerms[bucket] = seen
	return ""
}

// lacksEntry looks for the frame of a confirmed entry in the journal and in the segments. It leaves out an entry that
// is committed, whose frame may be compressed, and one that a leader of a later term may have replaced.
func (ck *Durability) lacksEntry(bucket event.BucketID, term, index uint64) string {
	m := ck.m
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
	names, _ := m.Disk().List(dir)
	files := []string{journal.Name}
	for _, name := range names {
		if path.Ext(name) == ".seg" {
			files = append(files, path.Join(dir, name))
		}
	}
	for _, name := range slices.Backward(files) {
		if data, _ := m.Disk().Durable(name); bytes.Contains(data, head) {
			return ""
		}
	}
	return "entry"
}
