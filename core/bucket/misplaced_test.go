package bucket_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
	"sierradb/internal/testkit/slowtest"
	"sierradb/vfs"
)

// TestCorruption_MisplacedWrite lets the disk put a write, or a sector of it, into a wrong place, while the
// log grows. The next start, and verify, find valid frames there. They give up no entry whose frame is
// whole where it belongs.
func TestCorruption_MisplacedWrite(t *testing.T) { misplacedWrite(t, slowtest.Size[uint64](1500, 100)) }

func misplacedWrite(t tester, seeds uint64) {
	stepped, frozen := 0, 0
	for seed := range seeds {
		r := actor.NewRand(seed)
		o := options
		o.SegmentSize = int64(4<<10) << r.Intn(4)
		fs, twin := vfs.NewMem(vfs.MemOptions{}), vfs.NewMem(vfs.MemOptions{})
		b, err := bucket.Open(fs, dir, o)
		must(t, err)
		same, err := bucket.Open(twin, dir, o)
		must(t, err)
		s := newScript(seed, nil)
		var log []segment.Entry
		writes := 2 + r.Intn(12)
		misplaced := r.Intn(writes)
		what := ""
		for n := range writes {
			before := segments(fs)
			first := len(log)
			for range 1 + r.Intn(4)*r.Intn(4) {
				log = append(log, s.txn(1, uint64(len(log))+1, uint64(first), 1+r.Intn(2), []int{0, 40, 300, 900}[r.Intn(4)]))
			}
			for _, b := range []*bucket.Bucket{b, same} {
				must(t, b.Append(log[first:]))
				must(t, b.SaveState(segment.State{Term: 1, Vote: 1, Commit: uint64(len(log))}, true))
			}
			syncAll(t, fs, b)
			if n == misplaced {
				what = misplace(t, fs, r, before)
			}
		}
		must(t, errors.Join(b.Close(), same.Close()))
		hit := hitEntries(t, fs, twin)
		b, err = bucket.Open(fs, dir, o)
		if errors.Is(err, event.ErrCorrupt) {
			continue // the beginning of the log is lost, and nothing proves where it goes on
		}
		must(t, err)
		if len(b.CorruptRanges()) > 0 {
			stepped++
		}
		if b.Frozen() != nil {
			frozen++
		}
		for i := range log {
			e, err := b.Entry(uint64(i) + 1)
			if err == nil && !equal(e, log[i]) {
				t.Fatalf("seed %d: %s: entry %d is another one", seed, what, i+1)
			}
			if err != nil && !hit[uint64(i)+1] {
				t.Fatalf("seed %d: %s: entry %d of %d is whole, and given up: %v; holes %+v, hit %v",
					seed, what, i+1, len(log), err, b.CorruptRanges(), hit)
			}
		}
		must(t, b.Close())
		rep, err := inspect.Verify(fs,
			core.Identity{Salt: salt, Buckets: 2, Partitions: partitions, SegmentSize: o.SegmentSize}, options.Bucket, nil)
		must(t, err)
		for _, d := range rep.Corruption {
			for e := d.First; e <= d.Last && d.Segment > 0; e++ {
				if !hit[e] {
					t.Fatalf("seed %d: %s: entry %d of %d is whole, and verify says that it is damaged: %+v, hit %v",
						seed, what, e, len(log), rep.Corruption, hit)
				}
			}
		}
	}
	t.Logf("%d starts stepped over damage, %d buckets were frozen", stepped, frozen)
	if stepped < int(seeds/4) {
		t.Fatalf("only %d starts of %d stepped over damage", stepped, seeds)
	}
}

// TestCorruption_TwoMisplacedWrites lets the disk put two small writes that follow each other into the
// middle of earlier entries, in their order. They look as if the log went on there, but the second would
// have to stand right behind the first. Entry 4, between them, is whole: it was given up once.
func TestCorruption_TwoMisplacedWrites(t *testing.T) {
	fs, at := separateWrites(t, []int{900, 900, 900, 900, 0, 0, 900}, nil)
	data, err := fs.ReadFile(seg1)
	must(t, err)
	data = bytes.Clone(data)
	for i := range 2 {
		from, to := at[4+i], at[5+i]
		must(t, errors.Join(fs.Corrupt(seg1, at[1+i]+200, data[from:to]), fs.Corrupt(seg1, from, make([]byte, to-from))))
	}
	wholeEntries(t, fs, []bool{true, false, false, true, false, false, true})
}

