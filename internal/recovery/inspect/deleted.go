package inspect

import (
	"errors"
	"fmt"
	"path"
	"strings"

	"sierradb/core"
	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// Deletions builds the deletion state of a bucket while its log is read. The deletion records are in the bucket's own
// partition: an extra partition that no client writes to.
type Deletions struct {
	*deletion.State
	partitions   int
	onlyErasures bool           // no other record counts
	inRound      bool           // a retention policy has been set, and its first round has not ended yet
	marks        *deletionMarks // nil unless a [Judge] needs them
}

// NewDeletions returns the Deletions of a log without records.
func NewDeletions(id core.Identity) *Deletions {
	return &Deletions{State: deletion.NewState(id.Partitions), partitions: id.Partitions}
}

// Take adds the records of an entry, if it has any.
func (d *Deletions) Take(e *segment.Entry) error { return d.takeAt(0, e) }

// takeAt is Take for an entry at a mark. Unless that is 0, the records also correct the commit times.
func (d *Deletions) takeAt(at deletion.Mark, e *segment.Entry) error {
	if p, ok := e.Partition(); !ok || !event.IsOwn(p, d.partitions) {
		return nil
	}
	body, err := segment.DecodeBody(e.Index, e.Data)
	if err != nil {
		return err
	}
	for ev := new(event.Event); body.Next(ev); {
		if deletion.IsRecord(ev) && (!d.onlyErasures || deletion.Kind(ev.Name).Erases()) {
			r := deletion.Decode(ev)
			d.Apply(&r)
			if at > 0 {
				d.Correct(r.Kind, at, body.Stored)
			}
			if d.marks != nil {
				d.marks.add(&r, at)
			}
			d.inRound = r.Rule.Limits() || d.inRound && r.Kind != deletion.Applied
		}
	}
	return nil
}

// A Remnant is a file that has content which was deleted, or may have.
type Remnant struct {
	File   string
	Events uint64 // how many deleted events the file is known to have
	Reason string
}

// VerifyDeleted is [Verify], and also returns the files of the bucket that still have content which was deleted up to
// the place upTo. It checks the events themselves, and does not trust the label in which a packed segment says how far
// it is compacted.
func VerifyDeleted(
	fs vfs.FS, id core.Identity, b event.BucketID, upTo event.Place, progress func(bytes int64),
) (Report, []Remnant, error) {
	return Search{UpTo: upTo}.Verify(fs, id, b, progress)
}

// A Search says whose content to look for: that of the deletions up to a place.
type Search struct {
	UpTo         event.Place
	OnlyErasures bool
}

// Verify is [VerifyDeleted] for the deletions of the search.
func (s Search) Verify(
	fs vfs.FS, id core.Identity, b event.BucketID, progress func(bytes int64),
) (Report, []Remnant, error) {
	r, upTo := new(reporter), s.UpTo
	var remnants []Remnant
	err := Steadily(fs, id, b, func(h Holding) error {
		*r = reporter{Report: Report{Bucket: b, Holding: h}, progress: progress, upTo: upTo, onlyErasures: s.OnlyErasures}
		if err := r.verify(fs, id); err != nil || upTo.Segment == 0 {
			return err
		}
		f := &finder{reporter: r, found: make(map[string]uint64)}
		f.deleted = newDeletedEvents(bucket.IndexOptions(fs, core.BucketDir(b), id.Salt, b, id.Partitions))
		if r.reached {
			l, err := Open(fs, id, b)
			for more := true; more && err == nil && l.NextFile() <= upTo.Segment; {
				more, err = l.Step(f)
			}
			if err != nil {
				return err
			}
		}
		var err error
		remnants, err = f.remnants(fs)
		return err
	})
	return r.Report, remnants, err
}

// finder counts the deleted events of each segment that are not tombstones yet.
type finder struct {
	passer
	reporter *reporter // has read the log before
	segment  *Segment
	found    map[string]uint64 // by file
	deleted  *deletedEvents    // whether they are tombstones or not
}

// Segment implements [Visitor].
func (f *finder) Segment(s *Segment) error {
	f.segment = s
	return nil
}

// Frame implements [Visitor].
func (f *finder) Frame(off int64, frame *segment.Frame) error {
	return f.reporter.eachDeleted(event.Place{Segment: f.segment.Number, Offset: off}, frame, func(ev *event.Event) {
		f.deleted.add(frame.Entry.Index, ev)
		if ev.Fate == event.Kept {
			f.found[f.segment.Name]++
		}
	})
}

// eachDeleted shows the events of a frame that have content of clients and are deleted, whether they are tombstones or
// not. The reporter must have read the log.
func (r *reporter) eachDeleted(at event.Place, frame *segment.Frame, look func(*event.Event)) error {
	p, ok := frame.Entry.Partition()
	if !ok {
		return nil
	}
	body, err := segment.DecodeBodyWith(frame.Entry.Index, frame.Entry.Data, r.keys)
	for ev := new(event.Event); err == nil && body.Next(ev); {
		ofClient := !event.IsOwn(p, r.deletions.partitions) || deletion.IsReason(ev.Stream)
		if ofClient && r.deletions.Fate(ev, at) != event.Kept {
			look(ev)
		}
	}
	return err
}

// doubt says why any segment may have deleted content that the log does not know of, or returns "".
func (r *reporter) doubt() string {
	switch {
	case !r.reached:
		return "the log does not have the position, so it may have what was deleted up to there"
	case r.deletions.inRound:
		return "a retention policy was still being applied, so it may have what that deletes"
	}
	return ""
}

// A Judge finds the deleted content in frames of a log that stand elsewhere than in its segments.
type Judge struct{ reporter *reporter }

// NewJudge is [Verify] for files that do not change, and also returns the judge for the deletions of the search.
func (s Search) NewJudge(
	fs vfs.FS, id core.Identity, b event.BucketID, progress func(bytes int64),
) (Report, Judge, error) {
	r := &reporter{
		Report: Report{Bucket: b, Holding: ReplicaWhole}, progress: progress, upTo: s.UpTo, onlyErasures: s.OnlyErasures,
		marks: newDeletionMarks(),
	}
	err := r.verify(fs, id)
	return r.Report, Judge{r}, err
}

// Doubt says why the judge can't know all deletions up to the place, or returns "".
func (j Judge) Doubt() string { return j.reporter.doubt() }

// Count returns how many deleted events of a frame still have their content. debt is the mark up to which a copy of the
// frame has to be clean in order to have none of that content; it is 0 if no event is deleted.
func (j Judge) Count(at event.Place, frame *segment.Frame) (events uint64, debt deletion.Mark, err error) {
	err = j.reporter.eachDeleted(at, frame, func(ev *event.Event) {
		debt = max(debt, j.reporter.marks.of(ev, at))
		if ev.Fate == event.Kept {
			events++
		}
	})
	return events, debt, err
}

// remnants checks each segment and index file in the bucket's directory, and their temporary files.
func (f *finder) remnants(fs vfs.FS) (list []Remnant, err error) {
	r := f.reporter
	corrupt := make(map[string]bool)
	for _, d := range r.Report.Corruption {
		corrupt[d.File] = true
	}
	for _, name := range r.gaps {
		corrupt[name] = true
	}
	names, err := fs.List(core.BucketDir(r.Bucket))
	for _, name := range names {
		file := Remnant{File: path.Join(core.BucketDir(r.Bucket), name)}
		file.Events = f.found[file.File]
		switch {
		case strings.HasPrefix(name, "._"): // macOS keeps the attributes of another file there, and none of its content
		case strings.Contains(name, index.Ext):
			if file.Reason, err = f.deleted.judge(name); err != nil {
				return nil, err
			}
		case !strings.Contains(name, segmentExt) || strings.HasSuffix(name, misfiledExt):
		case !strings.HasSuffix(name, segmentExt):
			file.Reason = "it is a copy that is being written, or was left over"
		case r.doubt() != "":
			file.Reason = r.doubt()
		case file.Events > 0:
			file.Reason = fmt.Sprintf("it has the content of deleted events: %d", file.Events)
		case corrupt[file.File]:
			file.Reason = "its corrupt bytes may have deleted content"
		}
		if file.Reason != "" {
			list = append(list, file)
		}
	}
	return list, unlessMissing(err)
}

const (
	segmentExt  = ".seg"
	misfiledExt = ".misfiled"
	// ReplacedDir is the folder below the data directory in which repairs keep the files that they have replaced.
	ReplacedDir = bucket.ReplacedDir
)

// SetAside returns the segments that repair and recovery have taken out of the logs. These files are never compacted,
// and their corrupt bytes may contain anything.
func SetAside(fs vfs.FS) (list []Remnant, err error) {
	var visit func(dir, ext string) error
	visit = func(dir, ext string) error {
		names, err := fs.List(dir)
		for _, name := range names {
			if strings.HasSuffix(name, "/") {
				err = errors.Join(err, visit(path.Join(dir, name), ext))
			} else if strings.Contains(name, ext) {
				list = append(list, Remnant{File: path.Join(dir, name), Reason: "it was set aside, and is never compacted"})
			}
		}
		return unlessMissing(err)
	}
	err = errors.Join(visit("buckets", misfiledExt), visit(ReplacedDir, segmentExt))
	return list, err
}
