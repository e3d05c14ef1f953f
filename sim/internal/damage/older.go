package damage

import (
	"bytes"
	"slices"

	"sierradb/core/segment"
)

// WatchEnds is called before a tool repairs the disk. The function that it returns is called afterwards, before
// [Disk.NoteRepair], and tells lost from which entry on the tool has put an older end in place of that of a log.
//
// A backup may have entries that corruption has cost the log since, and whose indexes were given again. If no frame of
// the newer ones is left either, the disk is as if they had never been written, and the tool has to believe the backup
// (docs/internals/format.md, section 8). If one is left, or the head of the first, nothing is excused.
func (d *Disk) WatchEnds() (note func(lost func(bucket int, from uint64))) {
	logs := make([][]Frame, len(d.losses))
	files := d.segments(false)
	right := d.segments(true)
	for b := range logs {
		if d.LogIsCorrupt(b) {
			logs[b] = d.Log(b)
		}
	}
	return func(lost func(bucket int, from uint64)) {
		for b, log := range logs {
			if len(log) == 0 {
				continue
			}
			f, found := firstReplaced(log, d.Log(b))
			if !found || bytes.Equal(f.headIn(files), f.headIn(right)) || d.firstFrameIn(files, b, f.Entry) > 0 {
				continue
			}
			for i := range d.corruptions {
				if c := &d.corruptions[i]; c.bucket == b && !c.repaired && c.hitLast >= f.Entry.Index {
					c.overwritten, c.superseded = true, true // its old bytes would corrupt what stands there now
				}
			}
			lost(b, f.Entry.Index)
		}
	}
}

// firstReplaced returns the first entry of a log whose index has an entry of an earlier term afterwards.
func firstReplaced(before, after []Frame) (Frame, bool) {
	for _, f := range before {
		if slices.ContainsFunc(after, func(a Frame) bool {
			return a.Entry.Index == f.Entry.Index && a.Entry.Term < f.Entry.Term
		}) {
			return f, true
		}
	}
	return Frame{}, false
}

// headIn returns what some files have in the place of the head of a frame.
func (f *Frame) headIn(files map[string][]byte) []byte {
	data := files[f.File]
	data = data[min(f.Offset, int64(len(data))):]
	return data[:min(segment.FrameHead, len(data))]
}

// HidesNewer says whether a log goes on after the entries from first to last, but nothing in it shows that they differ
// from older ones with their indexes: not their frames, not the head of the first, and neither the frame nor the
// segment header that follows them.
func (d *Disk) HidesNewer(bucket int, first segment.Entry, last uint64) bool {
	files, right := d.segments(false), d.segments(true)
	log := d.Log(bucket)
	for i, f := range log {
		hasHead := f.Entry.Index == first.Index && bytes.Equal(f.headIn(files), f.headIn(right))
		beginsSegment := i > 0 && f.Entry.Index == last+1 && f.File != log[i-1].File
		header := right[f.File][:min(segment.HeaderSize, len(right[f.File]))]
		if hasHead || beginsSegment && bytes.HasPrefix(files[f.File], header) {
			return false
		}
	}
	return d.firstFrameIn(files, bucket, first) > last+1
}

// firstFrameIn returns the lowest index among the intact frames of an entry and of those that follow it, wherever these
// frames stand. It returns 0 if there is no such frame.
func (d *Disk) firstFrameIn(files map[string][]byte, bucket int, e segment.Entry) (first uint64) {
	for name, data := range files { //det:ok a minimum
		seed, _ := d.seed(name)
		for off := 0; BucketOf(name) == bucket && off < len(data); off += segment.FrameAlign {
			f, err := segment.DecodeFrame(seed, data[off:])
			if err == nil && f.Entry.Index >= e.Index && f.Entry.Term >= e.Term && (first == 0 || f.Entry.Index < first) {
				first = f.Entry.Index
			}
		}
	}
	return first
}
