package bucket_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/testkit/slowtest"
	"sierradb/vfs"

	"github.com/google/uuid"
)

// checkAround checks a bucket with corrupt ranges against its true log: what is there is found, and what
// is not is never said to be missing or to be the end where it may be lost.
func checkAround(t tester, b *bucket.Bucket, log []segment.Entry) (lost []uint64) {
	t.Helper()
	if b.Frozen() == nil {
		log = log[:min(len(log), int(b.Applied()))] // the others are not visible yet
	}
	gone := map[uint64]bool{}
	for i := uint64(1); i <= uint64(len(log)); i++ {
		if i > b.LastIndex() {
			gone[i] = true
			continue
		}
		e, err := b.Entry(i)
		if err == nil && !equal(e, log[i-1]) {
			t.Fatalf("entry %d is %+v, want %+v", i, e, log[i-1])
		}
		if err != nil {
			if !errors.Is(err, event.ErrCorrupt) {
				t.Fatalf("entry %d: %v", i, err)
			}
			gone[i] = true
			lost = append(lost, i)
		}
	}
	type numbered struct {
		event.Event
		gone bool
	}
	parts := make([][]numbered, partitions)
	streams := map[event.StreamKey][]numbered{}
	for _, e := range log {
		for _, ev := range events(e) {
			n := numbered{ev, gone[e.Index] || e.Index > b.Applied()}
			parts[ev.Partition] = append(parts[ev.Partition], n)
			sk := event.StreamKey{Key: ev.Key, ID: ev.Stream}
			streams[sk] = append(streams[sk], n)
		}
	}
	var cur segment.Cursor
	// read checks a scan from event from on: all up to the first lost one, and an error if there is one.
	read := func(what string, all []numbered, from int, pos []segment.Position, err error) {
		t.Helper()
		cur.Plan(pos)
		for i, p := range pos {
			var ev event.Event
			if err := cur.Event(p, &ev); err != nil {
				t.Fatalf("%s: event %d: %v", what, from+i, err)
			}
			if all[from+i].gone || !sameEvent(&ev, &all[from+i].Event) {
				t.Fatalf("%s: event %d is %+v, want %+v", what, from+i, ev, all[from+i])
			}
		}
		end := from + len(pos)
		if end < len(all) && !all[end].gone {
			t.Fatalf("%s: the scan from %d ends at %d of %d, whose event is there (%v)", what, from, end, len(all), err)
		}
	}
	for p := range event.PartitionID(partitions) {
		all := parts[p]
		corrupt, atEnd := b.CorruptRange(p)
		next := int(b.NextSequence(p))
		lostHere := slices.ContainsFunc(all, func(n numbered) bool { return n.gone })
		if lostHere && corrupt == nil || next > len(all) || next < len(all) && !atEnd {
			t.Fatalf("partition %d has %d events, some lost: %v; the bucket goes on with %d, hole %v, at its end: %v",
				p, len(all), lostHere, next, corrupt, atEnd)
		}
		for from := range all {
			pos, err := b.PartitionPositions(nil, p, uint64(from), event.NoVersion, 1<<20, false)
			read(fmt.Sprintf("partition %d", p), all, from, pos, err)
			if from+len(pos) < next && err == nil {
				t.Fatalf("partition %d: a scan from %d ends at %d of %d without an error", p, from, from+len(pos), next)
			}
			at, ok, err := b.Find(all[from].ID, p, false)
			if all[from].gone && (ok || !errors.Is(err, event.ErrCorrupt)) || !all[from].gone && (!ok || err != nil) {
				t.Fatalf("event %s of partition %d, lost: %v, is found at %s: %v, %v",
					all[from].ID, p, all[from].gone, where(at), ok, err)
			}
		}
		if _, ok, err := b.Find(uuid.UUID{9, byte(p)}, p, false); ok || (err != nil) != (corrupt != nil) {
			t.Fatalf("an unknown event in partition %d: %v, %v; hole: %v", p, ok, err, corrupt)
		}
	}
	for sk, all := range streams { //det:ok each stream by itself
		p := all[0].Partition
		next, err := b.NextVersion(p, sk)
		if int(next) > len(all) || int(next) < len(all) && !errors.Is(err, event.ErrCorrupt) {
			t.Fatalf("stream %s has %d events and continues with %d, %v", sk.ID, len(all), next, err)
		}
		for from := range all[:next] {
			pos, err := b.StreamPositions(nil, p, sk, uint64(from), event.NoVersion, 1<<20, false)
			read(sk.ID, all, from, pos, err)
			if from+len(pos) < int(next) && err == nil {
				t.Fatalf("stream %s: a scan from %d ends at %d of %d without an error", sk.ID, from, from+len(pos), next)
			}
		}
	}
	return lost
}

// goOn appends to every partition that takes appends until some segments are full, as a leader
// does, and returns the log with these entries.
func goOn(t tester, fs vfs.FS, b *bucket.Bucket, log []segment.Entry, seed uint64) []segment.Entry {
	t.Helper()
	log = slices.Clone(log)
	s := newScript(seed, log)
	for range 40 {
		save := *s
		e := s.txn(1, uint64(len(log))+1, uint64(len(log)), 1+s.r.Intn(2), 200)
		ev := events(e)[0]
		if corrupt, _ := b.CorruptRange(ev.Partition); corrupt != nil {
			// The entry is not appended: its numbers are free again.
			*s = save
			s.seqs[ev.Partition] = ev.Sequence
			for _, ev := range events(e) {
				sk := event.StreamKey{Key: ev.Key, ID: ev.Stream}
				s.versions[sk] = min(s.versions[sk], ev.Version)
			}
			continue
		}
		must(t, b.Append([]segment.Entry{e}))
		syncAll(t, fs, b)
		must(t, b.Apply(e))
		log = append(log, e)
	}
	must(t, b.SaveState(segment.State{Term: 1, Vote: 1, Commit: uint64(len(log))}, true))
	return log
}

