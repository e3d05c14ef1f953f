package bucket

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"sierradb/internal/base/job"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// A packed segment can't be written, so a repair replaces it by a plain file. A plain file has no label that says how
// far it was compacted, so the segment will be compacted again.

// patch is bytes of a plain segment, and their place.
type patch struct {
	offset int64
	data   []byte
}

// unpacking asks for the plain copy of a packed segment. The patches are part of the copy: a block that reads as lost
// may be whole on the disk, and must not give way to less.
type unpacking struct {
	segment *logFile
	patches []patch
}

// unpackStepMin keeps a step from decompressing a block for a few of its bytes.
const unpackStepMin = 16 << 10

// wantUnpacked makes NextUnpacking return the job for a packed segment, unless a segment is being unpacked already.
func (c *compactor) wantUnpacked(s *logFile, patches []patch) {
	if c.unpacking == nil && !c.isRunning(job.Unpacking) {
		c.unpacking = &unpacking{s, patches}
	}
}

func (c *compactor) NextUnpacking() *job.Job {
	wanted := c.unpacking
	if wanted == nil || !c.mayWork() {
		return nil
	}
	c.unpacking = nil
	r := c.newReplacement(wanted.segment, job.Unpacking, vfs.TempSuffix)
	c.dropLabel(r.segment) // the patches may have deleted events
	run := func(p *job.Pace) error { return annotate(r.unpack(p, wanted.patches), "write", r.temp) }
	end := func(failed error) (*job.Job, error) {
		next, err := r.install(cmp.Or(failed, c.b.writable("repair")))
		if err != nil {
			if stays := r.giveUp(); !errors.Is(stays, vfs.ErrNotExist) {
				err = errors.Join(err, stays)
			}
		}
		return next, err
	}
	c.running = &job.Job{Purpose: job.Unpacking, Run: run, End: end, Abandon: r.abandon}
	return c.running
}

// dropLabel is called before a packed segment becomes a plain one.
func (c *compactor) dropLabel(s *logFile) {
	c.b.opts.Hooks.Sometimes("compaction: segment unpacked")
	s.compacted = 0
	c.b.debtOf(s.number).restart(0)
}

// unpack writes the plain copy. It fails as soon as the rest does not fit, so that the copy never fills the disk for
// appends and compactions.
func (r *replacement) unpack(p *job.Pace, patches []patch) error {
	size, err := r.file.Size()
	if err != nil {
		return err
	}
	noRoom := fmt.Errorf("%w: the repair needs %d free bytes beside the reserve", vfs.ErrNoSpace, size)
	if !r.reserve.Fits(size) {
		return noRoom
	}
	if err := r.create(); err != nil {
		return err
	}
	var piece []byte
	for off := int64(0); ; {
		n := min(max(p.StepBytes, unpackStepMin), size-off)
		piece = slices.Grow(piece[:0], int(n))[:n]
		if _, err := r.file.ReadAt(piece, off); err != nil {
			return err
		}
		if _, err := r.copy.WriteAt(piece, off); err != nil {
			return err
		}
		off += n
		if off == size {
			break
		}
		p.Pause()
		if !r.reserve.Fits(size - off) {
			return noRoom
		}
	}
	for _, patch := range patches {
		if _, err := r.copy.WriteAt(patch.data, patch.offset); err != nil {
			return err
		}
	}
	return r.copy.Sync()
}

// unpackCut unpacks the segments that recovery is about to truncate or that appends will continue. Such a segment is
// packed only if the segments after it are lost.
func (r *recovery) unpackCut() error {
	b := r.b
	for i, s := range b.segs {
		if b.opts.ReadOnly || !packed.Is(s.fileInUse()) || i < len(b.segs)-1 && s.length == s.end {
			continue
		}
		b.compactor.dropLabel(s)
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
