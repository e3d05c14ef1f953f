package feed

import (
	"testing"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// coldPartition fails the first read of each old event, as if it had to be loaded.
type coldPartition struct {
	partitionLog
	old      uint64
	isLoaded map[uint64]bool
}

func (l *coldPartition) PartitionPositions(
	dst []segment.Position, p event.PartitionID, from, to uint64, limit int, backward bool,
) ([]segment.Position, error) {
	if from < l.old && !l.isLoaded[from] {
		l.isLoaded[from] = true
		return nil, vfs.ErrCold
	}
	return l.partitionLog.PartitionPositions(dst, p, from, to, limit, backward)
}

func TestSequenceBehind_DoesNotChaseTheEnd(t *testing.T) {
	const old, place, triesMax = 1_000_000, 123_456, 40 // two tries for each bit
	log := &coldPartition{partitionLog: partitionLog{next: old}, old: old, isLoaded: make(map[uint64]bool)}
	f := New(log, 0, nil)
	for range triesMax {
		if got, err := f.SequenceBehind(0, event.Place{Segment: 1, Offset: place}); err == nil {
			if got != place+1 {
				t.Errorf("got the sequence %d, want %d", got, place+1)
			}
			return
		}
		log.next += 301
	}
	t.Errorf("the search still meets cold events after %d tries", triesMax)
}
