package damage

import (
	"maps"
	"math"
	"slices"
	"strings"

	"sierradb/core/event"
	"sierradb/core/segment"
)

// Which entries a corruption may cost (rules S1, S2): those from the first corrupted frame
// on, because a start may take them for a torn tail, but none up to the highest commit
// index that the disk still names.

// Loss is what corruption may cost the log of a bucket.
type Loss struct {
	Possible bool   // entries above MustKeep may be missing in the next life (rule S1)
	MustKeep uint64 // the highest commit index that the disk still names, or the last entry before all corruption

	intact       uint64 // last entry before any corruption
	recoveryCuts bool   // a start has begun to cut the log
	unseen       bool   // the node wrote over a corruption, and has not stated a new entry since
}

// Settle notes that the node has stated a new entry: all others came back, or are known to be lost.
func (l *Loss) Settle() { l.Possible, l.recoveryCuts, l.unseen = false, false, false }

// lossOf returns what corruption may cost the log that a corruption is in, nil for a file of the store.
func (d *Disk) lossOf(c *corruption) *Loss {
	if c.bucket < 0 {
		return nil
	}
	return &d.losses[c.bucket]
}

// NoteSkipped notes that a start reads the log of a bucket from behind an entry that the index files have, or all of
// it if entry is 0. A frame that the disk has misplaced before that entry is not read, so it proves no commit.
func (d *Disk) NoteSkipped(bucket int, entry uint64) { d.updateMustKeep(bucket, entry) }

// updateMustKeep notes which entries of a bucket must survive a start that reads behind the entry skipped. If a
// start dies while it cuts what it takes for a torn tail, the bytes that it destroyed
// don't count as lost evidence: what had to survive before still has to.
func (d *Disk) updateMustKeep(bucket int, skipped uint64) {
	loss := &d.losses[bucket]
	whole, costs := d.mayCostEntries(bucket)
	if !costs || loss.Possible && loss.recoveryCuts {
		return
	}
	if loss.Possible {
		whole = min(whole, loss.intact)
	}
	files := d.atStart[bucket]
	end := d.logEnd(files)
	if slices.ContainsFunc(d.corruptions, func(c corruption) bool {
		return c.bucket == bucket && !c.repaired && c.hitFirst == end.entry+1
	}) {
		whole = min(whole, end.entry) // when the frame was hit, the cache may have had it in a journal whose sync had failed
	}
	if skipped > end.entry {
		end = d.logEndBehind(bucket, files, skipped)
	}
	loss.Possible = true
	loss.intact = whole
	loss.MustKeep = max(whole, d.commitNamed(bucket, files, end))
}

// mayCostEntries says whether a corruption in the log of a bucket may cost entries, and
// which is the last entry that is not affected. Corruption of raft.state costs none.
func (d *Disk) mayCostEntries(bucket int) (whole uint64, costs bool) {
	whole = math.MaxUint64
	for i := range d.corruptions {
		c := &d.corruptions[i]
		if _, log := segmentNumber(c.name); log && c.bucket == bucket && !c.repaired {
			whole, costs = min(whole, c.intact), true
		}
	}
	return whole, costs
}

// logEnd is where a valid log ends on a disk: at the first frame that is not valid, or
// after the last one.
type logEnd struct {
	entry  uint64 // last valid entry
	crc    uint32 // of its frame
	number uint64 // of its segment, 0 for none
	start  int64  // of the frames in it
	off    int64  // after the last frame
}

// logEnd reads the log in order.
func (d *Disk) logEnd(files map[string][]byte) logEnd { return d.readOn(files, logEnd{}) }

// logEndBehind reads the log in order from behind an entry, whatever is corrupt before it.
func (d *Disk) logEndBehind(bucket int, files map[string][]byte, entry uint64) logEnd {
	for _, f := range d.Log(bucket) {
		data, _ := Unpacked(files[f.File])
		if f.Entry.Index != entry || f.Offset >= int64(len(data)) {
			continue
		}
		number, seed, _ := d.Segment(f.File)
		_, start, err := segment.DecodeHeader(seed, number, data)
		if found, flaw := segment.DecodeFrame(seed, data[f.Offset:]); err == nil && flaw == nil {
			return d.readOn(files, logEnd{entry: entry, crc: found.CRC, number: number, start: start, off: f.Offset + f.Size})
		}
	}
	return d.logEnd(files)
}

