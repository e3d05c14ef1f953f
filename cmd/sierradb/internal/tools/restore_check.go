package tools

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"

	"sierradb/cmd/sierradb/internal/cmdline"
	"sierradb/core"
	"sierradb/internal/base/wording"
	"sierradb/internal/recovery/archive/archivefs"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

// What can be checked of a restore while the cluster still serves.

// RestoreFlags returns the flags that say what a restore does, and a function that checks them once they are parsed.
// That function returns the value of bucket.count, or 0.
func RestoreFlags() (_ *pflag.FlagSet, check func() (buckets int, err error)) {
	c := new(restoreCall)
	fs := pflag.NewFlagSet("sierradb restore", pflag.ContinueOnError)
	c.defineFlags(fs)
	fs.Lookup("check").Hidden = true
	return fs, func() (int, error) { return c.buckets, c.checkFlags(fs) }
}

// checkSources is --check. It prints the counts of the first source.
func (c *restoreCall) checkSources(from []string, to string) (int, error) {
	var first core.Identity
	var size int64
	for i, name := range from {
		fs, id, err := c.openStoreOrArchive(name, archivefs.Options{AcceptMissing: c.acceptLoss})
		if err == nil && i == 0 {
			first = id
			size, err = inspect.StoredSize(fs, id)
		}
		if err != nil {
			return 0, c.advice(err)
		}
	}
	needsSearch := c.undo != nil || c.until != nil && !c.isAmongPoints()
	c.cluster = first.Cluster
	for _, name := range c.older {
		fs, id, err := c.openStoreOrArchive(name, anyFrames)
		if err != nil {
			return 0, err
		}
		if !c.compact && (c.buckets == 0 || c.buckets == first.Buckets) { // the new logs get its trimmed events
			older, _ := inspect.StoredSize(fs, id) // an estimate must not stop a restore
			size = max(size, older)
		}
	}
	if c.buckets > first.Partitions {
		return 0, fmt.Errorf("bucket.count can be at most %d, which is the partition.count of %s", first.Partitions, from[0])
	}
	c.closeArchives()
	c.archives = nil // the plan opens them again
	p, err := c.planRestore(from, needsSearch)
	if err != nil {
		return 0, err
	}
	if needsSearch && !c.json {
		c.printf("the restore would report:\n  %s", strings.Join(c.describeRevision(p.Revised), "\n  "))
	}
	if missing := missingDirs(to); len(missing) > 0 {
		to = filepath.Dir(missing[0])
	}
	if free, err := vfs.FreeSpace(to); err == nil && uint64(size) > uint64(free) {
		c.warnf("the logs have %s before compression, and the disk has %s free: if the restore runs out of space, %s",
			wording.Size(size), wording.Size(int64(free)), c.spaceAdvice())
	}
	if c.json {
		counts := map[string]any{"buckets": first.Buckets, "partitions": first.Partitions, "bytes": size}
		return cmdline.ExitOK, c.printJSON(counts)
	}
	c.printf("%s can be read, and has %s and %s", from[0], wording.Plural(first.Buckets, "bucket"),
		wording.Plural(first.Partitions, "partition"))
	return cmdline.ExitOK, nil
}

// isAmongPoints reports whether the time of --until lies between two points of the first archive among the sources.
// Only a search finds any other moment, and that takes about as long as the restore.
func (c *restoreCall) isAmongPoints() bool {
	if c.until.Before != nil || len(c.archives) == 0 || len(c.archives[0].Points) == 0 {
		return false
	}
	points := c.archives[0].Points
	return points[0].Time <= c.until.Time && c.until.Time <= points[len(points)-1].Time
}
