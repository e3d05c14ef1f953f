package archivefs

import (
	"cmp"
	"io"
	"slices"
	"sort"

	"sierradb/internal/recovery/archive"
	"sierradb/vfs"
)

// cached is a piece that was read lately.
type cached struct {
	log     *log
	piece   archive.Piece
	content archive.Content
}

const (
	// cacheBytes is how many bytes of pieces stay in memory, beside the last one.
	cacheBytes = 2 * archive.PieceBytes
	// cachePieces is enough for the small pieces of a small store, which a restore to a moment reads several times.
	cachePieces = 1024
)

// fetch returns the content of a piece, and notes if it is corrupt or gone.
func (fs *FS) fetch(l *log, p archive.Piece) (archive.Content, error) {
	if i := slices.IndexFunc(fs.cache, func(c cached) bool { return c.log == l && c.piece == p }); i >= 0 {
		return fs.cache[i].content, nil
	}
	var bytes int64
	for i, c := range slices.Backward(fs.cache) {
		bytes += max(c.piece.Bytes, cacheBytes/cachePieces)
		if bytes > cacheBytes {
			fs.cache = slices.Delete(fs.cache, 0, i+1)
			break
		}
	}
	content, err := fs.download(l, p)
	switch {
	case isLost(err):
		l.bad[p] = err
	case err != nil:
		err = StoreError{err}
	default:
		l.intact[p] = true
		fs.cache = append(fs.cache, cached{log: l, piece: p, content: content})
	}
	return content, err
}

// partAt returns the first part of a segment that ends behind an offset from its first frame.
func (l *log) partAt(number uint64, off int64) (_ part, found bool) {
	i := sort.Search(len(l.parts), func(i int) bool {
		p := &l.parts[i]
		return cmp.Or(cmp.Compare(p.Segment, number), cmp.Compare(p.Offset+p.used, off)) > 0
	})
	if i == len(l.parts) || l.parts[i].Segment != number {
		return part{}, false
	}
	return l.parts[i], true
}

// load returns the part that has an offset of a segment, with its content. If a piece is corrupt or gone, it looks for
// another one. Without any, the content is empty, and the part is the next one or zero.
func (fs *FS) load(l *log, number uint64, off int64) (part, archive.Content, error) {
	for {
		p, found := l.partAt(number, off)
		if !found || p.Offset > off {
			if fs.o.AcceptMissing || len(l.gaps) == 0 {
				return p, archive.Content{}, nil
			}
			return p, archive.Content{}, l.gaps[0]
		}
		fs.announce(l, p)
		content, err := fs.fetch(l, p.Piece)
		if !isLost(err) {
			return p, content, err
		}
		if err := fs.list(l); err != nil {
			return p, content, err
		}
	}
}

// segmentFile is an open segment. It embeds an empty file that is open for reading, which refuses all changes.
type segmentFile struct {
	vfs.File
	fs     *FS
	log    *log
	number uint64
	header []byte
	bytes  int64 // of the frames
}

func (fs *FS) openSegment(empty vfs.File, s segmentName) (*segmentFile, error) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	_, content, err := fs.load(s.log, s.number, 0)
	return &segmentFile{
		File: empty, fs: fs, log: s.log, number: s.number, header: slices.Clone(content.Header), bytes: s.bytes,
	}, err
}

// Size implements [vfs.File].
func (f *segmentFile) Size() (int64, error) { return int64(len(f.header)) + f.bytes, nil }

// ReadAt implements [vfs.File].
func (f *segmentFile) ReadAt(b []byte, off int64) (n int, err error) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	if off < int64(len(f.header)) {
		n = copy(b, f.header[off:])
	}
	for n < len(b) {
		at := off + int64(n) - int64(len(f.header))
		if at >= f.bytes {
			return n, io.EOF
		}
		p, content, err := f.fs.load(f.log, f.number, at)
		if err != nil {
			return n, err
		}
		room := b[n:][:min(int64(len(b)-n), f.bytes-at)]
		// Without the header, nobody knows where the frames stand.
		if content.Frames != nil && len(f.header) > 0 {
			n += copy(room, content.Frames[at-p.Offset:p.used])
			continue
		}
		if p.Offset > at {
			room = room[:min(int64(len(room)), p.Offset-at)]
		}
		for i := range room {
			room[i] = missingByte
		}
		n += len(room)
	}
	return n, nil
}

// missingByte is what missing frames read as. Zeros would look like the end of the log.
const missingByte = 0xff
