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

	const inParent, inOwn = restoredAt, later + bucket.RecoveryTerms // terms of recoveries
	want(4, beyond, own, recoveredAt(inParent, 1), recoveredAt(inOwn, 4))
	want(refused, ends[4], own, recoveredAt(inOwn, 4))

	// The reader may have missed two losses.
	want(2, beyond, parent, recoveredAt(inOwn, 4))
	want(1, beyond, parent, recoveredAt(inParent, 1))
	want(3, beyond, own, recoveredAt(inOwn, 3), recoveredAt(inOwn, 4))

	// A recovery was interrupted.
	want(refused, beyond, parent, bucket.Recovery{Term: inParent})
	want(2, beyond, parent, bucket.Recovery{Term: inOwn})
	want(refused, beyond, own, bucket.Recovery{Term: inOwn}, recoveredAt(inOwn, 4))
	want(4, beyond, own, bucket.Recovery{Term: inParent}, recoveredAt(inOwn, 4))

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
	const term = bucket.RecoveryTerms + 1
	f := newDeletingLog(t)
	f.record(trim("a", 1))
	beyond := event.Place{Segment: 99}
	_, err := f.ForkBefore(beyond, false, []bucket.Recovery{recoveredAt(term, 2)})
	must(t, err)
	_, err = f.ForkBefore(beyond, false, []bucket.Recovery{recoveredAt(term, 1), recoveredAt(term, 2)})
	if !errors.Is(err, event.ErrWrongPosition) {
		t.Errorf("got %v", err)
	}
}

// The readers of a restored store can't have missed what happened before that store was made.
func TestForkBefore_SecondRestore(t *testing.T) {
	const recovered = 2 + bucket.CutTerms + bucket.RecoveryTerms
	const first = recovered + 3*bucket.CutTerms + 5 // another bucket had that term at the first restore
	for what, c := range map[string]struct {
		term uint64 // of the first restored store's entries
		fork int
	}{
		"no fork between the restores": {first + 1, 5},
		"a cut between the restores":   {first + bucket.CutTerms + 1, 3},
	} {
		t.Run(what, func(t *testing.T) {
			o := options
			o.ParentRestoredAt = first - first%bucket.CutTerms
			o.RestoredAt = c.term
			b, err := bucket.Open(vfs.NewMem(vfs.MemOptions{}), dir, o)
			must(t, err)
			s := newScript(1, nil)
			ends := []event.Place{{}} // by entry
			for _, term := range []uint64{1, 2 + bucket.CutTerms, recovered, c.term, c.term, c.term + 1} {
				e := s.txn(term, b.LastIndex()+1, b.LastIndex(), 2, 100)
				must(t, b.SaveState(segment.State{Term: term, Vote: 1}, true))
				must(t, errors.Join(b.Append([]segment.Entry{e}), b.Apply(e)))
				ends = append(ends, b.End())
			}
			fork, err := b.ForkBefore(event.Place{Segment: 99}, true, []bucket.Recovery{{Term: recovered}})
			if err != nil || fork != ends[c.fork] {
				t.Errorf("got %v, %v; want the end of entry %d of %v", fork, err, c.fork, ends)
			}
			must(t, b.Close())
		})
	}
}
