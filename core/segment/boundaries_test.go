package segment

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"sierradb/core/event"
	"sierradb/vfs"
)

// A body that ends at any byte is refused, except within a payload whose length only the frame has. Its head alone is
// enough for those who need no event.
func TestDecodeBody_EndsAtEachByte(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		txn, placed := txnGen(t)
		time := rapid.SampledFrom([]CommitTime{
			{}, {Stored: 5, Noise: 6}, {Tick: 7, Noise: 6}, {Stored: 5, Noise: 6, Tick: 7},
		}).Draw(t, "time")
		last := event.Sequence(event.NoVersion - uint64(len(placed)))
		data := time.AppendBody(nil, &txn, last, placed, 9, 3)
		whole, err := DecodeBodyWithoutKey(9, data)
		if _, beyond := DecodeBody(9, time.AppendBody(nil, &txn, last+1, placed, 9, 3)); err != nil || beyond == nil {
			t.Fatalf("the last sequences are decoded with %v, and those beyond with %v", err, beyond)
		}
		for n := range len(data) {
			cut := slices.Clip(data[:n])
			_, bodyErr := DecodeBodyWithoutKey(9, cut)
			_, headErr := DecodeHead(9, cut)
			id, idErr := DecodeTransaction(9, cut)
			hasHead := n >= whole.eventsStart
			isInPayload := n >= len(data)-len(txn.Events[len(placed)-1].Payload)
			if bodyErr == nil && !isInPayload || (headErr == nil) != hasHead || idErr == nil && id != txn.ID {
				t.Fatalf("%d of %d bytes: the body has %v, the head %v, and the id is %s", n, len(data), bodyErr, headErr, id)
			}
			if count := CountEvents(9, cut); count != len(placed) && (hasHead || count != 0) {
				t.Fatalf("%d of %d bytes have %d events", n, len(data), count)
			}
			p, ok := (&Entry{Kind: Transaction, Data: cut}).Partition()
			_, isOfChange := (&Entry{Kind: ConfChange, Data: cut}).Partition()
			if ok != (n >= 3) || ok && p != txn.Partition || isOfChange {
				t.Fatalf("%d bytes have the partition %d: %t", n, p, ok)
			}
		}
	})
}

const logSeed = 7

// shortLog returns the frames of the entries 5 to 8 of term 2, and where each begins. The last offset is their end.
// Each entry names the one before it as committed.
func shortLog() (log []byte, at []int64) {
	crc := uint32(0)
	for index := uint64(5); index <= 8; index++ {
		ev := event.NewEvent{Stream: "s", Name: "n", Payload: bytes.Repeat([]byte{1}, int(index))}
		txn := event.Transaction{Events: []event.NewEvent{ev}}
		at = append(at, int64(len(log)))
		data := AppendBody(nil, &txn, 0, make([]event.Assigned, 1), index, index-1)
		log, crc = AppendFrame(log, logSeed, crc, Entry{Kind: Transaction, Term: 2, Index: index, Data: data})
	}
	return log, append(at, int64(len(log)))
}

// scannerOn returns a scanner of a file with some bytes. With failing, that read of the file fails, counted from 1.
func scannerOn(t *testing.T, content []byte, failing int) *Scanner {
	fs := vfs.NewMem(vfs.MemOptions{})
	writeErr := vfs.WriteFile(fs, "f", content)
	file, err := fs.Open("f", vfs.Read)
	if failing > 0 {
		file, err = vfs.Inject(fs, vfs.FailNth(vfs.OpRead, "f", failing, vfs.ErrIO)).Open("f", vfs.Read)
	}
	scan, scanErr := NewScanner(NewReader(file, "f", 1, logSeed), DataMax)
	if err := errors.Join(writeErr, err, scanErr); err != nil {
		t.Fatal(err)
	}
	return scan
}

func anywhere(int64, uint64) bool { return true }

// However a frame is read, it is found exactly if the file has its last byte.
func TestFile_EndsAtEachByte(t *testing.T) {
	log, at := shortLog()
	for size := range int64(len(log)) + 1 {
		scan := scannerOn(t, log[:size], 0)
		var searched []int64
		if _, err := scan.Search(0, anywhere, func(off int64, _ Frame) bool {
			searched = append(searched, off)
			return true
		}); err != nil {
			t.Fatal(err)
		}
		entries, _ := scan.reader.ReadFrames(nil, 0, size, 5, 8)
		for i, off := range at[:4] {
			index, want := uint64(5+i), at[i+1] <= size
			_, flaw, _ := scan.Frame(off)
			_, namedFlaw, _ := scan.FrameOf(off, index, 2)
			_, crcErr := scan.reader.CRC(off)
			found := []bool{
				flaw == nil, namedFlaw == nil, crcErr == nil, slices.Contains(searched, off),
				i < len(entries) && entries[i].Index == index,
			}
			if slices.Contains(found, !want) {
				t.Fatalf("entry %d ends at %d, and the file at %d; it is found: %v", index, at[i+1], size, found)
			}
		}
	}
	scan := scannerOn(t, log, 0)
	_, otherIndex, _ := scan.FrameOf(0, 6, 2)
	_, otherTerm, _ := scan.FrameOf(0, 5, 1)
	if _, err := scan.reader.ReadFrames(nil, 0, at[4], 6, 7); otherIndex == nil || otherTerm == nil || err == nil {
		t.Errorf("entry 5 passes for another one: %v, %v, %v", otherIndex, otherTerm, err)
	}
}

