package segment

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

func panics(f func()) (panicked bool) {
	defer func() { panicked = recover() != nil }()
	f()
	return false
}

// What is at a limit is written and read back. What is beyond it is never written.
func TestAppendBody_Limits(t *testing.T) {
	type sizes struct{ events, placed, stream, name, metadata, payload int }
	const most, stream, name = event.EventsMax, event.StreamMax, event.NameMax
	for c, isValid := range map[sizes]bool{
		{1, 1, 1, 1, 0, 0}: true, {2, 2, 1, 1, 0, 0}: true, {most, most, 1, 1, 0, 0}: true, {2, 2, stream, 1, 0, 0}: true,
		{2, 2, 1, name, 0, 0}: true, {2, 2, 1, 1, 127, 0}: true, {2, 2, 1, 1, 128, 0}: true, {2, 2, 1, 1, 0, 500}: true,
		{0, 0, 1, 1, 0, 0}: false, {1, 2, 1, 1, 0, 0}: false, {most + 1, most + 1, 1, 1, 0, 0}: false,
		{1, 1, 0, 1, 0, 0}: false, {1, 1, stream + 1, 1, 0, 0}: false, {1, 1, 1, 0, 0, 0}: false,
		{1, 1, 1, name + 1, 0, 0}: false,
	} {
		txn := event.Transaction{Events: slices.Repeat([]event.NewEvent{{
			Stream: strings.Repeat("s", c.stream), Name: strings.Repeat("n", c.name),
			Metadata: make([]byte, c.metadata), Payload: make([]byte, c.payload),
		}}, c.events)}
		placed := make([]event.Assigned, c.placed)
		var data []byte
		if panics(func() { data = AppendBody(nil, &txn, 0, placed, 2, 1) }) == isValid {
			t.Errorf("%+v is written: %t", c, !isValid)
		}
		if body, err := DecodeBody(2, data); isValid && (err != nil || body.Count != c.events || len(data) > BodyMax(&txn)) {
			t.Errorf("%+v takes %d bytes, and has %d events: %v", c, len(data), body.Count, err)
		}
		if !panics(func() { AppendBody(nil, &txn, 0, placed, 2, 2) }) {
			t.Errorf("%+v names itself as committed", c)
		}
	}
	for term, isValid := range map[uint64]bool{TermMax: true, TermMax + 1: false} {
		if panics(func() { AppendFrame(nil, 0, 0, Entry{Kind: Empty, Term: term}) }) == isValid {
			t.Errorf("term %d is written: %t", term, !isValid)
		}
	}
}

// A key or an id is left out only if the reader comes to the same one.
func TestAppendBody_LeavesOutWhatFollows(t *testing.T) {
	own, other := uuid.UUID{1}, uuid.UUID{2}
	for _, c := range []struct {
		stream   string
		isHome   bool
		id, want uuid.UUID
		flags    byte
	}{
		{"a", true, uuid.Nil, own, bodyDerived | bodyEventID}, {"a", false, own, own, bodyDerived | bodyEventID},
		{"a{b}", true, other, other, 0}, {"a{b}", false, own, own, bodyEventID},
	} {
		txn := event.Transaction{
			ID: c.id, Key: route.HomeOf(c.stream), Home: c.isHome, Events: []event.NewEvent{{Stream: c.stream, Name: "n"}},
		}
		data := AppendBody(nil, &txn, 0, []event.Assigned{{ID: own}}, 2, 1)
		if body, err := DecodeBody(2, data); err != nil || body.Key != txn.Key || body.Transaction != c.want ||
			data[0] != c.flags|bodySingle {
			t.Errorf("%+v has the flags %b, and is decoded as %+v: %v", c, data[0], body, err)
		}
	}
}

