package damage

import (
	"bytes"
	"encoding/binary"
	"errors"
	"path"
	"slices"

	"sierradb/core/journal"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// After a power cut, segments may lack what the journal has. Corruption is judged by the files as they are once that is
// redone.

// settled returns a copy of the disk in which the journal is redone. With repaired, the corruptions of logs are undone
// first: one that the redo covers in part could not be found afterwards.
func (d *Disk) settled(repaired bool) *vfs.Mem {
	disk := d.Clone()
	if _, err := disk.Durable(journal.Name); err != nil {
		return disk
	}
	for i := range d.corruptions {
		c := &d.corruptions[i]
		if (c.bucket < 0 || repaired && !c.packed) && !c.repaired && c.present(disk.ReadFile) {
			_ = disk.Corrupt(c.name, c.off, c.original) // it is there, so this can't fail
		}
	}
	disk.SetCapacity(0)
	d.o.Redo(disk)
	return disk
}

// asFound returns a copy of the disk as a start finds it. A node of a cluster goes on with a corrupt journal.
func (d *Disk) asFound() *vfs.Mem {
	if !d.o.Replicated {
		return d.settled(false)
	}
	disk := d.Clone()
	disk.SetCapacity(0)
	d.o.Redo(disk)
	return disk
}

// IsJournalCorrupt says whether the journal has corrupted bytes.
func (d *Disk) IsJournalCorrupt() bool {
	return slices.ContainsFunc(d.corruptions, func(c corruption) bool {
		return c.name == journal.Name && !c.repaired && c.present(d.ReadFile)
	})
}

// endAtBatch shortens a corruption of the journal whose end a new batch has overwritten from an offset on. The batches
// before that offset stay corrupt.
func (c *corruption) endAtBatch(data []byte, offset int64) {
	n := offset - c.off
	if n <= 0 || n >= int64(len(c.written)) || offset > int64(len(data)) {
		return
	}
	if bytes.Equal(data[c.off:offset], c.written[:n]) && !bytes.Equal(c.original[:n], c.written[:n]) {
		c.original, c.written = c.original[:n], c.written[:n]
		c.surroundings = surroundings(data, c.off, int(n))
	}
}

// NoteLostBatches is called before a start. If that goes on with a corrupt journal, the segments lack what the lost
// batches had: from here on that counts as corruption of the segments.
func (d *Disk) NoteLostBatches() {
	if !d.o.Replicated || !d.IsJournalCorrupt() {
		return
	}
	segments := slices.DeleteFunc(d.Names(), func(name string) bool { return path.Ext(name) != ".seg" })
	for _, name := range segments { // the kernel may write its cache back at any time
		if f, err := d.Open(name, vfs.Write); err != nil || errors.Join(f.Sync(), f.Evict(), f.Close()) != nil {
			panic("damage: write back " + name)
		}
	}
	right, found := d.settled(false), d.asFound()
	for _, name := range segments {
		want, _ := right.ReadFile(name)
		have, _ := found.ReadFile(name)
		for from := 0; from < min(len(want), len(have)); from++ {
			if want[from] == have[from] || d.isNoted(name, int64(from), int64(from)+1) {
				continue
			}
			to := from + 1 // frames have zeros inside, which look right
			for at := to; at < min(len(want), len(have), to+segment.FrameHead); at++ {
				if d.isNoted(name, int64(at), int64(at)+1) { // the loss is noted on both sides of an earlier corruption
					break
				}
				if want[at] != have[at] {
					to = at + 1
				}
			}
			_ = d.Corrupt(name, int64(from), want[from:to]) // it is inside the file
			if !d.Inject(name, int64(from), have[from:to], "a batch of the journal is lost") {
				_ = d.Corrupt(name, int64(from), have[from:to])
			}
			from = to
		}
	}
}

// maySpoilJournal says whether corruption of some bytes of the journal of a node alone has to be found, or does no
// harm. Corruption of its last batch can't be told from a crash, and a power cut may make the one before it the last.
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
