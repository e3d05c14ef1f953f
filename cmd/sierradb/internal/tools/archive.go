package tools

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"

	"sierradb/cmd/sierradb/internal/datadir"
	"sierradb/cmd/sierradb/internal/objectstore"
	"sierradb/core"
	"sierradb/internal/base/split"
	"sierradb/internal/base/wording"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/archive/archivefs"
	"sierradb/vfs"
)

// requestMax is how long a tool waits for an archive that sends nothing.
const requestMax = time.Minute

// pauses let a tool outlast two minutes in which the object store is down, overloaded, or refuses the keys.
var pauses = []time.Duration{time.Second, 4 * time.Second, 10 * time.Second, 15 * time.Second, 30 * time.Second,
	time.Minute}

// anyFrames is for a source that only fills gaps. Checksums prove each frame that is taken from it.
var anyFrames = archivefs.Options{AcceptMissing: true, BehindPoint: true}

// An openedArchive is one directory of an object store.
type openedArchive struct {
	*archivefs.FS
	name   string // as on the command line
	target objectstore.Target
	store  *objectstore.Store
	dir    string // "" if the target itself is the archive, as is a copy under another name
}

// isURL reports whether a name is a URL. What exists under exactly this name is a path.
func isURL(name string) bool {
	_, err := os.Lstat(name)
	return err != nil && objectstore.IsURL(name)
}

// meantURL returns a URL that may be printed.
func meantURL(text string) (string, error) {
	target, err := objectstore.Parse(text)
	return target.String(), err
}

func isArchive(name string) bool { return isURL(name) || datadir.IsArchive(name) }

// archiveAround returns the archive that a path names or lies in, or "".
func archiveAround(path string) string {
	for _, up := range []string{".", "../..", "../../.."} { // from a point and from a piece
		dir := filepath.Join(path, up)
		_, isNamedSo := archive.ParseDirectory(filepath.Base(dir) + "/")
		if (up == "." || isNamedSo) && datadir.IsArchive(dir) {
			return dir
		}
	}
	return ""
}

// openStoreOrArchive is openStore for the tools that also read an archive.
func (c *toolCall) openStoreOrArchive(name string, o archivefs.Options) (vfs.FS, core.Identity, error) {
	if !isArchive(name) {
		return c.openStore(name)
	}
	a, err := c.openArchive(name, o)
	if err != nil {
		return nil, core.Identity{}, err
	}
	return a.FS, a.Identity, nil
}

// openArchive opens the archive that a name means: the value of backup.to, or one of the directories in that.
func (c *toolCall) openArchive(name string, o archivefs.Options) (*openedArchive, error) {
	a, err := c.findArchive(name)
	if err != nil {
		return nil, err
	}
	return a, a.open(o)
}

// findArchive returns the archive that a name means, without its FS.
func (c *toolCall) findArchive(name string) (*openedArchive, error) {
	a, err := c.locateArchive(name)
	if err != nil {
		return nil, err
	}
	if err := a.chooseDirectory(c.cluster); err != nil {
		return nil, err
	}
	return a, nil
}

// locateArchive opens the target of a name, and sends no request. The result has a directory if the name ends with one.
func (c *toolCall) locateArchive(name string) (_ *openedArchive, err error) {
	a := &openedArchive{name: name, target: objectstore.Target{Dir: filepath.Clean(name)}}
	if isURL(name) {
		if a.target, err = objectstore.Parse(name); err != nil {
			return nil, err
		}
	}
	parent, last := a.target.Split()
	if _, isOne := archive.ParseDirectory(last + "/"); isOne {
		a.target, a.dir = parent, last+"/"
	}
	options := objectstore.Options{Limit: requestMax, Pauses: pauses, OnPause: c.pauseWarner()}
	if a.store, err = objectstore.Open(a.target, options); err != nil {
		return nil, err
	}
	c.archives = append(c.archives, a)
	return a, nil
}

func (a *openedArchive) open(o archivefs.Options) (err error) {
	if a.FS, err = archivefs.Open(a.store, a.dir, o); err != nil {
		return a.withName(err)
	}
	return nil
}

