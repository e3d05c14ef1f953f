package world

import (
	"slices"
	"strconv"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/segment"
	"sierradb/internal/recovery/archive"
	"sierradb/vfs"
)

// In some runs, the object store has versioning: it keeps each piece that a node deletes or replaces, until a lifecycle
// rule expires it.

type versioning int

const (
	undecided versioning = iota
	unversioned
	deletableVersions
	lockedVersions
)

// versionLife is how long the lifecycle rule lets an old version stay.
const versionLife = 4 * actor.Second

// oldVersion is a piece that was deleted or replaced.
type oldVersion struct {
	archive.Version
	*object
}

// decideVersioning is called for each Put. The proofs of a store cover old versions only from format 8 on.
func (a *Archive) decideVersioning(m *Machine) {
	if a.versioning != undecided {
		return
	}
	a.versioning = unversioned
	if m.Node.Store().Format() >= segment.Format8 {
		choices := []versioning{unversioned, deletableVersions, lockedVersions}
		a.versioning = choices[actor.Mix(a.w.Plan.Seed+0x5e51)%uint64(len(choices))]
	}
}

// HasVersioning says whether the run has an object store that keeps old versions.
func (a *Archive) HasVersioning() bool { return a != nil && a.versioning > unversioned }

// keepVersion takes an object that is no longer current. A store with versioning has no unfinished objects.
func (a *Archive) keepVersion(name string, o *object) {
	if !a.HasVersioning() || o.log == nil || strings.HasSuffix(name, vfs.TempSuffix) {
		return
	}
	a.w.Counters.Add("old versions of pieces", 1)
	a.versionsMade++
	v := archive.Version{Name: name, ID: strconv.Itoa(a.versionsMade)}
	a.versions = append(a.versions, oldVersion{Version: v, object: o})
	a.w.Sched.At(a.w.Sched.Now()+versionLife, func() { a.removeVersions([]archive.Version{v}) })
}

func (a *Archive) removeVersions(gone []archive.Version) {
	a.versions = slices.DeleteFunc(a.versions, func(v oldVersion) bool { return slices.Contains(gone, v.Version) })
}

// listVersions returns all old versions. Without versioning, it takes no time.
func (c *storeClient) listVersions(prefix string) (listed []oldVersion, err error) {
	if !c.HasVersioning() {
		return nil, nil
	}
	err = c.request("list versions", prefix, c.timeout(), func(actor.Instant) { listed = slices.Clone(c.versions) })
	return listed, err
}

// OldVersions implements [archive.Inspector].
func (c *storeClient) OldVersions(prefix string, matches func(string) bool, limit int) ([]archive.Version, error) {
	listed, err := c.listVersions(prefix)
	if err != nil {
		return nil, err
	}
	var found []archive.Version
	for _, v := range listed {
		if len(found) < limit && strings.HasPrefix(v.Name, prefix) && matches(v.Name) {
			found = append(found, v.Version)
		}
	}
	return found, nil
}

// VersionedDirectories implements [archive.Inspector].
func (c *storeClient) VersionedDirectories() (dirs []string, err error) {
	listed, err := c.listVersions("")
	for _, v := range listed {
		dirs = append(dirs, v.dir.name)
	}
	slices.Sort(dirs)
	return slices.Compact(dirs), err
}

// DeleteVersions implements [archive.Inspector].
func (c *storeClient) DeleteVersions(versions []archive.Version) error {
	c.w.Violate(c.Checker.checkOwn(c.m, versions[0].Name))
	if c.versioning == lockedVersions {
		return archive.ErrRefused
	}
	return c.request("delete versions", versions[0].Name, c.timeout(), func(actor.Instant) {
		c.removeVersions(versions)
	})
}
