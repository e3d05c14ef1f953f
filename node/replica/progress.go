package replica

import (
	"errors"

	"sierradb/core/event"
	"sierradb/internal/base/progress"
)

// What a replica knows of the batches in which coordinators store the progress of consumer groups (decision 0134).

// SurveyProgress fills in what a coordinator needs to know for its batches, and for the state of a group.
func (r *Replica) SurveyProgress(s *Survey) {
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