// TestCorruption_MisplacedBesideAnother lets the disk put two later writes into one earlier entry. The second looked
// like the proof that the log goes on behind the first, and entries 3 to 5 were given up.
func TestCorruption_MisplacedBesideAnother(t *testing.T) {
	fs, at := separateWrites(t, []int{900, 900, 900, 900, 900, 0, 0, 0, 900}, nil)
	data, err := fs.ReadFile(seg1)
	must(t, err)
	data = bytes.Clone(data)
	for i, entry := range []int{5, 7} {
		from, to := at[entry], at[entry+1]
		must(t, errors.Join(fs.Corrupt(seg1, at[1]+int64(i)*200, data[from:to]),
			fs.Corrupt(seg1, from, make([]byte, to-from))))
	}
	wholeEntries(t, fs, []bool{true, false, true, true, true, false, true, false, true})
}

// TestCorruption_WentOnBehind lets the disk put entry 4 behind the end of the log, where a server found it at a start
// and went on in term 2. An older entry 5 stands in its right place. A later start took that one, and cut the other.
func TestCorruption_WentOnBehind(t *testing.T) {
	sizes := []int{900, 900, 900, 0, 0}
	fs, at := separateWrites(t, sizes, nil)
	twin, _ := separateWrites(t, sizes[:4], nil)
	b, err := bucket.Open(twin, dir, roomy())
	must(t, err)
	must(t, b.SaveState(segment.State{Term: 2, Vote: 1, Commit: 4}, true))
	must(t, b.Append([]segment.Entry{{Kind: segment.Empty, Term: 2, Index: 5}}))
	must(t, b.Close())
	data, err := twin.ReadFile(seg1)
	must(t, err)
	moved := append(bytes.TrimRight(data[at[3]:], "\x00"), make([]byte, 64)...)
	newer, err := twin.ReadFile(state)
	must(t, err)
	must(t, errors.Join(fs.Corrupt(seg1, at[3], make([]byte, at[4]-at[3])), fs.Corrupt(state, 0, newer)))
	f, err := fs.Open(seg1, vfs.Write)
	must(t, err)
	_, err = f.WriteAt(moved, at[4]+1024)
	must(t, errors.Join(err, f.Sync(), f.Close()))
	b, err = bucket.Open(fs, dir, roomy())
	must(t, err)
	if term, ok := b.Term(5); !ok || term != 2 || b.LastIndex() != 5 || len(b.CorruptRanges()) > 0 {
		t.Errorf("entry 5 has term %d, of %d; holes %+v", term, b.LastIndex(), b.CorruptRanges())
	}
	must(t, b.Close())
}

// TestCorruption_MisplacedBehindTheEnd: entry 3 is lost, and the disk has put entry 4 behind entry 5. A start that went
// on behind 4 would write what the next start cuts off. So it goes on at 5, or not at all if 4 may be uncommitted.
func TestCorruption_MisplacedBehindTheEnd(t *testing.T) {
	for _, named := range []uint64{4, 3} { // the commit index in entry 5
		fs, at := separateWrites(t, []int{900, 900, 900}, nil)
		b, err := bucket.Open(fs, dir, roomy())
		must(t, err)
		log, err := b.Entries(nil, 1, 4, 1<<20)
		must(t, err)
		s := newScript(2, log)
		last := []segment.Entry{s.txn(1, 4, 3, 1, 0), s.txn(1, 5, named, 1, 0)}
		must(t, b.Append(last))
		syncAll(t, fs, b)
		must(t, b.Close())
		from, to := offsetOf(t, fs, last[0]), offsetOf(t, fs, last[1])
		data, err := fs.ReadFile(seg1)
		must(t, err)
		f, err := fs.Open(seg1, vfs.Write)
		must(t, err)
		_, err = f.WriteAt(data[from:to], to+1024)
		must(t, errors.Join(err, f.Sync(), f.Close(), fs.Corrupt(seg1, at[2], make([]byte, to-at[2]))))
		b, err = bucket.Open(fs, dir, roomy())
		must(t, err)
		if frozen := b.Frozen() != nil; frozen != (named == 3) || !frozen && b.LastIndex() != 5 {
			t.Errorf("entry 5 names %d: frozen is %t, and the log ends at %d", named, frozen, b.LastIndex())
		}
		must(t, b.Close())
	}
}

