package archive

import (
	"bytes"
	"math/bits"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"sierradb/core/deletion"
	"sierradb/core/segment"
	"sierradb/core/status"
)

func TestPiece_Name(t *testing.T) {
	p := Piece{Segment: 3, First: 17, Last: 40, Offset: 4096, Bytes: 800, Prev: 0xab, CRC: 0xdeadbeef, Clean: 3<<32 | 9}
	const name = "0000000003-000000000017-000000000040-4096-800-000000ab-deadbeef-300000009.zst"
	if got, ok := ParsePiece(name); p.Name() != name || !ok || got != p {
		t.Errorf("the name is %s, and is read as %+v, %v", p.Name(), got, ok)
	}
	p.Erased = 4 << 32
	withErased := name[:len(name)-4] + "-400000000.zst"
	if got, ok := ParsePiece(withErased); p.Name() != withErased || !ok || got != p {
		t.Errorf("the name is %s, and is read as %+v, %v", p.Name(), got, ok)
	}
	largest := Piece{Segment: 1, First: 1, Last: 1, Offset: segment.SizeMax, Bytes: segment.FrameSize(segment.DataMax)}
	if got, ok := ParsePiece(largest.Name()); !ok || got != largest {
		t.Errorf("%s is read as %+v, %v", largest.Name(), got, ok)
	}
	for _, other := range []string{
		Piece{Segment: 1, Last: 1}.Name(),
		name[:len(name)-4] + "-0.zst", name[:len(name)-4] + "-300000009.zst",
		"", name + ".tmp", "3" + name[10:], "0000000000" + name[10:], name[:len(name)-4] + "-1.zst",
		"0000000003-000000000041-000000000040-4096-800-000000ab-deadbeef-300000009.zst",
		"0000000003-000000000017-000000000040-4096-99999999999-000000ab-deadbeef-300000009.zst",
	} {
		if got, ok := ParsePiece(other); ok {
			t.Errorf("%q is read as %+v", other, got)
		}
	}
}

func drawPieces(t *rapid.T) (list []Piece) {
	for range rapid.IntRange(1, 12).Draw(t, "pieces") {
		first := rapid.Uint64Range(1, 8).Draw(t, "first")
		list = append(list, Piece{Segment: 1, First: first, Last: rapid.Uint64Range(first, 8).Draw(t, "last")})
		list[len(list)-1].Clean = 1 << rapid.IntRange(0, 1).Draw(t, "clean")
	}
	return list
}

// Two leaders know different pieces, and each deletes those that it takes for obsolete.
func TestPieces_LeadersNeverDeleteTheLastCopy(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		all := drawPieces(t)
		deleted := make(map[Piece]bool)
		for range 2 {
			known := newPieces(nil, Limits{})
			for _, p := range all {
				if rapid.Bool().Draw(t, "known") {
					known.add(p)
				}
			}
			for _, p := range known.obsolete {
				deleted[p.Piece] = true
			}
		}
		var before, after uint64 // a bit for each entry
		for _, p := range all {
			entries := uint64(1)<<(p.Last+1) - 1<<p.First
			before |= entries
			if !deleted[p] {
				after |= entries
			}
		}
		if before != after {
			t.Fatalf("the entries were %b, and are %b", before, after)
		}
	})
}

func TestPieces_JoinsStayCheap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		checkJoins(t, rapid.SliceOfN(rapid.Int64Range(32, 1000), 1, 40).Draw(t, "sizes"))
	})
}

func TestPieces_LargeOnesAtIntervalsAreJoined(t *testing.T) {
	for interval := 2; interval <= 2*joinCount; interval++ {
		for _, large := range []int64{1000, 10_000} {
			checkJoins(t, append(slices.Repeat([]int64{32}, interval-1), large))
		}
	}
}