// Both decoders refuse the numbers that stand for "none", and a name without bytes that is no tombstone.
func TestDecodeBody_RefusesReservedValues(t *testing.T) {
	txn := event.Transaction{Events: []event.NewEvent{{Stream: "s", Name: "n", Metadata: []byte{7}}}}
	body := func(first event.Sequence, version event.Version) []byte {
		return CommitTime{Tick: 1}.AppendBody(nil, &txn, first, []event.Assigned{{Version: version}}, 2, 1)
	}
	noTick, noName, namedTombstone := body(0, 0), body(0, 0), body(0, 0)
	noTick[5+noiseSize] = 0
	noName[len(noName)-5] = 0
	namedTombstone[0] |= bodyCompacted
	for i, data := range [][]byte{body(event.NoVersion, 0), body(0, event.NoVersion), noTick, noName} {
		if _, err := DecodeBody(2, data); err == nil || compareDecoders(t, frameOfBody(2, data)) {
			t.Errorf("body %d is accepted", i)
		}
	}
	var ev event.Event
	if b, err := DecodeBody(2, namedTombstone); err != nil || !b.Next(&ev) || ev.Fate != event.Kept {
		t.Errorf("an event with one byte of metadata is %+v beside tombstones: %v", ev, err)
	}
}

func TestFormatOf(t *testing.T) {
	entry := func(time CommitTime, fate event.Fate) Entry {
		txn := event.Transaction{Events: []event.NewEvent{{Stream: "s", Name: "n"}}}
		data := time.AppendBody(nil, &txn, 0, make([]event.Assigned, 1), 2, 1)
		f := Frame{Entry: Entry{Kind: Transaction, Index: 2, Data: data}}
		e, _, _ := Compact(&f, event.Place{}, fates{fate}, nil)
		if frame := frameOfBody(2, e.Data); FrameHasTombstones(frame) != (fate != event.Kept) ||
			FrameHasTombstones(frame[:FrameHead]) || FrameHasTombstones(nil) {
			t.Errorf("the frame of an event with the fate %d has tombstones: %t", fate, FrameHasTombstones(frame))
		}
		return e
	}
	for want, entries := range map[StoreFormat][]Entry{
		0:                 {entry(CommitTime{}, event.Kept), {Kind: ConfChange, Data: []byte{255}}, {Kind: Transaction}},
		FormatCommitTimes: {entry(CommitTime{Stored: 1}, event.Kept), entry(CommitTime{}, event.Erased)},
		FormatUpgraded:    {entry(CommitTime{Tick: 1}, event.Kept), entry(CommitTime{Format: FormatUpgraded}, event.Kept)},
		Format6:           {entry(CommitTime{Format: Format6}, event.Kept), entry(CommitTime{Format: Format7}, event.Erased)},
		Format7:           {entry(CommitTime{Format: Format7}, event.Kept)},
	} {
		for i, e := range entries {
			if got := FormatOf(e); got != want {
				t.Errorf("entry %d of format %d needs format %d", i, want, got)
			}
		}
	}
}

func TestFormatOfFile(t *testing.T) {
	fs := vfs.NewMem(vfs.MemOptions{})
	plain, err := fs.Open("f", vfs.Write|vfs.Create)
	w := packed.NewWriter(plain, 1, packed.Label{})
	err = errors.Join(err, w.Write([]byte{1}), w.Finish())
	f, openErr := packed.Open(fs, "f", vfs.Read)
	if err != nil || openErr != nil || FormatOfFile(f) != Format6 || FormatOfFile(plain) != 0 {
		t.Errorf("a packed file needs format %d: %v, %v", FormatOfFile(f), err, openErr)
	}
}

// A rank needs only the beginning of a body, which may end anywhere. A tombstone has no timestamp.
func TestRank_EndsAtEachByte(t *testing.T) {
	txn, placed := goldenMulti()
	f := Frame{CRC: 99, Entry: Entry{Kind: Transaction, Index: 2, Data: AppendBody(nil, &txn, 0, placed, 2, 1)}}
	compacted, _, _ := Compact(&f, event.Place{}, fates{event.Erased, event.Kept}, nil)
	whole, _ := DecodeBody(2, f.Entry.Data)
	first, _ := whole.eventAt(whole.eventsStart)
	for n := whole.eventsStart; n <= len(f.Entry.Data); n++ {
		for i, data := range [][]byte{f.Entry.Data, compacted.Data} {
			want := RankAt(0)
			if i == 0 && n >= first.streamStart-1 { // it has the length of the name
				want = RankAt(placed[0].Timestamp)
			}
			var b Body
			err := b.decodeHead(2, data[:n:n])
			b.findRank()
			if b.Rank() != want || err != nil {
				t.Errorf("%d bytes of body %d have the rank %d, want %d: %v", n, i, b.Rank(), want, err)
			}
		}
	}
}

