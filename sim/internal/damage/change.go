package damage

import (
	"bytes"
	"slices"
	"strings"

	"sierradb/core/index"
	"sierradb/core/journal"
	"sierradb/vfs"
)

// NoteChange notes that the node wrote where a corruption is, or continued without the
// corrupted bytes. It compares the file, because the operation may have failed. booting says whether the node is
// recovering, which may cut its logs.
func (d *Disk) NoteChange(op vfs.Op, booting bool) {
	if op.Kind == vfs.OpPreallocate {
		return
	}
	goesOn := op.Kind == vfs.OpWrite && slices.ContainsFunc(d.corruptions, func(c corruption) bool {
		return c.isFollowedBy(op)
	})
	for i := range d.corruptions {
		c := &d.corruptions[i]
		if c.bucket != BucketOf(op.Name) || c.repaired || c.packed {
			continue
		}
		c.superseded = c.superseded || goesOn
		if loss := d.lossOf(c); loss != nil && booting && op.Kind != vfs.OpWrite &&
			!strings.Contains(op.Name, index.Ext) {
			loss.recoveryCuts = true
		}
		c.laterFilesRemoved = c.laterFilesRemoved || op.Kind == vfs.OpRemove && c.name < op.Name
		c.superseded = c.superseded || strings.HasSuffix(c.name, "raft.state")
		if op.Kind == vfs.OpRename && c.name == op.To && strings.HasSuffix(c.name, index.Ext) { // it was made anew
			c.overwritten, c.erased = true, true
			d.o.IndexRemade(c.bucket)
		}
		if op.Kind == vfs.OpRename && c.name == op.To && strings.HasSuffix(op.Name, CompactedSuffix) {
			c.overwritten = true // it struck after the segment was copied, and its offset means nothing in the copy
		}
		if c.name != op.Name {
			continue
		}
		data, err := d.ReadFile(c.name)
		if err == nil && c.name == journal.Name && op.Kind == vfs.OpWrite {
			if c.erased && !c.present(d.Durable) { // a later batch may have the same bytes by chance
				c.repaired, c.repairedAt = true, d.o.Now()
				continue
			}
			c.endAtBatch(data, op.Offset)
		}
		end := c.off + int64(len(c.written))
		switch {
		case err != nil || int64(len(data)) <= c.off:
			c.overwritten, c.erased = true, true
			d.noteLogRemoved(c, err != nil)
			if strings.HasSuffix(c.name, index.Ext) {
				d.o.IndexRemade(c.bucket)
			}
		case int64(len(data)) < end:
			c.overwritten = true
		case int64(len(data)) == max(end, c.frameEnd) && op.Kind == vfs.OpTruncate:
			c.superseded = true // the log ends with a misplaced frame now
		case op.Kind == vfs.OpWrite && !bytes.Equal(data[c.off:end], c.written):
			c.overwritten = true
			// If the right bytes stand there again, or some of them, they have to reach the medium.
			c.erased = c.erased || op.Offset <= c.off && end <= op.Offset+int64(op.Size) && !c.mixed(data[c.off:end])
		}
	}
}

// mixed says whether nothing but right and wrong bytes stands at the place.
func (c *corruption) mixed(is []byte) bool {
	for i, b := range is {
		if b != c.original[i] && b != c.written[i] {
			return false
		}
	}
	return true
}

// isFollowedBy says whether a write continues the log after the frames of a misdirected write, in empty
// space or over older frames: the node uses them where they are.
func (c *corruption) isFollowedBy(op vfs.Op) bool {
	_, log := segmentNumber(c.name)
	end := c.off + int64(len(c.written))
	blank := len(bytes.Trim(c.original, "\x00")) == 0
	behindFrame := c.frameEnd > 0 && op.Offset == c.frameEnd
	return log && c.name == op.Name && !c.repaired && (blank && op.Offset >= end || behindFrame)
}

// noteLogRemoved notes that a start removed the first segment of a log that may be lost
// completely. The new log may begin with the same bytes, so its entries would not show
// that.
func (d *Disk) noteLogRemoved(c *corruption, removed bool) {
	loss := d.lossOf(c)
	if number, log := segmentNumber(c.name); log && number == 1 && removed && loss.Possible && loss.MustKeep == 0 {
		d.o.LogLost(c.bucket)
	}
}
