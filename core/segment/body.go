package segment

import (
	"encoding/binary"
	"math"
	"unsafe"

	"sierradb/core/event"
	"sierradb/core/route"

	"github.com/google/uuid"
)

// The body of a transaction is the data of its entry. uvarint is the unsigned LEB128 of
// encoding/binary, in its shortest form.
//
//	flags        u8       see below
//	partition    u16
//	first        uvarint  sequence of the first event
//	distance     uvarint  index of the entry minus the leader's commit index when it was proposed
//	stored       u48      see CommitTime; only with bodyCommitTime
//	noise        u32      only with bodyCommitTime or bodyTicked
//	tick         u64      1 to 2^63-1; only with bodyTicked
//	count        uvarint  of events, at least 2; absent with bodySingle
//	key          16       partition key; absent with bodyDerived
//	transaction  16       transaction id; absent with bodyEventID
//	events
//
// An event, in which length counts the bytes after it:
//
//	length       uvarint  absent with bodySingle: the event is the rest of the body
//	id           16
//	timestamp    u48      milliseconds since 1970
//	version      uvarint
//	stream       u8       bytes of the stream id, from 1
//	name         u8       bytes of the event name, from 1
//	metadata     uvarint  bytes of the metadata
//	stream id, event name, metadata, payload (all that remains)
//
// With bodyTagged, the metadata of each event begins with its tags:
//
//	length       uvarint  bytes of the rest of this list
//	due          0, u48   only if the event has a due time: see body_due.go
//	tags                  each behind a byte with its length
const (
	bodyDerived    = 1 << iota // the partition key is route.KeyOf the first event's stream
	bodyEventID                // the transaction id is the id of the only event
	bodySingle                 // there is one event
	bodyCommitTime             // there is a commit time
	bodyCompacted              // some events are tombstones: see tombstone.go
	bodyTicked                 // there is a tick
	bodyUpgraded               // the store has to be of format 5
	bodyTagged                 // some events have tags or a due time

	// bodyGated says that the store has to be of format 6 or later. No bit is left for that, but format 5 never combines
	// these two flags: it sets bodyUpgraded only in a bucket's own partition, which holds the bucket's records and has
	// no tags. From format 7 on, each event has the format in the place of its tags: see formatTag.
	bodyGated = bodyUpgraded | bodyTagged
)

// CommitTime holds the fields that later formats add to a transaction of format 1. A transaction may have a stored
// time, a tick, or both. The stored time is the commit time as the frame has it; a hold or rewind record may correct it
// later (package deletion).
type CommitTime struct {
	Stored int64 // when the leader accepted the transaction, in milliseconds since 1970; 0: no stored time
	// Tick orders the transaction among those of all buckets, and never decreases within a log; 0: there is no tick.
	Tick int64
	// Noise is random, and is removed together with the first deleted event. The frame's crc survives a deletion, and
	// without the noise anybody could test guesses of the deleted content against the crc.
	Noise uint32
	// Format is the store format that a transaction of a bucket's own partition needs, or introduces. Only from format
	// 5 on may Stored be lower than in earlier entries.
	Format StoreFormat
}

const noiseSize, tickSize = 4, 8

// Body is a decoded transaction. It aliases the entry's data.
type Body struct {
	Transaction uuid.UUID
	Key         uuid.UUID // partition key of every event
	Partition   event.PartitionID
	First       event.Sequence
	Commit      uint64 // the leader's commit index when it proposed the entry
	Count       int
	Stored      int64 // see CommitTime
	Tick        int64 // see CommitTime

	rank        Rank
	data        []byte
	noiseStart  int // offset of the noise in data, 0 if there is none
	eventsStart int // offset of the first event in data
	nextOffset  int // offset of the event that Next returns next
	nextItem    int // and its number, from 0
	single      bool
}

// What can be wrong with bodies. The checksum of the frame covers the body, so these flaws are mistakes of the writer
// and not of the disk.
const (
	flawBodyEnd    flaw = "transaction body: it ends too early"
	flawBodyFlags  flaw = "transaction body: the flags contradict each other"
	flawBodyNumber flaw = "transaction body: a number is not in its shortest form or too large"
	flawBodyCommit flaw = "transaction body: the commit distance is not 1 to the entry's index"
	flawBodyTick   flaw = "transaction body: the tick is not 1 to 2^63-1"
	flawBodyCount  flaw = "transaction body: the count of events must be 2 to 65535"
	flawBodyID     flaw = "transaction body: the transaction id is written though it is the event id"
	flawBodyText   flaw = "transaction body: stream id and event name must not be empty"
	flawBodyTags   flaw = "transaction body: the tags do not fit their length"
	flawBodyRest   flaw = "transaction body: there are bytes after the last event"
)

