package tools

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sort"

	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/wording"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/completeness"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

// lacking is what the log entries are that only the old directory has. Each start of a server adds some, which no
// client would miss.
type lacking struct {
	completeness.Lacking
	buckets   []int // that have any
	isPartial bool  // some were not read
	bytes     int64 // that were read
}

// lackingBytesMax bounds the reading, since the old directory may be ahead by a whole store.
const lackingBytesMax = 256 << 20

func (l *lacking) isLoss() bool { return l.Events > 0 || l.Changes > 0 || l.isPartial }

func (l *lacking) String() string {
	counts := fmt.Sprintf("%s of clients, and %s", wording.Plural(l.Events, "event"),
		wording.Plural(l.Changes, "deletion or other change", "deletions or other changes"))
	if l.isPartial {
		counts = "not all could be read; those that were read have " + counts
	}
	return fmt.Sprintf("it has log entries that the kept archive lacks, in bucket %s (%s)", numbersText(l.buckets), counts)
}

// A keptLog is what the kept archive knows of a log of the old one.
type keptLog struct {
	bucket event.BucketID
	salt   uint64 // of the old store
	has    func(index uint64, crc uint32) (bool, error)
}

// findKeptLog compares by the frames of the kept archive or, if its store was split from the old one, by the outline.
func (c *pruneCall) findKeptLog(b event.BucketID) (keptLog, error) {
	id := c.kept.Identity
	old, _ := archive.ParseDirectory(c.old.dir)
	if int(b) < id.Buckets && event.ClusterOf(old) != event.ClusterOf(id.Cluster) {
		ancestor, outline, err := inspect.ReadOutline(c.kept.FS, id, b, event.ClusterOf(old))
		return keptLog{bucket: b, salt: ancestor.Salt, has: outline.Has}, err
	}
	return keptLog{bucket: b, salt: id.Salt, has: func(index uint64, crc uint32) (bool, error) {
		if int(b) >= id.Buckets || index > c.kept.Point.Ends[b].Index {
			return false, nil
		}
		kept, found, err := inspect.FrameCRC(c.kept.FS, id, b, index)
		return found && kept == crc, err
	}}, nil
}

// countLacking reads the pieces of a bucket backwards from some ends, until the kept archive has their entries.
func (c *pruneCall) countLacking(l *lacking, b int, ends []archive.End, pieces []archive.Piece) error {
	kept, err := c.findKeptLog(event.BucketID(b))
	if err != nil {
		return c.kept.withName(err)
	}
	ending := make(map[archive.End]archive.Piece)
	for _, p := range pieces {
		ending[p.End()] = p
	}
	counted := make(map[archive.End]bool)
	slices.SortFunc(ends, func(x, y archive.End) int { return cmp.Compare(y.Index, x.Index) })
	for _, end := range ends {
		for end.Index > 0 && !counted[end] {
			isKept, err := kept.has(end.Index, end.CRC)
			if err != nil {
				return c.kept.withName(err)
			}
			if isKept {
				break
			}
			if !slices.Contains(l.buckets, b) {
				l.buckets = append(l.buckets, b)
			}
			p, exists := ending[end]
			if !exists || l.bytes > lackingBytesMax {
				l.isPartial = true
				break
			}
			if err := c.countPiece(l, kept, p, counted); err != nil {
				return err
			}
			end = p.Before()
		}
	}
	return nil
}

func (c *pruneCall) countPiece(l *lacking, kept keptLog, p archive.Piece, counted map[archive.End]bool) error {
	l.bytes += p.Bytes
	seed := segment.Seed(kept.salt, kept.bucket, p.Segment)
	content, err := archive.FetchPiece(c.old.store, archive.LogDirectory(c.old.dir, kept.bucket), p, seed)
	if archive.IsCorrupt(err) || errors.Is(err, archive.ErrRefused) || errors.Is(err, vfs.ErrNotExist) {
		l.isPartial = true
		return nil
	}
	if err != nil {
		return err
	}
	var ends []archive.End
	var entries []segment.Entry
	err = content.Walk(func(_ int64, f *segment.Frame) error {
		ends = append(ends, archive.End{Index: f.Entry.Index, CRC: f.CRC})
		entries = append(entries, f.Entry)
		return nil
	})
	first := sort.Search(len(ends), func(i int) bool {
		isKept, keptErr := kept.has(ends[i].Index, ends[i].CRC)
		err = cmp.Or(err, keptErr)
		return !isKept
	})
	for i := first; i < len(ends); i++ {
		if !counted[ends[i]] {
			counted[ends[i]] = true
			l.Add(&entries[i], c.kept.Identity.Partitions)
		}
	}
	return err
}
