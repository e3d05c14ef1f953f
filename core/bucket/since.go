package bucket

import (
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/bisect"
)

// Before looks back, because the clocks of writers differ. It stops at about the first of these limits, because the
// bucket does nothing else meanwhile.
const (
	skewMillis = 60_000
	skewEvents = 1000
	skewBytes  = 4 << 20
)

// skewStep is how many entries Before steps back at most. Entries are cheap to find only in ascending order.
const skewStep = 64

// Before returns the place behind the applied transactions that are older than a time in milliseconds. Commit times
// decide if any is older. Otherwise the transactions without one, which begin the log, count by the latest of their
// timestamps. It halves the log, so if timestamps are further out of order than it looks back, it is one of the places
// where an older transaction is followed by one that is not. Lost entries between the two come behind the place: the
// reader has to hear of them.
func (b *Bucket) Before(millis int64) (event.Place, error) {
	older, err := b.lastOlder(millis, b.applied+1, withoutTimestamps)
	if err != nil || older.stored != 0 || older.index == 0 {
		return older.behind, err
	}
	if older, err = b.lastOlder(millis, b.applied+1, (*segment.Body).Latest); err != nil {
		return event.Place{}, err
	}
	newer, err := b.firstNewerBefore(older.index, millis)
	if newer != 0 {
		older, err = b.lastOlder(millis, newer, (*segment.Body).Latest)
	}
	return older.behind, err
}

// firstNewerBefore returns the first entry shortly before end that has a time or a slightly later one, or 0.
func (b *Bucket) firstNewerBefore(end uint64, millis int64) (first uint64, _ error) {
	events, bytes, isNear := 0, 0, true
	for step := uint64(1); end > 1 && isNear && events < skewEvents && bytes < skewBytes; step = min(2*step, skewStep) {
		begin := end - min(step, end-1)
		for next := begin; next < end; next++ {
			i, body, _, err := b.firstTransaction(next, next+1)
			if err != nil {
				return 0, err
			}
			events += max(1, body.Count)
			if i != next {
				continue
			}
			bytes += body.Size()
			latest := body.Latest()
			isNear = isNear && latest >= millis-skewMillis
			isNewer := latest >= millis && latest < millis+skewMillis
			if isNewer && (first == 0 || i < first) {
				first = i
			}
		}
		end = begin
	}
	return first, nil
}

// StoredBefore is Before by commit times alone, which clients can't choose. Transactions without a commit time count as
// being as old as the first transaction that has one.
func (b *Bucket) StoredBefore(millis int64) (event.Place, error) {
	older, err := b.lastOlder(millis, b.applied+1, withoutTimestamps)
	if older.stored == 0 {
		return event.Place{}, err
	}
	return older.behind, err
}

// withoutTimestamps lets a transaction without a commit time count as older than any time.
func withoutTimestamps(*segment.Body) int64 { return 0 }

// An olderTransaction is what lastOlder finds. It is zero if no transaction is older.
type olderTransaction struct {
	index  uint64
	behind event.Place
	stored int64
}

// lastOlder returns the last transaction before the entry end that is older than a time. guess returns the time of a
// transaction without a commit time.
func (b *Bucket) lastOlder(millis int64, end uint64, guess func(*segment.Body) int64) (olderTransaction, error) {
	var older olderTransaction
	for lo, hi := uint64(1), end; lo < hi; {
		mid := bisect.Pivot(lo, hi)
		i, body, behind, err := b.firstTransaction(mid, hi)
		if err != nil {
			return olderTransaction{}, err
		}
		at := b.Timeline().Time(deletion.MarkOf(behind), body.Stored)
		if i < hi && body.Stored == 0 {
			at = guess(&body)
		}
		if i < hi && at < millis {
			older = olderTransaction{index: i, behind: behind, stored: body.Stored}
			lo = i + 1
		} else {
			hi = mid
		}
	}
	return older, nil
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