// TestCorruption_MisplacedIntoZeros lets the disk put a small write into the payload of an earlier event, which is
// mostly zeros. They look like the place of the events behind it, which were given up once. But the head of the corrupt
// event's frame says where the log goes on.
func TestCorruption_MisplacedIntoZeros(t *testing.T) {
	fs, at := separateWrites(t, []int{0, 20_000, 0, 0, 0, 0, 0}, func(e segment.Entry) {
		if len(e.Data) > 20_000 {
			clear(e.Data[2000:18_000])
		}
	})
	data, err := fs.ReadFile(seg1)
	must(t, err)
	moved := bytes.Clone(data[at[5]:at[6]])
	must(t, errors.Join(fs.Corrupt(seg1, at[1]+16_000, moved), fs.Corrupt(seg1, at[5], make([]byte, len(moved)))))
	wholeEntries(t, fs, []bool{true, false, true, true, true, false, true})
}

// TestCorruption_MisplacedBesideALostWrite lets the disk lose a sector of entry 2, and put entries 3 and 5 into it. The
// blank sector looks like the place of entry 4, but entry 6 stands where it must if 5 belongs behind 4.
func TestCorruption_MisplacedBesideALostWrite(t *testing.T) {
	fs, at := separateWrites(t, []int{0, 4000, 0, 0, 0, 0}, nil)
	data, err := fs.ReadFile(seg1)
	must(t, err)
	data = bytes.Clone(data)
	must(t, fs.Corrupt(seg1, at[1]+800, make([]byte, 512)))
	for i, entry := range []int{4, 2} {
		from, to := at[entry], at[entry+1]
		must(t, errors.Join(fs.Corrupt(seg1, at[1]+2400+int64(i)*800, data[from:to]),
			fs.Corrupt(seg1, from, make([]byte, to-from))))
	}
	wholeEntries(t, fs, []bool{true, false, false, true, false, true})
}

// A reader who went on at the offset where a frame belongs would get it again.
func TestCorruption_PositionOfAMisplacedFrame(t *testing.T) {
	fs, at := separateWrites(t, []int{0, 0, 2000, 0, 0}, func(segment.Entry) {})
	data, err := fs.ReadFile(seg1)
	must(t, err)
	moved := bytes.Clone(data[at[1]:at[2]])
	must(t, errors.Join(fs.Corrupt(seg1, at[2]+800, moved), fs.Corrupt(seg1, at[1], make([]byte, len(moved)))))
	b := open(t, fs)
	for i, want := range map[int]error{0: nil, 1: event.ErrCorrupt, 4: nil} {
		place := event.Place{Segment: 1, Offset: at[i], CRC: segment.FrameCRC(data[at[i]:])}
		if err := b.CheckPlace(place); !errors.Is(err, want) {
			t.Errorf("the position of entry %d: %v, want %v", i+1, err, want)
		}
	}
}

// The disk has put entry 4 over entries 2 and 3. A reader who was told to skip entry 3 would miss entry 4.
func TestCorruption_SkippingPlaceBehindMovedFrame(t *testing.T) {
	fs, at := separateWrites(t, []int{0, 900, 0, 900, 0}, nil)
	data, err := fs.ReadFile(seg1)
	must(t, err)
	moved := bytes.Clone(data[at[3]:at[4]])
	must(t, errors.Join(fs.Corrupt(seg1, at[3], make([]byte, len(moved))), fs.Corrupt(seg1, at[1]+64, moved)))
	b := open(t, fs)
	behind := b.CorruptRanges()[0].Behind
	for off, want := range map[int64]error{at[0]: nil, behind.Offset: nil, at[2]: event.ErrCorrupt, at[4]: nil} {
		if err := b.CheckPlace(event.Place{Segment: 1, Offset: off, Item: behind.Item}); !errors.Is(err, want) {
			t.Errorf("the position at offset %d: %v, want %v", off, err, want)
		}
	}
}

