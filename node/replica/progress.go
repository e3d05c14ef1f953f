package replica

import (
	"errors"

	"go.etcd.io/raft/v3"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/progress"
)

// What a replica knows of the batches in which coordinators store the progress of consumer groups (decision 0134).

// SurveyProgress fills in what a coordinator needs to know for its batches, and for the state of a group.
func (r *Replica) SurveyProgress(s *Survey) {
	if s.ForGroups {
		r.leadership.NoteGroups()
		s.IsHandingOver = r.handsOverByPlan()
	}
	if commit := r.raft.BasicStatus().GetCommit(); commit > r.log.Applied() {
		s.Unapplied = r.lastApplied()
		s.Unapplied.Index = commit
	}
	if s.Batch == nil {
		return
	}
	own := event.PartitionID(r.o.Partitions)
	found, err := r.log.StreamPositions(nil, own, progress.Key, *s.Batch, *s.Batch, 1, false)
	if len(found) > 0 {
		s.BatchIsGivenUp = r.log.IsGivenUp(found[0])
	} else if lost := (*event.LostError)(nil); errors.As(err, &lost) {
		awaitsRepair, _ := r.log.CorruptRange(own)
		s.BatchIsGivenUp = awaitsRepair == nil
	}
}

// handsOverByPlan says whether a planned hand-over has begun, and has not been given up. It asks Raft who leads,
// because isLeader and the rest of a survey follow only in the next Flush.
func (r *Replica) handsOverByPlan() bool {
	st := r.raft.BasicStatus()
	takesAppends := st.RaftState == raft.StateLeader && st.LeadTransferee == 0
	return r.leadership.AwaitsSave() || r.leadership.WasPlanned() && !takesAppends
}

// askForProgress has the coordinator store the progress of its groups before a planned hand-over.
func (r *Replica) askForProgress(env *actor.Env) {
	coordinator := actor.ID{Role: actor.Coordinator, N: uint32(r.o.Bucket)}
	env.Tell(coordinator, actor.Event{Kind: SaveProgress, Token: r.leadership.SaveToken()})
}

// stepProgressSaved takes the answer to askForProgress.
func (r *Replica) stepProgressSaved(env *actor.Env, token uint64) {
	if r.halted == "" {
		r.carryOut(env, r.leadership.EndSave(env.Hooks, token))
	}
}
