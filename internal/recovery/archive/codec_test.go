package archive

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// corruptCopy returns an object in which some bytes are flipped, overwritten, left out or repeated.
func corruptCopy(r *rand.Rand, object []byte) []byte {
	at := r.IntN(len(object))
	if r.IntN(2) == 0 {
		at %= 64 // the headers and the tables of the first block steer the decoder
	}
	end := min(len(object), at+1+r.IntN(16))
	corrupt := slices.Clone(object)
	switch r.IntN(4) {
	case 0:
		corrupt[at] ^= 1 << r.IntN(8)
	case 1:
		for i := at; i < end; i++ {
			corrupt[i] = byte(r.Uint32())
		}
	case 2:
		corrupt = slices.Delete(corrupt, at, end)
	case 3:
		corrupt = slices.Insert(corrupt, at, object[at:end]...)
	}
	return corrupt
}

// A change may hit bits that mean nothing, so the right content is accepted, too.
func TestDecompress_CorruptObject(t *testing.T) {
	const tries = 1000
	r := rand.New(rand.NewPCG(1, 2))
	for _, size := range []int{100, 20 << 10, stepBytes + 1000} {
		var plain []byte
		for len(plain) < size {
			plain = fmt.Appendf(plain, `{"order":%d,"total":%d}`, r.IntN(1000), r.Uint32())
		}
		object := compress(plain, nil)
		refused := 0
		for try := range tries {
			got, err := decompress(corruptCopy(r, object), int64(len(plain)))
			if err != nil {
				refused++
			} else if !bytes.Equal(got, plain) {
				t.Fatalf("%d bytes, try %d: a corrupt object gives other content", size, try)
			}
		}
		if refused < tries*9/10 {
			t.Errorf("%d bytes: only %d of %d corrupt objects are refused", size, refused, tries)
		}
		if got, err := decompress(object, int64(len(plain))); err != nil || !bytes.Equal(got, plain) {
			t.Errorf("%d bytes: the shared decompressor fails for the intact object: %v", size, err)
		}
	}
}

func TestDecodePiece_CutObject(t *testing.T) {
	b, err := newSegmentFile(1).read(End{})
	if err != nil {
		t.Fatal(err)
	}
	object := b.object()
	for length := range len(object) + 1 {
		if _, err := DecodePiece(b.Piece, fileSeed, object[:length]); (err == nil) != (length == len(object)) {
			t.Errorf("%d of %d bytes: %v", length, len(object), err)
		}
	}
}