// A tombstone keeps the day of its event, rounded up, so that it never expires early.
func TestCompact_KeepsTheDay(t *testing.T) {
	for timestamp, want := range map[int64]int64{0: 0, 1: dayMillis, dayMillis: dayMillis, dayMillis + 1: 2 * dayMillis} {
		txn := event.Transaction{Events: []event.NewEvent{{Stream: "s", Name: "n"}}}
		data := AppendBody(nil, &txn, 0, []event.Assigned{{Timestamp: timestamp}}, 2, 1)
		e, _, _ := Compact(&Frame{Entry: Entry{Kind: Transaction, Index: 2, Data: data}}, event.Place{}, fates{1}, nil)
		if body, err := DecodeBody(2, e.Data); err != nil || body.Latest() != want {
			t.Errorf("an event of %d has a tombstone of %d: %v", timestamp, body.Latest(), err)
		}
	}
}

func TestAccepted_Has(t *testing.T) {
	a := Accepted{{2, 3}, {4, 4}}
	for run, want := range map[Run]bool{
		{2, 3}: true, {3, 3}: true, {2, 2}: true, {4, 4}: true, {1, 2}: false, {3, 4}: false, {5, 5}: false,
	} {
		if a.Has(run.First, run.Last) != want {
			t.Errorf("%v has %v: %t", a, run, !want)
		}
	}
	file := EncodeAccepted(logSeed, a)
	for n := range file {
		if got := DecodeAccepted(logSeed, file[:n:n]); got != nil {
			t.Errorf("%d of %d bytes give up %v", n, len(file), got)
		}
	}
}

// A table may have every partition, and is read only if its length is that of whole entries.
func TestDecodeHeader_SizesOfTheTable(t *testing.T) {
	for partitions, want := range map[int]int64{0: 72, 1: 88, 4: 112, 5: 128, 1 << 16: 72 + 10<<16} {
		h := Header{Seed: logSeed, Number: 1, NextSequences: make([]NextSequence, partitions)}
		if got, size, err := DecodeHeader(logSeed, 1, AppendHeader(nil, h)); size != want ||
			len(got.NextSequences) != partitions {
			t.Errorf("a header with %d partitions has %d bytes, want %d: %v", partitions, size, want, err)
		}
	}
	for _, length := range []uint32{0, tableHead + 1, tableMax + tableEntry} {
		table := make([]byte, 2*tableMax)
		binary.LittleEndian.PutUint32(table, length)
		binary.LittleEndian.PutUint32(table[4:], sum(logSeed, table[:max(length, tableHead)]))
		if _, _, err := decodeTable(logSeed, table); err != flawTable {
			t.Errorf("a table of %d bytes gives %v", length, err)
		}
	}
}

func TestDecodeFrame_Kinds(t *testing.T) {
	for kind := range EntryKind(5) {
		frame, _ := AppendFrame(nil, logSeed, 8, Entry{Kind: kind, Index: 5})
		f, err := DecodeFrame(logSeed, frame)
		if isKnown := kind > 0 && kind < 4; (err == nil) != isKnown || isKnown && f.Before() != (Tail{Index: 4, CRC: 8}) {
			t.Errorf("a frame of kind %d follows %+v: %v", kind, f.Before(), err)
		}
	}
}

// The frame to repair may be the last of its file, and of the least or the largest size.
func TestRepairFrame_Sizes(t *testing.T) {
	for size, isRepaired := range map[int]bool{FrameHead: true, RepairMax: true, RepairMax + 1: false} {
		frame, _ := AppendFrame(nil, logSeed, 1, Entry{Kind: ConfChange, Index: 2, Data: make([]byte, size-FrameHead)})
		flipped := bytes.Clone(frame)
		flipped[frameTerm] ^= 1
		if got := RepairFrame(logSeed, flipped, 2, 1); bytes.Equal(got, frame) != isRepaired {
			t.Errorf("a frame of %d bytes is repaired: %t", size, !isRepaired)
		}
	}
}

// A cache that grows keeps what it has, so that it need not hash those streams again.
func TestKeyCache_GrowsWithItsStreams(t *testing.T) {
	c := NewGrowingKeyCache(slotsEach, 1000)
	c.keyOf([]byte("a"))
	c.grow()
	c.keyOf([]byte("a"))
	if c.misses != 0 || len(c.entries) != 4*slotsEach {
		t.Errorf("a cache of %d entries has %d misses", len(c.entries), c.misses)
	}
}
