package backup

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"sierradb/core"
	"sierradb/core/event"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/archive/archivefs"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

// A restore that reads an archive leaves its work in the target until it is complete, so that another run can resume.

const (
	// SpoolDir is the directory of the target in which the caller of a restore may keep what it downloads.
	SpoolDir = "restore.tmp"
	// markerName is the file that tells the buckets of an unfinished restore from those of a store that has lost its
	// store.state. It says what their segments were made from, or is empty if no other run can use them.
	markerName = "restore.state"
)

// IsUnfinished reports whether the root of fs has the work of a restore, and nothing else.
func IsUnfinished(fs vfs.FS) bool {
	names, err := listTarget(fs, ".")
	own := []string{markerName + vfs.TempSuffix}
	if slices.Contains(names, lockName) { // without it, a directory with the name of the spool is somebody else's
		own = append(own, lockName, SpoolDir+"/")
	}
	if slices.Contains(names, markerName) {
		own = append(own, markerName, SpoolDir+"/", "buckets/")
	}
	return err == nil && slices.ContainsFunc(names, func(name string) bool { return name != lockName }) &&
		!slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(own, name) })
}

// Discard deletes the work of an unfinished restore. It leaves any other directory as it is.
func Discard(fs vfs.FS) error {
	if !IsUnfinished(fs) {
		return nil
	}
	if err := removeTree(fs, "buckets"); err != nil { // before the marker
		return err
	}
	return removeBelow(fs, ".")
}

// Room returns how many bytes a restore can write to fs. That includes those of the spool, which gives way.
func Room(fs vfs.FS) (uint64, error) {
	spooled := bytesBelow(fs, SpoolDir)
	free, err := fs.Free(".")
	return max(free, free+spooled), err // the sum overflows for a disk without a limit
}

// bytesBelow adds up the files below a directory. It passes over errors, since a spool changes its files meanwhile.
func bytesBelow(fs vfs.FS, dir string) (bytes uint64) {
	names, _ := fs.List(dir)
	for _, name := range names {
		if strings.HasSuffix(name, "/") {
			bytes += bytesBelow(fs, path.Join(dir, name))
		} else if f, err := fs.Open(path.Join(dir, name), vfs.Read); err == nil {
			size, _ := f.Size()
			bytes += uint64(size)
			_ = f.Close()
		}
	}
	return bytes
}

// resume deletes what this run can't use of an earlier one, and marks the target as unfinished.
func (p *Plan) resume(to vfs.FS) error {
	marker, err := vfs.ReadFile(to, markerName, 1<<30)
	if err != nil && !errors.Is(err, vfs.ErrNotExist) {
		return err
	}
	lines := slices.Collect(strings.Lines(string(marker)))
	isContinued, err := p.continuesMarker(lines)
	if err != nil {
		return err
	}
	if isContinued {
		err = p.removeOutdated(to, lines)
	} else {
		err = removeTree(to, "buckets")
	}
	if err != nil {
		return err
	}
	return vfs.WriteFile(to, markerName, p.marker())
}

// marker returns a head, a line for each log, and a line for each segment.
func (p *Plan) marker() []byte {
	if !p.copiesSegments() {
		return nil
	}
	var ofLogs, ofSegments []byte
	for b := range event.BucketID(len(p.Choices)) {
		end := p.archive.End(b)
		ofLogs = fmt.Appendf(ofLogs, markerLine, end.Index, end.CRC)
		segments, _ := p.archive.Segments(b)
		for _, s := range segments {
			ofSegments = append(ofSegments, segmentLine(s)...)
		}
	}
	return slices.Concat([]byte(p.markerHead()), ofLogs, ofSegments)
}

// markerLine has the end of a log.
const markerLine = "%d %x\n"

func (p *Plan) markerHead() string {
	return fmt.Sprintf("cluster %s, compact %t\n", p.Identity.Cluster, p.compacts)
}

func segmentLine(s archivefs.Segment) string {
	return fmt.Sprintf("%d %d %x\n", s.Bucket, s.Number, s.Pieces)
}

// removeOutdated durably deletes the segments whose pieces have changed since the lines of a marker were written. Such
// a segment may have content that a purge has removed from the archive.
//
// Every purge changes the names of the pieces that it rewrites. Comparing the deletion records would not be enough:
// trimmed events leave the archive after backup.undo_days, and the records don't say which of them have left. In
// return, a segment is also downloaded again if the server has only joined its small pieces.
func (p *Plan) removeOutdated(to vfs.FS, lines []string) error {
	lines = slices.Sorted(slices.Values(lines))
	for b := range event.BucketID(len(p.Choices)) {
		segments, _ := p.archive.Segments(b)
		for _, s := range segments {
			if _, isSame := slices.BinarySearch(lines, segmentLine(s)); isSame {
				continue
			}
			if err := to.Remove(inspect.SegmentPath(b, s.Number)); err != nil && !errors.Is(err, vfs.ErrNotExist) {
				return err
			}
		}
		if err := to.SyncDir(core.BucketDir(b)); err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// continuesMarker reports whether an earlier run had the same options, and logs of which the plan has all entries. The
// checksums of a segment don't show that: it may have tombstones for records that only the earlier logs had.
func (p *Plan) continuesMarker(lines []string) (bool, error) {
	if !p.copiesSegments() || len(lines) <= len(p.Choices) || lines[0] != p.markerHead() {
		return false, nil
	}
	for b, line := range lines[1:][:len(p.Choices)] {
		var end archive.End
		if _, err := fmt.Sscanf(line, markerLine, &end.Index, &end.CRC); err != nil {
			return false, nil
		}
		if has, err := p.archive.Has(event.BucketID(b), end); err != nil || !has {
			return false, err
		}
	}
	return true, nil
}

// commit makes the target a store. The spool goes first, because no deletion would ever reach its events. The marker
// becomes store.state, so that a crash leaves exactly one of the two.
func (p *Plan) commit(to vfs.FS, id core.Identity) error {
	if p.stopSpool != nil {
		p.stopSpool()
	}
	if !p.readsArchive {
		return core.WriteIdentity(to, id)
	}
	if err := removeTree(to, SpoolDir); err != nil {
		return err
	}
	if err := vfs.WriteFile(to, markerName, core.EncodeIdentity(id)); err != nil {
		return err
	}
	if err := to.Rename(markerName, "store.state"); err != nil {
		return err
	}
	return to.SyncDir(".")
}

// removeTree durably deletes a directory of the root, if it exists.
func removeTree(fs vfs.FS, dir string) error {
	err := removeBelow(fs, dir)
	if err == nil {
		err = fs.Remove(dir)
	}
	if err != nil && !errors.Is(err, vfs.ErrNotExist) {
		return err
	}
	return fs.SyncDir(".")
}
