package bucket

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"sync"
	"sync/atomic"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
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

	mu       sync.Mutex
	file     vfs.File // nil until it is opened
	isClosed bool
	flaw     error // of its header or its size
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

func (u *unopened) ReadNow(p []byte, off int64) (int, error) {
	if !u.isOpened.Load() {
		return 0, vfs.ErrCold
	}
	return vfs.ReadNow(u.file, p, off)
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
		s.compacted = compacted
		b.debtOf(s.number).restart(compacted)
	}
	if s.packedBytes != listed.packedBytes || compacted != listed.compacted {
		b.inventory.changed++
	}
	return nil
}

// openingMax is how many segments one piece of work opens. The replica takes them over in one step, in which it reads
// the record that each label names.
const openingMax = 32

// opening is the work of opening some segments.
type opening struct {
	fs       vfs.FS
	dir      string
	segments []*logFile  // only for the bucket's goroutine
	files    []*unopened // of these
	flaw     error       // the first
}

// nextOpening returns that work for the next segments, or nil once it was tried for all.
func (b *Bucket) nextOpening() deletion.Work {
	v := &b.inventory
	from := v.opened
	v.opened = min(v.unopened, from+openingMax)
	return b.newOpening(b.segs[from:v.opened])
}

// nextReopening returns that work for segments at which it has failed, or nil.
func (b *Bucket) nextReopening() deletion.Work {
	v := &b.inventory
	return b.newOpening(v.failed[:min(len(v.failed), openingMax)])
}

func (b *Bucket) newOpening(segments []*logFile) deletion.Work {
	if len(segments) == 0 {
		return nil
	}
	w := &opening{fs: b.fs, dir: b.dir, segments: slices.Clone(segments)}
	for _, s := range segments {
		if u, ok := s.borrow().file.(*unopened); ok {
			w.files = append(w.files, u)
		}
	}
	return w
}

// Step implements [deletion.Work]. endOpening meets the errors again, unless they have passed.
func (w *opening) Step(int64) (bool, error) {
	for _, u := range w.files {
		switch _, err := u.open(); {
		case err == nil:
			w.flaw = cmp.Or(w.flaw, u.flaw)
		case errors.Is(err, event.ErrCorrupt):
			w.flaw = cmp.Or(w.flaw, err)
		}
	}
	if w.flaw != nil { // so that the next start looks at all segments
		_ = w.fs.Remove(path.Join(w.dir, InventoryName)) // or else that start finds the flaw in this way again
	}
	return true, nil
}

// Abandon implements [deletion.Work]. The bucket closes the files.
func (*opening) Abandon() {}

// Purpose implements [deletion.Purposeful].
func (*opening) Purpose() deletion.Purpose { return deletion.ForInventory }

// endOpening takes the segments over. It returns the next such work, or else what was wrong.
func (b *Bucket) endOpening(w *opening) (next deletion.Work, err error) {
	v := &b.inventory
	v.failed = slices.DeleteFunc(v.failed, func(s *logFile) bool { return slices.Contains(w.segments, s) })
	for _, s := range w.segments {
		switch failure := b.takeOpened(s); {
		case errors.Is(failure, event.ErrCorrupt):
			s.compacted = 0
			b.debtOf(s.number).restart(0)
			w.flaw = cmp.Or(w.flaw, failure)
		case failure != nil:
			v.failed = append(v.failed, s)
			err = failure
		}
		s.giveBack()
	}
	if w.flaw != nil {
		b.opts.Hooks.Sometimes("inventory: a segment is not as listed")
		v.isWrong = true
		return nil, w.flaw
	}
	if err != nil {
		v.failure = err
		return nil, err
	}
	return b.nextOpening(), nil
}

// whyUnopened says why some segments are only known from the inventory, or returns "".
func (b *Bucket) whyUnopened() string {
	v := &b.inventory
	_, isOpening := b.deletions.work.(*opening)
	switch {
	case len(v.failed) > 0:
		return "a segment can't be opened: " + v.failure.Error()
	case isOpening || v.opened < v.unopened:
		return "the segments have not been checked since the start"
	}
	return ""
}
