package segment

import (
	"encoding/binary"
	"math/bits"
)

// RepairMax is the size in bytes of the largest frame in which RepairFrame looks for a flipped bit.
// In bytes that are corrupt otherwise, one bit explains the checksum by chance in one of 2^32/n
// cases, if n is the number of bits: in one of 8,000 at this size.
const RepairMax = 64 << 10

// RepairFrame returns a copy of the frame at the start of b, including padding, in which exactly
// one bit is put right, or nil if no single bit makes it the frame of entry index after a frame
// with the crc prev. CRC-32C tells which bit it is.
func RepairFrame(seed uint32, b []byte, index uint64, prev uint32) []byte {
	if len(b) < FrameMin {
		return nil
	}
	before := Tail{Index: index - 1, CRC: prev}
	stored := binary.LittleEndian.Uint32(b)
	for flip := range 33 {
		n := stored
		if flip > 0 {
			n ^= 1 << (flip - 1) // the bit is in the length
		}
		if n < FrameHead || n > RepairMax || FrameSize(int(n)-FrameHead) > int64(len(b)) {
			continue
		}
		repaired := append([]byte(nil), b[:FrameSize(int(n)-FrameHead)]...)
		binary.LittleEndian.PutUint32(repaired, n)
		if flip == 0 {
			flipBack(seed, repaired, int(n))
		}
		if f, err := DecodeFrame(seed, repaired); err == nil && before.IsContinuedBy(&f) {
			return repaired
		}
	}
	return nil
}

// flipBack inverts the one bit of a frame of n bytes, its length aside, that can explain its
// checksum. If there is none, it changes nothing.
func flipBack(seed uint32, b []byte, n int) {
	crc := binary.LittleEndian.Uint32(b[frameCRC:])
	difference := sum(seed, b[:n]) ^ crc
	switch {
	case difference == 0: // the bit is in the padding
		var ones int
		for _, c := range b[n:] {
			ones += bits.OnesCount8(c)
		}
		if ones == 1 {
			clear(b[n:])
		}
		return
	case bits.OnesCount32(difference) == 1: // or in the checksum itself
		binary.LittleEndian.PutUint32(b[frameCRC:], crc^difference)
		return
	}
	// A checksum is linear: how a flipped bit changes it depends only on the number of bytes
	// after it.
	var change [8]uint32
	for bit := range change {
		change[bit] = castagnoli[1<<bit]
	}
	for i := n - 1; i >= framePrev; i-- {
		for bit, c := range change {
			if c == difference {
				b[i] ^= 1 << bit
				return
			}
			change[bit] = castagnoli[byte(c)] ^ c>>8
		}
	}
}

// FrameCRC returns the crc by which the log knows a frame, as far as these bytes of it say.
func FrameCRC(frame []byte) uint32 {
	le := binary.LittleEndian
	if n := int64(le.Uint32(frame)); n > FrameHead && n <= int64(len(frame)) {
		e := Entry{Kind: EntryKind(frame[frameKind]), Index: le.Uint64(frame[frameIdx:]), Data: frame[FrameHead:n]}
		if former, ok := formerCRC(&e); ok {
			return former
		}
	}
	return le.Uint32(frame[frameCRC:])
}

// FrameHasTombstones says whether the beginning of a frame claims that, so that the crc in its head is not the one by
// which the log knows it.
func FrameHasTombstones(frame []byte) bool {
	return len(frame) > FrameHead && (&Entry{Kind: EntryKind(frame[frameKind]), Data: frame[FrameHead:]}).HasTombstones()
}

// FramePrev returns the crc of the frame before it that a frame holds.
func FramePrev(frame []byte) uint32 { return binary.LittleEndian.Uint32(frame[framePrev:]) }
