package segment

import "encoding/binary"

// Checksums don't compress, and take a tenth of a compressed log of small events. They follow from the other bytes, so
// whoever keeps the last one elsewhere can store frames without them.

// StripChecksums sets crc and prev of consecutive valid frames to zero. A frame with tombstones keeps its crc, because
// the next frame's prev does not depend on its bytes.
func StripChecksums(frames []byte) {
	for len(frames) > 0 {
		length := binary.LittleEndian.Uint32(frames)
		from := frameCRC
		if entry := (Entry{Kind: EntryKind(frames[frameKind]), Data: frames[FrameHead:length]}); entry.HasTombstones() {
			from = framePrev
		}
		clear(frames[from:frameKind])
		frames = frames[FrameSize(int(length)-FrameHead):]
	}
}

// RestoreChecksums is the reverse of [StripChecksums], given the prev of the first frame. The frames are proved to be
// intact only if each of them can then be decoded, and the last one has the crc that it should have.
func RestoreChecksums(frames []byte, seed, prev uint32) error {
	le := binary.LittleEndian
	for len(frames) > 0 {
		size, err := frameSizeAt(frames, DataMax+FrameHead)
		if err != nil {
			return err
		}
		if size > int64(len(frames)) {
			return flawShort
		}
		frame := frames[:le.Uint32(frames)]
		le.PutUint32(frame[framePrev:], prev)
		entry := Entry{Kind: EntryKind(frame[frameKind]), Index: le.Uint64(frame[frameIdx:]), Data: frame[FrameHead:]}
		prev = sum(seed, frame)
		if !entry.HasTombstones() {
			le.PutUint32(frame[frameCRC:], prev)
		} else if former, ok := formerCRC(&entry); ok {
			prev = former
		}
		frames = frames[size:]
	}
	return nil
}
