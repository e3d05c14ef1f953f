package replica

import (
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
)

// Raft sends a MsgApp for each step of the commit index, and answers each MsgApp. This file leaves out the messages
// that would tell their receiver nothing new (decision 0240). Raft copes with lost messages, so a mistake here would
// rather cost time than events: each rule has to keep what Raft would otherwise repeat only after a heartbeat.

// outgoing is the state of those rules.
type outgoing struct {
	unsent []*pb.Message // MsgApp and MsgAppResp that wait for the end of the turn, in order

	// confirmed is the highest entry that this replica has confirmed to a leader, or will confirm after its sync. The
	// term is that leader's.
	confirmed position
	isAsked   bool // since the last Ready, a MsgApp has come that needs an answer
}

// sendLater keeps a MsgApp or a MsgAppResp until the end of the turn. If one message can do the work of this one and of
// the last one for the same member, only that message is kept.
func (o *outgoing) sendLater(m *pb.Message) {
	m.Entries = slices.Clone(m.Entries) // storage.append may overwrite the array in this turn
	for i, last := range slices.Backward(o.unsent) {
		if last.GetTo() != m.GetTo() {
			continue
		}
		if both := combine(last, m); both != nil {
			o.unsent[i] = both
			return
		}
		break
	}
	o.unsent = append(o.unsent, m)
}

// combine returns a message that says all that two consecutive messages to one member say, or nil if there is none.
func combine(first, second *pb.Message) *pb.Message {
	switch {
	case first.GetType() != second.GetType():
		return nil
	case first.GetTerm() != second.GetTerm():
		return nil
	case first.GetReject() || second.GetReject():
		return nil
	case first.GetType() == pb.MsgAppResp && first.GetIndex() > second.GetIndex():
		return first
	case first.GetType() == pb.MsgAppResp:
		return second
	case lastIndexOf(first) != second.GetIndex(): // the leader has gone back
		return nil
	case len(first.GetEntries()) == 0:
		return second
	case len(second.GetEntries()) == 0:
		first.Commit = second.Commit
		return first
	}
	return nil
}

// sendUnsent sends the messages that sendLater has kept.
func (r *Replica) sendUnsent(env *actor.Env) {
	o := &r.outgoing
	for _, m := range o.unsent {
		r.sendNow(env, m)
	}
	clear(o.unsent)
	o.unsent = o.unsent[:0]
}

// noteAsked notes whether a message needs an answer. A MsgApp that only raises the commit index needs none. Raft also
// probes with empty messages, after an answer was lost, but a repeated probe raises nothing.
func (r *Replica) noteAsked(m *pb.Message) {
	if m.GetType() != pb.MsgApp {
		return
	}
	raisesCommit := min(m.GetCommit(), m.GetIndex()) > max(r.disk.commit, r.heardCommit)
	if len(m.GetEntries()) > 0 || !raisesCommit {
		r.outgoing.isAsked = true
	}
}

// dropNeedlessAnswers removes the answers from a MsgStorageAppend that nobody has asked for, and that confirm nothing
// new.
func (r *Replica) dropNeedlessAnswers(m *pb.Message) {
	o := &r.outgoing
	m.Responses = slices.DeleteFunc(m.Responses, func(resp *pb.Message) bool {
		if resp.GetType() != pb.MsgAppResp || resp.GetTo() == r.group.self || resp.GetReject() {
			return false
		}
		if end := (position{resp.GetTerm(), resp.GetIndex()}); o.confirmed.isBefore(end) {
			o.confirmed = end
			return false
		}
		tellsTerm := resp.GetTo() != r.leader // a deposed leader has to hear of the present term
		return !o.isAsked && !tellsTerm
	})
}
