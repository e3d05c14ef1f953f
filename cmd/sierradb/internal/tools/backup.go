package tools

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"sierradb/cmd/sierradb/internal/datadir"
	"sierradb/core"
	"sierradb/core/event"
	"sierradb/internal/base/wording"
	"sierradb/internal/recovery/backup"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

var backupTool = tool{
	name: "backup",
	about: `Copy a database into a backup directory, even while a server is using it. The
backup has every event that was acknowledged before the command began.

Usage:
  sierradb backup --dir DIR OUT

Examples:
  Back up a single server, and check the backup:
    sierradb backup --dir /var/lib/sierradb/1 /backup/sierradb
    sierradb verify --dir /backup/sierradb
  In a cluster, back up each node into a directory of its own, here on db2:
    sierradb backup --dir /var/lib/sierradb/1 /backup/db2
  Make a new database from a backup:
    sierradb restore /backup/sierradb /var/lib/sierradb/2
`,
	notes: `
If OUT has an older backup of the same database, backup brings it up to date,
and copies only the new data. If backup is interrupted, the older backup stays
intact. To keep several backups, use several directories in turn, or copy OUT
with 'cp -al'.

When backup updates OUT, it does not check the files that are already there, so
check each backup with 'sierradb verify'. If one of these files is corrupt,
verify says how to have it copied again.

If backup finds corruption in the database, it exits with 3. OUT then keeps its
good files, but may lack the newer events, so repair the database, and back up
again. backup normally skips the segments that it has already copied, so it may
miss new corruption in those files of the database. 'sierradb verify' finds such
corruption, and so does the scrub, the server's background check.

A deletion reaches the backup only after the server has compacted its files. The
next backup then copies these files again, which removes the deleted events from
OUT.

The backup of a single server shows one moment, so it has no event without the
earlier events that caused it. In a cluster, the backup of a node has only the
buckets of which that node has a complete replica, and the backups of several
nodes show different moments.

If a bucket moves to another node, OUT keeps its old copy of that bucket, and
later deletions don't reach that copy. backup reports the copy's folder as an
outdated replica. Delete that folder once the backup of another node has the
bucket.
`,
	args:   []string{"OUT"},
	newRun: func(c *toolCall) toolRun { return &backupCall{dirCall: dirCall{toolCall: c}} },
}

// backupCall is one run of backup.
type backupCall struct{ dirCall }

// copied is the result of backup and restore as JSON.
type copied struct {
	Buckets    []copiedBucket     `json:"buckets"`
	Bytes      int64              `json:"bytes"`
	Corruption []copiedCorruption `json:"damage"`
	Sources    []restoredLog      `json:"sources,omitempty"`
	Archives   []jsonArchive      `json:"archives,omitempty"`
	Uncut      bool               `json:"different_moments,omitempty"`

	// What a restore to another number of buckets has left out.
	LeftRules  []string `json:"rules_left_out,omitempty"`
	LeftGroups bool     `json:"groups_left_out,omitempty"`
	LostGroups []string `json:"groups_without_progress,omitempty"`

	Split       bool   `json:"split,omitempty"`
	ErasedLater uint64 `json:"events_erased_for_later_archives,omitempty"`

	Revised *jsonRevised `json:"revised,omitempty"`
}

type copiedCorruption struct {
	jsonCorruption
	Right     bool `json:"right_in_copy"`
	OlderKept bool `json:"older_segment_kept,omitempty"`
}

type copiedBucket struct {
	Bucket   event.BucketID `json:"bucket_id"`
	Replica  string         `json:"copy"`
	Outdated bool           `json:"outdated,omitempty"`
	Entries  uint64         `json:"entries"`
	Copied   int            `json:"segments_copied"`
	Kept     int            `json:"segments_kept"`
	Error    string         `json:"error,omitempty"`
}

func (c *backupCall) run() (int, error) {
	to := c.args[0]
	source, id, err := c.openStore(c.dir)
	if err != nil {
		return 0, err
	}
	if total, err := inspect.Size(source, id); err == nil {
		c.meter.expect(total)
	}
	if err := c.checkTarget(to, source, id); err != nil {
		return 0, err
	}
	target, err := c.makeTarget(to, c.dir)
	if err != nil {
		return 0, err
	}
	hasLinks := func(name string) bool { return datadir.HasLinks(filepath.Join(to, name)) }
	b, err := backup.New(source, target, backup.Options{HasLinks: hasLinks, Progress: c.meter.add})
	if err != nil {
		return 0, storeError(to, err)
	}
	lock, err := lockStore(to, target, c.name) // a server may use it, since it is a database
	if err != nil {
		return 0, err
	}
	defer lock.Close()
	if err := core.RedoJournal(target, false); err != nil {
		return 0, storeError(to, err)
	}
	for more := true; more; {
		if more, err = b.Step(); err != nil {
			return 0, err
		}
	}
	return c.reportBackup(b, to)
}

