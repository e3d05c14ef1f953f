package replica

import (
	"errors"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/core/actor"
	"sierradb/core/deletion"
)

// A new replica takes the files of another node. The indexer does that work. The other node may hold a history that an
// operator has given up, so the replica acknowledges nothing until its leader has confirmed the last entry.

// Transfer is the work of making a replica from the files of another node.
type Transfer interface {
	deletion.Work
	// Bytes returns how many bytes the files have so far.
	Bytes() int64
	// Received returns how many bytes the last step has copied. Only those count towards the rate.
	Received() int64
}

const (
	// TransferRequest asks an indexer to do the Transfer in Body, or to cancel its transfer if Body is nil. It returns
	// once for each Transfer, with the bytes of the files as its Token, and with Err if there is no replica.
	TransferRequest actor.Kind = iota + 91
	// TransferProgress tells the gateway that the files have Token bytes so far. The gateway sends it back, and only then
	// gets the next one (rule S21).
	TransferProgress
)

const (
	// TransfersMax is how many transfers a node runs at the same time.
	TransfersMax = 2
	// transferBytes are read in one step.
	transferBytes = 4 << 20
	// A simulated store is so small that its transfer would end before anything else happens. So the simulator makes up
	// to slowStepsMax steps small, with a pause of slowPause before each.
	slowStepsMax, slowPause = 48, 200 * actor.Millisecond
)

// BeingTransferred is why a node may have deleted events of a new replica.
const BeingTransferred = "the replica is being transferred from another node"

// ErrCanceled ends a transfer that is no longer wanted.
var ErrCanceled = errors.New("the transfer was canceled")

// transferToken identifies the timer of the indexer's present transfer.
func (x *Indexer) transferToken() uint64 { return compactionToken + x.transfers }

func (x *Indexer) beginTransfer(env *actor.Env, t Transfer) {
	x.transfer = t
	x.transfers = x.transfers + 1
	x.slowSteps = 0
	for range slowStepsMax {
		if env.Hooks.Buggify("indexer/slow-transfer") {
			x.slowSteps++
		}
	}
	env.Tell(TransferPacerID, actor.Event{Kind: turnRequest, Body: x.transferToken()})
}

// awaitTurn sets the timer for the next step of a compaction, a transfer or the scrub.
func (x *Indexer) awaitTurn(env *actor.Env, wait actor.Instant, token uint64) {
	if token == x.transferToken() && x.slowSteps > 0 {
		x.slowSteps, wait = x.slowSteps-1, wait+slowPause
	}
	env.After(wait, token)
}

// transferOn does a step of the transfer.
func (x *Indexer) transferOn(env *actor.Env) {
	n := int64(transferBytes)
	if x.slowSteps > 0 || env.Hooks.Buggify("indexer/small-steps") {
		n = 1 + int64(env.Rand.Intn(4096))
	}
	done, err := x.transfer.Step(n)
	if !x.progressTold {
		x.progressTold = true
		env.Tell(ID(x.Bucket), actor.Event{Kind: TransferProgress, Token: uint64(x.transfer.Bytes())})
	}
	env.Tell(TransferPacerID, actor.Event{Kind: turnTaken, Token: uint64(x.transfer.Received())})
	if done || err != nil {
		x.endTransfer(env, err)
		return
	}
	env.Tell(TransferPacerID, actor.Event{Kind: turnRequest, Body: x.transferToken()})
}

func (x *Indexer) endTransfer(env *actor.Env, err error) {
	if x.transfer == nil {
		return
	}
	bytes := uint64(x.transfer.Bytes())
	x.transfer.Abandon()
	x.transfer, x.slowSteps = nil, 0
	env.Tell(TransferPacerID, actor.Event{Kind: turnsEnded})
	env.Tell(ID(x.Bucket), actor.Event{Kind: TransferRequest, Token: bytes, Err: err})
}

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
