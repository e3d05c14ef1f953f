package world

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/journal"
	"sierradb/core/segment"
	"sierradb/internal/base/reserve"
	"sierradb/internal/recovery/inspect"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/damage"
	"sierradb/sim/plan"
)

// Corrupter changes the bytes on the disk of one machine, for the faults of the plan and for drills.
type Corrupter struct {
	*checker.Run
	m *Machine

	strayBytes []byte // that the disk has written to wrong places
	StrayIn    []int  // the buckets of those places
}

// spoilJournal flips a bit of the journal. A machine that is down loses power first, so that the journal is needed.
// isAimed chooses the beginning of the first batch, which later ones prove to have been synced.
func (cr *Corrupter) spoilJournal(r *actor.Rand, isAimed bool) {
	m := cr.m
	if !m.Process.Alive() {
		m.LoseUnsynced()
		m.Disk.Review()
	}
	data, err := m.Disk.ReadFile(journal.Name)
	used := m.usedBytes(journal.Name)
	if err != nil || used == 0 {
		return
	}
	const slots = 8192
	at := r.Intn(used)
	if used > slots && r.Chance(3, 4) {
		at = slots + r.Intn(used-slots)
	}
	if used > slots && isAimed {
		at = slots + r.Intn(min(used-slots, 64))
	}
	bit := r.Intn(8)
	if m.Disk.Inject(journal.Name, int64(at), []byte{data[at] ^ 1<<bit}, fmt.Sprintf("bit %d flips", bit)) {
		cr.Counters.Add("bits flipped in a journal", 1)
	}
}

// CorruptAtRest corrupts a bit or a sector at a place that f.Arg chooses.
func (cr *Corrupter) CorruptAtRest(f *plan.Fault) {
	r := actor.NewRand(uint64(f.Arg))
	name, end := cr.chooseFile(r, f.File)
	if cr.Knobs.JournalSize > 0 && (f.File == journal.Name || f.File == "" && r.Chance(1, 3)) {
		cr.spoilJournal(r, f.File == journal.Name)
		return
	}
	if end == 0 {
		return
	}
	// At the end of the log a corruption looks like a torn write: often aim there.
	from := 0
	if r.Chance(1, 2) {
		from = max(0, end-200)
	}
	at := int64(r.Range(from, end-1))
	data, err := cr.m.Disk.ReadFile(name)
	if err != nil {
		panic("sim: a listed file can't be read: " + err.Error())
	}
	if f.Kind == plan.BitFlip {
		bit := uint8(r.Intn(8))
		if cr.m.Disk.Inject(name, at, []byte{data[at] ^ 1<<bit}, fmt.Sprintf("bit %d flips", bit)) {
			cr.Counters.Add("bits flipped", 1)
		}
		return
	}
	unit := int64(cr.Knobs.Sector)
	at = at / unit * unit
	if cr.m.Disk.Inject(name, at, make([]byte, min(unit, int64(len(data))-at)), "a sector is zeroed") {
		cr.Counters.Add("sectors zeroed", 1)
	}
}

// chooseFile chooses a file of the store and returns where its data end. Often it is
// the last segment of a bucket or the one before: only the segment after it tells that
// corrupted frames at its end are no torn tail. want, unless it is empty, is how the name must end.
func (cr *Corrupter) chooseFile(r *actor.Rand, want string) (name string, end int) {
	if want == "" {
		want = Choose(r, ".seg", ".seg", ".seg", ".seg", ".seg", "raft.state", "raft.state", "store.state",
			index.Ext, index.Ext, "")
	}
	newest, before := r.Chance(1, 2), r.Chance(1, 2)
	if want == index.Ext {
		newest, before = false, false // what stands in front of other files shows whether they stay in order
	}
	var names []string
	last := "" // last segment of the bucket, if the one before is wanted
	for _, name := range cr.m.Disk.Names() {
		if !strings.HasSuffix(name, want) || name == reserve.Name { // nobody reads that
			continue
		}
		if n := len(names); n > 0 && damage.BucketOf(names[n-1]) == damage.BucketOf(name) {
			switch {
			case newest:
				names[n-1] = name // the bucket's last segment instead of the one before
				continue
			case before && cr.m.usedBytes(name) > segment.HeaderSize:
				if last != "" {
					names[n-1] = last
				}
				last = name
				continue
			case before:
				continue // prepared and still empty
			}
		}
		last = ""
		names = append(names, name)
	}
	if len(names) == 0 {
		return "", 0
	}
	name = names[r.Intn(len(names))]
	data, err := cr.m.Disk.ReadFile(name)
	if err != nil {
		panic("sim: a listed file can't be read: " + err.Error())
	}
	return name, min(len(bytes.TrimRight(data, "\x00"))+16, len(data))
}