// TestCorruption_Anywhere corrupts a log of several segments at random places: everything else is
// served, the log goes on, no number is given again, and once the bytes are right again all is
// there.
func TestCorruption_Anywhere(t *testing.T) { corruptAnywhere(t) }

func corruptAnywhere(t tester) {
	frozen, went, all := 0, 0, 0
	seeds := slowtest.Size(400, 20)
	for seed := range uint64(seeds) {
		r := actor.NewRand(seed)
		fs, _, log := written(t, 40, 40, 150, r.Chance(1, 2))
		type corruption struct {
			name string
			off  int64
			was  []byte
		}
		var corruptions []corruption
		b := open(t, fs)
		segments := b.Report().Segments
		must(t, b.Close())
		for range 1 + r.Intn(3) {
			name := fmt.Sprintf("%s/%010d.seg", dir, 1+r.Intn(segments))
			data, err := fs.ReadFile(name)
			must(t, err)
			off := r.Intn(len(data))
			n := min(len(data)-off, 1)
			if r.Chance(1, 2) {
				off = off / 512 * 512
				n = min(len(data)-off, 512*(1+r.Intn(3)))
			}
			corruptions = append(corruptions, corruption{name, int64(off), slices.Clone(data[off : off+n])})
			for i := range data[off : off+n] {
				data[off+i] = 0
				if n == 1 {
					data[off+i] = corruptions[len(corruptions)-1].was[0] ^ 1<<r.Intn(8)
				}
			}
			must(t, fs.Corrupt(name, int64(off), data[off:off+n]))
		}
		what := fmt.Sprintf("seed %d: %d corruptions, the first at %d of %s",
			seed, len(corruptions), corruptions[0].off, corruptions[0].name)
		b, err := bucket.Open(fs, dir, options)
		if err != nil {
			if !errors.Is(err, event.ErrCorrupt) {
				t.Fatalf("%s: %v", what, err)
			}
			all++
			continue
		}
		t.Logf("%s: %+v", what, b.Report())
		if broken := b.Broken(); broken != "" {
			t.Fatalf("%s: %s", what, broken)
		}
		lost := checkAround(t, b, log)
		if len(lost) > 3+10*len(corruptions) {
			t.Fatalf("%s cost %d entries", what, len(lost))
		}
		if b.Frozen() != nil {
			frozen++
			must(t, b.Close())
		} else {
			was := len(log)
			log = goOn(t, fs, b, log, seed)
			checkAround(t, b, log)
			must(t, b.Close())
			b = open(t, fs)
			checkAround(t, b, log)
			if len(log) > was {
				went++
			}
			log = goOn(t, fs, b, log, seed+1000)
			checkAround(t, b, log)
			must(t, b.Close())
		}
		for i := len(corruptions) - 1; i >= 0; i-- {
			must(t, fs.Corrupt(corruptions[i].name, corruptions[i].off, corruptions[i].was))
		}
		b = prefix(t, fs, log, uint64(len(log)))
		if len(b.CorruptRanges()) > 0 {
			t.Fatalf("%s: after a repair: %+v", what, b.CorruptRanges())
		}
		must(t, b.Close())
	}
	t.Logf("%d buckets were frozen, %d took more appends, nothing was left of %d", frozen, went, all)
	if went < seeds/4 || all > 10 {
		t.Fatalf("%d buckets were frozen, %d took more appends, nothing was left of %d", frozen, went, all)
	}
}

// TestCorruption_State loses raft.state. It is rebuilt if reserved space proves that the log has its
// last segment and ends there, and not if the last segment may have been followed by another one.
func TestCorruption_State(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	b := open(t, fs)
	must(t, b.SaveState(segment.State{Term: 3, Vote: 1}, true))
	s := newScript(1, nil)
	var log []segment.Entry
	for i := uint64(1); i <= 30; i++ {
		must(t, b.Reserve(1, 400))
		log = append(log, s.txn(3, i, i-1, 1, 300))
		must(t, b.Append(log[i-1:]))
	}
	syncAll(t, fs, b)
	must(t, b.Close())
	b = open(t, fs)
	segments := b.Report().Segments
	must(t, b.Close())

	c := fs.Clone()
	must(t, c.Remove(state))
	b = prefix(t, c, log, 30)
	if st := b.HardState(); st != (segment.State{Term: 3, Commit: 29}) || !b.Report().StateRebuilt || b.Frozen() != nil {
		t.Fatalf("state %+v, report %+v, frozen: %v", st, b.Report(), b.Frozen())
	}
	must(t, b.Close())
	c.PowerCut(nil, vfs.CutLosesAll)
	b = prefix(t, c, log, 30)
	if b.HardState().Term != 3 || b.Report().StateRebuilt {
		t.Fatalf("after a power cut: state %+v, report %+v", b.HardState(), b.Report())
	}
	must(t, b.Close())

	c = fs.Clone()
	must(t, c.Remove(state))
	for i := segments; ; i++ {
		if c.Remove(fmt.Sprintf("%s/%010d.seg", dir, i)) != nil {
			break
		}
	}
	if h := openWithCorruptRange(t, c, log, true); h.File != state {
		t.Fatalf("raft.state and the last segment are lost: %+v", h)
	}
}