// checkJoins ships pieces whose sizes repeat, and checks that few are left and that each byte was written few times.
func checkJoins(t rapid.TB, sizes []int64) {
	const shipments, bytesMax = 1000, 1 << 20
	ps := newPieces(nil, Limits{})
	var shipped, written int64
	for i := range uint64(shipments) {
		size := sizes[i%uint64(len(sizes))]
		ps.add(Piece{Segment: 1, First: i + 1, Last: i + 1, Offset: shipped, Bytes: size})
		shipped += size
		for parts := ps.toJoin(bytesMax); parts != nil; parts = ps.toJoin(bytesMax) {
			joined, last := parts[0], parts[len(parts)-1]
			joined.Last, joined.Bytes = last.Last, last.Offset+last.Bytes-joined.Offset
			written += joined.Bytes
			ps.add(joined.Piece)
		}
	}
	if last, next := ps.whole(); last.Last != shipments || next != 0 {
		t.Fatalf("the pieces reach entry %d, and go on at %d", last.Last, next)
	}
	doublings := bits.Len64(uint64(shipped / 32))
	if left := len(ps.segments[0].list); left > joinCount*doublings/2 || written > int64(doublings)*shipped {
		t.Fatalf("with the sizes %v, %d pieces are left, and %d bytes were written for %d",
			sizes, left, written, shipped)
	}
}

// A segment that grows is joined once it has enough pieces, of which none outweighs the others.
func TestPieces_WhatAJoinTakes(t *testing.T) {
	for _, c := range []struct {
		first, bytesMax int64 // the others have one byte
		want            int
	}{
		{first: 1, bytesMax: 1000, want: joinCount},
		{first: 1, bytesMax: joinCount, want: joinCount},
		{first: 1, bytesMax: joinCount - 1},
		{first: 30, bytesMax: 1000, want: 31},
	} {
		list := slices.Repeat(sortedPieces{{Piece: Piece{Bytes: 1}}}, joinCountMax)
		list[0].Bytes = c.first
		if got := list.toJoin(c.bytesMax, false); len(got) != c.want {
			t.Errorf("%+v: %d pieces are joined", c, len(got))
		}
	}
}

func TestPieces_EachOneIsLost(t *testing.T) {
	var listed []Piece
	for entry := range uint64(3) {
		listed = append(listed, Piece{Segment: 1, First: entry + 1, Last: entry + 1, Clean: deletion.Mark(entry)})
	}
	for i, lost := range listed {
		ps := newPieces(listed, Limits{})
		if ps.last != listed[2] {
			t.Fatal("the first visit after a listing has to walk all pieces")
		}
		ps.remove(lost)
		want := newPieces(slices.Delete(slices.Clone(listed), i, i+1), Limits{})
		if !reflect.DeepEqual(ps, want) {
			t.Errorf("without %+v, the pieces are %+v, expected %+v", lost, ps, want)
		}
	}
}

func TestPieces_ListingMayLackRecentOnes(t *testing.T) {
	old, recent := Piece{Segment: 1, First: 1, Last: 1}, Piece{Segment: 1, First: 2, Last: 2}
	ps := newPieces(nil, Limits{})
	ps.addWritten(old, 10)
	ps.addWritten(recent, 30)
	ps.replace(newPieces(nil, Limits{}), 20)
	if last, next := ps.whole(); !ps.needs(recent) || last.Last != 0 || next != 2 {
		t.Errorf("after an empty listing, the pieces are %+v", ps)
	}
}

var (
	exampleAsk = &Ask{Term: 1, Serial: 2, History: 3, Ready: true, Tick: 4, Saved: []End{{5, 6}, {7, 8}}, SavedTick: 9,
		Doubt: 13, Flaw: "f", Ships: true, Lost: []End{{17, 18}, {19, 20}},
		State: status.ArchiveState{Directory: "d", Age: 10, Err: "e", Others: []string{"o"},
			Condition: status.ArchiveBroken, Warnings: warnings{status.ArchiveLost: "l"}, Shipped: 14, Entries: 15,
			Proofs: []status.ArchiveProof{{Term: 11, Clean: 12, Why: status.ArchiveKeeps}, {Erased: 16, ErasedWhy: 1}}}}
	exampleReport = &Report{Wanted: 1, WantsListing: true, Format: segment.Format7, Buckets: []Progress{{}, {
		Bucket: 1, Term: 2, History: 3, Tick: 4, Cut: End{5, 6}, TooLate: true, Shipped: 7, Least: 8, Foreign: true,
		Err: "e", Proof: status.ArchiveProof{Term: 9, Clean: 10, Why: status.ArchivePurging, Purged: 11, Erased: 14},
		Verdict: Verdict{status.ArchiveBroken, "f"}, Doubt: 12, Entries: 13, Warnings: warnings{status.ArchiveLocked: "l"},
	}}}
)

