package archive

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/status"
	"sierradb/internal/base/split"
	"sierradb/vfs"
)

// A pointCheck reads the first and the last point that the point writer knows. Whatever deletes objects behind the back
// of the servers is likely to take one of them. If one is gone, or a listing is due, it lists directories and points.
// Otherwise it lists only the recent points, among which those of a server on a snapshot would be.
type pointCheck struct {
	o     *Options
	dir   string
	known []PointName // the last one and the first one, or none
	lists bool
	after string // the name of the last point that is not recent, if any

	isGone             bool // one of known
	isLastLost         bool // the last one is gone, and no later point has replaced it
	others, unfinished []string
	points             []PointName
	last               *Point
}

const (
	// recentPoints is how many of the known points each check lists. S3 answers with up to 1,000 names in one request.
	// The own last point is no place to start, since the other server may have fewer entries.
	recentPoints = 900
	// abandonedMax is more points than a writer gives up while a listing lags.
	abandonedMax = 256
)

// abandon notes own points that are deleted, or whose Put has failed. A listing may show them all the same.
func (w *PointWriter) abandon(names ...PointName) {
	w.abandoned = append(w.abandoned, names...)
	w.abandoned = w.abandoned[max(len(w.abandoned)-abandonedMax, 0):]
}

// isUnexpected says whether a listed point has appeared that this writer has not written. It may be of a deposed
// leader, or of a server with the same logs, so only the pieces tell whether the directory has another history.
func (w *PointWriter) isUnexpected(name PointName) bool {
	_, isKnown := slices.BinarySearchFunc(w.points, name, PointName.compare)
	return w.isListed && !isKnown && name != w.sending && !slices.Contains(w.abandoned, name)
}

// isNewFlaw says whether a bucket has found a flaw between two reports, whose cause may have struck other objects too.
// What it finds while it answers a doubt does not count, because all buckets are listing then.
func (w *PointWriter) isNewFlaw(before, after *Progress) bool {
	if before.Condition == status.ArchiveBroken || w.doubt != 0 && before.Doubt != w.doubt {
		return false
	}
	// If the report with the flaw has not arrived, only the warning shows the loss.
	hasLost := before.Warnings[status.ArchiveLost] == "" && after.Warnings[status.ArchiveLost] != ""
	return after.Condition == status.ArchiveBroken || before.Condition == status.ArchiveOK && hasLost
}

// Suspect has the points checked at once, and then the pieces, because another server may have written the directory.
// The archive is not ok until then.
func (w *PointWriter) Suspect() { w.isSuspect, w.doubtAt, w.hasNews = true, 0, true }

// isDoubtDue says whether the flaw of a bucket calls for a check of the points now, and for a doubt after it.
func (w *PointWriter) isDoubtDue(now actor.Instant) bool { return w.isSuspect && now >= w.doubtAt }

func (w *PointWriter) checkJob(env *actor.Env) *Job {
	began := env.Now
	hooks := env.Hooks
	lastBefore := w.last
	doubts := w.isDoubtDue(began)
	c := &pointCheck{o: w.o, dir: w.dir, lists: began >= w.listAt}
	if n := len(w.points); n > 0 {
		c.known = slices.Compact([]PointName{w.points[n-1], w.points[0]})
	}
	if n := len(w.points); n > recentPoints {
		c.after = w.points[n-recentPoints-1].String()
	}
	return &Job{
		run: c.run,
		done: func(now actor.Instant, err error) {
			w.hasNews = w.hasNews || c.lists || doubts || err != nil || w.checking.err != nil
			w.checking.note(now, err, w.o.Interval)
			if err != nil {
				return
			}
			w.checkAt = now + w.o.checkEvery()
			if c.isGone {
				hooks.Sometimes("archive: point gone")
			}
			isShared := slices.ContainsFunc(c.points, w.isUnexpected)
			if isShared && !c.lists { // the next check takes those points in, and raises the doubt
				w.isSuspect, w.hasNews = true, true
				w.listAt = now
				return
			}
			if c.isGone || doubts || isShared {
				w.doubt = uint64(now)
				w.isSuspect, w.doubtAt = false, w.checkAt
			}
			if c.isLastLost {
				w.isPointLost = w.last == lastBefore
				w.lostUntil = now + lostFor
				hooks.Observe(new(Lost))
			}
			if c.lists {
				known := w.last
				w.takeListing(c, w.last != lastBefore)
				if isShared || known != nil && w.last != nil && w.last.PointName != known.PointName {
					w.unconfirmedAt = now
				}
				w.listAt = began + w.o.listEvery()
			}
		},
	}
}

