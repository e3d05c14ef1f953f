package varint

import (
	"math"
	"testing"
)

func TestReader_ReadsWhatWasAppendedUnlessItIsCutOff(t *testing.T) {
	b := AppendBytes(Append(nil, math.MaxUint64, 300), "text")
	for n := range len(b) + 1 {
		r := Reader{Rest: b[:n]}
		same := r.Uint() == math.MaxUint64 && r.AtMost(300) == 300 && string(r.Bytes()) == "text"
		if whole := n == len(b); same != whole || r.Bad == whole || len(r.Rest) > 0 {
			t.Errorf("%d of %d bytes: same is %t, and the reader %+v", n, len(b), same, r)
		}
	}
}

func TestReader_NothingIsLeftAfterANumberThatIsTooLarge(t *testing.T) {
	for name, read := range map[string]func(*Reader) int{
		"AtMost": func(r *Reader) int { return int(r.AtMost(1)) },
		"Count":  func(r *Reader) int { return r.Count(2) },
		"Take":   func(r *Reader) int { return len(r.Take(5)) },
	} {
		r := Reader{Rest: []byte{2, 7, 7, 7}}
		if n := read(&r); n != 0 || !r.Bad || r.Uint() != 0 {
			t.Errorf("%s: got %d, and the reader %+v", name, n, r)
		}
	}
}
