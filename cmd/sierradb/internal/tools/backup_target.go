package tools

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"sierradb/cmd/sierradb/internal/datadir"
	"sierradb/core"
	"sierradb/core/event"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

var archiveExtensions = []string{".tar", ".tgz", ".gz", ".zip", ".zst", ".xz", ".bz2", ".jsonl"}

// checkTarget refuses a directory that a backup would harm, and warns if the user has probably named the wrong one.
func (c *backupCall) checkTarget(to string, source vfs.FS, id core.Identity) error {
	if err := checkOutside(to, c.dir); err != nil {
		return err
	}
	if _, err := os.Lstat(to); err != nil {
		if datadir.AmongBuckets(to) != "" {
			return fmt.Errorf("%s lies among the buckets of another database: name a place outside of it", to)
		}
		if slices.Contains(archiveExtensions, strings.ToLower(filepath.Ext(to))) {
			c.warnf("%s will be a directory: a backup is neither one file nor compressed", to)
		}
		return nil
	}
	if datadir.IsArchive(to) {
		return fmt.Errorf("%s is an archive of backup.to, which only a server writes: name another directory", to)
	}
	if !datadir.IsDatabase(to) {
		return nil
	}
	target, err := vfs.OpenOS(to)
	if err != nil {
		return err
	}
	other, _, err := core.ReadIdentity(target)
	if err != nil || !other.Same(id) {
		return nil // the backup itself refuses such a target, and says why
	}
	if datadir.LockedLastBy(c.dir) == "backup" && isAhead(target, other, source, id) {
		return fmt.Errorf("%s is a backup, and %s is a database with newer entries: to back that up, run "+
			"'sierradb backup --dir %[2]s %[1]s'; to go back to the backup, use 'sierradb restore'", c.dir, to)
	}
	c.warnf("%s was last used as a database, and not as a backup: it becomes a copy of %s", to, c.dir)
	return nil
}

// isAhead reports whether the first store has committed entries beyond the end of the other store's log, in some bucket
// that can be read in both stores.
func isAhead(fs vfs.FS, id core.Identity, otherFS vfs.FS, other core.Identity) bool {
	journaled, err := core.ReadJournal(fs, nil)
	if err != nil {
		return false
	}
	for b := range id.Buckets {
		end, err := inspect.ReadEnd(journaled.Files, id, event.BucketID(b))
		otherEnd, otherErr := inspect.ReadEnd(otherFS, other, event.BucketID(b))
		inBoth := err == nil && otherErr == nil && otherEnd.Index > 0
		if inBoth && end.Commit > otherEnd.Index {
			return true
		}
	}
	return false
}