// DecodeBody decodes and validates the body of the entry with an index. The result aliases
// data; nothing is allocated.
func DecodeBody(index uint64, data []byte) (Body, error) { return DecodeBodyWith(index, data, nil) }

// DecodeBodyWith is DecodeBody for callers that decode many bodies: keys, if not nil, caches
// derived partition keys.
func DecodeBodyWith(index uint64, data []byte, keys *KeyCache) (b Body, err error) {
	stream, err := b.decode(index, data)
	switch {
	case err != nil:
		return Body{}, err
	case data[0]&bodyDerived == 0:
	case keys != nil:
		b.Key = keys.keyOf(stream)
	default:
		b.Key = route.KeyOf(stream)
	}
	return b, nil
}

// DecodeBodyWithoutKey is DecodeBody, but leaves a derived partition key zero, also in the events. That key is a hash,
// which takes longer than all the rest.
func DecodeBodyWithoutKey(index uint64, data []byte) (b Body, err error) {
	if _, err := b.decode(index, data); err != nil {
		return Body{}, err
	}
	return b, nil
}

// decode decodes and validates everything but a derived key into b, which must be zero. It returns the stream id of the
// first event.
func (b *Body) decode(index uint64, data []byte) (stream []byte, _ error) {
	if err := b.decodeHead(index, data); err != nil {
		return nil, err
	}
	explicit := data[0]&bodyEventID == 0
	off := b.eventsStart
	var first eventHead
	for i := range b.Count {
		h, err := b.eventAt(off)
		if err != nil {
			return nil, err
		}
		if i == 0 {
			first = h
		}
		off = h.end
	}
	if off != len(data) {
		return nil, flawBodyRest
	}
	b.findRank()
	id := uuid.UUID(data[first.start : first.start+16])
	switch {
	case !explicit:
		b.Transaction = id
	case b.single && b.Transaction == id:
		return nil, flawBodyID
	}
	return data[first.streamStart : first.streamStart+first.stream], nil
}

// decodeHead decodes everything before the events into b, which must be zero. It sets Transaction and Key only if the
// body holds them explicitly. A Body is large, so returning one would cost more than decoding it.
func (b *Body) decodeHead(index uint64, data []byte) error {
	if len(data) < 3 {
		return flawBodyEnd
	}
	flags := data[0]
	if flags&bodyEventID != 0 && flags&bodySingle == 0 {
		return flawBodyFlags
	}
	b.data = data
	b.Partition = event.PartitionID(binary.LittleEndian.Uint16(data[1:]))
	b.Count, b.single = 1, flags&bodySingle != 0
	off := 3
	first, off := uvarint(data, off)
	distance, off := uvarint(data, off)
	if off < 0 {
		return flawBodyNumber
	}
	if distance == 0 || distance > index {
		return flawBodyCommit
	}
	if flags&bodyCommitTime != 0 {
		if len(data)-off < 6 {
			return flawBodyEnd
		}
		b.Stored, off = int64(get48(data[off:])), off+6
	}
	if flags&(bodyCommitTime|bodyTicked) != 0 {
		b.noiseStart, off = off, off+noiseSize
		if off > len(data) {
			return flawBodyEnd
		}
	}
	if flags&bodyTicked != 0 {
		if len(data)-off < tickSize {
			return flawBodyEnd
		}
		b.Tick, off = int64(binary.LittleEndian.Uint64(data[off:])), off+tickSize
		if b.Tick <= 0 {
			return flawBodyTick
		}
	}
	if !b.single {
		var count uint64
		count, off = uvarint(data, off)
		if off < 0 || count < 2 || count > event.EventsMax {
			return flawBodyCount
		}
		b.Count = int(count)
	}
	if first > event.NoVersion-uint64(b.Count) {
		return flawBodyNumber
	}
	b.First, b.Commit = event.Sequence(first), index-distance
	if flags&bodyDerived == 0 {
		b.Key, off = uuidAt(data, off)
	}
	if flags&bodyEventID == 0 {
		b.Transaction, off = uuidAt(data, off)
	}
	if off < 0 {
		return flawBodyEnd
	}
	b.eventsStart, b.nextOffset = off, off
	return nil
}

// uuidAt decodes the UUID at off and returns the offset after it, or -1 if b is too short or off is -1 already.
func uuidAt(b []byte, off int) (uuid.UUID, int) {
	if off < 0 || len(b)-off < 16 {
		return uuid.Nil, -1
	}
	return uuid.UUID(b[off:]), off + 16
}