// readOn reads the frames that continue a log.
func (d *Disk) readOn(files map[string][]byte, end logEnd) logEnd {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		number, seed, ok := d.Segment(name)
		if !ok || number < end.number {
			continue
		}
		data, _ := Unpacked(files[name])
		start, off := end.start, end.off
		if number > end.number {
			h, size, err := segment.DecodeHeader(seed, number, data)
			if err != nil || h.Base != end.entry+1 || h.PrevCRC != end.crc {
				return end
			}
			start, off = size, size
		}
		for off < int64(len(data)) {
			f, err := segment.DecodeFrame(seed, data[off:])
			if err != nil || f.Entry.Index != end.entry+1 || f.PrevCRC != end.crc {
				break // the log goes on in the next file, or ends
			}
			off += f.Size
			end = logEnd{entry: f.Entry.Index, crc: f.CRC, number: number, start: start, off: off}
		}
	}
	return end
}

// commitNamed is the highest commit index in the files of a bucket: in a slot of
// raft.state, or in a whole frame after the end of the valid log. Such a frame counts
// only if there is room for all frames that its index implies between the two.
func (d *Disk) commitNamed(bucket int, files map[string][]byte, end logEnd) uint64 {
	var commit uint64
	for name, data := range files { //det:ok a maximum
		if strings.HasSuffix(name, "raft.state") {
			st, _ := newestState(segment.Seed(d.Salt, event.BucketID(bucket), 0), data)
			commit = max(commit, st.Commit)
			continue
		}
		number, ok := segmentNumber(name)
		if !ok || number < end.number {
			continue
		}
		seed, _ := d.seed(name)
		var from int64
		var between uint64
		switch {
		case number == end.number:
			from = end.off
		case end.number == 0:
			between = framesIn(d.o.SegmentSize) * (number - 1)
		default:
			between = framesIn(d.o.SegmentSize+end.start-end.off) + framesIn(d.o.SegmentSize)*(number-end.number-1)
		}
		data, _ = Unpacked(data)
		commit = max(commit, commitInFrames(seed, data, from, end.entry+1, between))
	}
	return commit
}

// SavedCommit returns the commit index in a bucket's raft.state. isIntact is false if a slot is torn, or if the file
// was ever corrupted.
func (d *Disk) SavedCommit(name string) (commit uint64, isIntact bool) {
	data, err := d.ReadFile(name)
	if err != nil || slices.ContainsFunc(d.corruptions, func(c corruption) bool { return c.name == name }) {
		return 0, false
	}
	seed := segment.Seed(d.Salt, event.BucketID(BucketOf(name)), 0)
	for slot := range slices.Chunk(data, segment.SlotSize) {
		if _, isValid := newestState(seed, slot); !isValid {
			return 0, false
		}
	}
	st, found := newestState(seed, data)
	return st.Commit, found
}

// framesIn is how many frames fit into so many bytes at most.
func framesIn(bytes int64) uint64 { return uint64(bytes / segment.FrameMin) }

// newestState reads the newest valid slot of a raft.state; found says whether there is one.
func newestState(seed uint32, data []byte) (newest segment.State, found bool) {
	var last uint64
	for off := 0; off+segment.SlotUsed <= len(data); off += segment.SlotSize {
		if seq, st, ok := segment.DecodeSlot(seed, data[off:]); ok && seq > last {
			last = seq
			newest = st
			found = true
		}
	}
	return newest, found
}

// commitInFrames is the highest commit index that the frames from an offset on name.
// next is the first entry that the log lacks, between how many frames fit before the
// offset.
func commitInFrames(seed uint32, data []byte, from int64, next, between uint64) (commit uint64) {
	for off := from; off < int64(len(data)); off += segment.FrameAlign {
		f, err := segment.DecodeFrame(seed, data[off:])
		if err != nil || f.Entry.Kind != segment.Transaction || f.Entry.Index <= next ||
			f.Entry.Index-next > between+framesIn(off-from) {
			continue
		}
		if h, err := segment.DecodeHead(f.Entry.Index, f.Entry.Data); err == nil {
			commit = max(commit, h.Commit)
		}
	}
	return commit
}
