package replica

import (
	"errors"
	"fmt"

	"sierradb/core/event"
	"sierradb/internal/base/feature"
	"sierradb/internal/base/progress"
	groups "sierradb/node/group"
)

// What a replica knows of the batches in which coordinators store the progress of consumer groups (decision 0245).

// SurveyProgress fills in what a coordinator needs to know for its batches.
func (r *Replica) SurveyProgress(s *Survey) {
	s.Format = r.log.Format()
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

// admitProgress refuses an append to a group's own stream from format 7 on. It comes from a coordinator that has not
// noticed the upgrade, and the expected version of the batches would not show it to the others.
func (r *Replica) admitProgress(t *event.Transaction) error {
	isOwn := event.IsOwn(t.Partition, r.o.Partitions)
	if !isOwn || r.log.Format() < feature.Batches.Format || !groups.IsProgressStream(t.Events[0].Stream) {
		return nil
	}
	return fmt.Errorf("bucket %d: %w: format 7 stores the progress of groups in batches", r.o.Bucket, event.ErrUnavailable)
}