// mayThin says whether the last point is known to be of these logs. One that a listing has found may be that of a
// server on a snapshot, until the buckets have compared it in a later round. The own last point must stay meanwhile.
func (w *PointWriter) mayThin() bool { return w.unconfirmedAt == 0 || w.savedAt > w.unconfirmedAt }

// takeListing keeps the points that the other lane has written meanwhile.
func (w *PointWriter) takeListing(c *pointCheck, hasWritten bool) {
	w.setOthers(c.others)
	w.unfinished = slices.DeleteFunc(c.unfinished, func(name string) bool {
		return strings.HasPrefix(name, w.sending.String())
	})
	known := w.points
	w.points = c.points
	for _, name := range known {
		if len(c.known) == 0 || name.compare(c.known[0]) > 0 {
			w.addPoint(name)
		}
	}
	if !hasWritten || c.last != nil && c.last.compare(w.last.PointName) > 0 {
		w.last = c.last
	}
	if c.last != nil {
		w.format = max(w.format, c.last.Format)
	}
	w.isListed = true
	w.histories.wantsFull = true
}

func (c *pointCheck) run(store Store) (err error) {
	for i, name := range c.known {
		_, err := FetchPoint(store, c.dir, name)
		switch isLast := i == 0; {
		case errors.Is(err, vfs.ErrNotExist) || isLast && IsCorrupt(err):
			c.isGone, c.lists = true, true
			c.isLastLost = c.isLastLost || isLast
		case isLast && err != nil:
			return asFlaw(err)
		}
	}
	if !c.lists {
		return c.listRecent(store)
	}
	if c.others, err = otherDirectories(store, c.o, c.dir); err != nil {
		return err
	}
	if c.points, c.unfinished, err = ListPoints(store, c.dir); err != nil {
		return err
	}
	if len(c.known) > 0 {
		at, isListed := slices.BinarySearchFunc(c.points, c.known[0], PointName.compare)
		if !isListed && at == len(c.points) { // the store may list it late
			c.points = append(c.points, c.known[0])
		}
		c.isLastLost = c.isLastLost && c.points[len(c.points)-1] == c.known[0]
	}
	err = c.fetchLast(store)
	c.isGone = c.isGone || len(c.known) > 0 && c.last == nil // all have gone since they were read
	return err
}

func (c *pointCheck) listRecent(store Store) error {
	names, err := listAfter(store, PointDirectory(c.dir), c.after)
	c.points, _ = parsePoints(names)
	return err
}

// fetchLast reads the last intact point, and deletes the corrupt ones behind it.
func (c *pointCheck) fetchLast(store Store) error {
	for ; len(c.points) > 0; c.points = c.points[:len(c.points)-1] {
		name := c.points[len(c.points)-1]
		last, err := FetchPoint(store, c.dir, name)
		switch {
		case IsCorrupt(err) || err == nil && len(last.Ends) != c.o.Buckets:
			if err := store.Delete(PointDirectory(c.dir) + name.String()); err != nil {
				return flawError{fmt.Errorf("the point %s is corrupt, and can't be deleted: %w", name, err)}
			}
		case !errors.Is(err, vfs.ErrNotExist):
			c.last = last
			return asFlaw(err)
		}
	}
	return nil
}

// othersMax is how many other directories the nodes are told.
const othersMax = 8

// otherDirectories returns the other archives of this store. It refuses a target that has only those of other stores.
// Once this store has one there, a stranger can't stop it.
func otherDirectories(store Store, o *Options, dir string) (others []string, err error) {
	names, err := store.List("")
	slices.Sort(names)
	hasOwn, stranger := false, ""
	for _, name := range names {
		switch cluster, isArchive := ParseDirectory(name); {
		case !isArchive:
		case !split.SameStore(cluster, o.Cluster):
			stranger = name
		case name == dir:
			hasOwn = true
		default:
			others = append(others, strings.TrimSuffix(name, "/"))
		}
	}
	if err == nil && stranger != "" && !hasOwn && len(others) == 0 {
		err = fmt.Errorf("%w, %s: restore that store from it with 'sierradb restore', or choose an empty prefix or "+
			"directory", ErrOtherStore, stranger)
	}
	return others, err
}
