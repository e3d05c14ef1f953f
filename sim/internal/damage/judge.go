package damage

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"strings"

	"sierradb/core/index"
	"sierradb/vfs"
)

// Changed says whether the files of a corrupt bucket differ from what the present life of the node found. The index is
// left out: it is not what is corrupt, and may be written before corruption is found. So is the mark of raft.state,
// which a failed sync removes.
func (d *Disk) Changed(bucket int) bool {
	ofIndex := func(name string, _ []byte) bool { return strings.Contains(name, index.Ext) }
	before, after := maps.Clone(d.atStart[bucket]), d.Files(bucket)
	for name := range before { //det:ok each is judged alone
		// A start notes what a corrupt journal may have lost only if the machine has restarted.
		data, was := d.unredone[bucket][name]
		if now, is := after[name]; !strings.HasSuffix(name, ".seg") && is == was && bytes.Equal(now, data) ||
			d.lostOnlyMark(name, before[name], now) {
			delete(before, name)
			delete(after, name)
		}
	}
	maps.DeleteFunc(before, ofIndex)
	maps.DeleteFunc(after, ofIndex)
	return !maps.EqualFunc(before, after, bytes.Equal)
}

// lostOnlyMark says whether a file is a raft.state that says the same as before, but without its mark.
func (d *Disk) lostOnlyMark(name string, before, after []byte) bool {
	if !strings.HasSuffix(name, "raft.state") {
		return false
	}
	seed, _ := d.seed(name)
	was, _ := newestState(seed, before)
	is, _ := newestState(seed, after)
	marked := was.Mark != 0
	was.Mark = 0
	return marked && is == was
}

// WatchRepair is called before a tool repairs the disk. The function that it returns is called afterwards, and looks
// for a byte that the tool has written to a segment and that was neither there nor right; file is "" if there is none.
// A backup may have committed entries that this disk had lost: saved returns its files, and is nil if that can't be.
func (d *Disk) WatchRepair() (findStray func(saved func(file string) ([]byte, error)) (file string, off int)) {
	before := d.segments(false)
	right := d.segments(true)
	unknown := d.unpackedWithLoss()
	return func(saved func(file string) ([]byte, error)) (string, int) {
		after := d.segments(false)
		for _, file := range slices.Sorted(maps.Keys(after)) {
			seed, _ := d.seed(file)
			takeSameFrames(seed, after[file], right[file])
			off := strayByte(after[file], before[file], right[file])
			if off >= 0 && saved != nil {
				data, err := saved(file)
				data, _ = Unpacked(data)
				if err == nil && strayByte(after[file], data, right[file]) < 0 {
					continue
				}
			}
			if off >= 0 && !d.isUnclear(BucketOf(file)) && !slices.Contains(unknown, file) {
				return file, off
			}
		}
		return "", 0
	}
}

// unpackedWithLoss returns the segments that were corrupt while they were packed, and that a repair has restored in
// part. What their lost blocks had can't be told from the corruption any more.
func (d *Disk) unpackedWithLoss() (names []string) {
	for i := range d.corruptions {
		if c := &d.corruptions[i]; c.packed && !c.repaired {
			data, err := d.ReadFile(c.name)
			if _, isPacked := Unpacked(data); err == nil && !isPacked {
				names = append(names, c.name)
			}
		}
	}
	return names
}

// strayByte returns the offset of a byte that stands neither in one nor in the other file, or
// -1. A missing file counts as zeros.
func strayByte(data, a, b []byte) int {
	at := func(p []byte, i int) byte {
		if i < len(p) {
			return p[i]
		}
		return 0
	}
	for i, c := range data {
		if c != at(a, i) && c != at(b, i) {
			return i
		}
	}
	return -1
}

// segments returns all segment files, unpacked, with the right bytes in place of corrupted ones if right
// is set.
func (d *Disk) segments(right bool) map[string][]byte {
	files := make(map[string][]byte)
	for _, name := range d.Names() {
		if _, ok := segmentNumber(name); !ok || !strings.HasPrefix(name, "buckets/") {
			continue
		}
		f, err := d.Open(name, vfs.Read)
		if err == nil {
			err = errors.Join(f.Evict(), f.Close()) // after a failed sync the cache may have what no medium holds
		}
		var data []byte
		if err == nil {
			data, err = d.ReadFile(name)
		}
		if err != nil {
			panic("damage: " + err.Error())
		}
		for c := range d.newestFirst() {
			if right && c.name == name && !c.repaired && c.off < int64(len(data)) &&
				(!c.packed || c.isInPlace(data)) {
				copy(data[c.off:], c.original)
			}
		}
		files[name], _ = Unpacked(data)
	}
	return files
}

// isUnclear says whether it is not known which bytes of a bucket are right, since the node has
// gone on without the corrupt ones.
func (d *Disk) isUnclear(bucket int) bool {
	loss := &d.losses[bucket]
	for i := range d.corruptions {
		if c := &d.corruptions[i]; c.bucket == bucket && c.isAbandoned() {
			return true
		}
	}
	return loss.unseen
}