// TestCorruption_PlaceBehindMovedFrames: the disk has put entries 4 and 5 into entry 2, and has lost entry 6. Entry 3
// is intact, but counts as lost. A reader that went on from its place would miss the two entries.
func TestCorruption_PlaceBehindMovedFrames(t *testing.T) {
	fs, at := separateWrites(t, []int{0, 900, 0, 0, 0, 0, 0}, nil)
	data, err := fs.ReadFile(seg1)
	must(t, err)
	data = bytes.Clone(data)
	must(t, errors.Join(fs.Corrupt(seg1, at[3], make([]byte, at[6]-at[3])),
		fs.Corrupt(seg1, at[1], append(make([]byte, 200), data[at[3]:at[5]]...))))
	b, err := bucket.Open(fs, dir, roomy())
	must(t, err)
	for i, want := range map[int]error{0: nil, 2: event.ErrCorrupt, 6: nil} {
		place := event.Place{Segment: 1, Offset: at[i], CRC: segment.FrameCRC(data[at[i]:])}
		if err := b.CheckPlace(place); !errors.Is(err, want) {
			t.Errorf("the position of entry %d: %v, want %v", i+1, err, want)
		}
	}
	must(t, b.Close())
}

// TestCorruption_PlaceBehindMovedEnd: the same with the last entries of a segment, which then ends before the place.
func TestCorruption_PlaceBehindMovedEnd(t *testing.T) {
	fs, at := separateWrites(t, []int{0, 900, 0, 0, 0, int(roomy().SegmentSize) - 600}, nil)
	data, err := fs.ReadFile(seg1)
	must(t, err)
	data = bytes.Clone(data)
	must(t, errors.Join(fs.Corrupt(seg1, at[3], make([]byte, len(data)-int(at[3]))),
		fs.Corrupt(seg1, at[1], append(make([]byte, 200), data[at[3]:]...))))
	b, err := bucket.Open(fs, dir, roomy())
	must(t, err)
	place := event.Place{Segment: 1, Offset: at[2], CRC: segment.FrameCRC(data[at[2]:])}
	if err := b.CheckPlace(place); !errors.Is(err, event.ErrCorrupt) || b.End().Segment != 2 {
		t.Errorf("the position of entry 3 in a log that ends at %v: %v", b.End(), err)
	}
	must(t, b.Close())
}

// TestCorruption_EndMisplaced lets the disk lose a write, and put the last ones into an earlier event, while
// raft.state says no more than the entry before them. The end looks torn, and was cut without a word. But the frames in
// the corrupt event are whole, and name what was committed.
func TestCorruption_EndMisplaced(t *testing.T) {
	sizes := []int{0, 900, 0, 0, 0, 0, 0}
	fs, at := separateWrites(t, sizes, nil)
	data, err := fs.ReadFile(seg1)
	must(t, err)
	end := bytes.Clone(data[at[5]:])
	before, _ := separateWrites(t, sizes[:4], nil)
	older, err := before.ReadFile(state)
	must(t, err)
	must(t, errors.Join(fs.Corrupt(seg1, at[4], make([]byte, len(data)-int(at[4]))),
		fs.Corrupt(seg1, at[1]+200, bytes.TrimRight(end, "\x00")),
		fs.Corrupt(state, 0, older)))
	wholeEntries(t, fs, []bool{true, false, true, true, false, false, false})
	b, err := bucket.Open(fs, dir, roomy())
	must(t, err)
	if corruptRanges := b.CorruptRanges(); b.Frozen() == nil || len(corruptRanges) != 2 || corruptRanges[1].First != 5 {
		t.Errorf("the bucket is frozen: %v, with holes %+v; expected one behind entry 4", b.Frozen(), corruptRanges)
	}
	must(t, b.Close())
	rep, err := inspect.Verify(fs,
		core.Identity{Salt: salt, Buckets: 2, Partitions: partitions, SegmentSize: roomy().SegmentSize}, options.Bucket, nil)
	must(t, err)
	if n := len(rep.Corruption); n != 2 || rep.Corruption[1].First != 5 {
		t.Errorf("verify finds %+v, expected damage behind entry 4", rep.Corruption)
	}
}

