package inspect

import (
	"errors"
	"strings"

	"sierradb/core"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// Report is what a bucket holds, and what is damaged in it.
type Report struct {
	Bucket   event.BucketID
	Holding  Holding
	Segments int
	Entries  uint64 // valid ones
	Events   uint64 // in them
	Bytes    int64  // of their frames
	Last     uint64 // index of the last entry
	Damage   []Damage
	Lost     []Lost
}

// Verify reads all that a store has of a bucket from the disk, and checks every frame. progress, if not nil, is
// called with the number of bytes that were read since the last call.
func Verify(fs vfs.FS, id core.Identity, b event.BucketID, progress func(bytes int64)) (Report, error) {
	r := new(reporter)
	err := Steadily(fs, id, b, func(h Holding) error {
		*r = reporter{Report: Report{Bucket: b, Holding: h}, progress: progress}
		if h == CopyLost {
			r.Report.Damage = []Damage{LostCopy(b)}
		}
		if !h.HasLog() {
			return nil
		}
		l, err := Open(fs, id, b)
		if err != nil {
			return err
		}
		l.Evict = true
		err = l.Walk(r)
		r.Last, r.Lost = l.last, l.Lost
		return err
	})
	return r.Report, err
}

// VerifyIndex reads the index files of a bucket, and returns what is wrong with them. What they have, the log has, too.
func VerifyIndex(fs vfs.FS, id core.Identity, b event.BucketID) (damage []event.DamageError, err error) {
	o := bucket.IndexOptions(fs, core.BucketDir(b), id.Salt, b, id.Partitions)
	names, err := fs.List(o.Dir)
	if err != nil {
		return nil, unlessMissing(err)
	}
	for _, name := range names {
		if !strings.HasSuffix(name, index.Ext) {
			continue
		}
		var d *event.DamageError
		if _, err := index.ReadFile(o, name, nil); errors.As(err, &d) {
			damage = append(damage, *d)
		} else if unlessMissing(err) != nil { // a server may have merged it with others
			return nil, err
		}
	}
	return damage, nil
}

// reporter counts what a walk finds.
type reporter struct {
	Report
	progress func(bytes int64)
	unstated int64 // bytes since the last call of progress
}

// Segment implements [Visitor].
func (r *reporter) Segment(*Segment) error {
	r.Segments++
	return nil
}

// Frame implements [Visitor].
func (r *reporter) Frame(_ int64, f *segment.Frame) error {
	r.Entries++
	r.Bytes += f.Size
	if f.Entry.Kind == segment.Transaction {
		if h, err := segment.DecodeHead(f.Entry.Index, f.Entry.Data); err == nil {
			r.Events += uint64(h.Count)
		}
	}
	if r.unstated += f.Size; r.unstated >= segment.Lookahead && r.progress != nil {
		r.progress(r.unstated)
		r.unstated = 0
	}
	return nil
}

// Damage implements [Visitor].
func (r *reporter) Damage(d *Damage) error {
	r.Report.Damage = append(r.Report.Damage, *d)
	return nil
}

// Size returns the size in bytes of all segment files of a store.
func Size(fs vfs.FS, id core.Identity) (size int64, err error) {
	for b := range id.Buckets {
		n, err := BucketSize(fs, event.BucketID(b))
		if err != nil {
			return 0, err
		}
		size += n
	}
	return size, nil
}

// BucketSize returns the same of one bucket.
func BucketSize(fs vfs.FS, b event.BucketID) (size int64, err error) {
	files, err := Segments(fs, b)
	if err != nil {
		return 0, err
	}
	for _, n := range files {
		f, err := fs.Open(SegmentPath(b, n), vfs.Read)
		if errors.Is(err, vfs.ErrNotExist) {
			continue // removed since
		}
		if err != nil {
			return 0, err
		}
		n, err := f.Size()
		if err = errors.Join(err, f.Close()); err != nil {
			return 0, err
		}
		size += n
	}
	return size, nil
}
