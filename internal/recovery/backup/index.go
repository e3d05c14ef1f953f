package backup

import (
	"errors"
	"slices"
	"strings"

	"sierradb/core"
	"sierradb/core/bucket"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
)

// copyIndex copies the index files of a bucket, so that a server that opens the copy need not read all of its log. It
// needs no others than those of the original, and can do without any: a server may merge or rebuild them meanwhile.
// Files with entries beyond last, at which the copy ends, are left out.
func (c *Copy) copyIndex(r *logCopy, last uint64) error {
	b := r.log.Bucket
	dir := core.BucketDir(b)
	has := func(fs vfs.FS) ([]string, error) {
		names, err := fs.List(dir)
		return slices.DeleteFunc(names, func(name string) bool { return !index.IsName(name) }), err
	}
	want, err := has(c.from)
	if err != nil {
		return err
	}
	all := len(want)
	want = slices.DeleteFunc(want, func(name string) bool {
		_, to, _ := index.ParseName(name)
		return to > last
	})
	if len(want) < all && c.round.cut != nil && c.round.number == 0 {
		c.round.repeat = true // the first round may have been long, and a merged file may cover most of the log
	}
	have, err := has(c.to)
	if err != nil {
		return err
	}
	o := bucket.IndexOptions(c.to, dir, c.Identity.Salt, b, c.Identity.Partitions)
	original := bucket.IndexOptions(c.from, dir, c.Identity.Salt, b, c.Identity.Partitions)
	isDistrusted := !r.reread.exists // see distrustOlder
	for _, name := range want {
		theirs, theirErr := index.Edition(original, name)
		if slices.Contains(have, name) {
			// A rebuilt file keeps its name, and the old one may have terms of deleted events.
			if ours, flaw := index.Edition(o, name); theirErr == nil && flaw == nil && ours == theirs && !isDistrusted {
				continue
			}
			if err := c.to.Remove(dir + "/" + name); err != nil {
				return err
			}
		}
		c.round.noteCompacted(b)
		if errors.Is(theirErr, event.ErrCorrupt) { // a file without a valid footer may have any size
			continue
		}
		err := c.copyFile(dir + "/" + name)
		if err == nil {
			_, err = index.ReadFile(o, name, nil)
		}
		if errors.Is(err, event.ErrCorrupt) {
			err = c.to.Remove(dir + "/" + name)
		}
		if err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return err
		}
	}
	for _, name := range have {
		if !slices.Contains(want, name) {
			if err := c.to.Remove(dir + "/" + name); err != nil {
				return err
			}
		}
	}
	return nil
}

// removeIndex removes the index files of a bucket and the snapshot of its deletions from the backup. A server that
// opens the backup builds them again.
func (c *Copy) removeIndex(b event.BucketID) error {
	return c.removeWhere(b, func(name string) bool { return strings.HasSuffix(name, index.Ext) || isOfDeletions(name) })
}

// removeWhere removes some files of a bucket from the backup.
func (c *Copy) removeWhere(b event.BucketID, isUnwanted func(name string) bool) error {
	dir := core.BucketDir(b)
	names, err := c.to.List(dir)
	for _, name := range names {
		if err == nil && isUnwanted(name) {
			err = c.to.Remove(dir + "/" + name)
		}
	}
	return err
}

// copyFile copies a file that does not change, and that the log can rebuild. It reports a bad sector as corruption.
func (c *Copy) copyFile(name string) error {
	from, err := c.from.Open(name, vfs.Read)
	if err != nil {
		return err
	}
	size, err := from.Size()
	if err == nil {
		err = vfs.ReplaceFile(c.to, name, func(to vfs.File) error {
			b := make([]byte, min(size, writeMax))
			for off := int64(0); off < size; off += int64(len(b)) {
				b = b[:min(size-off, writeMax)]
				if n, err := from.ReadAt(b, off); n < len(b) && sorted.IsUnreadable(err) {
					return &event.CorruptionError{File: name, Offset: off, Reason: err.Error()}
				} else if n < len(b) {
					return err
				}
				if _, err := to.WriteAt(b, off); err != nil {
					return err
				}
			}
			return nil
		})
	}
	c.Bytes += size
	return errors.Join(err, from.Close())
}
