package archivefs

import (
	"sierradb/core/segment"
	"sierradb/internal/recovery/archive"
)

// A Spool downloads pieces before they are read, and keeps them for further readings.
type Spool interface {
	// Get is that of the store, but what it has kept may be corrupt.
	Get(name string) ([]byte, error)
	// Announce names the object that is read now, and those that probably follow.
	Announce(now string, next []string)
	// Drop forgets an object.
	Drop(name string)
}

const (
	// aheadPieces and aheadBytes bound what is announced. A piece is in memory while it is downloaded.
	aheadPieces = 64
	aheadBytes  = 8 * archive.PieceBytes
	// aheadStep is how many more pieces are announced for each one that is read in order. So a reader that jumps between
	// logs wastes few downloads.
	aheadStep = 4
)

// A place is where a part begins. The zero place is the end of all logs.
type place struct {
	SegmentID
	offset int64
}

// readAhead predicts which pieces are read next.
type readAhead struct {
	following map[SegmentID]SegmentID
	last      place // that was read
	expected  place
	pieces    int // how many are announced
}

// Expect says in which order segments will be read. Without it, that is the order of the buckets and their logs.
func (fs *FS) Expect(order []SegmentID) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	fs.ahead = readAhead{following: make(map[SegmentID]SegmentID), pieces: aheadPieces}
	for i, id := range order {
		if i == 0 {
			fs.ahead.expected = place{SegmentID: id}
		} else {
			fs.ahead.following[order[i-1]] = id
		}
	}
}

// Release says that a segment will not be read again.
func (fs *FS) Release(id SegmentID) {
	if fs.o.Spool == nil {
		return
	}
	fs.mu.Lock()
	defer fs.mu.Unlock()
	l := fs.logs[id.Bucket]
	for p, found := l.partAt(id.Number, 0); found; p, found = l.partAt(id.Number, p.Offset+p.used) {
		fs.o.Spool.Drop(l.dir + p.Name())
	}
}

// announce tells the spool what follows a part that is about to be read.
func (fs *FS) announce(l *log, p part) {
	a, at := &fs.ahead, l.placeOf(p)
	switch {
	case fs.o.Spool == nil || at == a.last:
		return
	case at == a.expected:
		a.pieces = min(a.pieces+aheadStep, aheadPieces)
	case at.SegmentID != a.last.SegmentID:
		a.pieces = 0
	}
	now := l.dir + p.Name()
	l, p, found := fs.partAfter(l, p)
	a.last, a.expected = at, l.placeOf(p)
	var next []string
	for bytes := p.Bytes; found && len(next) < a.pieces && bytes <= aheadBytes; bytes += p.Bytes {
		next = append(next, l.dir+p.Name())
		l, p, found = fs.partAfter(l, p)
	}
	fs.o.Spool.Announce(now, next)
}

func (l *log) placeOf(p part) place { return place{SegmentID{l.bucket, p.Segment}, p.Offset} }

// partAfter returns the part that is expected after another one, and its log.
func (fs *FS) partAfter(l *log, p part) (_ *log, next part, found bool) {
	if next, found := l.partAt(p.Segment, p.Offset+p.used); found {
		return l, next, true
	}
	id := fs.ahead.following[SegmentID{l.bucket, p.Segment}]
	l = fs.logs[id.Bucket]
	next, found = l.partAt(id.Number, 0)
	return l, next, found
}

// download gets and verifies a piece. Only the store can show that a piece is corrupt: a crash tears a spool's files.
func (fs *FS) download(l *log, p archive.Piece) (archive.Content, error) {
	seed := segment.Seed(fs.Identity.Salt, l.bucket, p.Segment)
	if spool := fs.o.Spool; spool != nil {
		object, err := spool.Get(l.dir + p.Name())
		if err != nil {
			return archive.Content{}, err
		}
		if content, err := archive.DecodePiece(p, seed, object); err == nil {
			return content, nil
		}
		spool.Drop(l.dir + p.Name())
	}
	return archive.FetchPiece(fs.store, l.dir, p, seed)
}
