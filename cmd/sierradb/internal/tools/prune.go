package tools

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/split"
	"sierradb/internal/base/wording"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/archive/archivefs"
	"sierradb/vfs"
)

var pruneTool = tool{
	name: "prune",
	about: `Delete an old archive, such as the one that a restore has replaced. Later
erasures don't reach an old archive, so it keeps their data until you delete it.
Without --yes, prune only checks, and prints what it would do.

Usage:
  sierradb prune --keep KEPT OLD [--accept-loss] [--yes]

Examples:
  Check the archive that stays, and see what would be deleted:
    sierradb verify --dir "$KEPT"
    sierradb prune --keep "$KEPT" "$OLD"
  Delete the old archive after an undo or a split. This takes three minutes:
    sierradb prune --keep "$KEPT" "$OLD" --yes
  Delete it after going back in time, and with it the discarded events:
    sierradb prune --keep "$KEPT" "$OLD" --accept-loss --yes
`,
	notes: `
KEPT and OLD are two directories in the target of backup.to. Give each with its
whole path or URL. KEPT is the archive that 'sierradb status' names.

OLD may have the content of trimmed events that KEPT lacks. Without --yes, prune
reads both archives and counts these events. If any of them was trimmed by
mistake, undo that trim before you prune, because the undo needs OLD.

prune deletes nothing unless all of this holds:
  - KEPT has all its objects, and none is in a cold storage class. prune does
    not read every object, so run 'sierradb verify' on KEPT first.
  - KEPT has all the changes that OLD has from clients, such as events and
    deletions. To find that out, prune may read whole buckets. It ignores the
    progress of consumer groups, and trims that the retention policies of KEPT
    will repeat.
  - A server writes to KEPT, and none writes to OLD. To see that, prune --yes
    watches both archives for three minutes.

--accept-loss deletes OLD although it has changes that KEPT lacks. prune also
asks for this flag if it can't tell whether a server still uses OLD.

In an S3 bucket with versioning, prune leaves the old versions of OLD's objects,
so that you can take a mistake back. But no erasure is complete until these
versions are gone. Either let a lifecycle rule expire them, or run prune a
second time, with --accept-loss and with keys that have s3:DeleteObjectVersion.

If prune is interrupted, the same command finishes its work.
`,
	args:   []string{"OLD"},
	newRun: func(c *toolCall) toolRun { return &pruneCall{toolCall: c} },
}

// A server that runs beats within two minutes: it finds another directory within one, and then beats once in each.
const (
	pruneLooks     = 12
	pruneLookEvery = 15 * time.Second
)

// awaitLook waits between two looks at the directories. Tests replace it.
var awaitLook = func() { time.Sleep(pruneLookEvery) }

// pruneCall is one run of prune.
type pruneCall struct {
	*toolCall
	keep       string
	acceptLoss bool
	yes        bool

	kept, old *openedArchive // old has an FS only while its trimmed events are counted
	// hasOnlyVersions says that the objects of old are deleted already, and that the S3 bucket keeps their old versions.
	hasOnlyVersions bool
}

// pruned is the result of prune as JSON.
type pruned struct {
	Applied bool     `json:"applied"`
	Kept    string   `json:"kept"`
	Pruned  string   `json:"pruned"`
	Objects int      `json:"objects"`
	GivenUp []string `json:"given_up,omitempty"`
	// Trimmed counts the trimmed events whose content only the old archive has; nil with --yes, or if it is not known.
	Trimmed *uint64 `json:"trimmed_events,omitempty"`
}

func (c *pruneCall) defineFlags(fs *pflag.FlagSet) {
	fs.StringVar(&c.keep, "keep", "", "the archive `KEPT`, which the running servers write")
	fs.BoolVar(&c.acceptLoss, "accept-loss", false, "give up what only OLD has")
	fs.BoolVarP(&c.yes, "yes", "y", false, "delete OLD")
}

func (c *pruneCall) checkFlags(*pflag.FlagSet) error {
	if c.keep == "" {
		return errors.New("--keep is expected")
	}
	return nil
}

func (c *pruneCall) pathFlags() []*string { return []*string{&c.keep} }

func (c *pruneCall) archivePaths() []*string {
	paths := c.pathFlags()
	for i := range c.args {
		paths = append(paths, &c.args[i])
	}
	return paths
}

