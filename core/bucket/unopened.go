package bucket

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/internal/base/job"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// A start takes the older segments from the file InventoryName without opening them. Any reader may then be the first
// to need one. The first background work compares all of them with what the start has assumed, since a repair or an
// operator may have put another file there, and closes them again. Until then no deletion is proven.

// unopened is the file of such a segment. It is safe for concurrent use.
type unopened struct {
	index.Segment
	end    int64
	number uint64
	seed   uint32
	name   string
	fs     vfs.FS
	blocks *packed.Cache

	isOpened atomic.Bool // file is set, and needs no lock, which is held while the disk is read

	mu         sync.Mutex
	file       vfs.File // nil until it is opened
	isClosed   bool
	isPrepared bool  // the disk was asked for the header
	flaw       error // of its header or its size
	// needsStart says that only a start which reads the whole log can deal with that flaw. It can step over a missing
	// range, and sets a file of another log aside, whereas a repair of the running replica would overwrite it.
	needsStart bool
}

// addUnopened adds a segment to the log without opening it.
func (b *Bucket) addUnopened(l listing, next uint64) {
	number := uint64(len(b.segs)) + 1
	b.segs = append(b.segs, &logFile{
		bucket: b, number: number, seed: b.seedOf(number), base: l.Base, before: l.before, known: next,
		start: l.Start, end: l.end, length: l.end, packedBytes: l.stored, compacted: l.compacted, isAssumed: true,
	})
	b.inventory.listed, b.inventory.unopened = len(b.segs), len(b.segs)
}

func (s *logFile) newUnopened() *unopened {
	return &unopened{
		Segment: index.Segment{Base: s.base, Start: s.start}, end: s.end, number: s.number, seed: s.seed,
		name: s.name(), fs: s.bucket.fs, blocks: s.bucket.opts.Blocks,
	}
}

// open returns the file itself. A corrupt header alone does not prevent that, since each frame has its own checksum.
func (u *unopened) open() (vfs.File, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.isClosed {
		return nil, fmt.Errorf("%s: %w", u.name, vfs.ErrClosed)
	}
	if u.file == nil {
		file, err := u.blocks.Open(u.fs, u.name, vfs.Write)
		if err != nil {
			return nil, err
		}
		if err := u.check(file); err != nil {
			return nil, errors.Join(err, file.Close())
		}
		u.file = file
		u.isOpened.Store(true)
	}
	return u.file, nil
}

// check notes what is wrong with a file. It returns that flaw if the file begins at another entry, or if both its
// header and its size are wrong. Such a file does not stay open, because the disk may have misread it only this time.
func (u *unopened) check(file vfs.File) error {
	size, err := file.Size()
	if err != nil {
		return err
	}
	h, flaw, err := readHeader(file, u.seed, u.number, u.Segment)
	if err != nil {
		return err
	}
	isOther := flaw == nil && h.Base != u.Base // its frames would pass for those of this log
	u.flaw = nil
	u.needsStart = isOther || segment.Foreign(flaw) || size != u.end
	switch {
	case u.needsStart:
		u.flaw = corrupt(u.name, 0, "the segment was cut or exchanged while it was closed: restart the node")
	case flaw != nil:
		u.flaw = corrupt(u.name, 0, "the segment's header is corrupt: "+flaw.Error())
	}
	if isOther || flaw != nil && size != u.end {
		return u.flaw
	}
	return nil
}

var errHeaderSize = errors.New("it has another size than the index says")

// readHeader reads the header of a segment. flaw says why that is not whole.
func readHeader(file vfs.File, seed uint32, number uint64, known index.Segment) (h segment.Header, flaw, err error) {
	b := make([]byte, known.Start)
	n, err := file.ReadAt(b, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return h, nil, err
	}
	h, size, flaw := segment.DecodeHeader(seed, number, b[:n])
	if flaw == nil && size != known.Start {
		flaw = errHeaderSize
	}
	return h, flaw, nil
}

func (u *unopened) do(op func(vfs.File) error) error {
	file, err := u.open()
	if err != nil {
		return err
	}
	return op(file)
}

func (u *unopened) ReadAt(p []byte, off int64) (int, error) {
	file, err := u.open()
	if err != nil {
		return 0, err
	}
	return file.ReadAt(p, off)
}

// IsPacked lets a reader end its first read with a block.
func (u *unopened) IsPacked() bool { return packed.Is(opened(u)) }

func (u *unopened) ReadCached(p []byte, off int64) bool { return vfs.ReadCached(opened(u), p, off) }

func (u *unopened) Gather(p []byte, offsets []int64, most int) int {
	return vfs.Gather(opened(u), p, offsets, most)
}

func (u *unopened) ReadDirect(p []byte, off int64) (int, error) {
	file, err := u.open()
	if err != nil {
		return 0, err
	}
	return vfs.ReadDirect(file, p, off)
}

func (u *unopened) ReadNow(p []byte, off int64) (int, error) {
	if !u.isOpened.Load() {
		return 0, vfs.ErrCold
	}
	return vfs.ReadNow(u.file, p, off)
}

