package inspect

import (
	"errors"
	"math"

	"sierradb/core"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// A Cut says where the logs of all buckets end, so that no effect is kept without its cause (contract D15). It is a
// tick, and a floor for each bucket. A log ends before its first transaction of a client above the tick. The entries of
// the system partition repeat an older tick, so those behind the last transaction of a client stay only up to the
// floor.
//
// A server may append while the cut is taken. The cut has all that the logs had before the first [Cut.Step], and takes
// several passes over the buckets:
//
//  1. The ends of the logs become the floors.
//  2. The highest tick behind the floors becomes the tick. Whatever has caused an entry up to a floor is stored by now,
//     which is why the floors come first.
//  3. Transactions up to that tick may still have been on their way. This pass is repeated until it finds none.
//
// All passes but the first read only what is new.
type Cut struct {
	fs   vfs.FS
	id   core.Identity
	logs []*followed // by bucket; nil: the end of the log is unknown
	pass int         // from 0
	next int         // the bucket of the next step
	tick int64
	more bool // this pass has found a transaction with a tick that stays, whose cause the next pass may find
}

// followed is a log that is read as it grows.
type followed struct {
	bucket event.BucketID
	read   frameEnd // the last frame that was read
	last   frameEnd // the last frame that stays
}

// frameEnd is the place behind a frame, or the start of segment 1 in an empty log.
type frameEnd struct {
	place
	segment.Tail
}

// NewCut prepares to find a cut.
func NewCut(fs vfs.FS, id core.Identity) *Cut {
	return &Cut{fs: fs, id: id, logs: make([]*followed, id.Buckets)}
}

// Step looks at one bucket, and returns false when the cut is found. If the bucket can't be read, it has no
// [Cut.End]: a running node may be deleting the replica, and any other reason shows when the log is walked.
func (c *Cut) Step() (more bool) {
	b := event.BucketID(c.next)
	var err error
	if c.pass == 0 {
		c.logs[b], err = c.findFloor(b)
	} else if c.logs[b] != nil {
		err = c.advance(c.logs[b])
	}
	if err != nil {
		c.logs[b] = nil
	}
	c.next++
	if c.next < len(c.logs) {
		return true
	}
	more = c.pass == 0 || c.more
	c.pass++
	c.next = 0
	c.more = false
	return more
}

// End returns the last entry of a bucket at the cut, and the crc of its frame. ok is false if the store had no whole
// replica, or if the log ended with corruption.
func (c *Cut) End(b event.BucketID) (index uint64, crc uint32, ok bool) {
	if f := c.logs[b]; f != nil {
		return f.last.Index, f.last.CRC, true
	}
	return 0, 0, false
}

// Has says whether the frame at a place stands before the end of its log at the cut. The bucket must have a [Cut.End].
func (c *Cut) Has(b event.BucketID, frame event.Place) bool {
	end := c.logs[b].last
	return frame.Segment < end.segment || frame.Segment == end.segment && frame.Offset < end.off
}

// HasLaterDeletion reports whether a bucket has a record that deletes events behind the cut by now.
func (c *Cut) HasLaterDeletion(b event.BucketID) (found bool, err error) {
	f := c.logs[b]
	if f == nil {
		return false, nil
	}
	_, err = c.follow(b, f.last, func(body *segment.Body, _ frameEnd) bool {
		var ev event.Event
		for !found && event.IsOwn(body.Partition, c.id.Partitions) && body.Next(&ev) {
			kind := deletion.Kind(ev.Name)
			found = deletion.IsRecord(&ev) && (kind.Trims() || kind == deletion.Erase || kind == deletion.Expire)
		}
		return !found
	})
	return found, err
}

// findFloor returns a log that is read to its present end, or nil if there is none.
func (c *Cut) findFloor(b event.BucketID) (*followed, error) {
	look, err := LookAt(c.fs, c.id, b)
	if err != nil || look.Holding != ReplicaWhole {
		return nil, err
	}
	l, err := Open(c.fs, c.id, b)
	if err != nil {
		return nil, err
	}
	if err := l.skipToEntry(l.Commit); err != nil {
		return nil, err
	}
	if err := l.Walk(endChecker{}); err != nil {
		return nil, err
	}
	floor := frameEnd{place: l.end, Tail: l.last}
	floor.segment = max(floor.segment, 1)
	return &followed{bucket: b, read: floor, last: floor}, nil
}

// endChecker is a [Visitor] that fails if the log ends with corruption.
type endChecker struct{ passer }

// Corruption implements [Visitor].
func (endChecker) Corruption(d *Corruption) error {
	if d.Segment > 0 && d.Next == 0 {
		return &d.CorruptionError
	}
	return nil
}

// advance reads the new frames of a log that are not beyond the tick.
func (c *Cut) advance(f *followed) (err error) {
	limit := c.tick
	if c.pass == 1 {
		limit = math.MaxInt64
	}
	f.read, err = c.follow(f.bucket, f.read, func(body *segment.Body, end frameEnd) bool {
		if body.Tick > limit {
			return false
		}
		if !event.IsOwn(body.Partition, c.id.Partitions) {
			f.last = end
			c.tick = max(c.tick, body.Tick)
			c.more = c.more || body.Tick > 0
		}
		return true
	})
	return err
}

// follow passes the transactions behind a frame to accept, until that returns false or no valid frame continues the
// log. It returns the last frame that it has passed over.
func (c *Cut) follow(
	b event.BucketID, at frameEnd, accept func(*segment.Body, frameEnd) bool,
) (frameEnd, error) {
	l := &Log{Bucket: b, fs: c.fs, identity: c.id}
	for number := at.segment; ; number++ {
		f, s, err := l.open(number)
		if err != nil {
			return at, unlessMissing(err)
		}
		goesOn, err := followSegment(s, &at, accept)
		if err = errors.Join(err, f.Close()); err != nil || !goesOn {
			return at, err
		}
	}
}

// followSegment does that within one segment, and moves at. It reports whether the log may go on in the next segment.
func followSegment(s *Segment, at *frameEnd, accept func(*segment.Body, frameEnd) bool) (goesOn bool, err error) {
	off := at.off
	if s.Number != at.segment || off == 0 {
		h, size, flaw, err := s.scan.Header()
		if err != nil || flaw != nil || !at.IsNamedBy(&h) {
			return false, err
		}
		off = size
	}
	for {
		f, flaw, err := s.scan.Frame(off)
		if err != nil || flaw != nil || !at.IsContinuedBy(&f) {
			return true, err
		}
		off += f.Size
		end := frameEnd{place: place{s.Number, off}, Tail: f.Tail()}
		if f.Entry.Kind == segment.Transaction {
			body, err := segment.DecodeBody(f.Entry.Index, f.Entry.Data)
			if err != nil || !accept(&body, end) {
				return false, err
			}
		}
		*at = end
	}
}

// StopBehind makes the log end with an entry.
func (l *Log) StopBehind(index uint64) { l.cut = &index }

// EndsWith reports whether the walk will leave out all entries behind an index.
func (l *Log) EndsWith(index uint64) bool { return l.cut != nil && index >= *l.cut }

// endAtCut ends the walk if it has reached the entry that StopBehind has named, and reports whether it has.
func (l *Log) endAtCut() bool {
	if !l.EndsWith(l.last.Index) {
		return false
	}
	l.done = true
	l.Commit = min(l.Commit, l.last.Index)
	return true
}
