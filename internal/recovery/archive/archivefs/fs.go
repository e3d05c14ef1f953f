// Package archivefs shows an archive as the data directory of a store, read-only, so that the tools read it like a
// backup. The logs end at the last point. Pieces are fetched when they are read, and a server may replace them
// meanwhile.
package archivefs

import (
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"sync"

	"sierradb/core"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/recovery/archive"
	"sierradb/vfs"
)

// Options say how to read an archive.
type Options struct {
	// AcceptMissing shows the entries that no intact object has as corruption of their log, and passes over corrupt
	// points. Without it, both are errors.
	AcceptMissing bool
	// BehindPoint lets the logs go on behind the last point, as far as there are pieces. They then end at no cut.
	BehindPoint bool
	// Spool, unless it is nil, gets the pieces from the store.
	Spool Spool
}

// FS is an archive as a [vfs.FS].
type FS struct {
	Identity core.Identity
	Point    *archive.Point      // at which the logs end
	Points   []archive.PointName // all that the archive has, in ascending order
	Extended uint64              // the entries that the logs have behind the point, with Options.BehindPoint

	store    archive.Store
	o        Options
	files    vfs.FS // the small files, and an empty one for each segment
	segments map[string]segmentName

	mu        sync.Mutex // guards the fields below, and what they point to
	logs      []*log
	cache     []cached
	ahead     readAhead
	badPoints []error
}

// segmentName is what the name of a segment file stands for.
type segmentName struct {
	log    *log
	number uint64
	bytes  int64 // of its frames
}

// Directories returns the archives in a store, in ascending order. Each name ends with a slash.
func Directories(store archive.Store) ([]string, error) {
	names, err := store.List("")
	slices.Sort(names)
	return slices.DeleteFunc(names, func(name string) bool {
		_, isArchive := archive.ParseDirectory(name)
		return !isArchive
	}), err
}

// ErrNoPoint says that an archive can't be restored, because no server has finished a first round.
var ErrNoPoint = errors.New("the archive has no point: no server has finished shipping the logs yet")

// Open lists the archive in a directory of a store, which is "" or ends with a slash.
func Open(store archive.Store, dir string, o Options) (*FS, error) {
	fs := &FS{store: store, o: o, files: vfs.NewMem(vfs.MemOptions{}), segments: make(map[string]segmentName)}
	if err := fs.readPoint(dir); err != nil {
		return nil, err
	}
	if err := vfs.WriteFile(fs.files, "store.state", fs.Point.Identity); err != nil {
		return nil, err
	}
	var err error
	fs.Identity, _, err = core.ReadIdentity(fs.files)
	if err == nil && fs.Identity.Buckets != len(fs.Point.Ends) {
		err = fmt.Errorf("the last point has %d buckets, and its store %d", len(fs.Point.Ends), fs.Identity.Buckets)
	}
	for b := 0; b < len(fs.Point.Ends) && err == nil; b++ {
		err = fs.addBucket(dir, event.BucketID(b))
	}
	if err != nil {
		return nil, err
	}
	var order []SegmentID
	for _, l := range fs.logs {
		segments, _ := fs.Segments(l.bucket)
		for _, s := range segments {
			order = append(order, s.SegmentID)
		}
	}
	fs.Expect(order)
	return fs, nil
}

func (fs *FS) readPoint(dir string) (err error) {
	for range listTries { // a server deletes points once it has written later ones
		fs.badPoints = nil
		if fs.Points, _, err = archive.ListPoints(fs.store, dir); err != nil {
			return err
		}
		err = ErrNoPoint
		for _, name := range slices.Backward(fs.Points) {
			fs.Point, err = archive.FetchPoint(fs.store, dir, name)
			if !archive.IsCorrupt(err) || !fs.o.AcceptMissing {
				break
			}
			fs.badPoints = append(fs.badPoints, err)
		}
		if !errors.Is(err, vfs.ErrNotExist) {
			break
		}
	}
	return err
}