func (u *unopened) Prepare(off int64) {
	if u.isOpened.Load() {
		vfs.Prepare(u.file, off)
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if !u.isClosed && !u.isPrepared {
		u.isPrepared = true
		packed.PrepareOpen(u.fs, u.name, u.Start, u.end)
	}
}

func (u *unopened) Prefetch(off int64, size int) {
	if file, err := u.open(); err == nil { // the read that follows reports an error
		vfs.Prefetch(file, off, size)
	}
}

func (u *unopened) WriteAt(p []byte, off int64) (int, error) {
	file, err := u.open()
	if err != nil {
		return 0, err
	}
	return file.WriteAt(p, off)
}

func (u *unopened) Size() (int64, error) {
	file, err := u.open()
	if err != nil {
		return 0, err
	}
	return file.Size()
}

func (u *unopened) Truncate(size int64) error {
	return u.do(func(f vfs.File) error { return f.Truncate(size) })
}

func (u *unopened) Preallocate(size int64) error {
	return u.do(func(f vfs.File) error { return f.Preallocate(size) })
}

func (u *unopened) TryLock() (bool, error) { return false, errors.ErrUnsupported }
func (u *unopened) Sync() error            { return u.do(vfs.File.Sync) }
func (u *unopened) Evict() error           { return u.do(vfs.File.Evict) }

func (u *unopened) Close() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.isClosed = true
	if u.file == nil {
		return nil
	}
	return u.file.Close()
}

// opened returns the file itself for a segment's file, or nil unless it has been opened.
func opened(f vfs.File) vfs.File {
	u, ok := f.(*unopened)
	if !ok {
		return f
	}
	if !u.isOpened.Load() {
		return nil
	}
	return u.file
}

// takeOpened lets a segment use its file itself from now on, and corrects what the start has assumed about it.
func (b *Bucket) takeOpened(s *logFile) error {
	u, ok := s.handle.file.(*unopened)
	if !ok {
		return nil
	}
	file, err := u.open()
	if err != nil {
		return err
	}
	if u.needsStart {
		return u.flaw
	}
	listed := *s
	b.switchTo(s, file)
	s.isAssumed = false
	label := placeOf(packed.LabelOf(file))
	compacted := deletion.MarkOf(label)
	if !b.hasRecord(label) {
		compacted = 0
	}
	if compacted != s.compacted {
		b.opts.Hooks.Sometimes("inventory: a segment has another label")
		b.debtOf(s.number).relabel(s.compacted, compacted)
		s.compacted = compacted
	}
	if s.packedBytes != listed.packedBytes || compacted != listed.compacted {
		b.inventory.changed++
	}
	return nil
}

// openingMax is how many segments one job opens. The replica takes them over in one step, in which it reads
// the record that each label names.
const openingMax = 32

// nextOpening returns the job of opening the next segments, or nil once that was tried for all.
func (v *inventory) nextOpening() *job.Job {
	from := v.opened
	v.opened = min(v.unopened, from+openingMax)
	return v.newOpening(v.b.segs[from:v.opened])
}

// nextReopening returns that job for segments at which it has failed, or nil.
func (v *inventory) nextReopening() *job.Job {
	return v.newOpening(v.failed[:min(len(v.failed), openingMax)])
}

func (v *inventory) newOpening(segments []*logFile) *job.Job {
	if len(segments) == 0 {
		return nil
	}
	v.isOpening = true
	segments = slices.Clone(segments)
	var files []*unopened
	for _, s := range segments {
		if u, ok := s.borrow().file.(*unopened); ok {
			files = append(files, u)
		}
	}
	fs, name := v.b.fs, v.b.name(InventoryName)
	var flaw error // the first; endOpening meets other errors again, unless they have passed
	run := func(*job.Pace) error {
		for _, u := range files {
			switch _, err := u.open(); {
			case err == nil:
				flaw = cmp.Or(flaw, u.flaw)
			case errors.Is(err, event.ErrCorrupt):
				flaw = cmp.Or(flaw, err)
			}
		}
		if flaw != nil { // so that the next start looks at all segments
			_ = fs.Remove(name) // or else that start finds the flaw in this way again
		}
		return nil
	}
	end := func(error) (*job.Job, error) { return v.endOpening(segments, flaw) }
	return &job.Job{Purpose: job.Inventory, Run: run, End: end}
}

// endOpening takes the segments over. It returns the next such job, or else what was wrong.
func (v *inventory) endOpening(segments []*logFile, flaw error) (next *job.Job, err error) {
	b := v.b
	v.isOpening = false
	v.failed = slices.DeleteFunc(v.failed, func(s *logFile) bool { return slices.Contains(segments, s) })
	for _, s := range segments {
		switch failure := b.takeOpened(s); {
		case errors.Is(failure, event.ErrCorrupt):
			s.compacted = 0
			b.debtOf(s.number).restart(0)
			flaw = cmp.Or(flaw, failure)
		case failure != nil:
			v.failed = append(v.failed, s)
			err = failure
		}
		s.giveBack()
	}
	if flaw != nil {
		b.opts.Hooks.Sometimes("inventory: a segment is not as listed")
		v.isWrong = true
		return nil, flaw
	}
	if err != nil {
		v.failure = err
		return nil, err
	}
	return v.nextOpening(), nil
}

// whyUnopened says why some segments are only known from the inventory, or returns "".
func (v *inventory) whyUnopened() string {
	switch {
	case len(v.failed) > 0:
		return "a segment can't be opened: " + v.failure.Error()
	case v.isOpening || v.opened < v.unopened:
		return "the segments have not been checked since the start"
	}
	return ""
}
