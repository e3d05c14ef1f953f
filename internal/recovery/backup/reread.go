package backup

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"sierradb/core"
	"sierradb/core/event"
	"sierradb/internal/recovery/inspect"
	"sierradb/vfs"
)

// A backup passes over a sealed segment if the headers say that it has the segment already. Headers don't show
// corruption, so each bucket of a backup has a list of the segments that the next backup has to read all the same: the
// file "reread", with one number on each line. Without a valid list, all segments are read.

const rereadName = "reread"

func rereadPath(b event.BucketID) string { return path.Join(core.BucketDir(b), rereadName) }

// RereadLists returns the lists that keep the next backup from reading some corrupt segments of a backup again.
func RereadLists(fs vfs.FS, corruption []inspect.Corruption) (names []string) {
	for i := range corruption {
		name := path.Join(path.Dir(corruption[i].File), rereadName)
		if _, err := vfs.ReadFile(fs, name, 1<<30); err == nil && corruption[i].Segment > 0 {
			names = append(names, name)
		}
	}
	return slices.Compact(names)
}

// rereadList is the list of one bucket.
type rereadList struct {
	numbers []uint64 // ascending
	saved   []uint64 // what the file has
	exists  bool
}

// readRereadList reads the list of a bucket. files are the segments that the backup has.
func readRereadList(fs vfs.FS, b event.BucketID, files []uint64) (rereadList, error) {
	all := rereadList{numbers: slices.Clone(files)}
	data, err := vfs.ReadFile(fs, rereadPath(b), 1<<30)
	if errors.Is(err, vfs.ErrNotExist) {
		return all, nil
	}
	if err != nil {
		return all, err
	}
	l := rereadList{exists: true}
	for line := range strings.Lines(string(data)) {
		var number uint64
		if _, err := fmt.Sscanf(line, "%d\n", &number); err != nil {
			return all, nil
		}
		l.add(number)
	}
	l.saved = slices.Clone(l.numbers)
	return l, nil
}

func (l *rereadList) has(number uint64) bool {
	_, found := slices.BinarySearch(l.numbers, number)
	return found
}

func (l *rereadList) add(number uint64) {
	if at, found := slices.BinarySearch(l.numbers, number); !found {
		l.numbers = slices.Insert(l.numbers, at, number)
	}
}

// addRange adds the segments that a corrupt range touches.
func (l *rereadList) addRange(d *inspect.Corruption) {
	for number := d.Segment; number == d.Segment || touches(d, number) && d.Next > 0; number++ {
		l.add(number)
	}
}

func (l *rereadList) remove(number uint64) {
	if at, found := slices.BinarySearch(l.numbers, number); found {
		l.numbers = slices.Delete(l.numbers, at, at+1)
	}
}

// save writes the list if it has changed.
func (l *rereadList) save(fs vfs.FS, b event.BucketID) error {
	if l.exists && slices.Equal(l.numbers, l.saved) {
		return nil
	}
	var data []byte
	for _, number := range l.numbers {
		data = fmt.Appendf(data, "%d\n", number)
	}
	l.exists = true
	l.saved = slices.Clone(l.numbers)
	return vfs.WriteFile(fs, rereadPath(b), data)
}

// touches reports whether a corrupt range has bytes of a segment.
func touches(d *inspect.Corruption, number uint64) bool {
	isBeforeEnd := d.Next == 0 || number < d.Next || number == d.Next && d.To > 0
	return number >= d.Segment && isBeforeEnd
}

// distrustOlder makes the next reading of each bucket compare all segments and copy all index files, and removes the
// snapshots of deletions. A restore may have brought deleted events back, and has then changed frames without changing
// their checksums.
func (c *Copy) distrustOlder() error {
	for b := range c.Identity.Buckets {
		b := event.BucketID(b)
		err := c.removeWhere(b, func(name string) bool { return name == rereadName || isOfDeletions(name) })
		if err == nil {
			err = c.to.SyncDir(core.BucketDir(b))
		}
		if err != nil && !errors.Is(err, vfs.ErrNotExist) {
			return err
		}
	}
	return nil
}
