package guard

import (
	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/core/route"
)

// scanMax is the highest Limit that the store gets.
const scanMax = 1<<31 - 2

// CopySelection returns a selection with the bounds and the defaults that the store relies on.
func CopySelection(s event.Selection) event.Selection {
	// The store counts one beyond each of these.
	s.To = min(s.To, event.NoVersion)
	s.Limit = min(s.Limit, scanMax)
	if s.Kind == event.GetEvent {
		s.Limit = 1
	}
	s.Home = s.Home && s.Kind != event.ScanPartition // it says something only of a stream
	if s.Home && s.Stream.Key == uuid.Nil {
		s.Stream.Key = route.HomeOf(s.Stream.ID)
	}
	return s
}

// CheckSelection checks the limit of a read, and the stream or the partition if the read has one.
func CheckSelection(s *event.Selection, partitions int) error {
	if s.Limit < 0 {
		return Invalidf("the limit must not be negative, got %d", s.Limit)
	}
	switch s.Kind {
	case event.ScanStream, event.LastVersion:
		return event.CheckStream(s.Stream.ID)
	case event.ScanPartition, event.LastSequence:
		return CheckPartition(s.Partition, partitions)
	case event.GetEvent:
		if s.InPartition {
			return CheckPartition(s.Partition, partitions)
		}
	}
	return nil
}

// CheckPartition checks that a store with so many partitions has the partition p.
func CheckPartition(p event.PartitionID, partitions int) error {
	if int(p) >= partitions {
		return Invalidf("partition %d is out of range 0..%d", p, partitions-1)
	}
	return nil
}