func (c *pruneCall) run() (int, error) {
	if err := c.findBoth(); err != nil {
		return cmdline.ExitError, err
	}
	// The watch starts from this look, so nothing that is written during the checks goes unnoticed.
	old, err := readHistory(c.old.store, c.old.dir)
	if err != nil {
		return cmdline.ExitError, err
	}
	result := pruned{Applied: c.yes, Kept: c.kept.String(), Pruned: c.old.String()}
	objects, err := c.check(&old, &result)
	if err == nil && !c.yes && !c.hasOnlyVersions {
		if count, err := c.countTrimmed(); err == nil { // no undo could use an archive that can't be read
			result.Trimmed = &count
		}
	}
	if err == nil && c.yes {
		err = c.watch(old.Activity)
	}
	if err == nil && c.yes { // a piece may have come, or an object of the kept archive may have gone
		objects, err = c.check(&old, &result)
	}
	if err == nil && c.yes {
		err = objects.delete(c.old)
	}
	if err == nil && c.yes && c.hasOnlyVersions {
		err = deleteOldVersions(c.old)
	}
	if err != nil {
		return cmdline.ExitError, err
	}
	return cmdline.ExitOK, c.report(&result)
}

// findBoth refuses two names unless they are different directories of one store in one target.
func (c *pruneCall) findBoth() (err error) {
	if c.kept, err = c.findDirectory(c.keep); err != nil {
		return err
	}
	if c.old, err = c.findDirectory(c.args[0]); err != nil {
		return err
	}
	keptCluster, _ := archive.ParseDirectory(c.kept.dir)
	oldCluster, _ := archive.ParseDirectory(c.old.dir)
	switch {
	case c.kept.dir == c.old.dir:
		return fmt.Errorf("%s is the archive that is to be kept: name another one to delete", c.old)
	case !split.SameStore(keptCluster, oldCluster):
		return fmt.Errorf("%s and %s are archives of different stores, so one can't replace the other", c.kept, c.old)
	case !isSameTarget(c.kept.target, c.old.target):
		return fmt.Errorf("%s and %s are not in the same target, so a running server would give no sign there",
			c.kept, c.old)
	}
	return nil
}

// findDirectory takes only the name of a directory itself, since nothing may be deleted by a guess.
func (c *pruneCall) findDirectory(name string) (*openedArchive, error) {
	a, err := c.locateArchive(name)
	if err != nil {
		return nil, err
	}
	dirs, err := archivefs.Directories(a.store)
	switch {
	case err != nil:
		return nil, err
	case slices.Contains(dirs, a.dir) || name != c.keep && hasOldVersions(a):
		return a, nil
	case len(dirs) == 0:
		return nil, fmt.Errorf("there is no archive in %s: name a directory in backup.to, with its whole path or URL", a)
	}
	all, err := readHistories(a.store, dirs)
	if err != nil {
		return nil, err
	}
	if a.dir == "" {
		return nil, fmt.Errorf("%s is a whole target: name one of its archives\n%s", a, all.describe(a.target))
	}
	return nil, fmt.Errorf("%s does not exist, or is deleted already. The target has\n%s", a, all.describe(a.target))
}

// check returns the objects of the old directory if the kept one can take its place.
func (c *pruneCall) check(old *archiveHistory, result *pruned) (*oldObjects, error) {
	if err := c.openKept(); err != nil {
		return nil, fmt.Errorf("the archive to keep can't be restored, so nothing is deleted: %w", err)
	}
	objects, err := listOldObjects(c.old)
	if err != nil {
		return nil, err
	}
	result.Objects = objects.count()
	c.hasOnlyVersions = objects.count() == 0 && hasOldVersions(c.old)
	if c.hasOnlyVersions && !c.acceptLoss {
		return nil, fmt.Errorf("%s is deleted already, but the S3 bucket keeps its old versions, which may have events "+
			"that the kept archive lacks: wait until a lifecycle rule expires them, or delete them for good with "+
			"--accept-loss", c.old)
	}
	if result.GivenUp, err = c.findLosses(old, objects); err != nil {
		return nil, err
	}
	if len(result.GivenUp) > 0 && !c.acceptLoss {
		when := old.describeWriting()
		if old.Point.Time > c.kept.Point.Time {
			when += ", later than the kept archive, so the two arguments may be swapped"
		}
		return nil, fmt.Errorf("%s may still be needed: %s. It was %s. Restore it to look at its events, or give it up "+
			"with --accept-loss", c.old, strings.Join(result.GivenUp, "; "), when)
	}
	return objects, nil
}

func (h *archiveHistory) describeWriting() string {
	if h.Time() == 0 {
		return "written at an unknown time"
	}
	return "last written at " + timeText(h.Time())
}

