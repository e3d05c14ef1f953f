package archivefs

import (
	"errors"
	"fmt"
	"slices"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/archive"
	"sierradb/vfs"
)

// A part is a piece, or its beginning, as a part of a log.
type part struct {
	archive.Piece
	used int64 // bytes of its frames
}

// A log is that of one bucket, up to its end.
type log struct {
	bucket event.BucketID
	dir    string
	end    archive.End
	listed []archive.Piece
	bad    map[archive.Piece]error // the pieces that are corrupt or gone
	intact map[archive.Piece]bool  // those that were read
	parts  []part                  // in the order of the log
	gaps   []error                 // each is a *MissingError
}

// A MissingError says that no intact object has some entries of a log.
type MissingError struct {
	Bucket      event.BucketID
	Directory   string
	First, Last uint64
	Cause       error // why an object with these entries can't be used; nil if none is listed
}

func (e *MissingError) Error() string {
	text := fmt.Sprintf("the archive lacks the entries %d to %d of bucket %d", e.First, e.Last, e.Bucket)
	if e.Cause != nil {
		return text + ": " + e.Cause.Error()
	}
	return text + ": their objects are missing in " + e.Directory
}

// A StoreError says that the store has failed to list or return pieces. The archive itself may be whole.
type StoreError struct{ error }

func (e StoreError) Unwrap() error { return e.error }

// isLost says whether an error concerns one object, and not the store.
func isLost(err error) bool { return archive.IsCorrupt(err) || errors.Is(err, vfs.ErrNotExist) }

// listTries is how often the objects are listed while entries are missing. A server replaces pieces all the time, and a
// listing is not atomic.
const listTries = 3

// list finds the parts of a log.
func (fs *FS) list(l *log) (err error) {
	for range listTries {
		l.listed, _, err = archive.ListPieces(fs.store, l.dir)
		if err != nil {
			return StoreError{err}
		}
		err = fs.chain(l)
		if err != nil || len(l.gaps) == 0 {
			break
		}
	}
	return err
}

// chain joins pieces by their checksums, backwards from the end of a log. So it passes over those of other histories.
func (fs *FS) chain(l *log) error {
	byEnd := make(map[archive.End]archive.Piece, len(l.listed))
	for _, p := range slices.Backward(l.listed) { // the longest and cleanest piece comes first in the listing
		if l.bad[p] == nil {
			byEnd[p.End()] = p
		}
	}
	var parts []part
	var gaps []error
	for end := l.end; end.Index > 0; {
		p, found := byEnd[end]
		next := part{Piece: p, used: p.Bytes}
		if !found {
			var err error
			if next, found, err = fs.findInside(l, end); err != nil {
				return err
			}
		}
		if found {
			parts = append(parts, next)
			end = next.Before()
			continue
		}
		gap, before := l.gapUpTo(end.Index)
		gaps = append(gaps, gap)
		end = before
	}
	slices.Reverse(parts)
	slices.Reverse(gaps)
	l.parts, l.gaps = parts, gaps
	return nil
}

// findInside looks for a piece that has an entry, and more behind it.
func (fs *FS) findInside(l *log, end archive.End) (_ part, found bool, err error) {
	for _, p := range l.listed {
		if p.First > end.Index || p.Last <= end.Index || l.bad[p] != nil {
			continue
		}
		content, err := fs.fetch(l, p)
		if isLost(err) {
			continue
		}
		if err != nil {
			return part{}, false, err
		}
		var used int64
		err = content.Walk(func(off int64, f *segment.Frame) error {
			if f.Entry.Index == end.Index && f.CRC == end.CRC {
				used = off + f.Size
			}
			return nil
		})
		if err != nil || used > 0 {
			return part{Piece: p, used: used}, used > 0, err
		}
	}
	return part{}, false, nil
}

// gapUpTo describes the missing entries that end with an index, and returns the last entry before them.
func (l *log) gapUpTo(last uint64) (gap *MissingError, before archive.End) {
	gap = &MissingError{Bucket: l.bucket, Directory: l.dir, Last: last}
	for _, p := range l.listed {
		switch {
		case l.bad[p] == nil && p.Last < last && p.Last > before.Index:
			before = p.End()
		case l.bad[p] != nil && p.First <= last && last <= p.Last:
			gap.Cause = l.bad[p]
		}
	}
	gap.First = before.Index + 1
	return gap, before
}

// extend moves the end of a log behind the pieces that continue it, and returns the term of its new last entry.
func (fs *FS) extend(l *log) (term uint64, err error) {
	for _, p := range l.listed {
		if p.First > l.end.Index+1 || p.Last <= l.end.Index {
			continue
		}
		content, err := fs.fetch(l, p)
		if isLost(err) {
			continue
		}
		if err == nil {
			err = content.Walk(func(_ int64, f *segment.Frame) error {
				if l.end.IsContinuedBy(f) {
					l.end = archive.End{Index: f.Entry.Index, CRC: f.CRC}
					term = f.Entry.Term
				}
				return nil
			})
		}
		if err != nil {
			return 0, err
		}
	}
	return term, fs.chain(l)
}
