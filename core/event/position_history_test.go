package event

import (
	"encoding/base64"
	"slices"
	"testing"

	"sierradb/internal/base/varint"
)

// Released programs know nothing of histories. They must find the same numbers, each in at most 7 bytes.
func TestHistory_ChangesNoNumber(t *testing.T) {
	const offset = 10 << 30 // the end of the largest segment
	p := Position{Places: []Place{{}, {Segment: 1<<28 - 1, Offset: offset, Item: 1<<16 - 1}}}
	want := []uint64{0, 0, 0, 1<<28 - 1, offset/4 + 1, 1<<16 - 1}
	for h := range UnknownHistory + 1 {
		p.History = h
		b, err := base64.RawURLEncoding.DecodeString(p.String())
		if err != nil {
			t.Fatal(err)
		}
		var got []uint64
		for r := (varint.Reader{Rest: b[5 : len(b)-4]}); len(r.Rest) > 0; {
			before := len(r.Rest)
			got = append(got, r.Uint())
			if size := before - len(r.Rest); size > 7 {
				t.Fatalf("history %d has a varint of %d bytes", h, size)
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("history %d has the numbers %v, want %v", h, got, want)
		}
		if parsed, err := ParsePosition(p.Append(nil), 2, 2); err != nil || parsed.History != h {
			t.Fatalf("history %d comes back as %d, %v", h, parsed.History, err)
		}
	}
}
