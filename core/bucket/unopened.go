package bucket

import (
	"errors"
	"fmt"
	"io"
	"path"
	"sync"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// A start takes the older segments from the file InventoryName without opening them. Any reader may then be the first
// to need one. The first background work opens all of them and compares them with what the start has assumed, since a
// repair or an operator may have put another file there. Until then nothing is compacted, and no deletion is proven.

// unopened is the file of such a segment. It is safe for concurrent use.
type unopened struct {
	listing
	number uint64
	seed   uint32
	name   string
	fs     vfs.FS
	blocks *packed.Cache

	mu       sync.Mutex
	file     vfs.File // nil until it is opened
	isClosed bool
	flaw     error // of its header
	isOther  bool  // that header is whole, and is that of another log
}

// addUnopened adds a segment to the log without opening it.
func (b *Bucket) addUnopened(l listing, next uint64) {
	number := uint64(len(b.segs)) + 1
	u := &unopened{
		listing: l, number: number, seed: segment.Seed(b.opts.Salt, b.opts.Bucket, number),
		name: b.name(segmentName(number)), fs: b.fs, blocks: b.opts.Blocks,
	}
	s := b.newLogFile(u, u.name, number)
	s.base, s.start, s.end, s.length = l.Base, l.Start, l.end, l.end
	s.known, s.before, s.compacted = next, l.before, l.compacted
	b.segs = append(b.segs, s)
	b.inventory.listed, b.inventory.unopened = len(b.segs), len(b.segs)
}

// open returns the file itself. A corrupt header does not prevent that, since each frame has its own checksum.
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
		if err := u.checkHeader(file); err != nil {
			return nil, errors.Join(err, file.Close())
		}
		u.file = file
	}
	if u.isOther {
		return nil, u.flaw
	}
	return u.file, nil
}

func (u *unopened) checkHeader(file vfs.File) error {
	h, isWhole, err := readHeader(file, u.seed, u.number, u.Segment)
	switch {
	case err != nil:
		return err
	case !isWhole:
		u.flaw = corrupt(u.name, 0, "the segment's header is corrupt")
	case h.Base != u.Base:
		u.flaw, u.isOther = corrupt(u.name, 0, "the segment is one of another log: restart the node"), true
	}
	return nil
}

// readHeader reads the header of a segment, and says whether it is whole and as long as the index knows.
func readHeader(
	file vfs.File, seed uint32, number uint64, known index.Segment,
) (h segment.Header, isWhole bool, err error) {
	b := make([]byte, known.Start)
	n, err := file.ReadAt(b, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return h, false, err
	}
	h, size, flaw := segment.DecodeHeader(seed, number, b[:n])
	return h, flaw == nil && size == known.Start, nil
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

// packedBytes returns the bytes of a packed segment on the disk, and 0 for a plain one.
func (s *logFile) packedBytes() int64 {
	switch f := s.file.(type) {
	case *packed.File:
		return f.Stored()
	case *unopened:
		return f.stored
	}
	return 0
}

// takeOpened lets a segment use its file itself from now on, and corrects what the start has assumed about it.
func (b *Bucket) takeOpened(s *logFile) error {
	u, ok := s.file.(*unopened)
	if !ok {
		return nil
	}
	file, err := u.open()
	if err != nil {
		return err
	}
	size, err := file.Size()
	if err != nil {
		return err
	}
	b.switchTo(s, file)
	s.end, s.length = size, size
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
	if size != u.end || s.packedBytes() != u.stored || compacted != u.compacted {
		b.inventory.changed++
	}
	return nil
}

// openingMax is how many segments one piece of work opens. The replica takes them over in one step, in which it reads
// the record that each label names.
const openingMax = 32

// openingBytes is what the opening of a segment counts for in the rate of background work.
const openingBytes = 4 << 10

// opening is the work of opening some segments.
type opening struct {
	fs    vfs.FS
	dir   string
	files []*unopened // that are left
	to    int         // the index of the segment behind them
	flaw  error       // the first
}

// nextOpening returns that work, or nil once all segments are open.
func (b *Bucket) nextOpening() deletion.Work {
	v := &b.inventory
	if v.opened == v.unopened {
		return nil
	}
	w := &opening{fs: b.fs, dir: b.dir, to: min(v.unopened, v.opened+openingMax)}
	for _, s := range b.segs[v.opened:w.to] {
		if u, ok := s.file.(*unopened); ok {
			w.files = append(w.files, u)
		}
	}
	return w
}

// Step implements [deletion.Work].
func (w *opening) Step(n int64) (bool, error) {
	for ; n > 0 && len(w.files) > 0; n -= openingBytes {
		u := w.files[0]
		if _, err := u.open(); err != nil && !errors.Is(err, event.ErrCorrupt) {
			return false, err
		}
		w.files = w.files[1:]
		if u.flaw == nil || w.flaw != nil {
			continue
		}
		// A start that opens all segments can step over such corruption, and has a cluster repair it.
		w.flaw = u.flaw
		if err := w.fs.Remove(path.Join(w.dir, InventoryName)); err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return false, err
		}
	}
	return len(w.files) == 0, nil
}

// Abandon implements [deletion.Work]. The bucket closes the files.
func (*opening) Abandon() {}

// Purpose implements [deletion.Purposeful].
func (*opening) Purpose() deletion.Purpose { return deletion.ForInventory }

// endOpening takes the segments over. It returns the next such work, or else the corruption that was found.
func (b *Bucket) endOpening(w *opening, failed error) (deletion.Work, error) {
	v := &b.inventory
	for failed == nil && v.opened < w.to {
		s := b.segs[v.opened]
		if u, ok := s.file.(*unopened); ok && u.isOther {
			s.compacted = 0
			b.debtOf(s.number).restart(0)
		} else {
			failed = b.takeOpened(s)
		}
		if failed == nil {
			v.opened++
		}
	}
	if w.flaw != nil {
		b.opts.Hooks.Sometimes("inventory: a segment is not as listed")
		v.isWrong = true
		return nil, w.flaw
	}
	if failed != nil {
		return nil, failed
	}
	return b.nextOpening(), nil
}
