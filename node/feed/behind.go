package feed

import (
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/bisect"
)

// beginBehind sets where the sources of a new subscriber begin, so that it gets what stands behind a place of the log.
func (f *Feed) beginBehind(want *Subscription) (err error) {
	switch {
	case want.AtEnd:
		*want.Behind = f.log.End()
	case want.Since != 0:
		*want.Behind, err = f.log.Before(want.Since)
	default:
		err = f.log.CheckPlace(*want.Behind)
	}
	if err != nil || want.Known {
		return err
	}
	var cold error
	for i, src := range want.Sources {
		next, err := f.firstBehind(src, *want.Behind, want.AtEnd)
		if isCold(err) { // the blocks of the other sources are asked for at the same time
			cold = err
			continue
		}
		if err != nil {
			return err
		}
		want.Next[i] = next
	}
	return cold
}

// SequenceBehind returns the sequence of the first event of a partition that stands behind a place, or will.
func (f *Feed) SequenceBehind(p event.PartitionID, at event.Place) (uint64, error) {
	return f.firstBehind(event.Source{Partition: p}, at, false)
}

// firstBehind returns the number of the first event of a source that stands behind a place, which may be an event that
// does not exist yet. Most places are near the end, so the search begins there.
func (f *Feed) firstBehind(src event.Source, at event.Place, atEnd bool) (uint64, error) {
	hi, lost := f.NextNumber(src)
	if _, inCorruptRange := f.log.Behind(lost, at); lost != nil && !inCorruptRange && src.Stream != nil {
		return 0, lost // nobody knows how many events it has
	}
	switch {
	case at.Segment == 0 && !atEnd:
		return 0, nil
	case atEnd:
		return hi, nil
	}
	var room [1]segment.Position
	var failed error
	first := bisect.FirstNearEnd(hi, func(n uint64) bool {
		if failed != nil {
			return false
		}
		found, err := f.positionsOf(room[:0], src, n, n, 1)
		if len(found) > 0 {
			return found[0].Place(0).Compare(at) > 0
		}
		end, inCorruptRange := f.log.Behind(err, at)
		if !inCorruptRange {
			failed = err
		}
		return end.Compare(at) > 0
	})
	if failed != nil {
		return 0, failed
	}
	return first, nil
}

// nothingLost says whether all corruption that may have taken events of a source comes before a place.
func (f *Feed) nothingLost(src event.Source, at event.Place) bool {
	_, lost := f.NextNumber(src)
	end, inCorruptRange := f.log.Behind(lost, at)
	return lost == nil || inCorruptRange && end.Compare(at) <= 0
}
