package deletion

import "errors"

// Work is something that takes long and that a bucket's deletions need, such as writing a segment anew. It uses
// nothing of the bucket that changes, so another goroutine can do it.
type Work interface {
	// Step does a part of about n bytes, and returns true at the end. After an error it is not called again.
	Step(n int64) (done bool, err error)
	// Abandon closes the files of work that will not be given back.
	Abandon()
}

// Purpose says who waits for some work, and so whom its failure concerns.
type Purpose uint8

// The purposes. Packing and repair replace segments as a compaction does, so they take turns with it.
const (
	ForDeletions Purpose = iota
	ForPacking           // a segment is compressed, only to save space
	ForRepair            // a packed segment becomes a plain one, which can be written
	ForLeftovers         // files that repairs have kept are looked for, or merged tables are removed
	ForInventory         // segments are opened after a start, or listed for the next one
)

// Purposeful is [Work] that may be for something else than deletions.
type Purposeful interface{ Purpose() Purpose }

// PurposeOf returns the purpose of some work, which may be nil.
func PurposeOf(w Work) Purpose {
	if p, ok := w.(Purposeful); ok {
		return p.Purpose()
	}
	return ForDeletions
}

// ErrUnpacking says that a repair can go on only when work with the purpose [ForRepair] is done.
var ErrUnpacking = errors.New("the segment has to be unpacked first")
