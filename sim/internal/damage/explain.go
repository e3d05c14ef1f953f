package damage

import (
	"path"
	"strings"

	"sierradb/core/event"
	"sierradb/core/segment"
)

// StateAtStart returns what the raft.state of a corrupt bucket said when this life began, false if nothing in it was
// valid.
func (d *Disk) StateAtStart(bucket int) (st segment.State, found bool) {
	for name, data := range d.atStart[bucket] { //det:ok there is one raft.state
		if strings.HasSuffix(name, "raft.state") {
			st, found = newestState(segment.Seed(d.Salt, event.BucketID(bucket), 0), data)
		}
	}
	return st, found
}

// Explains says whether corruption of a bucket can make recovery report this place.
func (d *Disk) Explains(bucket int, e *event.CorruptionError) bool {
	files := d.Files(bucket)
	for i := range d.corruptions {
		c := &d.corruptions[i]
		_, left := files[c.name]
		// What raft.state lost may be noticed long after its slot was written again, and what stood in a file until
		// that is there again.
		if c.bucket == bucket && (!c.repaired || c.superseded || !left) && d.explains(c, e, files) {
			return true
		}
	}
	return false
}

// explains says whether a corruption can make recovery report this place.
//
// In the corrupted file that is the frame which is hit or one before it, and offset 0 only when header or table are
// hit. If the node has written over the corruption since, as over a torn tail, the log breaks after it. A later segment
// is reported at offset 0, because its header does not continue the log. The log can also stop behind a misplaced
// frame, or at the end of a file whose successor was corrupted and moved away.
func (d *Disk) explains(c *corruption, e *event.CorruptionError, files map[string][]byte) bool {
	data, there := files[e.File]
	switch {
	case !there:
		return e.Offset == 0 && path.Dir(e.File) == path.Dir(c.name)
	case c.packed && e.File == c.name:
		return true
	case e.Offset < 0 || e.Offset > int64(len(data)):
		return false
	case strings.HasSuffix(e.File, "raft.state") || strings.HasSuffix(c.name, "raft.state"):
		return e.File == c.name
	case e.File < c.name:
		_, left := files[c.name]
		return !left && e.Offset == int64(len(data))
	case e.File > c.name:
		return c.overwritten || e.Offset == 0
	case e.Offset == 0:
		return c.off < d.headerEnd(c, data)
	}
	return c.overwritten || e.Offset < c.off+int64(len(c.written)) || e.Offset == c.frameEnd
}

// headerEnd is where header and table of a corrupted segment end. If there is no valid
// header even without the corruption, it is the size of a header alone.
func (d *Disk) headerEnd(c *corruption, data []byte) int64 {
	whole := append([]byte(nil), data...)
	if c.off < int64(len(whole)) {
		copy(whole[c.off:], c.original)
	}
	number, _ := segmentNumber(c.name)
	seed, _ := d.seed(c.name)
	if _, size, err := segment.DecodeHeader(seed, number, whole); err == nil {
		return size
	}
	return segment.HeaderSize
}
