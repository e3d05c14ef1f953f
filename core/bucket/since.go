package bucket

import (
	"sierradb/core/event"
	"sierradb/core/segment"
)

// Before returns the place behind the applied transactions whose events are all older than a time in milliseconds. It
// halves the log, so if the timestamps don't ascend, it is one of the places where an older transaction is followed by
// one that is not. Lost entries between the two come behind the place: the reader has to hear of them.
func (b *Bucket) Before(millis int64) (event.Place, error) {
	var older event.Place
	for lo, hi := uint64(1), b.applied+1; lo < hi; {
		mid := lo + (hi-lo)/2
		i, latest, behind, err := b.firstTransaction(mid, hi)
		if err != nil {
			return event.Place{}, err
		}
		if i < hi && latest < millis {
			older, lo = behind, i+1
		} else {
			hi = mid
		}
	}
	return older, nil
}

// firstTransaction returns the first entry from lo on that has events and is not lost, their latest timestamp, and the
// place behind them. If there is none below hi, i is not below it.
func (b *Bucket) firstTransaction(lo, hi uint64) (i uint64, latest int64, behind event.Place, err error) {
	for i = lo; i < hi; i++ {
		if h := b.holeAt(i); h != nil {
			i = min(h.Last, hi)
			continue
		}
		e, at, err := b.entry(i)
		if err != nil {
			return i, 0, behind, err
		}
		if e.Kind != segment.Transaction {
			continue
		}
		body, err := segment.DecodeBodyWith(e.Index, e.Data, b.keys)
		if err != nil {
			return i, 0, behind, err
		}
		for ev := (event.Event{}); body.Next(&ev); {
			latest = max(latest, ev.Timestamp)
		}
		at.Item = uint16(body.Count - 1)
		return i, latest, at, nil
	}
	return i, 0, behind, nil
}