// separateWrites makes a log of entries with payloads of the sizes given, each written and committed by itself,
// after change if that isn't nil. It returns their offsets in the first segment.
func separateWrites(t *testing.T, sizes []int, change func(segment.Entry)) (fs *vfs.Mem, at []int64) {
	t.Helper()
	fs = vfs.NewMem(vfs.MemOptions{})
	b, err := bucket.Open(fs, dir, roomy())
	must(t, err)
	s := newScript(1, nil)
	for i, size := range sizes {
		n := uint64(i)
		e := s.txn(1, n+1, n, 1, size)
		if change != nil {
			change(e)
		}
		must(t, b.Append([]segment.Entry{e}))
		must(t, b.SaveState(segment.State{Term: 1, Vote: 1, Commit: n + 1}, true))
		syncAll(t, fs, b)
		at = append(at, b.PositionOf(n+1).Offset)
	}
	must(t, b.Close())
	return fs, at
}

// TestCorruption_MovedFrameBehindTheIndex: the log goes on with a write that the disk has put behind its place. A
// reader at the former place would get that entry again, also after a start that does not read the log.
func TestCorruption_MovedFrameBehindTheIndex(t *testing.T) {
	fs, at := separateWrites(t, []int{40, 40}, nil)
	o := roomy()
	o.TableEvents = 1000
	b, err := bucket.Open(fs, dir, o)
	must(t, err)
	place := b.End()
	must(t, b.Close())
	data, err := fs.ReadFile(seg1)
	must(t, err)
	must(t, vfs.WriteFile(fs, seg1, slices.Concat(data[:at[1]], make([]byte, 1024), data[at[1]:])))
	for start := range 2 {
		b, err := bucket.Open(fs, dir, o)
		must(t, err)
		if err := b.CheckPlace(place); !errors.Is(err, event.ErrCorrupt) {
			t.Errorf("after start %d the former place gets %v", start, err)
		}
		must(t, errors.Join(b.Finish(), b.Close()))
	}
}

// wholeEntries opens a log of separateWrites and wants those entries to be read that are whole.
func wholeEntries(t *testing.T, fs *vfs.Mem, whole []bool) {
	t.Helper()
	b, err := bucket.Open(fs, dir, roomy())
	must(t, err)
	for i, whole := range whole {
		if _, err := b.Entry(uint64(i) + 1); whole != (err == nil) {
			t.Errorf("entry %d is whole: %v, and reading it gives: %v; holes %+v", i+1, whole, err, b.CorruptRanges())
		}
	}
	must(t, b.Close())
}

// roomy returns options with which a log of separateWrites fits into one segment.
func roomy() bucket.Options {
	o := options
	o.SegmentSize = 64 << 10
	return o
}

// TestCorruption_HeaderOfAnother lets the disk put the beginning of one segment into another. The later frames tell
// whose file it is: the bucket is served without the entries that are hit.
func TestCorruption_HeaderOfAnother(t *testing.T) {
	fs, b, log := written(t, 30, 30, 300, true)
	must(t, b.Close())
	data, err := fs.ReadFile(seg1)
	must(t, err)
	must(t, fs.Corrupt(seg2, 0, data[:segment.HeaderSize+100]))
	if h := openWithCorruptRange(t, fs, log, false); h.File != seg2 || h.First != h.Last {
		t.Errorf("the hole is %+v, expected the first entry of %s", h, seg2)
	}
}

// TestCorruption_SpareOverwritten lets the disk put the log's first segment into a file that is reserved for later,
// behind another one. All entries were said to be lost from the end on, and the bucket was frozen.
func TestCorruption_SpareOverwritten(t *testing.T) {
	fs, _ := separateWrites(t, []int{0, 0, 900}, nil)
	data, err := fs.ReadFile(seg1)
	must(t, err)
	spare := fmt.Sprintf("%s/%010d.seg", dir, 3)
	must(t, errors.Join(vfs.WriteFile(fs, seg2, make([]byte, 4096)), vfs.WriteFile(fs, spare, data)))
	b, err := bucket.Open(fs, dir, roomy())
	must(t, err)
	if b.LastIndex() != 3 || len(b.CorruptRanges()) > 0 || b.Frozen() != nil {
		t.Errorf("the log ends with entry %d of 3, frozen %v, holes %+v", b.LastIndex(), b.Frozen(), b.CorruptRanges())
	}
	must(t, b.Close())
	if kept, err := fs.ReadFile(spare + ".misfiled"); err != nil || !bytes.Equal(kept, data) {
		t.Errorf("the file whose place nobody knows is gone: %v", err)
	}
}

