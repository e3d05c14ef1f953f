package segment

import (
	"bytes"
	"encoding/binary"
	"math"

	"sierradb/core/event"
)

// A deleted event leaves a tombstone of the same length in its body, so that every frame keeps its place, and all that
// knows a frame by its place goes on: indexes, positions, other replicas.
//
//	id        16
//	former    u32      crc that the frame had with all of its events
//	day       u16      of the timestamp, counted from 1970 and rounded up
//	version   uvarint
//	stream    u8       bytes of the stream id
//	0         u8       where an event has the length of its name
//	fate      u8       1 erased, 2 trimmed
//	stream id, and zeros for the rest
//
// The frame has a crc over its bytes like any other. But the log knows it by the former one: that is the prev of the
// next frame, and what positions name.
const (
	tombstoneFormer = 16
	tombstoneDay    = 20
	dayMillis       = 24 * 60 * 60 * 1000
)

// Judge knows of deletions that files may not show yet. Any goroutine may ask it.
type Judge interface {
	// Any says whether anything is deleted.
	Any() bool
	// Fate says what became of an event whose frame is at a place. After an error nobody may take the event for kept.
	Fate(ev *event.Event, at event.Place) (event.Fate, error)
}

// unjudged is the error of a [Judge], which says nothing about the frame.
type unjudged struct{ error }

func (e unjudged) Unwrap() error { return e.error }

// Compact returns the entry of a frame with tombstones in place of the events that are deleted, and whether that is
// another one. The frame stays as it is.
func Compact(f *Frame, at event.Place, j Judge, keys *KeyCache) (compacted Entry, changed bool, err error) {
	compacted = f.Entry
	if compacted.Kind != Transaction {
		return compacted, false, nil
	}
	body, err := DecodeBodyWith(compacted.Index, compacted.Data, keys)
	if err != nil {
		return compacted, false, err
	}
	var ev event.Event
	for off := body.nextOffset; body.Next(&ev); off = body.nextOffset {
		fate, err := j.Fate(&ev, at)
		if err != nil {
			return f.Entry, false, unjudged{err}
		}
		if fate <= ev.Fate {
			continue
		}
		if !changed {
			compacted.Data, changed = bytes.Clone(compacted.Data), true
			compacted.Data[0] |= bodyCompacted
			if body.noiseStart > 0 {
				clear(compacted.Data[body.noiseStart:][:noiseSize])
			}
		}
		h, _ := body.eventAt(off) // Next has just read it
		tombstone := compacted.Data[h.start:h.end]
		if ev.Fate == event.Kept {
			binary.LittleEndian.PutUint32(tombstone[tombstoneFormer:], f.CRC)
			day := min((ev.Timestamp+dayMillis-1)/dayMillis, math.MaxUint16)
			binary.LittleEndian.PutUint16(tombstone[tombstoneDay:], uint16(day))
		}
		rest := tombstone[22+uvarintSize(h.version)+1:]
		clear(rest)
		rest[1] = byte(fate)
		copy(rest[2:], ev.Stream)
	}
	return compacted, changed, nil
}

// Untrim returns an entry in which the tombstones of trimmed events say "erased" if that is their fate by a judge, so
// that readers no longer pass over them. The frame of the entry stands at a place, and stays as it is.
func Untrim(e Entry, at event.Place, j Judge) (Entry, error) {
	if !e.HasTombstones() {
		return e, nil
	}
	body, err := DecodeBody(e.Index, e.Data)
	e.Data = bytes.Clone(e.Data)
	var ev event.Event
	for off := body.nextOffset; err == nil && body.Next(&ev); off = body.nextOffset {
		var fate event.Fate
		if fate, err = j.Fate(&ev, at); ev.Fate == event.Trimmed && fate == event.Erased {
			h, _ := body.eventAt(off) // Next has just read it
			e.Data[h.streamStart-1] = byte(event.Erased)
		}
	}
	return e, err
}

// HasTombstones says whether some events of an entry are tombstones.
func (e *Entry) HasTombstones() bool {
	return e.Kind == Transaction && len(e.Data) > 0 && e.Data[0]&bodyCompacted != 0
}

// formerCRC returns the crc by which the log knows the frame of an entry, if that has tombstones.
func formerCRC(e *Entry) (crc uint32, ok bool) {
	if !e.HasTombstones() {
		return 0, false
	}
	var b Body
	err := b.decodeHead(e.Index, e.Data)
	for h := (eventHead{end: b.eventsStart}); err == nil && h.end < len(e.Data); {
		if h, err = b.eventAt(h.end); err == nil && h.fate != event.Kept {
			return binary.LittleEndian.Uint32(e.Data[h.start+tombstoneFormer:]), true
		}
	}
	return 0, false
}

// Latest returns the time of a transaction in milliseconds: when it was stored, or without a commit time the latest of
// its timestamps.
func (b *Body) Latest() (millis int64) {
	if b.Stored > 0 {
		return b.Stored
	}
	h := eventHead{end: b.eventsStart}
	for range b.Count {
		h, _ = b.eventAt(h.end) // DecodeBody has checked every event
		if h.fate == event.Kept {
			millis = max(millis, int64(get48(b.data[h.start+16:])))
		} else {
			millis = max(millis, int64(binary.LittleEndian.Uint16(b.data[h.start+tombstoneDay:]))*dayMillis)
		}
	}
	return millis
}
