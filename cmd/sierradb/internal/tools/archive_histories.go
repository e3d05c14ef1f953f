package tools

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"sierradb/cmd/sierradb/internal/objectstore"
	"sierradb/internal/base/shell"
	"sierradb/internal/recovery/archive"
	"sierradb/vfs"
)

// An archiveHistory is one directory of a target.
type archiveHistory struct {
	dir string
	archive.Activity
	origin   *archive.Origin // nil if it has none that can be read
	isLeased bool            // no server has released its lease
}

// histories are in the order of the times of their last points.
type histories []archiveHistory

func readHistory(store *objectstore.Store, dir string) (h archiveHistory, err error) {
	h.dir = dir
	if h.Activity, err = archive.ReadActivity(store, dir); err != nil {
		return h, err
	}
	lease, err := archive.FetchLease(store.WithoutPauses(), dir) // the keys may allow no more than the directory
	h.isLeased = err == nil && !lease.IsReleased
	h.origin, err = archive.FetchOrigin(store, dir)
	if errors.Is(err, vfs.ErrNotExist) || errors.Is(err, archive.ErrRefused) || archive.IsCorrupt(err) {
		err = nil
	}
	return h, err
}

// readHistories also returns what it has read before an error.
func readHistories(store *objectstore.Store, dirs []string) (all histories, err error) {
	for _, dir := range dirs {
		h, err := readHistory(store, dir)
		if err != nil {
			return all, err
		}
		all = append(all, h)
	}
	all.sort()
	return all, nil
}

func (all histories) sort() {
	slices.SortStableFunc(all, func(x, y archiveHistory) int { return cmp.Compare(x.Point.Time, y.Point.Time) })
}

func (h *archiveHistory) wasFenced() bool {
	return h.origin != nil && h.origin.Cause == archive.CauseFenced
}

func (h *archiveHistory) hasPoint() bool { return h.Point != archive.PointName{} }

// mayOutlive says whether the server of a directory may have gone on beside that of a later one with an origin. An idle
// server shows that only with its first beat.
func (h *archiveHistory) mayOutlive(later *archive.Origin) bool {
	isTooEarly := time.Since(time.UnixMilli(later.Time)) < pruneLooks*pruneLookEvery
	return !later.Replaces(h.dir, h.Activity) || later.Cause == archive.CauseFenced || h.isLeased && isTooEarly
}

// replacing returns the last directory that has replaced one, or "" if that one is current.
func (all histories) replacing(h archiveHistory) string {
	for _, later := range slices.Backward(all) {
		if later.hasPoint() && later.origin != nil && !h.mayOutlive(later.origin) {
			return later.dir
		}
	}
	return ""
}

// isSilentSinceLater reports whether nobody has written a directory since a later one began.
func (all histories) isSilentSinceLater(h archiveHistory) bool {
	return slices.ContainsFunc(all, func(later archiveHistory) bool {
		return later.hasPoint() && later.origin.Replaces(h.dir, h.Activity) && !later.wasFenced()
	})
}

// describeFork says what it means that another directory has forked from one, or returns "" if none has. Nothing in the
// target tells which of the two servers was the original.
func (all histories) describeFork(h archiveHistory, target objectstore.Target) string {
	cluster, _ := archive.ParseDirectory(h.dir)
	isThis := func(f archive.Found) bool { return f.Directory == h.dir }
	for _, later := range slices.Backward(all) {
		o := later.origin
		of, _ := archive.ParseDirectory(later.dir)
		switch {
		case of != cluster || o == nil || !slices.ContainsFunc(o.Found, isThis):
		case o.Cause == archive.CauseFenced:
			return fmt.Sprintf("its server was running when that of %s started, which is therefore the copy, unless "+
				"production was down when the copy started", target.Join(later.dir))
		case o.Cause == archive.CauseFork && h.isLeased && h.mayOutlive(o):
			return fmt.Sprintf("its server may have gone on beside that of %s, so either archive may have the events "+
				"of a copy: 'sierradb status' on production names the right one", target.Join(later.dir))
		case o.Cause == archive.CauseFork:
			return fmt.Sprintf("it may end with the events of a copy: if production ran on the host %q at %s, and "+
				"was not started from a snapshot or a backup, restore %s instead", o.Host, timeText(o.Time),
				target.Join(later.dir))
		}
	}
	return ""
}

// describe returns two or three lines for each directory.
func (all histories) describe(target objectstore.Target) string {
	var lines []string
	for _, h := range all {
		standing := "current"
		if all.replacing(h) != "" {
			standing = "replaced"
		} else if !h.hasPoint() {
			standing = "incomplete"
		} else if all.isSilentSinceLater(h) {
			standing = "undecided for three minutes, since its server may still run"
		} else if h.wasFenced() && len(all) > 1 {
			standing = "fenced"
		}
		lines = append(lines, fmt.Sprintf("  %s  %s", shell.Word(target.Join(h.dir).String()), describePoint(h.Point)),
			fmt.Sprintf("    %s; %s", standing, h.describeOrigin()))
		if fork := all.describeFork(h, target); fork != "" {
			lines = append(lines, "    "+fork)
		}
	}
	return strings.Join(lines, "\n")
}

func (h *archiveHistory) describeOrigin() string {
	o := h.origin
	if o == nil {
		return "its origin is not known"
	}
	how, isKnown := map[archive.Cause]string{
		archive.CauseNew:     "begun as the first archive",
		archive.CauseRestore: "begun by a restored database",
		archive.CauseFork:    "begun by a server whose log no longer fitted the earlier archive, or on a backup,",
		archive.CauseFenced:  "begun by a server that had found another one writing the earlier archive,",
	}[o.Cause]
	if !isKnown {
		how = "continued"
	}
	text := fmt.Sprintf("%s at %s, on the host %q", how, timeText(o.Time), o.Host)
	if h.Beat > 0 {
		text += "; its last beat is of " + timeText(h.Beat)
	}
	return text
}
