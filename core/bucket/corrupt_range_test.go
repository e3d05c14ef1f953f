package bucket_test

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// TestReserve_SparseFile: after a power cut a file may be longer than the space that
// it has. What Reserve promises can be written all the same.
func TestReserve_SparseFile(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	o := options
	o.SegmentSize = 64 << 10
	b, err := bucket.Open(fs, dir, o)
	must(t, err)
	must(t, b.SaveState(segment.State{Term: 1, Vote: 1}, true))
	// One entry ends just before a page does; the next one, never synced, ends
	// after it.
	fill := segment.Entry{Kind: segment.ConfChange, Term: 1, Index: 1, Data: make([]byte, 3900)}
	must(t, b.Append([]segment.Entry{fill}))
	syncAll(t, fs, b)
	must(t, b.Append(newScript(2, nil).batch(2, 1, 400)))
	sparse := 0
	for seed := range uint64(100) {
		c := fs.Clone()
		c.PowerCut(actor.NewRand(seed), vfs.CutKeepsSubset)
		b, err := bucket.Open(c, dir, o)
		must(t, err)
		if data, err := c.ReadFile(seg1); err == nil && b.LastIndex() == 1 && len(data) > 4200 {
			sparse++
		}
		must(t, b.Reserve(1, 200))
		c.SetCapacity(c.Used())
		more := newScript(3, nil).batch(b.LastIndex()+1, 1, 100)
		if b.LastIndex() == 2 {
			continue // nothing was lost
		}
		if err := b.Append(more); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
	if sparse < 5 {
		t.Fatalf("only %d files are longer than their space", sparse)
	}
}

// TestCorruptRange_Terms loses entries in the middle of a log whose term changes there, or doesn't. Nobody can tell the
// terms of lost entries then: a leader that guessed would take a follower's old entry for the one that was committed.
func TestCorruptRange_Terms(t *testing.T) {
	for _, next := range []uint64{1, 2} { // term of the entries from 4 on
		fs := vfs.NewMem(vfs.MemOptions{})
		b := open(t, fs)
		must(t, b.SaveState(segment.State{Term: next, Vote: 1}, true))
		s := newScript(1, nil)
		var log []segment.Entry
		for i := uint64(1); i <= 8; i++ {
			term := uint64(1)
			if i >= 4 {
				term = next
			}
			log = append(log, s.txn(term, i, i-1, 1, 300))
		}
		must(t, b.Append(log))
		syncAll(t, fs, b)
		must(t, b.Close())
		must(t, fs.Corrupt(seg1, offsetOf(t, fs, log[2]), make([]byte, 600))) // 3 and 4
		b = open(t, fs)
		if len(b.CorruptRanges()) != 1 {
			t.Fatalf("%d holes", len(b.CorruptRanges()))
		}
		for i := uint64(1); i <= 8; i++ {
			term, known := b.Term(i)
			if lost := i == 3 || i == 4; known != (!lost || next == 1) || known && term != log[i-1].Term {
				t.Errorf("entry %d of term %d, the term becomes %d: %d, known: %v", i, log[i-1].Term, next, term, known)
			}
		}
		must(t, b.Close())
	}
}

func TestCorruptRange_AcceptedLossOpensAllPartitions(t *testing.T) {
	fs, _, log := written(t, 6, 6, 60, true)
	must(t, fs.Corrupt(seg1, offsetOf(t, fs, log[3])+30, make([]byte, 20)))
	countClosed := func() (n int) {
		b := open(t, fs)
		for p := range event.PartitionID(partitions) {
			if _, atEnd := b.CorruptRange(p); atEnd {
				n++
			}
		}
		must(t, b.Close())
		return n
	}
	if countClosed() == 0 {
		t.Fatal("no partition may have lost its latest events")
	}
	accepted := segment.EncodeAccepted(segment.Seed(salt, options.Bucket, 0), segment.Accepted{{First: 4, Last: 4}})
	must(t, vfs.WriteFile(fs, dir+"/"+bucket.AcceptedName, accepted))
	if n := countClosed(); n > 0 {
		t.Errorf("%d partitions stay closed after the loss was accepted", n)
	}
}

// TestCorruptRange_Second: the only event of a partition is lost behind another corrupt range. Whoever has read up to
// the place between them hears of it, and the partition takes no appends, even if the first corrupt range is given up.
func TestCorruptRange_Second(t *testing.T) {
	for _, accept := range []bool{false, true} {
		for seed := uint64(0); ; seed++ {
			if seed == 100 {
				t.Fatal("no script has a partition with one event")
			}
			if secondCorruptRange(t, seed, accept) {
				break
			}
		}
	}
}

func secondCorruptRange(t *testing.T, seed uint64, accept bool) (found bool) {
	t.Helper()
	fs := vfs.NewMem(vfs.MemOptions{})
	b := open(t, fs)
	must(t, b.SaveState(segment.State{Term: 1, Vote: 1}, true))
	s := newScript(seed, nil)
	var log []segment.Entry
	in := map[event.PartitionID]int{}
	for i := uint64(1); i <= 6; i++ {
		log = append(log, s.txn(1, i, i-1, 1, 300))
		in[events(log[i-1])[0].Partition]++
	}
	lost := events(log[3])[0].Partition
	if in[lost] > 1 {
		return false
	}
	must(t, b.Append(log))
	syncAll(t, fs, b)
	must(t, b.Close())
	if accept {
		accepted := segment.Accepted{{First: 2, Last: 2}}
		must(t, vfs.WriteFile(fs, dir+"/"+bucket.AcceptedName,
			segment.EncodeAccepted(segment.Seed(salt, options.Bucket, 0), accepted)))
	}
	for _, i := range []int{1, 3} {
		must(t, fs.Corrupt(seg1, offsetOf(t, fs, log[i])+30, make([]byte, 20)))
	}
	b = open(t, fs)
	between := b.PositionOf(3).Place(0)
	why, _ := b.CorruptRange(lost)
	if behind, known := b.Behind(why, between); why == nil || !known || behind.Compare(between) <= 0 {
		t.Errorf("partition %d has lost entry 4: %v, to go on behind %+v", lost, why, behind)
	}
	must(t, b.Close())
	return true
}

// Of the frames that can't be read, only those are given up that the operator has named, also at the end of a segment.
func TestIsGivenUp(t *testing.T) {
	for first := uint64(1); first < 12; first++ {
		fs, _, log := written(t, 20, 20, 300, true)
		runs := segment.Accepted{{First: first, Last: first + 1}}
		accepted := segment.EncodeAccepted(segment.Seed(salt, options.Bucket, 0), runs)
		must(t, vfs.WriteFile(fs, dir+"/"+bucket.AcceptedName, accepted))
		b := openIndexed(t, fs)
		positions := make(map[uint64]segment.Position)
		for _, entry := range []uint64{first, first + 1, first + 3} {
			ev := events(log[entry-1])[0]
			at, _, err := b.Find(ev.ID, ev.Partition, false)
			must(t, err)
			positions[entry] = at
		}
		for entry := range positions {
			corruptEntry(t, fs, log[entry-1])
		}
		for entry, at := range positions {
			if got := b.IsGivenUp(at); got != (entry <= first+1) {
				t.Errorf("entries %d and %d are given up, and entry %d is taken for one of them: %t", first, first+1, entry, got)
			}
		}
		must(t, b.Close())
	}
}
