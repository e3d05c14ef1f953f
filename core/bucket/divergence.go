package bucket

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// What replicas need to compare their logs, and the files that keep the result. These files are empty, and have their
// entry in their name. So a listing of the directory shows them, and neither corruption nor a full disk loses them.

const (
	divergedPrefix = "diverged-" // segment.Divergence.Entry
	forkPrefix     = "fork-"     // segment.Divergence.Fork
)

// ErrDiverged is returned for a replica whose log differs from those of a majority.
var ErrDiverged = errors.New("the replica has diverged")

// Fingerprint returns that of the log up to an applied entry. Its After is at least after.
func (b *Bucket) Fingerprint(after, index uint64) segment.Fingerprint {
	if n := len(b.corruptRanges); n > 0 {
		after = max(after, b.corruptRanges[n-1].Last)
	}
	f := segment.Fingerprint{After: after, Index: index}
	if index == 0 {
		return f
	}
	if after < index {
		f.Terms = actor.Mix(b.termOf(after + 1))
	}
	for _, run := range b.terms {
		if after+1 < run.First && run.First <= index {
			f.Terms = actor.Mix(actor.Mix(f.Terms+run.First) + run.Term)
		}
	}
	if index == b.applied && b.corruptRangeAt(index) == nil {
		f.IsRead = true
		f.Term = b.termOf(index)
		f.CRC = b.appliedCRC
	} else if e, at, err := b.entry(index); err == nil && e.Term == b.termOf(index) { // else the scrub reports the frame
		f.IsRead = true
		f.Term = e.Term
		f.CRC = at.CRC
	}
	return f
}

// SegmentOf returns the name of the file that has an entry.
func (b *Bucket) SegmentOf(entry uint64) string {
	return b.name(SegmentName(b.segs[b.segmentOf(entry)].number))
}

// PlaceBefore returns the place behind all that precedes an applied entry.
func (b *Bucket) PlaceBefore(entry uint64) (event.Place, error) { return b.behindEntry(entry - 1) }

// Divergence returns what SaveDivergence has stored last.
func (b *Bucket) Divergence() segment.Divergence { return b.divergence }

// SaveDivergence stores the result of a comparison durably. It may return deferred work.
func (b *Bucket) SaveDivergence(d segment.Divergence) error {
	fs, dir := b.fs, b.dir
	return b.later(func() error { return writeDivergence(fs, dir, d) }, func(err error) error {
		if err == nil {
			b.divergence = d
		}
		return err
	})
}

// writeDivergence makes the new files durable before it removes the old ones.
func writeDivergence(fs vfs.FS, dir string, d segment.Divergence) error {
	names, err := fs.List(dir)
	if err != nil {
		return err
	}
	wanted := []string{entryName(divergedPrefix, d.Entry), entryName(forkPrefix, d.Fork)}
	for _, name := range wanted {
		if name == "" {
			continue
		}
		if err := vfs.WriteFile(fs, path.Join(dir, name), nil); err != nil {
			return err
		}
	}
	for _, name := range names {
		if divergenceIn([]string{name}) == (segment.Divergence{}) || slices.Contains(wanted, name) {
			continue
		}
		if err := fs.Remove(path.Join(dir, name)); err != nil {
			return err
		}
	}
	return fs.SyncDir(dir)
}

func entryName(prefix string, entry uint64) string {
	if entry == 0 {
		return ""
	}
	return prefix + strconv.FormatUint(entry, 10)
}

// divergenceIn returns what the names in a bucket's directory say.
func divergenceIn(names []string) segment.Divergence {
	return segment.Divergence{Entry: firstEntryIn(names, divergedPrefix), Fork: firstEntryIn(names, forkPrefix)}
}

// firstEntryIn returns the lowest entry among the names with a prefix, or 0. A crash may have left several.
func firstEntryIn(names []string, prefix string) (first uint64) {
	for _, name := range names {
		number, hasPrefix := strings.CutPrefix(name, prefix)
		if !hasPrefix {
			continue
		}
		if entry, err := strconv.ParseUint(number, 10, 64); err == nil && (first == 0 || entry < first) {
			first = entry
		}
	}
	return first
}

// CopyFork gives the copy of a bucket's directory the first known difference of the original, since the progress of a
// group may still be of the other history.
func CopyFork(from, to vfs.FS, dir string) error {
	names, err := from.List(dir)
	if fork := firstEntryIn(names, forkPrefix); fork > 0 {
		return vfs.WriteFile(to, path.Join(dir, entryName(forkPrefix, fork)), nil)
	}
	if errors.Is(err, vfs.ErrNotExist) {
		return nil
	}
	return err
}

// CheckNotDiverged returns an error that wraps [ErrDiverged] if the names in a bucket's directory mark its replica as
// diverged. Nothing may be copied from such a replica.
func CheckNotDiverged(names []string) error {
	if entry := firstEntryIn(names, divergedPrefix); entry > 0 {
		return fmt.Errorf("%w from the majority at entry %d: use another node, and see A replica has diverged in "+
			"docs/operating/failures.md", ErrDiverged, entry)
	}
	return nil
}
