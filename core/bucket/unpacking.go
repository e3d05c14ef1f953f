package bucket

import (
	"errors"
	"fmt"

	"sierradb/core/deletion"
	"sierradb/internal/base/reserve"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// A packed segment can't be written, so a repair replaces it by a plain file. That takes as long as a compaction, and
// alternates between the goroutines in the same way: unpacking writes the copy, WorkDone renames it, and retire ends
// the work. A plain file has no label that says how far it was compacted, so the segment will be compacted again.

// patch is bytes of a plain segment, and their place.
type patch struct {
	offset int64
	data   []byte
}

// unpacking is the work of writing the plain copy of a packed segment. The patches are part of the copy: a block that
// reads as lost may be whole on the disk, and must not give way to less.
type unpacking struct {
	fs      vfs.FS
	temp    string
	segment *logFile // only for the bucket's goroutine
	file    vfs.File // that the segment had at the beginning
	patches []patch
	reserve *reserve.Reserve // which the copy must leave alone

	copy  vfs.File
	off   int64 // up to here the file is copied
	piece []byte
}

// unpackStepMin keeps a step from decompressing a block for a few of its bytes.
const unpackStepMin = 16 << 10

// wantUnpacked makes NextUnpacking return the work for a packed segment, unless a segment is being unpacked already.
func (b *Bucket) wantUnpacked(s *logFile, patches []patch) {
	if b.unpacking == nil && deletion.PurposeOf(b.deletions.work) != deletion.ForRepair {
		b.unpacking = &unpacking{
			fs: b.fs, temp: s.name() + vfs.TempSuffix, segment: s, patches: patches, reserve: b.opts.Reserve,
		}
	}
}

// NextUnpacking returns the work of unpacking a segment that a repair has asked for, or nil if there is none or other
// work is under way. The work is given back like that of NextWork.
func (b *Bucket) NextUnpacking() deletion.Work {
	w := b.unpacking
	if w == nil || !b.mayWork() {
		return nil
	}
	b.unpacking = nil
	w.file = w.segment.file()
	b.dropLabel(w.segment) // the patches may have deleted events
	b.deletions.work = w
	return w
}

// dropLabel is called before a packed segment becomes a plain one.
func (b *Bucket) dropLabel(s *logFile) {
	b.opts.Hooks.Sometimes("compaction: segment unpacked")
	s.compacted = 0
	b.debtOf(s.number).restart(0)
}

// Purpose implements [deletion.Purposeful].
func (*unpacking) Purpose() deletion.Purpose { return deletion.ForRepair }

// Step implements [deletion.Work]. It fails as soon as the rest of the copy does not fit, so that the copy never fills
// the disk for appends and compactions.
func (w *unpacking) Step(n int64) (done bool, err error) {
	size, err := w.file.Size()
	if err == nil && !w.reserve.Fits(size-w.off) {
		err = fmt.Errorf("%w: the repair needs %d free bytes beside the reserve", vfs.ErrNoSpace, size)
	}
	if err == nil && w.copy == nil {
		err = w.begin()
	}
	if err == nil {
		err = w.write(min(max(n, unpackStepMin), size-w.off))
	}
	if err == nil && w.off == size {
		err = w.finish()
	}
	if err != nil {
		return false, fmt.Errorf("write %s: %w", w.temp, err)
	}
	return w.off == size, nil
}

func (w *unpacking) begin() error {
	file, err := w.fs.Open(w.temp, vfs.Write|vfs.Create)
	if err != nil {
		return err
	}
	w.copy = file
	return file.Truncate(0)
}

// write copies the next n bytes.
func (w *unpacking) write(n int64) error {
	if int64(len(w.piece)) < n {
		w.piece = make([]byte, n)
	}
	if _, err := w.file.ReadAt(w.piece[:n], w.off); err != nil {
		return err
	}
	_, err := w.copy.WriteAt(w.piece[:n], w.off)
	w.off += n
	return err
}

func (w *unpacking) finish() error {
	for _, p := range w.patches {
		if _, err := w.copy.WriteAt(p.data, p.offset); err != nil {
			return err
		}
	}
	return w.copy.Sync()
}

// Abandon implements [deletion.Work].
func (w *unpacking) Abandon() {
	if w.copy != nil {
		_ = w.copy.Close() // nobody wants it any more
		w.copy = nil
	}
}

// replaceUnpacked puts the plain copy of a segment in the segment's place, or removes it if the work has failed.
func (b *Bucket) replaceUnpacked(w *unpacking, failed error) (deletion.Work, error) {
	s := w.segment
	if failed == nil {
		failed = b.writable("repair")
	}
	if failed == nil {
		failed = b.fs.Rename(w.temp, s.name())
	}
	if failed != nil {
		w.Abandon()
		if err := b.fs.Remove(w.temp); !errors.Is(err, vfs.ErrNotExist) {
			failed = errors.Join(failed, err)
		}
		return nil, failed
	}
	b.use(s, w.copy)
	return &retire{fs: b.fs, dir: b.dir, old: w.file, purpose: deletion.ForRepair}, nil
}

// unpackCut unpacks the segments that recovery is about to truncate or that appends will continue. Such a segment is
// packed only if the segments after it are lost.
func (r *recovery) unpackCut() error {
	b := r.b
	for i, s := range b.segs {
		if b.opts.ReadOnly || !packed.Is(s.fileInUse()) || i < len(b.segs)-1 && s.length == s.end {
			continue
		}
		b.dropLabel(s)
		if err := packed.Unpack(b.fs, s.name()); err != nil {
			return err
		}
		plain, err := b.fs.Open(s.name(), vfs.Write)
		if err != nil {
			return err
		}
		old := s.file()
		b.use(s, plain)
		if err := old.Close(); err != nil {
			return err
		}
	}
	return nil
}