// Head is the part of a body that says where its events belong.
type Head struct {
	Partition event.PartitionID
	First     event.Sequence
	Count     int
	Commit    uint64 // the leader's commit index when it proposed the entry
	Stored    int64  // see CommitTime
	Tick      int64  // see CommitTime
}

// DecodeHead decodes only the head of a body.
func DecodeHead(index uint64, data []byte) (Head, error) {
	var b Body
	if err := b.decodeHead(index, data); err != nil {
		return Head{}, err
	}
	return Head{
		Partition: b.Partition, First: b.First, Count: b.Count, Commit: b.Commit, Stored: b.Stored, Tick: b.Tick,
	}, nil
}

// DecodeTransaction returns only the transaction id of a body. It spares the hash that derives the partition key.
func DecodeTransaction(index uint64, data []byte) (uuid.UUID, error) {
	var b Body
	if err := b.decodeHead(index, data); err != nil {
		return uuid.Nil, err
	}
	if data[0]&bodyEventID == 0 {
		return b.Transaction, nil
	}
	first, err := b.eventAt(b.eventsStart)
	if err != nil {
		return uuid.Nil, err
	}
	return uuid.UUID(data[first.start : first.start+16]), nil
}

// CountEvents returns how many events a body has, without looking at them, or 0 if its head is malformed.
func CountEvents(index uint64, data []byte) int {
	if len(data) > 0 && data[0]&bodySingle != 0 {
		return 1
	}
	var b Body
	if b.decodeHead(index, data) != nil {
		return 0
	}
	return b.Count
}

// eventHead says where the parts of an event are, as offsets into the body, and how long they
// are.
type eventHead struct {
	start       int // of the event id
	version     uint64
	stream      int // bytes
	name        int
	metadata    int // with the tags
	tagsStart   int // where the tags start, behind their length; 0 if the event has no such field
	tags        int
	streamStart int // where the stream id starts
	end         int
	fate        event.Fate
}

func (b *Body) eventAt(off int) (h eventHead, err error) {
	data := b.data
	h.end = len(data)
	if !b.single {
		var n uint64
		n, off = uvarint(data, off)
		if off < 0 {
			return h, flawBodyNumber
		}
		if n > uint64(len(data)-off) {
			return h, flawBodyEnd
		}
		h.end = off + int(n)
	}
	h.start = off
	if h.end-off < 25 { // the least that id, timestamp, version and two lengths take
		return h, flawBodyEnd
	}
	h.version, off = uvarint(data[:h.end], off+22)
	if off < 0 || h.version >= event.NoVersion {
		return h, flawBodyNumber
	}
	if h.end-off < 2 {
		return h, flawBodyEnd
	}
	h.stream, h.name = int(data[off]), int(data[off+1])
	metadata, off := uvarint(data[:h.end], off+2)
	if off < 0 {
		return h, flawBodyNumber
	}
	if h.name == 0 && data[0]&bodyCompacted != 0 && (metadata == uint64(event.Erased) ||
		metadata == uint64(event.Trimmed)) {
		h.fate, metadata = event.Fate(metadata), 0
	}
	if left := uint64(h.end - off); metadata > left || uint64(h.stream+h.name) > left-metadata {
		return h, flawBodyEnd
	}
	if h.stream == 0 || h.name == 0 && h.fate == event.Kept {
		return h, flawBodyText
	}
	h.metadata, h.streamStart = int(metadata), off
	if data[0]&bodyTagged != 0 && h.fate == event.Kept {
		err = h.findTags(data)
	}
	return h, err
}

// findTags finds the tags at the beginning of the metadata.
func (h *eventHead) findTags(data []byte) error {
	start := h.streamStart + h.stream + h.name
	data = data[:start+h.metadata]
	size, off := uvarint(data, start)
	if off < 0 || size > uint64(len(data)-off) {
		return flawBodyTags
	}
	h.tagsStart, h.tags = off, int(size)
	end := off + h.tags
	if h.tags >= dueSize && data[off] == 0 && get48(data[off+1:]) != 0 {
		off += dueSize
	}
	for off < end {
		if n := int(data[off]); n == 0 || off+n >= end {
			return flawBodyTags
		}
		off += 1 + int(data[off])
	}
	return nil
}

// Size returns the bytes of the encoded body.
func (b *Body) Size() int { return len(b.data) }

