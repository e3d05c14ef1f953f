package damage

import (
	"encoding/binary"

	"sierradb/core/journal"
	"sierradb/vfs"
)

// After a power cut, segments may lack what the journal has. Damage is judged by the files as they are once that is
// redone.

// settled returns a copy of the disk in which the journal is redone. With mended, the corruptions of logs are undone
// first: one that the redo covers in part could not be found afterwards.
func (d *Disk) settled(mended bool) *vfs.Mem {
	disk := d.Clone()
	if _, err := disk.Durable(journal.Name); err != nil {
		return disk
	}
	for i := range d.corruptions {
		c := &d.corruptions[i]
		if (c.bucket < 0 || mended && !c.packed) && !c.repaired && c.present(disk.ReadFile) {
			_ = disk.Corrupt(c.name, c.off, c.original) // it is there, so this can't fail
		}
	}
	disk.SetCapacity(0)
	d.o.Redo(disk)
	return disk
}

// maySpoilJournal says whether damage to some bytes of a journal has to be found, or does no harm. That to its last
// batch can't be told from a crash, and a power cut may make the one before it the last.
func maySpoilJournal(data []byte, from, to int64) bool {
	const first, head = 8192, 16
	le := binary.LittleEndian
	if len(data) < first+head {
		return false
	}
	generation := max(le.Uint64(data[8:]), le.Uint64(data[4096+8:]))
	starts, at := []int64{first, first}, int64(first)
	for at+head <= int64(len(data)) && le.Uint64(data[at+8:]) == generation && le.Uint32(data[at+4:]) > 0 {
		starts = append(starts, at)
		at += (head + int64(le.Uint32(data[at+4:])) + 7) &^ 7
	}
	return to <= starts[len(starts)-2] || from >= at+head
}
