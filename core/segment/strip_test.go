package segment

import (
	"bytes"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/event"
)

func TestStripChecksums(t *testing.T) {
	const seed, first = 7, 9
	var frames []byte
	last := uint32(first)
	for i, fate := range []event.Fate{event.Kept, event.Erased, event.Kept, event.Trimmed} {
		index := uint64(i + 2)
		txn := event.Transaction{Events: []event.NewEvent{{Stream: "s", Name: "n", Payload: []byte("payload")}}}
		data := CommitTime{}.AppendBody(nil, &txn, 0, []event.Assigned{{ID: uuid.UUID{3}, Timestamp: 1e12}}, index, 1)
		f := Frame{Entry: Entry{Kind: Transaction, Term: 1, Index: index, Data: data}}
		_, f.CRC = AppendFrame(nil, seed, last, f.Entry)
		entry, _, err := Compact(&f, event.Place{}, fates{fate}, nil)
		if err != nil {
			t.Fatal(err)
		}
		frames, last = AppendFrame(frames, seed, last, entry)
	}
	frames, last = AppendFrame(frames, seed, last, Entry{Kind: Empty, Term: 2, Index: 6})
	stripped := bytes.Clone(frames)
	StripChecksums(stripped)
	if !zeros(stripped[frameCRC:frameKind]) {
		t.Errorf("the first frame has its checksums: %x", stripped[:FrameHead])
	}
	// restore returns the frames if they pass for intact.
	restore := func() []byte {
		restored := bytes.Clone(stripped)
		f, err := Frame{}, RestoreChecksums(restored, seed, first)
		for rest := restored; len(rest) > 0 && err == nil; rest = rest[f.Size:] {
			f, err = DecodeFrame(seed, rest)
		}
		if err != nil || f.CRC != last {
			return nil
		}
		return restored
	}
	if got := restore(); !bytes.Equal(got, frames) {
		t.Fatalf("the frames were %x, and are %x", frames, got)
	}
	for bit := range 8 * len(stripped) {
		stripped[bit/8] ^= 1 << (bit % 8)
		if got := restore(); got != nil && !bytes.Equal(got, frames) {
			t.Errorf("a flip of bit %d is not found", bit)
		}
		stripped[bit/8] ^= 1 << (bit % 8)
	}
}
