package damage

import (
	"bytes"
	"errors"
	"iter"
	"path"
	"slices"
	"strings"

	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// Repair restores corrupted bytes, unless the node has written there since.
func (d *Disk) Repair(why string) {
	for c := range d.newestFirst() {
		if c.repaired || c.superseded {
			continue
		}
		data, err := d.ReadFile(c.name)
		end := c.off + int64(len(c.written))
		if err != nil || end > int64(len(data)) || !bytes.Equal(data[c.off:end], c.written) ||
			(c.overwritten || c.packed) && !c.isInPlace(data) {
			continue // overwritten since: a repair would be a new corruption
		}
		if err := d.restoreBytes(c); err != nil {
			panic("damage: " + err.Error())
		}
		d.noteRepaired(c)
		d.o.Logf("%s: the damage at %d of %s is repaired", why, c.off, c.name)
	}
	d.removeIndexes()
	d.Review()
}

// removeIndexes removes the index files of buckets that are corrupt still, so that the next start reads all of the log
// and deals with that.
func (d *Disk) removeIndexes() {
	for _, name := range d.Names() {
		if strings.HasSuffix(name, index.Ext) && d.IsCorrupt(BucketOf(name)) {
			if err := errors.Join(d.Remove(name), d.SyncDir(path.Dir(name))); err != nil {
				panic("damage: " + err.Error())
			}
		}
	}
}

// noteRepaired notes that the right bytes are back.
func (d *Disk) noteRepaired(c *corruption) {
	c.repaired, c.repairedAt = true, d.o.Now()
	if c.bucket >= 0 {
		loss := &d.losses[c.bucket]
		_, costs := d.mayCostEntries(c.bucket)
		loss.Possible = costs || loss.unseen || c.overwritten || c.laterFilesRemoved // recovery may have cut there
	}
	d.o.Repaired()
}

// restoreBytes puts the right bytes in place of the wrong ones. After a failed sync, the medium may end before
// them, though the cache does not: then they have to be synced.
func (d *Disk) restoreBytes(c *corruption) error {
	if err := d.Corrupt(c.name, c.off, c.original); err != nil {
		return err
	}
	stored, err := d.Durable(c.name)
	if err == nil && int64(len(stored)) >= c.off+int64(len(c.original)) {
		return nil
	}
	f, err := d.Open(c.name, vfs.Write)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(c.original, c.off)
	return errors.Join(err, f.Sync(), f.Close())
}

// newestFirst returns the corruptions in the order in which to undo them, since a later one may have changed the
// surroundings of an earlier one.
func (d *Disk) newestFirst() iter.Seq[*corruption] {
	return func(yield func(*corruption) bool) {
		for i := range slices.Backward(d.corruptions) {
			if !yield(&d.corruptions[i]) {
				return
			}
		}
	}
}

// isInPlace says whether a file is around a corruption as that has left it.
func (c *corruption) isInPlace(data []byte) bool {
	return bytes.Equal(surroundings(data, c.off, len(c.written)), c.surroundings)
}

// surroundings returns the bytes around a range: enough to tell whether the frame or
// slot was written again.
func surroundings(data []byte, off int64, n int) []byte {
	size := int64(len(data))
	return bytes.Clone(data[min(size, max(0, off-64)):min(size, off+int64(n)+64)])
}

// NoteRepair notes what was put right by a repair, whole or in part.
func (d *Disk) NoteRepair() {
	for i := range d.corruptions {
		c := &d.corruptions[i]
		if c.packed {
			continue
		}
		state := strings.HasSuffix(c.name, ".state") // a repair writes these files anew, with other bytes than before
		if !c.repaired && c.present(d.ReadFile) && d.isInsideFrame(c) {
			c.overwritten, c.superseded = true, true // what it has cost is missing elsewhere now
		}
		if c.repaired || c.overwritten || c.present(d.ReadFile) {
			continue
		}
		if !state && c.isMissing(d.ReadFile) {
			c.superseded = true // moved away, with what was left in it
			continue
		}
		if !state && !c.restored(d.ReadFile) { // a part of it: the backup did not have the rest
			// If the node has gone on without the right bytes, it may have cut off the rest, or use frames that stand there.
			if c.superseded && d.logEnd(d.Files(c.bucket)).entry < c.hitLast || d.restoreRest(c) != nil {
				continue
			}
		}
		d.noteRepaired(c)
	}
	d.Review()
}

// isInsideFrame says whether a valid frame surrounds the place. A repair that moves misplaced frames may put one there
// which has the very bytes that were wrong before, such as zeros. Bringing the old ones back would corrupt it.
func (d *Disk) isInsideFrame(c *corruption) bool {
	seed, isLog := d.seed(c.name)
	data, _ := d.ReadFile(c.name)
	for off := int64(segment.HeaderSize); isLog && off < c.off; off += segment.FrameAlign {
		if f, err := segment.DecodeFrame(seed, data[off:]); err == nil && off+f.Size >= c.off+int64(len(c.written)) {
			return true
		}
	}
	return false
}

// restoreRest puts the right bytes where the wrong ones still stand. What a repair has written stays, right or not.
func (d *Disk) restoreRest(c *corruption) error {
	data, err := d.ReadFile(c.name)
	end := c.off + int64(len(c.written))
	if err != nil || end > int64(len(data)) {
		return d.Corrupt(c.name, c.off, c.original)
	}
	whole := bytes.Clone(data)
	is := whole[c.off:end]
	for i := range is {
		if is[i] == c.written[i] {
			is[i] = c.original[i]
		}
	}
	seed, isLog := d.seed(c.name)
	for off := int64(segment.HeaderSize); isLog && off < end; off += segment.FrameAlign {
		f, err := segment.DecodeFrame(seed, data[off:])
		if err != nil || !c.overlaps(off, off+f.Size) {
			continue
		}
		// The other replica may be compacted more or less far. The zeros of its frame are right, though a lost write
		// had left zeros, too.
		from, to := max(off, c.off), min(off+f.Size, end)
		if f.Entry.HasTombstones() || !bytes.Equal(data[from:to], c.written[from-c.off:to-c.off]) {
			copy(whole[off:], data[off:off+f.Size])
		}
	}
	return d.Corrupt(c.name, c.off, is)
}

// NoteRepaired notes that the node has repaired a bucket with the help of others, and recovers it once more.
func (d *Disk) NoteRepaired(bucket int) {
	d.NoteRepair()
	d.noteCut(bucket)
	d.atStart[bucket] = d.Files(bucket) // what could be repaired has changed
}

// noteCut notes which corruption lies behind the end that the log of a bucket has now. The node gets anew what stood
// there, and nobody puts the old bytes back.
func (d *Disk) noteCut(bucket int) {
	for i := range d.corruptions {
		c := &d.corruptions[i]
		if _, ok := segmentNumber(c.name); !ok || c.bucket != bucket || c.repaired || c.packed {
			continue
		}
		data, err := d.ReadFile(c.name)
		isCut := err == nil && c.off < int64(len(data)) && len(bytes.TrimRight(data[c.off:], "\x00")) == 0
		c.superseded = c.superseded || isCut
		c.cutByRepair = c.cutByRepair || err == nil && int64(len(data)) <= c.off
	}
}