// pauseWarner returns a function that says why a tool waits, so that the operator can help in time. Reads that run in
// parallel fail alike, so it does not repeat itself.
func (c *toolCall) pauseWarner() func(error) {
	var mu sync.Mutex
	var last string
	return func(err error) {
		mu.Lock()
		defer mu.Unlock()
		if err.Error() != last {
			last = err.Error()
			c.warnf("a read has failed, and is tried again for two minutes: %s", last)
		}
	}
}

// withName adds the archive to an error, unless that is one of the object store, which names its target itself.
func (a *openedArchive) withName(err error) error {
	if strings.HasPrefix(err.Error(), a.target.String()+": ") {
		return err
	}
	return fmt.Errorf("%s: %w", a, err)
}

func (c *toolCall) closeArchives() {
	for _, a := range c.archives {
		_ = a.store.Close() // each request has ended with its own result
	}
}

// String returns the name that means exactly this archive.
func (a *openedArchive) String() string { return a.target.Join(a.dir).String() }

// chooseDirectory finds the only archive in the target, or the only one of a cluster. Among several it never guesses:
// the latest one may be that of a trial, or of a store that was started on an old snapshot.
func (a *openedArchive) chooseDirectory(cluster uuid.UUID) error {
	names, err := a.store.List(a.dir)
	if err != nil || slices.Contains(names, "points/") || a.dir != "" && len(names) > 0 {
		return err
	}
	dirs, err := archivefs.Directories(a.store)
	isOfOther := func(dir string) bool { return !strings.HasPrefix(dir, cluster.String()) }
	if own := slices.DeleteFunc(slices.Clone(dirs), isOfOther); len(own) > 0 {
		dirs = own
	}
	switch {
	case err != nil:
		return err
	case len(dirs) == 0 || a.dir != "":
		return fmt.Errorf("there is no archive in %s: name the value of backup.to, with its whole prefix", a)
	case len(dirs) == 1:
		a.dir = dirs[0]
		return nil
	}
	histories, err := readHistories(a.store, dirs)
	if err != nil {
		return err
	}
	return fmt.Errorf("%s has %d archives: name the one that is meant\n%s", a, len(dirs), histories.describe(a.target))
}

func describePoint(p archive.PointName) string {
	entries := wording.Plural(p.Entries, "entry", "entries")
	switch {
	case p == archive.PointName{}:
		return "it has no point, and can't be restored"
	case p.Time == 0:
		return "its last point has " + entries + ", and no time, since the clocks were in doubt"
	}
	return "its last point has " + entries + ", and is of " + timeText(p.Time)
}

// others returns the other directories of the target that have an archive of the same store.
func (a *openedArchive) others() ([]string, error) {
	dirs, err := archivefs.Directories(a.store)
	return slices.DeleteFunc(dirs, func(dir string) bool {
		cluster, _ := archive.ParseDirectory(dir)
		return dir == a.dir || !split.SameStore(cluster, a.Identity.Cluster)
	}), err
}

// warnOfMissingObjects warns of what sources lack that only fill gaps.
func (c *toolCall) warnOfMissingObjects(archives []*openedArchive) {
	for _, a := range archives {
		for _, missing := range a.Missing() {
			c.warnf("%s: %v", a, missing)
		}
	}
}

// jsonArchive says as JSON up to where an archive was read.
type jsonArchive struct {
	Name     string   `json:"name"`
	Time     int64    `json:"point_time,omitempty"`
	Entries  uint64   `json:"point_entries"`
	Behind   uint64   `json:"entries_left_behind_point"`
	Extended uint64   `json:"entries_taken_behind_point,omitempty"`
	Missing  []string `json:"missing,omitempty"`
}

func (a *openedArchive) asJSON() jsonArchive {
	j := jsonArchive{
		Name: a.String(), Time: a.Point.Time, Entries: a.Point.Entries, Behind: a.Behind(), Extended: a.Extended,
	}
	for _, missing := range a.Missing() {
		j.Missing = append(j.Missing, missing.Error())
	}
	return j
}

// describeEnd says where the archive ends.
func (a *openedArchive) describeEnd() string {
	return fmt.Sprintf("%s: %s; entries after it: %d", a, describePoint(a.Point.PointName), a.Extended+a.Behind())
}
