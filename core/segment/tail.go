package segment

import "fmt"

// Tail is the last entry of a log, or of the part of it that was read so far. It holds the rule by which a frame or a
// segment continues a log (step 2 of recovery in docs/internals/format.md). The zero Tail is that of an empty log.
type Tail struct {
	Index uint64
	Term  uint64 // 0 if the reader does not know the term; terms are then not compared
	CRC   uint32 // of the entry's frame
}

const flawOtherLog flaw = "a frame continues another log"

// Check returns the reason why a valid frame does not continue the log, or nil if the frame continues the log.
func (t Tail) Check(f *Frame) (flaw error) {
	switch {
	case f.Entry.Index != t.Index+1:
		return fmt.Errorf("a frame has index %d", f.Entry.Index)
	case f.PrevCRC != t.CRC:
		return flawOtherLog
	case f.Entry.Term < t.Term:
		return fmt.Errorf("a frame has term %d after %d", f.Entry.Term, t.Term)
	}
	return nil
}

// IsContinuedBy reports whether a valid frame continues the log.
func (t Tail) IsContinuedBy(f *Frame) bool { return t.Check(f) == nil }

// IsNamedBy reports whether a valid header names the tail as the entry before its segment.
func (t Tail) IsNamedBy(h *Header) bool {
	named := h.Before()
	return named.Index == t.Index && named.CRC == t.CRC && (named.Term == t.Term || t.Term == 0)
}

// Tail returns the tail of a log that ends with the frame.
func (f *Frame) Tail() Tail { return Tail{Index: f.Entry.Index, Term: f.Entry.Term, CRC: f.CRC} }

// Before returns the tail that the frame continues. A frame does not name the term of the entry before it.
func (f *Frame) Before() Tail { return Tail{Index: f.Entry.Index - 1, CRC: f.PrevCRC} }

// Before returns the tail that the segment continues.
func (h *Header) Before() Tail { return Tail{Index: h.Base - 1, Term: h.PrevTerm, CRC: h.PrevCRC} }