// TestCorruption_FirstSegmentOfAnother lets the disk put a segment of another bucket in place of the only one. No node
// can repair that while nothing is committed, so the replica has to take part once its loss is noted.
func TestCorruption_FirstSegmentOfAnother(t *testing.T) {
	other, _ := separateWrites(t, []int{0}, nil)
	data, err := other.ReadFile(seg1)
	must(t, err)
	o := ofThree()
	o.Bucket, o.Existing = o.Bucket+1, false
	f := func(st segment.State, served bool) {
		t.Helper()
		fs := vfs.NewMem(vfs.MemOptions{})
		b, err := bucket.Open(fs, dir, o)
		must(t, err)
		must(t, errors.Join(b.SaveState(st, true), b.Close(), vfs.WriteFile(fs, seg1, data)))
		b, err = bucket.Open(fs, dir, o)
		kept, _ := fs.ReadFile(seg1 + ".misfiled")
		if (err == nil) != served || bytes.Equal(kept, data) != served || served && verdictOf(b) != "amnesia" {
			t.Errorf("with %+v: %v, %d bytes are set aside", st, err, len(kept))
		}
	}
	f(segment.State{Term: 2}, false)
	f(segment.State{Term: 2, Amnesia: 1, Lost: true}, false)
	f(segment.State{Term: 2}.WithLoss(), true)
}

// segments returns the content of the segment files.
func segments(fs *vfs.Mem) map[string][]byte {
	files := map[string][]byte{}
	for i := 1; ; i++ {
		name := fmt.Sprintf("%s/%010d.seg", dir, i)
		data, err := fs.ReadFile(name)
		if err != nil {
			return files
		}
		files[name] = bytes.Clone(data)
	}
}

// misplace moves what was written last, or one sector of it, to another place of its file: the disk
// has it there, and the old bytes in its own place.
func misplace(t tester, fs *vfs.Mem, r *actor.Rand, before map[string][]byte) string {
	const sector = 512
	for i := len(segments(fs)); i > 0; i-- {
		name := fmt.Sprintf("%s/%010d.seg", dir, i)
		data, err := fs.ReadFile(name)
		must(t, err)
		data = bytes.Clone(data)
		old := append(bytes.Clone(before[name]), make([]byte, len(data))...)[:len(data)]
		from, to := 0, len(data)
		for from < to && data[from] == old[from] {
			from++
		}
		for from < to && data[to-1] == old[to-1] {
			to--
		}
		if from == to {
			continue
		}
		from &^= 7
		if r.Chance(1, 2) { // one sector of it
			from = max(from, (from+r.Intn(to-from))/sector*sector)
			to = min(to, from/sector*sector+sector)
		}
		shift := sector * []int{-9, -3, -2, -1, 1, 2, 3, 8}[r.Intn(8)]
		moved := bytes.Clone(data[from:to])
		must(t, fs.Corrupt(name, int64(from), old[from:to]))
		if at := from + shift; at >= 0 && at+len(moved) <= len(data) && (at+len(moved) <= from || to <= at) {
			must(t, fs.Corrupt(name, int64(at), moved))
		}
		return fmt.Sprintf("%d bytes at %d of %s stand %d bytes further", len(moved), from, name, shift)
	}
	return ""
}

// hitEntries returns the entries whose frames differ from those of a twin without corruption.
func hitEntries(t tester, fs, twin *vfs.Mem) map[uint64]bool {
	hit := map[uint64]bool{}
	files := segments(fs)
	for name, want := range segments(twin) { //det:ok each file by itself
		var number uint64
		_, err := fmt.Sscanf(name, dir+"/%d.seg", &number)
		must(t, err)
		seed := segment.Seed(salt, options.Bucket, number)
		_, off, err := segment.DecodeHeader(seed, number, want)
		must(t, err)
		for off < int64(len(want)) {
			f, err := segment.DecodeFrame(seed, want[off:])
			if err != nil {
				break
			}
			end := off + f.Size
			if got := files[name]; end > int64(len(got)) || !bytes.Equal(got[off:end], want[off:end]) {
				hit[f.Entry.Index] = true
			}
			off = end
		}
	}
	return hit
}