// openKept fails unless the kept archive has all pieces of its last point, and none of its pieces is cold.
func (c *pruneCall) openKept() error {
	if err := c.kept.open(archivefs.Options{}); err != nil {
		return err
	}
	for b := range c.kept.Identity.Buckets {
		dir := archive.LogDirectory(c.kept.dir, event.BucketID(b))
		names, cold, err := c.kept.store.ListCold(dir)
		if err != nil {
			return err
		}
		if len(cold) > 0 {
			return fmt.Errorf("the object %s is in a storage class that can't be read at once", dir+cold[0])
		}
		names = slices.DeleteFunc(names, func(name string) bool { return strings.HasSuffix(name, vfs.TempSuffix) })
		if len(names) == 0 {
			continue
		}
		// The oldest piece is the first to enter a cold tier that no listing shows. A server may just have replaced it.
		if err := c.kept.store.Probe(dir + slices.Min(names)); err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// findLosses returns the reasons why the old directory may still be needed.
func (c *pruneCall) findLosses(old *archiveHistory, objects *oldObjects) (losses []string, err error) {
	const mayRun = "so a server of an older release may be running on it without a sign"
	var point *archive.Point
	if old.hasPoint() {
		point, err = archive.FetchPoint(c.old.store, c.old.dir, old.Point)
	}
	switch {
	case archive.IsCorrupt(err) || errors.Is(err, archive.ErrRefused):
		point = nil
		losses = append(losses, "its last point can't be read, so it may have log entries that the kept archive lacks")
	case errors.Is(err, vfs.ErrNotExist):
		return nil, c.errWritten()
	case err != nil:
		return nil, err
	}
	l, err := c.findLacking(point, objects)
	if l.isLoss() {
		losses = append(losses, l.String())
	}
	switch {
	case old.origin == nil && objects.count() > 0:
		losses = append(losses, "it has no origin, "+mayRun)
	case point != nil && point.Format < segment.Format7:
		losses = append(losses, "its store has not had ECLUSTER UPGRADE, "+mayRun)
	}
	return losses, err
}

// findLacking counts the entries of the old directory that the kept one lacks. Checksums chain the frames,
// so a log that has an entry has all before it. point may be nil.
func (c *pruneCall) findLacking(point *archive.Point, objects *oldObjects) (l lacking, err error) {
	ends := make(map[int][]archive.End)
	for b := range objects.pieces {
		ends[b] = objects.ends(b)
	}
	for b := 0; point != nil && b < len(point.Ends); b++ {
		if !slices.Contains(ends[b], point.Ends[b]) {
			ends[b] = append(ends[b], point.Ends[b])
		}
	}
	for _, b := range slices.Sorted(maps.Keys(ends)) {
		if err := c.countLacking(&l, b, ends[b], objects.pieces[b]); err != nil {
			return l, err
		}
	}
	if l.isPartial {
		return l, nil
	}
	if err := l.LeaveOutRepeated(c.kept.FS, c.kept.Identity); err != nil {
		return l, c.kept.withName(err)
	}
	return l, nil
}

// watch fails unless a server writes the kept directory for a while, and none writes the old one.
func (c *pruneCall) watch(old archive.Activity) error {
	kept, err := archive.ReadActivity(c.kept.store, c.kept.dir)
	if err != nil {
		return err
	}
	if !c.json {
		c.printf("watching for three minutes whether a server writes %s", c.old)
	}
	for range pruneLooks {
		awaitLook()
		now, err := archive.ReadActivity(c.old.store, c.old.dir)
		if err != nil {
			return err
		}
		if now.IsAfter(old) {
			return c.errWritten()
		}
	}
	if c.hasOnlyVersions { // a server writes beats only while it finds another archive
		return nil
	}
	now, err := archive.ReadActivity(c.kept.store, c.kept.dir)
	if err == nil && now.Beat <= kept.Beat {
		err = fmt.Errorf("no server has written a beat to %s in three minutes, so nothing is deleted: keep the archive "+
			"that 'sierradb status' names", c.kept)
	}
	return err
}

func (c *pruneCall) errWritten() error {
	return fmt.Errorf("a running server writes %s, so nothing is deleted: it may be production. 'sierradb status' "+
		"names the archive of each server", c.old)
}

func (c *pruneCall) report(result *pruned) error {
	if c.json {
		return c.printJSON(result)
	}
	for _, loss := range result.GivenUp {
		c.printf("accepted for %s: %s", c.old, loss)
	}
	objects := wording.Plural(result.Objects, "object")
	if c.hasOnlyVersions {
		objects = "the old versions"
	}
	if !c.yes {
		c.printf("nothing is deleted: with --yes, prune watches both archives, and then deletes %s of %s", objects, c.old)
		if count := result.Trimmed; count == nil && !c.hasOnlyVersions {
			c.printf("its trimmed events can't be counted: first undo all wrong trims from before the last restore")
		} else if count != nil && *count > 0 {
			c.printf("only that archive has the content of %s: first undo those trims that were wrong",
				wording.Plural(*count, "trimmed event"))
		}
		return nil
	}
	c.printf("deleted %s of %s", objects, c.old)
	if c.old.store.HasVersions() && !c.hasOnlyVersions {
		c.printf("the S3 bucket keeps their old versions until a lifecycle rule expires them, and from store format 8 on " +
			"erasures wait for that. To delete them for good, repeat the command with --accept-loss")
	}
	return nil
}
