package tools

import (
	"errors"
	"fmt"
	"slices"

	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/archive/archivefs"
	"sierradb/internal/recovery/backup"
)

// What restore does about the other archives of the store in the same target.

// withoutLaterAdvice is the way out if a later archive is not that of production, or can't be read.
const withoutLaterAdvice = "move the later archive out of the target, and restore again, which repeats none of its " +
	"erasures: repeat those of production yourself"

// continues says whether the store of a directory has gone on in this one. If both were written since this one began,
// the one with the later sign of life counts as production's.
func (h *archiveHistory) continues(earlier archiveHistory) bool {
	if h.dir == earlier.dir || !h.hasPoint() || h.wasFenced() {
		return false
	}
	isEarlier := func(f archive.Found) bool { return f.Directory == earlier.dir }
	mayFollow := h.origin == nil || slices.ContainsFunc(h.origin.Found, isEarlier) || earlier.wasFenced()
	return h.origin.Replaces(earlier.dir, earlier.Activity) || mayFollow && h.Time() > earlier.Time()
}

// openLaterArchives returns the archives in which the store has gone on, or refuses the restore if there are any and
// their loss is not accepted.
func (c *restoreCall) openLaterArchives() (later []backup.Source, _ error) {
	for _, a := range c.restored {
		all, err := readNeighbors(a)
		if err != nil {
			return nil, fmt.Errorf("it is not known whether a later archive has replaced %s: %w", a, err)
		}
		i := slices.IndexFunc(all, func(h archiveHistory) bool { return h.dir == a.dir })
		if i < 0 {
			continue
		}
		c.warnOfOtherArchives(a, all, all[i])
		for _, h := range slices.Backward(all) {
			if !h.continues(all[i]) {
				continue
			}
			name := a.target.Join(h.dir).String()
			if !c.acceptLoss {
				return nil, fmt.Errorf("the store of %s has gone on in %s (%s): restore that archive. --accept-loss gives "+
					"up what only that one has, and repeats its erasures. If it is the archive of a drill or of a copy, %s",
					a, name, describePoint(h.Point), withoutLaterAdvice)
			}
			opened, err := c.openArchive(name, archivefs.Options{BehindPoint: true})
			if err != nil {
				return nil, &backup.LaterError{Name: name, Err: err}
			}
			later = append(later, backup.Source{Name: name, FS: opened.FS})
		}
	}
	return later, nil
}

// readNeighbors returns an archive and the others of its store, or nothing if there are no others. It passes over what
// the target refuses, since the keys may allow no more than the directory that is restored.
func readNeighbors(restored *openedArchive) (all histories, _ error) {
	a := *restored
	a.store = a.store.WithoutPauses()
	others, err := a.others()
	if err != nil || len(others) == 0 {
		return nil, unlessRefused(err)
	}
	for _, dir := range append(others, a.dir) {
		h, err := readHistory(a.store, dir)
		if unlessRefused(err) != nil {
			return nil, err
		}
		all = append(all, h)
	}
	all.sort()
	return all, nil
}

func unlessRefused(err error) error {
	if errors.Is(err, archive.ErrRefused) {
		return nil
	}
	return err
}

// warnOfOtherArchives warns if nothing in the target tells which of two archives is that of production.
func (c *restoreCall) warnOfOtherArchives(a *openedArchive, all histories, own archiveHistory) {
	if fork := all.describeFork(own, a.target); fork != "" {
		c.warnf("%s: %s", a, fork)
	}
	if own.wasFenced() {
		c.warnf("%s is probably the archive of a copy: it was %s", a, own.describeOrigin())
	}
	for _, h := range all {
		if h.dir == a.dir {
			continue
		}
		if h.Point.Time > a.Point.Time && !h.wasFenced() && !h.continues(own) {
			c.warnf("%s is another archive of this store, with a later point: %s", a.target.Join(h.dir),
				describePoint(h.Point))
		}
		if cluster, _ := archive.ParseDirectory(h.dir); cluster == a.Identity.Cluster {
			c.warnf("%s has another history of the same cluster, as after ECLUSTER RECOVER, an accepted loss or the "+
				"start of a copy. If it began later than the restored one, rebuild the read models that have read from "+
				"it: RESUME would let them keep lost events", a.target.Join(h.dir))
		}
	}
}