func (fs *FS) addBucket(dir string, b event.BucketID) error {
	l := &log{
		bucket: b, dir: archive.LogDirectory(dir, b), end: fs.Point.Ends[b],
		bad: make(map[archive.Piece]error), intact: make(map[archive.Piece]bool),
	}
	fs.logs = append(fs.logs, l)
	err := fs.list(l)
	var term uint64
	if err == nil && fs.o.BehindPoint {
		term, err = fs.extend(l)
		fs.Extended += l.end.Index - fs.Point.Ends[b].Index
	}
	if err != nil {
		return err
	}
	if len(l.gaps) > 0 && !fs.o.AcceptMissing {
		return l.gaps[0]
	}
	if err := fs.files.MkdirAll(core.BucketDir(b)); err != nil {
		return err
	}
	for _, p := range l.parts {
		name := path.Join(core.BucketDir(b), bucket.SegmentName(p.Segment))
		if _, exists := fs.segments[name]; !exists {
			err = errors.Join(err, vfs.WriteFile(fs.files, name, nil))
		}
		fs.segments[name] = segmentName{log: l, number: p.Segment, bytes: p.Offset + p.used}
	}
	// The commit index makes any missing entry count as corruption, and never as the end of the log.
	state := segment.State{Term: max(term, fs.Point.Term), Commit: l.end.Index}
	return errors.Join(err, vfs.WriteFile(fs.files, path.Join(core.BucketDir(b), bucket.StateName),
		segment.EncodeState(segment.Seed(fs.Identity.Salt, b, 0), state)))
}

// Missing returns what was found to be missing or corrupt so far: corrupt points, and a [MissingError] for each gap.
func (fs *FS) Missing() []error {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	missing := slices.Clone(fs.badPoints)
	for _, l := range fs.logs {
		missing = append(missing, l.gaps...)
	}
	return missing
}

// Behind returns how many entries the pieces have behind the ends of the logs.
func (fs *FS) Behind() (entries uint64) {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	for _, l := range fs.logs {
		last := l.end.Index
		for _, p := range l.listed {
			last = max(last, p.Last)
		}
		entries += last - l.end.Index
	}
	return entries
}

// IsIntact says whether a piece was read, and has what its name says.
func (fs *FS) IsIntact(b event.BucketID, p archive.Piece) bool {
	fs.mu.Lock()
	defer fs.mu.Unlock()
	return fs.logs[b].intact[p]
}

// AsBackupOf makes the archive appear as a backup of a node, if that is the only node of the archive's cluster. A
// repair takes the end of such a node's log only from a backup of its own.
func (fs *FS) AsBackupOf(id core.Identity) error {
	if id.HasPeers() || id.Cluster != fs.Identity.Cluster {
		return nil
	}
	fs.Identity.Node = id.Node
	return vfs.WriteFile(fs.files, "store.state", core.EncodeIdentity(fs.Identity))
}

// Open implements [vfs.FS].
func (fs *FS) Open(name string, flag vfs.Flag) (vfs.File, error) {
	if flag != vfs.Read {
		return nil, errReadOnly
	}
	f, err := fs.files.Open(name, flag)
	s, isSegment := fs.segments[name]
	if err != nil || !isSegment {
		return f, err
	}
	file, err := fs.openSegment(f, s)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return file, nil
}

// List implements [vfs.FS].
func (fs *FS) List(dir string) ([]string, error) { return fs.files.List(dir) }

var errReadOnly = errors.New("only a server writes to an archive")

// Rename implements [vfs.FS].
func (*FS) Rename(string, string) error { return errReadOnly }

// Remove implements [vfs.FS].
func (*FS) Remove(string) error { return errReadOnly }

// MkdirAll implements [vfs.FS].
func (*FS) MkdirAll(string) error { return errReadOnly }

// SyncDir implements [vfs.FS].
func (*FS) SyncDir(string) error { return nil }

// Lock implements [vfs.FS].
func (*FS) Lock(string, string) (io.Closer, error) { return nil, errReadOnly }

// Free implements [vfs.FS].
func (*FS) Free(string) (uint64, error) { return 0, nil }
