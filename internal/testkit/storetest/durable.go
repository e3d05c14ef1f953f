package storetest

import (
	"errors"
	"fmt"
	"path"
	"slices"

	"sierradb/core/segment"
	"sierradb/vfs"
)

// WatchDurability is called before a tool changes a disk. The function that it returns is called when the tool has
// finished, and fails if a power cut would take back any change of a file. It leaves the disk as it is.
func WatchDurability(fs *vfs.Mem) (check func() error) {
	before, beforeErr := Files(fs)
	return func() error {
		cut := fs.Clone()
		cut.CutKeeping(func(int) bool { return false })
		after, afterErr := Files(fs)
		left, leftErr := Files(cut)
		if err := errors.Join(beforeErr, afterErr, leftErr); err != nil {
			return err
		}
		changed := Differences(before, after)
		lost := slices.DeleteFunc(Differences(after, left), func(name string) bool {
			isState := path.Base(name) == "raft.state"
			return !slices.Contains(changed, name) || isState && keepsNewSlot(before[name], after[name], left[name])
		})
		if len(lost) > 0 {
			return fmt.Errorf("a power cut takes back the changes of %v", lost)
		}
		return nil
	}
}

// keepsNewSlot says whether a power cut has left one of the changed slots of a raft.state. The other one is a copy that
// is written without a sync.
func keepsNewSlot(before, after, left string) bool {
	slot := func(file string, off int) string {
		return file[min(off, len(file)):min(off+segment.SlotSize, len(file))]
	}
	for off := 0; off < len(after); off += segment.SlotSize {
		if is := slot(after, off); is != slot(before, off) && is == slot(left, off) {
			return true
		}
	}
	return false
}
