package core

import (
	"errors"
	"fmt"
	"slices"

	"sierradb/core/bucket"
	"sierradb/core/segment"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// How a transfer copies segments. It checks that each frame is valid and continues the frame before. Each segment is
// durable before the next segment is created.

// transferredLog is the progress of a transfer with the log.
type transferredLog struct {
	prepared bool         // the directory has the marker files of a transfer
	number   uint64       // of the last local segment
	last     segment.Tail // the last frame of that segment
	end      int64        // the offset behind that frame
	isPacked bool         // that segment is packed (compressed), and so takes no further frames

	taken int64 // bytes of the frames of this round, at their full size

	source vfs.File // the segment that is being read: the source's, or a local file that is checked
	scan   *segment.Scanner
}

const (
	// The source commits further entries while a transfer runs. If a round has copied more bytes than tailSteps steps
	// or than a segment, another round follows, up to roundsMax. Raft replicates the rest, which must be little enough
	// for a small disk.
	tailSteps, roundsMax = 8, 8
	// A source is refused if it lags behind the leader by more than lagMin entries plus 1/lagShare of the log, because
	// Raft would replicate those entries uncompressed.
	lagMin, lagShare = 64, 10
)

var errOtherLog = errors.New("the segment does not continue the log")

func (l *transferredLog) closeSource() {
	if l.source != nil {
		_ = l.source.Close() // it was only read
	}
	l.source, l.scan = nil, nil
}

// open begins to read a segment, and returns its header and the offset of its first frame. flaw says why the header is
// invalid; err is a failure to read.
func (t *Transfer) open(fs vfs.FS, name string, number uint64) (h segment.Header, start int64, flaw, err error) {
	l := &t.log
	l.closeSource()
	if fs == t.fs {
		if err := evict(fs, name); err != nil { // the cache may have what a failed sync has not written
			return h, 0, nil, err
		}
	}
	f, err := packed.Open(fs, name, vfs.Read)
	if err != nil {
		return h, 0, nil, err
	}
	l.source = f
	limit := int64(segment.FrameHead + bucket.DataMax(t.store.SegmentSize()))
	if l.scan, err = segment.NewScanner(segment.NewReader(f, name, number, t.seed(number)), limit); err != nil {
		return h, 0, nil, err
	}
	return l.scan.Header()
}

// take passes the frames that continue the log to keep, up to the entry last or the end of the segment.
func (t *Transfer) take(last uint64, keep func(frame []byte) error) error {
	l, format := &t.log, segment.StoreFormat(0)
	for l.last.Index < last {
		f, flaw, err := l.scan.Frame(l.end)
		if err != nil {
			return err
		}
		if flaw != nil || !l.last.IsContinuedBy(&f) {
			return nil
		}
		if needs := segment.FormatOf(f.Entry); needs > format {
			format, err = needs, t.store.RaiseFormat(needs)
			if err != nil {
				return err
			}
		}
		if keep != nil {
			frame, err := l.scan.Bytes(l.end, int(f.Size)) // it is in the scanner's buffer
			if err = inTurn(err, func() error { return keep(frame) }); err != nil {
				return err
			}
		}
		l.taken += f.Size
		l.last = f.Tail()
		l.end += f.Size
		t.pace.Spend(f.Size)
	}
	return nil
}

// resume finds the end of the segments that an earlier transfer has left. Only the last segment can be torn.
func (t *Transfer) resume() error {
	for l := &t.log; l.number > 0; l.number-- {
		t.pace.Spend(pieceCost)
		name := t.path(bucket.SegmentName(l.number))
		size, err := sizeOf(t.fs, name)
		if err != nil {
			return err
		}
		isWhole, err := t.reread(name)
		if err != nil || isWhole && l.isPacked {
			return err
		}
		t.kept -= size
		if isWhole {
			return t.out.open(t.fs, name, l.end)
		}
		l.last = segment.Tail{}
		if err := inTurn(t.fs.Remove(name), func() error { return t.fs.SyncDir(bucketDir(t.bucket)) }); err != nil {
			return err
		}
	}
	return nil
}

// reread takes the frames of the last local segment, and reports whether the log can go on from there.
func (t *Transfer) reread(name string) (isWhole bool, err error) {
	l := &t.log
	h, start, flaw, err := t.open(t.fs, name, l.number)
	l.last = h.Before()
	l.end = start
	l.isPacked = packed.Is(l.source)
	if err == nil && flaw == nil {
		err = t.take(^uint64(0), nil)
		isWhole = l.end > start && (!l.isPacked || l.end == l.scan.Size())
	}
	l.closeSource()
	return isWhole, err
}

// copyLog copies the committed entries of the source.
func (t *Transfer) copyLog() error {
	for round := 0; round < roundsMax && t.from != nil; round++ {
		t.log.taken = 0
		if err := t.copyRound(); err != nil {
			return err
		}
		t.log.closeSource()
		if t.log.taken <= min(tailSteps*t.pace.StepBytes, t.store.SegmentSize()) {
			break
		}
	}
	if t.log.last.Index == 0 {
		return ErrNothingToTransfer
	}
	return t.closeOutput()
}

// copyRound reads the source's commit index, and then copies the frames up to that index, which are final.
func (t *Transfer) copyRound() error {
	l := &t.log
	commit, err := t.commitOf(t.from)
	if err == nil && t.leader != nil {
		known, _ := t.commitOf(t.leader) // without an answer, nothing shows that the other node lags
		hangUp(t.leader)
		t.leader = nil
		if commit+lagMin < known-known/lagShare {
			return fmt.Errorf("the other node has only %d of %d entries", commit, known)
		}
	}
	if err != nil || l.last.Index >= commit {
		return err
	}
	if l.number > 0 && !l.isPacked {
		_, _, _, err = t.open(t.from, t.path(bucket.SegmentName(l.number)), l.number)
	}
	err = inTurn(err, t.prepare)
	for err == nil && l.last.Index < commit {
		t.pace.Spend(pieceCost)
		if l.source != nil { // a plain segment is open
			err = inTurn(t.take(commit, t.writeFrame), t.out.flush)
		}
		if err == nil && l.last.Index < commit {
			err = t.nextSegment()
		}
	}
	return err
}

// commitOf returns the commit index in another node's raft.state.
func (t *Transfer) commitOf(other vfs.FS) (commit uint64, err error) {
	names, err := other.List(bucketDir(t.bucket))
	if err == nil && slices.Contains(names, removedName) {
		err = fmt.Errorf("%w: it has no replica of the bucket", vfs.ErrNotExist)
	}
	if err == nil {
		err = bucket.CheckNotDiverged(names)
	}
	if err != nil {
		return 0, err
	}
	state, err := vfs.ReadFile(other, t.path(bucket.StateName), segment.StateSize)
	slots := segment.DecodeSlots(t.seed(0), state)
	if i := slots.Newest(); i >= 0 {
		commit = slots[i].State.Commit
	}
	return commit, err
}

// nextSegment copies the header of the next segment. A packed segment has only committed frames, and is copied whole.
func (t *Transfer) nextSegment() error {
	l := &t.log
	name := t.path(bucket.SegmentName(l.number + 1))
	h, start, flaw, err := t.open(t.from, name, l.number+1)
	if err == nil && (flaw != nil || !l.last.IsNamedBy(&h)) {
		err = fmt.Errorf("%s after entry %d: %w", name, l.last.Index, errOtherLog)
	}
	if err = inTurn(err, t.closeOutput, func() error { return t.fs.SyncDir(bucketDir(t.bucket)) }); err != nil {
		return err
	}
	l.number = l.number + 1
	l.end = start
	l.isPacked = packed.Is(l.source)
	if l.isPacked {
		l.closeSource()
		return inTurn(t.copyFile(name), func() error { return t.checkPacked(name) })
	}
	header, err := l.scan.Bytes(0, int(start))
	return inTurn(err, func() error { return t.out.open(t.fs, name, 0) }, func() error { return t.write(header) })
}

// checkPacked reads the temporary file of a packed segment, and renames the file if all its frames continue the log.
func (t *Transfer) checkPacked(name string) error {
	l := &t.log
	_, start, flaw, err := t.open(t.fs, name+vfs.TempSuffix, l.number)
	if err := inTurn(err, func() error { return t.take(^uint64(0), nil) }); err != nil {
		return err
	}
	if flaw != nil || !packed.Is(l.source) || l.end == start || l.end != l.scan.Size() {
		return fmt.Errorf("%s after entry %d: %w", name, l.last.Index, errOtherLog)
	}
	t.store.o.Hooks.Sometimes("transfer: packed segment")
	l.closeSource()
	return t.fs.Rename(name+vfs.TempSuffix, name)
}