// Whichever byte of entry 5 is corrupt, the log goes on with entry 6, unless that is of an earlier term or unlikely.
func TestResume_BehindEachCorruptByte(t *testing.T) {
	log, at := shortLog()
	for off := range at[1] {
		log[off] ^= 0x10
		f := func(term uint64, likely func(int64, uint64) bool, want int64) {
			if next, got, err := scannerOn(t, log, 0).Resume(0, 5, term, 1, likely); got != want || err != nil ||
				next.Entry.Data != nil {
				t.Fatalf("with byte %d corrupt, a log of term %d goes on at %d, want %d: %v", off, term, got, want, err)
			}
		}
		if _, flaw, _ := scannerOn(t, log, 0).Frame(0); flaw != nil { // not so for padding
			f(2, anywhere, at[1])
			f(3, anywhere, 0)
			f(2, func(_ int64, index uint64) bool { return index == 8 }, at[3])
		}
		log[off] ^= 0x10
	}
}

// A failed read must never pass for the end of a log, or for corruption.
func TestScanner_ReportsAFailedRead(t *testing.T) {
	log, _ := shortLog()
	for name, read := range map[string]func(*Scanner) error{
		"Header":  func(s *Scanner) error { _, _, _, err := s.Header(); return err },
		"Frame":   func(s *Scanner) error { _, _, err := s.Frame(0); return err },
		"FrameOf": func(s *Scanner) error { _, _, err := s.FrameOf(0, 5, 2); return err },
		"Resume":  func(s *Scanner) error { _, _, err := s.Resume(0, 5, 2, 0, anywhere); return err },
		"Proven":  func(s *Scanner) error { _, err := s.Proven(0, s.Size(), Batch{}); return err },
		"CRC":     func(s *Scanner) error { _, err := s.reader.CRC(0); return err },
		"Frames":  func(s *Scanner) error { _, err := s.reader.ReadFrames(nil, 0, s.Size(), 5, 8); return err },
	} {
		if err := read(scannerOn(t, log, 1)); !errors.Is(err, vfs.ErrIO) {
			t.Errorf("%s returns %v", name, err)
		}
	}
}

// A frame of the last batch proves only what was synced before that batch.
func TestProven(t *testing.T) {
	log, at := shortLog()
	for _, c := range []struct {
		to    int64
		batch Batch
		want  uint64
	}{
		{0, Batch{}, 0}, {at[1], Batch{}, 4}, {at[3], Batch{}, 6}, {at[3] + 1, Batch{Count: 9}, 7},
		{at[4], Batch{6, 3}, 5}, {at[4], Batch{6, 2}, 7}, {at[4], Batch{9, 1}, 7},
	} {
		if got, err := scannerOn(t, log, 0).Proven(0, c.to, c.batch); got != c.want || err != nil {
			t.Errorf("%+v: the frames prove entry %d: %v", c, got, err)
		}
	}
	got := []uint64{Batch{}.Durable(0), Batch{First: 6}.Durable(4), Batch{First: 6}.Durable(7)}
	if !slices.Equal(got, []uint64{0, 5, 7}) {
		t.Errorf("the durable entries end at %v", got)
	}
}

// An older release writes a slot without its extension, which must then count as zeros.
func TestSlot_Extension(t *testing.T) {
	lost := State{Term: 3, Amnesia: 3, Lost: true, Mark: 5}
	if got := (State{Term: 3, Precaution: true, Mark: 5}).WithLoss(); got != lost {
		t.Errorf("the state after a loss is %+v", got)
	}
	for _, st := range []State{{Term: 3, Mark: 5}, {Term: 3, Amnesia: 2, Precaution: true}, lost} {
		slot := AppendSlot(nil, logSeed, 1, st)
		if _, got, _ := DecodeSlot(logSeed, slot); got != st {
			t.Errorf("%+v is decoded as %+v", st, got)
		}
		copy(slot, AppendSlot(nil, logSeed, 2, State{Term: 4}))
		if _, got, _ := DecodeSlot(logSeed, slot); got != (State{Term: 4}) {
			t.Errorf("after a write of an older release, %+v is decoded as %+v", st, got)
		}
	}
	old := State{Term: amnesiaLost, Amnesia: 1}
	_, got, _ := DecodeSlot(logSeed, AppendSlot(nil, logSeed, 1, old))
	if got.Amnesia < 1 || got.Amnesia > got.Term || got.Lost {
		t.Errorf("%+v is decoded as %+v", old, got)
	}
}

func TestFingerprint_Contradicts(t *testing.T) {
	own := Fingerprint{Index: 1, Terms: 1, IsRead: true, Term: 1, CRC: 1}
	f := func(change func(*Fingerprint), contradicts, hasEntry bool) {
		t.Helper()
		g := own
		change(&g)
		if own.Contradicts(g) != contradicts || g.Contradicts(own) != contradicts || own.HasEntryOf(g) != hasEntry ||
			g.HasEntryOf(own) != hasEntry {
			t.Errorf("%+v contradicts: %t, and has the entry: %t", g, own.Contradicts(g), own.HasEntryOf(g))
		}
	}
	f(func(*Fingerprint) {}, false, true)
	f(func(g *Fingerprint) { g.Terms++ }, true, true)
	f(func(g *Fingerprint) { g.Term++ }, true, false)
	f(func(g *Fingerprint) { g.CRC++ }, true, false)
	f(func(g *Fingerprint) { g.IsRead = false }, false, false)
}
