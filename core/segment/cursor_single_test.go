package segment

import (
	"bytes"
	"encoding/binary"
	"reflect"
	"testing"

	"pgregory.net/rapid"

	"sierradb/core/event"
)

var singleSeed = Seed(1, 1, 1)

// compareDecoders reports whether decodeSingle accepts a frame. If it does, the general decoder must agree in all that
// a Cursor shows.
func compareDecoders(t rapid.TB, frame []byte) (isAccepted bool) {
	t.Helper()
	pos := Position{Segment: NewExcerpts([]Excerpt{{Frame: frame}}, "x", 1, singleSeed)}
	var quick, general Cursor
	var got, want event.Event
	if !quick.decodeSingle(pos, frame, &got) {
		return false
	}
	general.reader = pos.Segment
	if err := general.load(pos, frame); err != nil || general.body.Count != 1 || !general.body.Next(&want) {
		t.Fatalf("only decodeSingle accepts %x: %v", frame, err)
	}
	shown := func(c *Cursor, ev event.Event) []any {
		partition, first := c.Begins()
		return []any{ev, c.CRC(), c.Stored(), c.Size(), c.Loaded(), c.Rank(), partition, first, c.frameSize}
	}
	if got, want := shown(&quick, got), shown(&general, want); !reflect.DeepEqual(got, want) {
		t.Fatalf("%x decodes to\n%+v instead of\n%+v", frame, got, want)
	}
	return true
}

func frameOfBody(index uint64, data []byte) []byte {
	frame, _ := AppendFrame(nil, singleSeed, 7, Entry{Kind: Transaction, Term: 1, Index: index, Data: data})
	return frame
}

func TestDecodeSingle_AgreesWithTheGeneralDecoder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		txn, placed := txnGen(t)
		txn.Events, placed = txn.Events[:1], placed[:1]
		txn.ID = placed[0].ID
		at := CommitTime{
			Stored: rapid.Int64Range(0, event.TimestampMax).Draw(t, "stored"),
			Tick:   rapid.Int64Min(1).Draw(t, "tick"),
		}
		first := event.Sequence(rapid.Uint64Range(0, event.NoVersion-1).Draw(t, "first"))
		data := at.AppendBody(nil, &txn, first, placed, 300, rapid.Uint64Range(0, 299).Draw(t, "commit"))
		if !compareDecoders(t, frameOfBody(300, data)) {
			t.Fatalf("decodeSingle refuses the ordinary body %x", data)
		}
		// These frames have a right checksum, and so reach the checks behind it.
		for i := range min(len(data), 160) {
			compareDecoders(t, frameOfBody(300, data[:i]))
			for _, value := range []byte{0, 0x80, 0xff, data[i] + 1, data[i] ^ 1<<(i%8)} {
				changed := bytes.Clone(data)
				changed[i] = value
				compareDecoders(t, frameOfBody(300, changed))
			}
		}
	})
}

func goldenTicked() []byte {
	txn, placed := goldenSingle()
	return CommitTime{Stored: 5, Tick: 9}.AppendBody(nil, &txn, 5, placed, 10, 9)
}

func TestDecodeSingle_RefusesEachFlippedBit(t *testing.T) {
	for extra := range FrameAlign { // each length of the padding
		frame := frameOfBody(10, append(goldenTicked(), make([]byte, extra)...))
		if !compareDecoders(t, frame) {
			t.Fatal("the intact frame is refused")
		}
		for bit := range 8 * len(frame) {
			flipped := bytes.Clone(frame)
			flipped[bit/8] ^= 1 << (bit % 8)
			if compareDecoders(t, flipped) {
				t.Fatalf("bit %d of %d bytes goes unnoticed", bit, len(frame))
			}
		}
	}
}

// FuzzDecodeSingle gives any bytes a right checksum.
func FuzzDecodeSingle(f *testing.F) {
	f.Add(frameOfBody(10, goldenTicked()))
	f.Fuzz(func(t *testing.T, frame []byte) {
		frame = bytes.Clone(frame)
		if len(frame) >= FrameHead {
			if n := int64(binary.LittleEndian.Uint32(frame)); n >= FrameHead && n <= int64(len(frame)) {
				binary.LittleEndian.PutUint32(frame[frameCRC:], sum(singleSeed, frame[:n]))
			}
		}
		compareDecoders(t, frame)
	})
}
