package damage

import (
	"bytes"
	"errors"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/journal"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// corruption is a range of bytes of a file that the simulator changed without the
// node's knowledge.
type corruption struct {
	name              string
	off               int64
	original          []byte // the right bytes
	written           []byte // the wrong ones
	surroundings      []byte // the bytes around it, right after it happened
	overwritten       bool   // the node has written there since
	laterFilesRemoved bool   // the node has removed later files of the log
	superseded        bool   // the node has continued without it: repairing it would bring back old data
	bucket            int    // -1: a file of the store
	erased            bool   // the node has overwritten all of it, or cut it off
	cutByRepair       bool   // a shorter copy has replaced its file, durably
	intact            uint64 // the last entry before it, when it happened
	repaired          bool
	repairedAt        actor.Instant
	hitFirst, hitLast uint64 // the entries whose frames it hits, 0: none
	packed            bool   // it is in a packed segment: see packed.go
	frameEnd          int64  // of a whole frame that the wrong bytes end in, or 0: the log may seem to go on there
}

// Inject changes bytes on the medium and in the cache without the node's knowledge. It returns false when it can't
// or must not.
func (d *Disk) Inject(name string, off int64, is []byte, why string) bool {
	data, err := d.ReadFile(name)
	end := off + int64(len(is))
	if err != nil || end > int64(len(data)) || bytes.Equal(data[off:end], is) {
		return false // the file is gone or shorter, or nothing would change
	}
	if d.isNoted(name, off, end) {
		return false // they would overlap: repairing one would bring back the other
	}
	if held := d.Files(BucketOf(name))[name]; held != nil && !bytes.Equal(held[off:end], data[off:end]) {
		return false // after a failed sync the cache has bytes that the medium lacks: a repair would write them
	}
	if name == journal.Name && !d.o.Replicated && !maySpoilJournal(data, off, end) {
		return false
	}
	c := corruption{name: name, bucket: BucketOf(name), off: off, written: bytes.Clone(is)}
	c.original = bytes.Clone(data[off:end])
	if _, log := segmentNumber(name); log && c.bucket >= 0 {
		d.noteHit(&c, d.Log(c.bucket))
		seed, _ := d.seed(name)
		c.frameEnd = c.findFrameEnd(seed, data)
		_, c.packed = Unpacked(data)
	}
	if err := d.Corrupt(name, off, is); err != nil {
		panic("damage: " + err.Error())
	}
	copy(data[off:], is)
	c.surroundings = surroundings(data, off, len(is))
	if loss := d.lossOf(&c); loss != nil {
		c.intact = d.logEnd(d.Files(c.bucket)).entry
		loss.recoveryCuts = false
	}
	d.corruptions = append(d.corruptions, c)
	d.o.Logf("%s: %d bytes at %d of %s are not what was written", why, len(is), off, name)
	d.Review()
	return true
}

// isNoted says whether a corruption that is not repaired has bytes between two offsets of a file.
func (d *Disk) isNoted(name string, from, to int64) bool {
	for i := range d.corruptions {
		if c := &d.corruptions[i]; !c.repaired && c.name == name && c.overlaps(from, to) {
			return true
		}
	}
	return false
}

// findFrameEnd returns frameEnd for a file that is about to be corrupted. The frame may be longer than the wrong bytes:
// its end may be zeros, like the space where it has landed.
func (c *corruption) findFrameEnd(seed uint32, file []byte) int64 {
	file = bytes.Clone(file)
	end := c.off + int64(copy(file[c.off:], c.written))
	for at := c.off &^ (segment.FrameAlign - 1); at < end; at += segment.FrameAlign {
		if f, err := segment.DecodeFrame(seed, file[at:]); err == nil && at+f.Size >= end {
			return at + f.Size
		}
	}
	return 0
}

// overlaps says whether some of its bytes stand between two offsets.
func (c *corruption) overlaps(from, to int64) bool {
	return c.off < to && from < c.off+int64(len(c.written))
}

// isAbandoned says whether the node has gone on without the right bytes.
func (c *corruption) isAbandoned() bool { return c.overwritten || c.superseded || c.laterFilesRemoved }

// restored says whether a view of the disk has the right bytes again.
func (c *corruption) restored(view func(name string) ([]byte, error)) bool {
	data, err := view(c.name)
	end := c.off + int64(len(c.original))
	return err != nil || end <= int64(len(data)) && bytes.Equal(data[c.off:end], c.original)
}

// isMissing says whether a view of the disk has no such file.
func (c *corruption) isMissing(view func(name string) ([]byte, error)) bool {
	_, err := view(c.name)
	return errors.Is(err, vfs.ErrNotExist)
}

// present says whether a view of the disk has all of the wrong bytes.
func (c *corruption) present(view func(name string) ([]byte, error)) bool {
	data, err := view(c.name)
	end := c.off + int64(len(c.written))
	return err == nil && end <= int64(len(data)) && bytes.Equal(data[c.off:end], c.written)
}

// Review looks at the disk after a corruption or a power cut, and before a
// start: it notes what recovery must not change and which entries may be lost.
func (d *Disk) Review() {
	names := d.Names() // to read a file for each of its corruptions would take minutes if it has thousands
	for i := range d.corruptions {
		c := &d.corruptions[i]
		if c.repaired {
			continue
		}
		if c.packed {
			if d.isRepaired(c, d.ReadFile) && d.isRepaired(c, d.Durable) {
				d.noteRepaired(c)
			}
			continue
		}
		lost := !c.superseded && !slices.Contains(names, c.name) && c.isMissing(d.Durable) // a power cut took the name
		// Behind a cut the right bytes come back as new entries, which may be durable in the journal alone.
		repaired := c.overwritten && c.restored(d.ReadFile) && (c.cutByRepair || c.restored(d.Durable))
		if (repaired || c.erased && !c.present(d.Durable) || lost) && !d.leftGap(c) {
			c.repaired, c.repairedAt = true, d.o.Now() // overwritten or removed, on the medium too
			if loss := d.lossOf(c); loss != nil {
				loss.unseen = true
			}
		}
	}
	for i := range d.losses {
		if d.IsCorrupt(i) {
			d.atStart[i], d.unredone[i] = filesOf(d.asFound(), i), filesOf(d.Clone(), i)
			d.updateMustKeep(i, 0)
		}
	}
}

// leftGap says whether a segment that was corrupt is gone, and later ones of its log are there: what it had is missing.
func (d *Disk) leftGap(c *corruption) bool {
	return c.isMissing(d.ReadFile) && slices.ContainsFunc(d.Names(), func(name string) bool {
		_, log := segmentNumber(name)
		return log && BucketOf(name) == c.bucket && name > c.name
	})
}
