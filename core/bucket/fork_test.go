package bucket_test

import (
	"errors"
	"testing"

	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// recoveredAt returns the record of a recovery in a term, which has forked the log behind an entry.
func recoveredAt(term, entry uint64) bucket.Recovery {
	return bucket.Recovery{Term: term, Fork: &entry}
}

func TestForkBefore(t *testing.T) {
	const own, parent, refused = false, true, -1
	const restoredAt = 2 * bucket.CutTerms // another bucket had that term
	restored := options
	restored.RestoredAt = restoredAt
	fs := vfs.NewMem(vfs.MemOptions{})
	b, err := bucket.Open(fs, dir, restored)
	must(t, err)
	s := newScript(1, nil)
	ends := []event.Place{{}} // by entry
	add := func(terms ...uint64) {
		t.Helper()
		for _, term := range terms {
			e := s.txn(term, b.LastIndex()+1, b.LastIndex(), 2, 100)
			must(t, b.SaveState(segment.State{Term: term, Vote: 1}, true))
			must(t, errors.Join(b.Append([]segment.Entry{e}), b.Apply(e)))
			ends = append(ends, b.End())
		}
	}
	want := func(entry int, p event.Place, beforeRestore bool, recoveries ...bucket.Recovery) {
		t.Helper()
		fork, err := b.ForkBefore(p, beforeRestore, recoveries)
		if entry == refused && !errors.Is(err, event.ErrWrongPosition) || entry >= 0 && (err != nil || fork != ends[entry]) {
			t.Errorf("before %v: %v, %v; want the end of entry %d", p, fork, err, entry)
		}
	}
	beyond := event.Place{Segment: 99}
	want(0, beyond, parent)
	add(1, 1)
	want(2, beyond, parent) // the restored store has not written anything yet
	const later = restoredAt + 1
	add(later, later+bucket.RecoveryTerms, later+bucket.RecoveryTerms)
	want(2, beyond, parent)
	want(refused, ends[2], parent)
	want(refused, beyond, own) // the loss has left no record, and it is not that of the restore

	want(4, beyond, own, recoveredAt(1, 1), recoveredAt(later, 4))
	want(refused, ends[4], own, recoveredAt(later, 4))

	// The reader may have missed two losses.
	want(2, beyond, parent, recoveredAt(later, 4))
	want(1, beyond, parent, recoveredAt(1, 1))
	want(3, beyond, own, recoveredAt(later, 3), recoveredAt(later, 4))

	// A recovery was interrupted.
	want(refused, beyond, parent, bucket.Recovery{Term: 1})
	want(2, beyond, parent, bucket.Recovery{Term: later})
	want(refused, beyond, own, bucket.Recovery{Term: later}, recoveredAt(later, 4))
	want(4, beyond, own, bucket.Recovery{Term: 1}, recoveredAt(later, 4))

	add(later + bucket.RecoveryTerms + bucket.CutTerms + 1) // a repair has cut the log
	want(5, beyond, own)
	want(2, beyond, parent)
	must(t, b.Close())

	seed := segment.Seed(restored.Salt, restored.Bucket, 0)
	accepted := segment.EncodeAccepted(seed, segment.Accepted{{First: 3, Last: 3}})
	must(t, vfs.WriteFile(fs, dir+"/"+bucket.AcceptedName, accepted))
	b, err = bucket.Open(fs, dir, restored)
	must(t, err)
	want(refused, beyond, parent)
	must(t, b.Close())
}

// A reader that is taken back further than its loss would discard deleted events for good.
func TestForkBefore_SeveralLossesAndADeletion(t *testing.T) {
	f := newDeletingLog(t)
	f.record(trim("a", 1))
	beyond := event.Place{Segment: 99}
	_, err := f.ForkBefore(beyond, false, []bucket.Recovery{recoveredAt(1, 2)})
	must(t, err)
	_, err = f.ForkBefore(beyond, false, []bucket.Recovery{recoveredAt(1, 1), recoveredAt(1, 2)})
	if !errors.Is(err, event.ErrWrongPosition) {
		t.Errorf("got %v", err)
	}
}