// Next sets ev to the next event, or returns false if there is none. ev aliases the entry's
// data, which must not be modified while ev is in use.
func (b *Body) Next(ev *event.Event) bool {
	if b.nextItem >= b.Count {
		return false
	}
	h, err := b.eventAt(b.nextOffset)
	if err != nil {
		return false // can't happen for a Body from DecodeBody, which has checked every event
	}
	d := b.data
	ev.ID = uuid.UUID(d[h.start : h.start+16])
	ev.Key = b.Key
	ev.Transaction = b.Transaction
	ev.Partition = b.Partition
	ev.Sequence = b.First + event.Sequence(b.nextItem)
	ev.Version = event.Version(h.version)
	ev.Timestamp = int64(get48(d[h.start+16:]))
	name := h.streamStart + h.stream
	metadata := name + h.name
	payload := metadata + h.metadata
	ev.Stream = text(d[h.streamStart:name])
	ev.Name = text(d[name:metadata])
	ev.Due, ev.Tags = 0, ""
	if h.tagsStart > 0 {
		metadata = h.tagsStart + h.tags
		if d[0]&bodyGated != bodyGated {
			ev.Due, ev.Tags = splitTagList(d[h.tagsStart:metadata])
		}
	}
	ev.Metadata = d[metadata:payload:payload]
	ev.Payload, ev.Fate = d[payload:h.end:h.end], event.Kept
	ev.Meet(h.fate)
	b.nextOffset, b.nextItem = h.end, b.nextItem+1
	return true
}

// Reset makes Next start again at the first event.
func (b *Body) Reset() { b.nextOffset, b.nextItem = b.eventsStart, 0 }

// text returns a string that shares the memory of b, which must not be modified while it is in
// use.
func text(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// uvarint decodes the number at off and returns the offset after it, or -1 if the number is
// cut short or not in its shortest form.
func uvarint(b []byte, off int) (uint64, int) {
	if off < 0 || off >= len(b) {
		return 0, -1
	}
	if c := b[off]; c < 0x80 {
		return uint64(c), off + 1
	}
	v, n := binary.Uvarint(b[off:])
	if n <= 0 || b[off+n-1] == 0 {
		return 0, -1
	}
	return v, off + n
}

func uvarintSize(v uint64) int {
	n := 1
	for ; v >= 0x80; v >>= 7 {
		n++
	}
	return n
}

// Partition returns the partition of a transaction's entry. ok is false for other entries.
func (e *Entry) Partition() (p event.PartitionID, ok bool) {
	if e.Kind != Transaction || len(e.Data) < 3 {
		return 0, false
	}
	return event.PartitionID(binary.LittleEndian.Uint16(e.Data[1:])), true
}

// StoreFormat is the format that a store must have for the frames in its logs. Zero stands for frames that every
// release can read.
type StoreFormat = event.StoreFormat

// The formats that introduced new kinds of frames.
const (
	FormatCommitTimes StoreFormat = 3 // commit times, tombstones, own partitions and packed segments
	FormatUpgraded    StoreFormat = 5 // ticks, tags, commit times that go back, reasons, and gaps among parked events
	Format6           StoreFormat = 6 // retention policies for one stream, and segments packed by zstd
	Format7                       = event.Format7
	Format8                       = event.Format8

	FormatMin    = Format7 // the oldest in which a store runs; opening an older store raises it
	FormatNewest = event.FormatNewest
)

// formatTag returns the tags by which an event of an own partition names its format: none in format 6, and later one
// tag, whose only byte is the format.
func formatTag(format StoreFormat) event.Tags {
	if format == Format6 {
		return ""
	}
	return event.Tags([]byte{1, byte(format)})
}

// namedFormat returns the format that a body with bodyGated names. A tombstone names none, and needs none after 6.
func namedFormat(data []byte) StoreFormat {
	var b Body
	err := b.decodeHead(math.MaxUint64, data)
	for h := (eventHead{end: b.eventsStart}); err == nil && h.end < len(data); {
		if h, err = b.eventAt(h.end); err == nil && h.tags == 2 {
			return max(Format6, StoreFormat(data[h.tagsStart+1]))
		}
	}
	return Format6
}

// FormatOf returns the format that some entries need.
func FormatOf(entries ...Entry) StoreFormat {
	var flags byte
	var named StoreFormat
	for i := range entries {
		if e := &entries[i]; e.Kind == Transaction && len(e.Data) > 0 {
			if e.Data[0]&bodyGated == bodyGated {
				named = max(named, namedFormat(e.Data))
			} else if e.Data[0]&bodyTagged != 0 && hasDue(e.Data) {
				named = max(named, Format8)
			}
			flags |= e.Data[0]
		}
	}
	switch {
	case named > 0:
		return named
	case flags&(bodyUpgraded|bodyTicked|bodyTagged) != 0:
		return FormatUpgraded
	case flags&(bodyCommitTime|bodyCompacted) != 0:
		return FormatCommitTimes
	}
	return 0
}
