package repair

import (
	"sierradb/core/segment"
	"sierradb/internal/recovery/inspect"
)

// A lost write can bring back the frames of entries that a later leader has replaced (see [segment.Terms]). They
// continue the log, so the corruption shows only behind them, where the source's frames then don't fit. A replaced
// entry was never committed, so no frame that continues it says that it is.

// unprovenFrame says where a frame stands that may be of a replaced entry.
type unprovenFrame struct {
	segment uint64
	off     int64
	before  segment.Tail
}

// noteUnproven adds a frame to r.unproven, and removes the frames that it shows to be committed.
func (r *repairer) noteUnproven(off int64, f *segment.Frame) {
	r.unproven = append(r.unproven, unprovenFrame{segment: r.segment, off: off, before: f.Before()})
	if f.Entry.Kind != segment.Transaction {
		return
	}
	head, err := segment.DecodeHead(f.Entry.Index, f.Entry.Data)
	if err != nil {
		return
	}
	for len(r.unproven) > 0 && r.unproven[0].before.Index < head.Commit {
		r.unproven = r.unproven[1:]
	}
}

// withReplacedFromSource is fromSource for d and the unproven frames before it, if the source has another entry there.
// The frame behind d must prove that the source's frames are right, unless the source is a peer.
func (r *repairer) withReplacedFromSource(d *inspect.Corruption, a *Action) (bool, error) {
	if len(r.unproven) == 0 {
		return false, nil
	}
	crc, isThere, err := inspect.FrameCRC(r.o.From, r.identity, r.bucket, d.First-1)
	if err != nil || !isThere || crc == d.PrevCRC {
		return false, err
	}
	first, wider := r.unproven[0], *d
	wider.Segment, wider.From = first.segment, first.off
	wider.First, wider.PrevCRC = first.before.Index+1, first.before.CRC
	wider.Foreign = false // that is said of the segment in which d begins
	parts, err := inspect.ReadParts(r.o.From, r.identity, r.bucket, &wider)
	if err != nil || !r.o.Peer && !wider.IsWhole(parts) {
		return false, err
	}
	return r.fromSource(&wider, a)
}
