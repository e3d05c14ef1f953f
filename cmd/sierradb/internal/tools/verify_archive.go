package tools

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"sierradb/core"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/archive/archivefs"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

// An audit reads every object of an archive, also those that the last point does not need. A server may write and
// delete objects meanwhile.
type audit struct {
	*openedArchive
	findsDeleted bool
	onlyErasures bool
	strays       []string // objects among the pieces that are none, such as unfinished ones
	// debts has, by the directory of a bucket and by segment, the last record that has deleted any event there.
	debts map[string]map[uint64]deletion.Mark
}

func newAudit(a *openedArchive, findsDeleted, onlyErasures bool) *audit {
	return &audit{
		openedArchive: a, findsDeleted: findsDeleted, onlyErasures: onlyErasures,
		debts: make(map[string]map[uint64]deletion.Mark),
	}
}

const (
	// listingsMax is how often the pieces of a bucket are listed while a server replaces those that are not read yet.
	listingsMax = 20
	// unfinishedMax is how long a server gets to finish an object, before that counts as left over.
	unfinishedMax = time.Second
	// pointReaders is how many points are read at a time. There is one for each minute of backup.undo_days.
	pointReaders = 8
)

// verifyBucket is [inspect.Search.Verify] with the names of objects in place of those of segments.
func (a *audit) verifyBucket(
	search inspect.Search, fs vfs.FS, id core.Identity, b event.BucketID, progress func(bytes int64),
) (inspect.Report, []inspect.Remnant, error) {
	report, judge, err := search.NewJudge(fs, id, b, progress)
	if err != nil {
		return report, nil, err
	}
	p := &pieceAudit{
		audit: a, bucket: b, dir: archive.LogDirectory(a.dir, b),
		seen: make(map[string]bool), starts: make(map[uint64]int64),
	}
	if search.UpTo.Segment > 0 {
		p.judge = &judge
		a.debts[p.dir] = make(map[uint64]deletion.Mark)
		if doubt := judge.Doubt(); doubt != "" {
			p.remnants = append(p.remnants, inspect.Remnant{File: p.dir, Reason: doubt})
		}
	}
	if err := p.readAll(); err != nil {
		return report, nil, err
	}
	if gaps := p.gaps(); len(gaps) > 0 {
		report.Corruption = gaps
	}
	for _, corrupt := range p.corrupt {
		report.Corruption = append(report.Corruption, corruptObject(corrupt))
	}
	return report, p.remnants, nil
}

func corruptObject(e *archive.CorruptError) inspect.Corruption {
	return inspect.Corruption{CorruptionError: event.CorruptionError{File: e.Object, Reason: "corrupt: " + e.Reason}}
}

// describeObject is describeCorruption without an offset, since an object is corrupt as a whole.
func describeObject(d *inspect.Corruption) string { return d.File + ": " + d.Reason }

// pieceAudit is the part of an audit for one bucket.
type pieceAudit struct {
	*audit
	bucket event.BucketID
	dir    string
	judge  *inspect.Judge   // nil: deleted content is not looked for
	seen   map[string]bool  // the names that were listed so far
	starts map[uint64]int64 // by segment: the offset of its first frame

	corrupt  []*archive.CorruptError
	remnants []inspect.Remnant
}

// readAll lists the pieces again if one is gone, since its content has moved to a piece that was not listed. It
// leaves out the pieces that begin behind those of the first listing, or it would never catch up with a busy server.
func (p *pieceAudit) readAll() error {
	var last uint64 // the highest entry in the first listing
	for listing := range listingsMax {
		names, err := p.store.List(p.dir)
		if err != nil {
			return err
		}
		slices.Sort(names)
		isComplete := true
		for _, name := range names {
			piece, _ := archive.ParsePiece(name)
			if listing == 0 {
				last = max(last, piece.Last)
			} else if piece.First > last {
				continue
			}
			err := p.read(name)
			if errors.Is(err, vfs.ErrNotExist) {
				isComplete = false
			} else if err != nil {
				return err
			}
		}
		if isComplete {
			return nil
		}
	}
	return fmt.Errorf("a server replaces the objects in %s faster than they are read: try again later", p.dir)
}

func (p *pieceAudit) read(name string) error {
	if p.seen[name] {
		return nil
	}
	p.seen[name] = true
	piece, isPiece := archive.ParsePiece(name)
	if !isPiece {
		p.strays = append(p.strays, p.dir+name)
		return nil
	}
	if p.judge == nil && p.IsIntact(p.bucket, piece) {
		return nil
	}
	content, err := archive.FetchPiece(p.store, p.dir, piece, segment.Seed(p.Identity.Salt, p.bucket, piece.Segment))
	if corrupt, isCorrupt := errors.AsType[*archive.CorruptError](err); isCorrupt {
		p.corrupt = append(p.corrupt, corrupt)
		p.remnants = append(p.remnants,
			inspect.Remnant{File: corrupt.Object, Reason: "its corrupt bytes may have deleted content"})
		return nil
	}
	if err != nil || p.judge == nil {
		return err
	}
	return p.findDeleted(piece, content)
}