func TestDecode(t *testing.T) {
	ask, report := *exampleAsk, *exampleReport
	ask.Holder, ask.IsPaused = Holder{Since: 21, ID: 22}, true
	report.Holder, report.SentAt = ask.Holder, 23
	for _, m := range []interface{ Encode() []byte }{&ask, &report} {
		body := m.Encode()
		if got, err := Decode(append(body, "of a later version"...), 2); err != nil || !reflect.DeepEqual(got, m) {
			t.Errorf("%+v is decoded as %+v: %v", m, got, err)
		}
		if got, err := Decode(body, 1); err == nil {
			t.Errorf("a store with one bucket accepts %+v", got)
		}
		if got, err := Decode(body, 3); err == nil && m == &ask {
			t.Errorf("a store with three buckets accepts %+v", got)
		}
		var older []any
		for n := range body {
			if got, err := Decode(body[:n], 2); err == nil {
				older = append(older, got)
			}
		}
		if len(older) != map[any]int{&ask: 2, &report: 3}[m] {
			t.Fatalf("only the messages of protocol versions 7 and 8, and reports of 12, may end early, got %+v", older)
		}
		if a, ok := older[0].(*Ask); ok && (a.State.Condition != "" || !a.IsFailing() || len(a.State.Proofs) != 2) {
			t.Errorf("the ask of version 7 is %+v", a)
		}
		if r, ok := older[0].(*Report); ok && (r.Format != 0 || r.Buckets[1].Condition != "") {
			t.Errorf("the report of version 7 is %+v", r)
		}
	}
}

// A server that claims a directory is paused before it has a holder.
func TestDecode_EachStateOfTheFence(t *testing.T) {
	for _, a := range []*Ask{{}, {IsPaused: true}, {Holder: Holder{ID: 1}}} {
		if got, err := Decode(a.Encode(), 1); err != nil || !reflect.DeepEqual(got, a) {
			t.Errorf("%+v is decoded as %+v: %v", a, got, err)
		}
	}
}

func TestPoint_EachFlippedBitIsFound(t *testing.T) {
	p := &Point{PointName: PointName{Entries: 12, Tick: 5, Time: 7}, Identity: []byte("id"), Term: 3}
	p.Format, p.Ends = segment.Format7, exampleAsk.Saved
	object := p.encode()
	if got, err := decodePoint(p.PointName, object); err != nil || !reflect.DeepEqual(got, p) {
		t.Fatalf("the point is decoded as %+v: %v", got, err)
	}
	if _, err := decodePoint(PointName{Entries: 13, Tick: 5, Time: 7}, object); err == nil {
		t.Error("the point is accepted under another name")
	}
	for bit := range 8 * len(object) {
		object[bit/8] ^= 1 << (bit % 8)
		if got, err := decodePoint(p.PointName, object); err == nil && !reflect.DeepEqual(got, p) {
			t.Errorf("with bit %d flipped, the point is decoded as %+v", bit, got)
		}
		object[bit/8] ^= 1 << (bit % 8)
	}
}

func TestCompress_PausesAtEachStep(t *testing.T) {
	for _, size := range []int{1, stepBytes - 1, stepBytes, 2*stepBytes + 1} {
		plain, paused := bytes.Repeat([]byte{7}, size), 0
		object := compress(plain, func(bytes int) { paused += bytes })
		if got, err := decompress(object, int64(size)); err != nil || !bytes.Equal(got, plain) || paused != size {
			t.Errorf("%d bytes have become %d, with pauses for %d: %v", size, len(got), paused, err)
		}
	}
}

func TestDecompress_TakesLittleMoreThanTheContent(t *testing.T) {
	const size = 1000
	if got, err := decompress(compress(make([]byte, size), nil), pointMax); err != nil || cap(got) > 2*size {
		t.Errorf("%d bytes take %d of memory: %v", len(got), cap(got), err)
	}
}