// injectStray puts the bytes of a misdirected write into a file.
func (cr *Corrupter) injectStray(name string, off int64, moved []byte) {
	if cr.m.Disk.Inject(name, off, moved, "a write lands elsewhere") {
		cr.strayBytes = append(cr.strayBytes, moved...)
		cr.StrayIn = append(cr.StrayIn, damage.BucketOf(name))
	}
}

// CorruptEnd destroys the frames of a bucket's log from an entry on, as far as they are in plain files.
func (cr *Corrupter) CorruptEnd(bucket int, from uint64, leavesZeros bool) {
	cr.corruptFrames(bucket, func(index uint64) bool { return index >= from }, leavesZeros, "the end of a log is damaged")
}

// CorruptEntries destroys the frames of some entries of a node that is down, as far as they are in plain files.
func (cr *Corrupter) CorruptEntries(bucket int, entries ...uint64) {
	cr.corruptFrames(bucket, func(index uint64) bool { return slices.Contains(entries, index) }, false,
		"an entry is corrupted")
}

// MisplaceEntry moves the frame of an entry over that of a later one, as a misdirected write does, on a node that is
// down. It does nothing unless the frames have the same size and are in the same plain file.
func (cr *Corrupter) MisplaceEntry(bucket int, entry, over uint64) {
	m := cr.m
	if m.Disk.IsCorrupt(-1) || m.Repairs.redoJournal(nil) != nil {
		return
	}
	log := m.Disk.Log(bucket)
	from, to := log[entry-1], log[over-1]
	data, err := m.Disk.ReadFile(from.File)
	if err != nil || from.Packed || from.File != to.File || from.Size != to.Size {
		return
	}
	moved := bytes.Clone(data[from.Offset:][:from.Size])
	cr.Spoil(from.File, from.Offset, from.Size, true, "a write is lost")
	cr.injectStray(to.File, to.Offset, moved)
}

// ExposeReplaced puts in the place of a transaction one that an earlier leader could have proposed, with the same
// numbers and another payload. A file has that if the disk has lost the write which replaced it, in reused blocks.
func (cr *Corrupter) ExposeReplaced(f damage.Frame) {
	disk := cr.m.Disk
	data, err := disk.ReadFile(f.File)
	_, seed, _ := disk.Segment(f.File)
	if err != nil || f.Packed || int64(len(data)) < f.Offset+f.Size ||
		slices.Contains(disk.Names(), f.File+damage.CompactedSuffix) {
		return
	}
	replaced := f.Entry
	replaced.Term--
	replaced.Data = bytes.Clone(replaced.Data)
	replaced.Data[len(replaced.Data)-1] ^= 1
	frame, _ := segment.AppendFrame(nil, seed, segment.FramePrev(data[f.Offset:]), replaced)
	if disk.Inject(f.File, f.Offset, frame, "a write is lost, and a replaced entry is back") {
		cr.m.World.Counters.Add("replaced entries brought back", 1)
	}
}

func (cr *Corrupter) corruptFrames(bucket int, isHit func(index uint64) bool, leavesZeros bool, why string) {
	m := cr.m
	if m.Disk.IsCorrupt(-1) || m.SpaceShort || m.Repairs.redoJournal(nil) != nil { // a redo would repair the corruption
		return
	}
	for _, f := range m.Disk.Log(bucket) {
		if isHit(f.Entry.Index) && !f.Packed {
			cr.Spoil(f.File, f.Offset, f.Size, leavesZeros, why)
		}
	}
}

// CorruptState destroys a bucket's raft.state.
func (cr *Corrupter) CorruptState(bucket int) {
	cr.Spoil(inspect.StatePath(event.BucketID(bucket)), 0, segment.StateSize, false, "raft.state is damaged")
}

// Spoil flips all bits of a part of a file, or leaves only zeros there.
func (cr *Corrupter) Spoil(name string, off, size int64, leavesZeros bool, why string) {
	data, err := cr.m.Disk.ReadFile(name)
	if err != nil {
		panic("sim: " + err.Error())
	}
	wrong := bytes.Clone(data[off:min(int64(len(data)), off+size)])
	for i := range wrong {
		wrong[i] ^= 0xff
		if leavesZeros {
			wrong[i] = 0
		}
	}
	cr.m.Disk.Inject(name, off, wrong, why)
}
