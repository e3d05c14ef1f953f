package replica

import (
	"errors"
	"fmt"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/progress"
	groups "sierradb/node/group"
)

// What a replica knows of the batches in which coordinators store the progress of consumer groups (decision 0245).

// SurveyProgress fills in what a coordinator needs to know for its batches.
func (r *Replica) SurveyProgress(s *Survey) {
	s.Format = r.log.Format()
	if s.Batch == nil {
		return
	}
	found, err := r.findBatch(*s.Batch)
	if len(found) > 0 {
		s.BatchIsGivenUp = r.log.IsGivenUp(found[0])
	} else if lost := (*event.LostError)(nil); errors.As(err, &lost) {
		awaitsRepair, _ := r.log.CorruptRange(event.PartitionID(r.o.Partitions))
		s.BatchIsGivenUp = awaitsRepair == nil
	}
}

func (r *Replica) findBatch(version uint64) ([]segment.Position, error) {
	return r.log.StreamPositions(nil, event.PartitionID(r.o.Partitions), progress.Key, version, version, 1, false)
}

// firstNeededBatch returns the From of the batch with a version.
func (r *Replica) firstNeededBatch(last event.Version) (event.Version, error) {
	found, err := r.findBatch(uint64(last))
	if len(found) == 0 {
		return 0, err
	}
	var cursor segment.Cursor
	var ev event.Event
	if err := cursor.Event(found[0], &ev); err != nil || ev.Fate != event.Kept {
		return 0, err
	}
	if ev.Stream != progress.Stream || ev.Version != last {
		return 0, found[0].Misplaced()
	}
	batch, err := progress.Decode(&ev)
	return event.Version(batch.From), err
}

// admitProgress refuses an append to a group's own stream from format 7 on. It comes from a coordinator that has not
// noticed the upgrade, and the expected version of the batches would not show it to the others.
func (r *Replica) admitProgress(t *event.Transaction) error {
	isOwn := event.IsOwn(t.Partition, r.o.Partitions)
	if !isOwn || r.log.Format() < segment.Format7 || !groups.IsProgressStream(t.Events[0].Stream) {
		return nil
	}
	return fmt.Errorf("bucket %d: %w: format 7 stores the progress of groups in batches", r.o.Bucket, event.ErrUnavailable)
}
