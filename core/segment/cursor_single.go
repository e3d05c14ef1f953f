package segment

import (
	"encoding/binary"

	"sierradb/core/event"

	"github.com/google/uuid"
)

// decodeSingle verifies and decodes the frame at the start of b in one pass, if that frame is small and has one event,
// which is no tombstone. Most frames are of this kind, and a [Frame] and a [Body] cost more than their decoding. It
// accepts nothing that decodeFrame and DecodeBody refuse, and leaves all other frames and all errors to them.
func (c *Cursor) decodeSingle(pos Position, b []byte, ev *event.Event) bool {
	const required, optional = bodySingle | bodyEventID | bodyTicked, bodyDerived | bodyTagged | bodyCommitTime
	le := binary.LittleEndian
	if len(b) < FrameMin || pos.Item != 0 || EntryKind(b[frameKind]) != Transaction {
		return false
	}
	flags := b[FrameHead]
	length := le.Uint32(b)
	if flags&^optional != required || length < FrameMin || length > smallFrame {
		return false
	}
	n := int(length)
	size := (n + FrameAlign - 1) &^ (FrameAlign - 1)
	if size > len(b) || c.Span > 0 && int64(size) > c.Span {
		return false
	}
	crc := le.Uint32(b[frameCRC:])
	hasZeroPadding := size == n || le.Uint64(b[size-8:])>>(8*(n%8)) == 0
	if sum(pos.Segment.seed, b[:n]) != crc || !hasZeroPadding {
		return false
	}
	terms, index, term := pos.Segment.Terms, le.Uint64(b[frameIdx:]), get48(b[frameTerm:])
	if !c.termHint.covers(terms, index, term) && !terms.allows(index, term, &c.termHint) {
		return false
	}

	data := b[FrameHead:n:n]
	first, off := uvarint(data, 3)
	distance, off := uvarint(data, off)
	start := off + noiseSize + tickSize // of the event
	if flags&bodyCommitTime != 0 {
		start += 6
	}
	if flags&bodyDerived == 0 {
		start += 16
	}
	isHeadValid := off >= 0 && distance > 0 && distance <= le.Uint64(b[frameIdx:]) && first < event.NoVersion
	if !isHeadValid || len(data)-start < 25 {
		return false
	}
	var stored int64
	if flags&bodyCommitTime != 0 {
		stored = int64(get48(data[off:]))
		off += 6
	}
	tick := int64(le.Uint64(data[off+noiseSize:]))

	version, off := uvarint(data, start+22)
	if tick <= 0 || off < 0 || version >= event.NoVersion || len(data)-off < 2 {
		return false
	}
	streamSize, nameSize := int(data[off]), int(data[off+1])
	metadataSize, stream := uvarint(data, off+2)
	if stream < 0 || streamSize == 0 || nameSize == 0 || metadataSize > smallFrame {
		return false
	}
	name := stream + streamSize
	texts := name + nameSize // where they end
	metadata, payload := texts, texts+int(metadataSize)
	if payload > len(data) {
		return false
	}
	ev.Due, ev.Tags = 0, ""
	if flags&bodyTagged != 0 {
		h := eventHead{streamStart: stream, stream: streamSize, name: nameSize, metadata: int(metadataSize)}
		if h.findTags(data) != nil {
			return false
		}
		metadata = h.tagsStart + h.tags
		ev.Due, ev.Tags = splitTagList(data[h.tagsStart:metadata])
	}

	if flags&bodyDerived != 0 {
		ev.Key = c.keyCache().keyOf(data[stream:name])
	} else {
		ev.Key = uuid.UUID(data[start-16:])
	}
	ev.ID = uuid.UUID(data[start:])
	ev.Transaction = ev.ID
	ev.Partition = event.PartitionID(le.Uint16(data[1:]))
	ev.Sequence = event.Sequence(first)
	ev.Version = event.Version(version)
	ev.Timestamp = int64(get48(data[start+16:]))
	ev.Stream, ev.Name = text(data[stream:name]), text(data[name:texts])
	ev.Metadata, ev.Payload = data[metadata:payload:payload], data[payload:]
	ev.Fate = event.Kept

	c.decoded = false // body has only what the methods of the Cursor return
	c.frameOffset, c.frameSize = pos.Offset, int64(size)
	c.frameCRC = crc
	c.body.data, c.bodySize = data, len(data)
	c.body.rank, c.body.Stored = Rank(tick), stored
	c.body.Partition, c.body.First = ev.Partition, ev.Sequence
	return true
}
