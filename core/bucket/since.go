package bucket

import (
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/bisect"
)

// Before returns the place behind the applied transactions that are older than a time in milliseconds. Commit times
// decide if any is older. Otherwise the transactions without one, which begin the log, count by the latest of their
// timestamps. It halves the log, so if timestamps don't ascend, it is one of the places where an older transaction is
// followed by one that is not. Lost entries between the two come behind the place: the reader has to hear of them.
func (b *Bucket) Before(millis int64) (event.Place, error) {
	older, stored, err := b.lastOlder(millis, withoutTimestamps)
	if stored == 0 && older != (event.Place{}) {
		older, _, err = b.lastOlder(millis, (*segment.Body).Latest)
	}
	return older, err
}

// StoredBefore is Before by commit times alone, which clients can't choose. Transactions without a commit time count as
// being as old as the first transaction that has one.
func (b *Bucket) StoredBefore(millis int64) (event.Place, error) {
	older, stored, err := b.lastOlder(millis, withoutTimestamps)
	if stored == 0 {
		older = event.Place{}
	}
	return older, err
}

// withoutTimestamps lets a transaction without a commit time count as older than any time.
func withoutTimestamps(*segment.Body) int64 { return 0 }

// lastOlder returns the place behind the last transaction that is older than a time, and that transaction's stored
// time. guess returns the time of a transaction without a commit time.
func (b *Bucket) lastOlder(millis int64, guess func(*segment.Body) int64) (older event.Place, stored int64, _ error) {
	for lo, hi := uint64(1), b.applied+1; lo < hi; {
		mid := bisect.Pivot(lo, hi)
		i, body, behind, err := b.firstTransaction(mid, hi)
		if err != nil {
			return event.Place{}, 0, err
		}
		at := b.Timeline().Time(deletion.MarkOf(behind), body.Stored)
		if i < hi && body.Stored == 0 {
			at = guess(&body)
		}
		if i < hi && at < millis {
			older, stored = behind, body.Stored
			lo = i + 1
		} else {
			hi = mid
		}
	}
	return older, stored, nil
}

// firstTransaction returns the first entry from lo on that has events and is not lost, its body, and the place behind
// it. If there is none below hi, i is not below it.
func (b *Bucket) firstTransaction(lo, hi uint64) (i uint64, body segment.Body, behind event.Place, err error) {
	for i = lo; i < hi; i++ {
		if cr := b.corruptRangeAt(i); cr != nil {
			i = min(cr.Last, hi)
			continue
		}
		e, at, err := b.entry(i)
		if err != nil {
			return i, body, behind, err
		}
		if e.Kind != segment.Transaction {
			continue
		}
		body, err = segment.DecodeBodyWith(e.Index, e.Data, b.keys)
		at.Item = uint16(body.Count - 1)
		return i, body, at, err
	}
	return i, body, behind, nil
}
