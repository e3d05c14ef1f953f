package replica

import (
	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
)

// A new replica takes the files of another node, which is the work of an [upkeep.Worker]. The other node may hold a
// history that an operator has given up, so the replica acknowledges nothing until its leader has confirmed the last
// entry.

// BeingTransferred is why a node may have deleted events of a new replica.
const BeingTransferred = "the replica is being transferred from another node"

// Refuted says whether the leader's log lacks the last transferred entry. Such a replica has acknowledged nothing, and
// has to be deleted.
func (r *Replica) Refuted() bool { return r.refuted }

// confirms reports whether Raft may take a message. A leader begins behind the entry that has added this replica, and
// goes back to the replica's last entry. It goes further back only if it has another entry there.
func (r *Replica) confirms(env *actor.Env, m *pb.Message) bool {
	if r.o.Confirm == nil || m.GetType() != pb.MsgApp || m.GetTerm() < r.term {
		return true
	}
	switch end := r.logEnd(); {
	case r.refuted:
		return false
	case m.GetIndex() > end.index:
		return true // Raft rejects it, and names the last entry
	case end != position{m.GetLogTerm(), m.GetIndex()}:
		env.Hooks.Sometimes("replica: transferred log refuted")
		r.refuted = true
		return false
	}
	return r.confirm(env)
}

// confirm begins to store that the log counts as this replica's own, and reports whether that is stored now.
func (r *Replica) confirm(env *actor.Env) bool {
	if r.o.Confirm != nil && !r.refuted {
		r.addSaving(env, savingConfirmed, r.o.Confirm, func(_ *actor.Env, err error) {
			if err == nil && !r.refuted {
				r.o.Confirm = nil
			}
		})
	}
	return r.o.Confirm == nil
}
