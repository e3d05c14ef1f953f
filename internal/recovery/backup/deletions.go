package backup

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"strings"

	"sierradb/core"
	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// copyDeletions copies the snapshot of a bucket's deletions and its tables, so that a server that opens the copy need
// not apply all records again. last is the entry at which the copy ends. The copy keeps its older snapshot if the new
// one is of no use: it reaches beyond that entry, or one of its tables is corrupt or was merged meanwhile.
func (c *Copy) copyDeletions(b event.BucketID, last uint64) error {
	if c.restored { // an undone record keeps its crc, so a start could not tell which of the two logs a snapshot is for
		return nil
	}
	if c.Identity.Format < segment.Format7 { // a backup keeps the format of its store, which lacks this layout
		return nil
	}
	dir, seed := core.BucketDir(b), segment.Seed(c.Identity.Salt, b, 0)
	saved, err := bucket.ReadDeletionsForCopy(c.from, dir, seed)
	if saved == nil || last != math.MaxUint64 && !c.round.cut.Has(b, saved.Last) {
		return err
	}
	have, err := c.to.List(dir)
	if err != nil {
		return err
	}
	var names []string
	for _, table := range slices.Backward(saved.Tables) { // the server merges its newest tables most often
		names = append(names, table.Name())
		if slices.Contains(have, table.Name()) {
			continue
		}
		if isCopied, err := c.copyTable(dir, &table); !isCopied {
			return err
		}
	}
	name, data := dir+"/"+bucket.DeletionsName, saved.Encode(seed)
	if older, err := vfs.ReadFile(c.to, name, int64(len(data))+1); err != nil || !bytes.Equal(older, data) {
		c.Bytes += int64(len(data))
		if err := vfs.WriteFile(c.to, name, data); err != nil {
			return err
		}
	}
	return c.removeWhere(b, func(name string) bool { return isTable(name) && !slices.Contains(names, name) })
}

// copyTable copies a table, unless it is gone or corrupt.
func (c *Copy) copyTable(dir string, table *deletion.TableInfo) (isCopied bool, _ error) {
	name := dir + "/" + table.Name()
	if err := c.copyFile(name); errors.Is(err, vfs.ErrNotExist) || errors.Is(err, event.ErrCorrupt) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	err := table.Verify(c.to, dir)
	if errors.Is(err, event.ErrCorrupt) {
		return false, c.to.Remove(name)
	}
	return err == nil, err
}

func isTable(name string) bool { return strings.HasSuffix(name, deletion.TableExt) }

// isOfDeletions says whether a file of a bucket is the snapshot of its deletions or one of its tables.
func isOfDeletions(name string) bool { return name == bucket.DeletionsName || isTable(name) }