func (p *pieceAudit) findDeleted(piece archive.Piece, content archive.Content) error {
	if piece.Offset == 0 {
		p.starts[piece.Segment] = int64(len(content.Header))
	}
	// If the first piece is lost, the frames seem to stand too early, which hides no expired event.
	start := cmp.Or(p.starts[piece.Segment], segment.HeaderSize) + piece.Offset
	found := inspect.Remnant{File: p.dir + piece.Name()}
	debts := p.debts[p.dir]
	err := content.Walk(func(off int64, f *segment.Frame) error {
		events, debt, err := p.judge.Count(event.Place{Segment: piece.Segment, Offset: start + off}, f)
		found.Events += events
		debts[piece.Segment] = max(debts[piece.Segment], debt)
		return err
	})
	if found.Events > 0 {
		found.Reason = fmt.Sprintf("it has the content of deleted events: %d", found.Events)
		p.remnants = append(p.remnants, found)
	}
	return err
}

const missingReason = "objects are missing"

// gaps returns the entries that no intact object has. It takes the objects that it names out of p.corrupt.
func (p *pieceAudit) gaps() (list []inspect.Corruption) {
	for _, err := range p.Missing() {
		gap, isGap := errors.AsType[*archivefs.MissingError](err)
		if !isGap || gap.Bucket != p.bucket {
			continue
		}
		d := inspect.Corruption{CorruptionError: event.CorruptionError{File: gap.Directory, Reason: missingReason}}
		if cause, isCorrupt := errors.AsType[*archive.CorruptError](gap.Cause); isCorrupt {
			d = corruptObject(cause)
			p.corrupt = slices.DeleteFunc(p.corrupt, func(e *archive.CorruptError) bool { return e.Object == cause.Object })
		}
		d.Reason += fmt.Sprintf(" (entries %d to %d)", gap.First, gap.Last)
		list = append(list, d)
	}
	return list
}

// finish reads the points, and returns where deleted content may be beside the pieces.
func (a *audit) finish() (corruption []inspect.Corruption, remnants []inspect.Remnant, err error) {
	if corruption, err = a.readPoints(); err != nil || !a.findsDeleted {
		return corruption, nil, err
	}
	if len(a.strays) > 0 {
		time.Sleep(unfinishedMax)
	}
	for _, name := range a.strays {
		dir, base := path.Split(name)
		names, err := a.store.List(dir)
		if err != nil {
			return nil, nil, err
		}
		if slices.Contains(names, base) {
			remnants = append(remnants, inspect.Remnant{File: name, Reason: "it is unfinished, or no object of the archive"})
		}
	}
	others, err := a.others()
	for _, dir := range others {
		remnants = append(remnants, inspect.Remnant{
			File: dir, Reason: "it is another archive of this store, which another server may still be writing",
		})
	}
	return corruption, append(remnants, a.oldVersions()...), err
}

func (a *audit) readPoints() (corruption []inspect.Corruption, err error) {
	errs := make([]error, len(a.Points))
	var readers sync.WaitGroup
	for first := range pointReaders {
		readers.Go(func() {
			for i := first; i < len(errs); i += pointReaders {
				_, errs[i] = archive.FetchPoint(a.store, a.dir, a.Points[i])
				if errs[i] != nil && !archive.IsCorrupt(errs[i]) && !errors.Is(errs[i], vfs.ErrNotExist) {
					return
				}
			}
		})
	}
	readers.Wait()
	for _, err := range errs {
		if corrupt, isCorrupt := errors.AsType[*archive.CorruptError](err); isCorrupt {
			corruption = append(corruption, corruptObject(corrupt))
		} else if err != nil && !errors.Is(err, vfs.ErrNotExist) { // a server deletes points all the time
			return nil, err
		}
	}
	return corruption, nil
}

func (c *verifyCall) printArchive(corruption []inspect.Corruption) {
	c.printf("%s", c.audit.describeEnd())
	const remedy = "running servers ship missing objects again within an hour, or about a minute after a restart"
	exists := func(d inspect.Corruption) bool { return !strings.HasPrefix(d.Reason, missingReason) }
	if slices.ContainsFunc(corruption, exists) {
		c.printf("delete the corrupt objects: %s", remedy)
	} else if len(corruption) > 0 {
		c.printf("%s", remedy)
	}
}