// reportBackup prints the result of a complete backup.
func (c *backupCall) reportBackup(b *backup.Copy, to string) (int, error) {
	result := copied{Bytes: b.Bytes, Uncut: b.Uncut}
	return result.report(c.toolCall, b.Buckets, leftOut(b.Buckets, to), to)
}

// leftOut says which buckets a backup lacks.
func leftOut(buckets []backup.Bucket, to string) (notes []string) {
	var has holdings
	for i := range buckets {
		b := &buckets[i]
		has = append(has, b.Holding)
		if b.Outdated && b.Holding == inspect.ReplicaAbsent {
			notes = append(notes, fmt.Sprintf("%s is an outdated replica: delete it once the backup of "+
				"another node has bucket %d", filepath.Join(to, core.BucketDir(b.ID)), b.ID))
		}
	}
	lines := has.lines()
	if len(lines) > 0 {
		lines = append(lines, "the backup lacks these buckets: back up the other nodes, too")
	}
	return append(lines, notes...)
}

// checkOutside returns an error if the target of a backup or restore would lie inside its source.
func checkOutside(to, from string) error {
	inside, err := isInside(to, from)
	if err != nil || inside {
		return cmp.Or(err, errors.New("a database can't be copied into itself"))
	}
	return nil
}

// makeTarget returns the files in the target directory of a backup or restore, which it makes if it is missing.
func (c *toolCall) makeTarget(to, from string) (vfs.FS, error) {
	made := missingDirs(to)
	target, err := vfs.OpenOS(to)
	if err != nil {
		return nil, err
	}
	if isURL(from) {
		return target, nil
	}
	if err := datadir.OwnAs(made, from); err != nil { // as on a network volume that does not trust root
		fmt.Fprintf(c.stderr, "warning: %v\n", err)
	}
	return target, nil
}

// report adds the buckets to the result and prints it. The notes are for people.
func (result *copied) report(c *toolCall, buckets []backup.Bucket, notes []string, to string) (int, error) {
	result.Corruption = []copiedCorruption{}
	var lines, failed []string
	var entries uint64
	copied, kept := 0, 0
	for i := range buckets {
		k := &buckets[i]
		one := copiedBucket{Bucket: k.ID, Replica: k.Holding.String(), Outdated: k.Outdated, Entries: k.Entries,
			Copied: k.Copied, Kept: k.Kept}
		if k.Err != nil {
			one.Error = k.Err.Error()
			failed = append(failed, fmt.Sprintf("bucket %d was not copied: %s", k.ID, one.Error))
		}
		for _, d := range k.Corruption {
			result.Corruption = append(result.Corruption,
				copiedCorruption{corruptionAsJSON([]inspect.Corruption{d.Corruption})[0], d.Right, d.OlderKept})
			line := describeCorruption(&d.Corruption)
			if d.OlderKept {
				line += "; the backup keeps its older copy of this segment, without any newer events or compaction"
			} else if d.Right {
				line += "; the copy is intact"
			} else if k.Holding != inspect.ReplicaLost {
				line += "; copied unchanged"
			}
			lines = append(lines, line)
		}
		entries = entries + k.Entries
		copied = copied + k.Copied
		kept = kept + k.Kept
		result.Buckets = append(result.Buckets, one)
	}
	lines = append(lines, failed...)
	if result.Uncut {
		lines = append(lines, "the server kept changing the logs that were being copied, so the buckets end at different "+
			"moments, and an event may lack its cause: run the backup again")
	}
	code := corruptionUnless(len(lines) == 0)
	if c.json {
		return code, c.printJSON(result)
	}
	for _, line := range append(lines, notes...) {
		c.printf("%s", line)
	}
	c.printf("%s: %s in %s copied (%s), %s kept", to, wording.Plural(entries, "entry", "entries"),
		wording.Plural(copied, "segment"), wording.Size(result.Bytes), wording.Plural(kept, "segment"))
	return code, nil
}

// missingDirs returns those directories of a path that don't exist, the outermost first.
func missingDirs(path string) []string {
	var missing []string
	for path, err := filepath.Abs(path); err == nil && path != filepath.Dir(path); path = filepath.Dir(path) {
		if _, err := os.Lstat(path); err == nil {
			break
		}
		missing = append([]string{path}, missing...)
	}
	return missing
}

// isInside reports whether a path, which need not exist, names a directory or something in it.
func isInside(path, dir string) (bool, error) {
	outer, err := os.Stat(dir)
	if err != nil {
		return false, err
	}
	for path, err = filepath.Abs(path); err == nil; path = filepath.Dir(path) {
		if f, err := os.Stat(path); err == nil && os.SameFile(f, outer) {
			return true, nil
		}
		if path == filepath.Dir(path) {
			break
		}
	}
	return false, err
}
