package bucket

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math"
	"slices"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// DeletionsName is the file with a snapshot of the deletions up to some record, so that a start need not read all
// records. Like an index file, it may be lost or belong to another log.
const DeletionsName = "deletions"

// Behind its magic come numbers of 8 bytes, little endian:
//
//	records | mark and crc of the last one | hurry | count of rounds | count of segments
//	for each round: from | to
//	for each segment: compacted | first | last | since | dead | expired
//
// Then the state as package deletion encodes it, and a crc of 4 bytes over all of that, seeded like raft.state.
const (
	deletionsMagic = "SIERRADL"
	deletionsHead  = 6
	debtNumbers    = 6
)

// unsavedMin is how many records and streams a start may have to read, unless the state is much larger.
const unsavedMin = 4096

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// saving is the work of writing the file.
type saving struct {
	fs      vfs.FS
	name    string
	seed    uint32
	numbers []uint64
	state   *deletion.State
}

// nextSaving returns the work of writing the file DeletionsName if enough is unsaved, else nil.
func (b *Bucket) nextSaving() deletion.Work {
	d := &b.deletions
	if d.unsaved == 0 || d.unsaved < max(unsavedMin, d.state.Len()/32) && !b.opts.Hooks.Buggify("bucket/save-deletions") {
		return nil
	}
	d.unsaved = 0
	numbers := []uint64{
		d.records, uint64(deletion.MarkOf(d.last)), uint64(d.last.CRC), uint64(d.hurry),
		uint64(len(d.rounds)), uint64(len(d.debts)),
	}
	for _, r := range d.rounds {
		numbers = append(numbers, uint64(r.from), uint64(r.to))
	}
	for i, o := range d.debts {
		expired := uint64(0)
		if o.expired {
			expired = 1
		}
		numbers = append(numbers, uint64(b.segs[i].compacted), uint64(o.first), uint64(o.last), uint64(o.since), o.dead,
			expired)
	}
	return &saving{b.fs, b.name(DeletionsName), b.deletionsSeed(), numbers, d.state.Snapshot()}
}

func (b *Bucket) deletionsSeed() uint32 { return segment.Seed(b.opts.Salt, b.opts.Bucket, 0) }

// Step implements [deletion.Work].
func (w *saving) Step(int64) (bool, error) {
	data := []byte(deletionsMagic)
	for _, n := range w.numbers {
		data = binary.LittleEndian.AppendUint64(data, n)
	}
	data = w.state.Append(data)
	data = binary.LittleEndian.AppendUint32(data, crc32.Update(w.seed, castagnoli, data))
	return true, vfs.WriteFile(w.fs, w.name, data)
}

// Abandon implements [deletion.Work].
func (*saving) Abandon() {}

// readDeletions finds out how far the segments are compacted, and takes what the file says if that goes with the log.
func (b *Bucket) readDeletions() error {
	for _, s := range b.segs {
		if at := placeOf(packed.LabelOf(s.file)); b.hasRecord(at) {
			s.compacted = deletion.MarkOf(at)
		}
	}
	data, err := vfs.ReadFile(b.fs, b.name(DeletionsName), math.MaxInt64)
	if vfs.IsShortage(err) {
		return err
	}
	if err == nil && b.adoptDeletions(data) {
		b.opts.Hooks.Sometimes("recovery: deletions from their file")
		if b.deletions.state.HasExpiries() {
			b.opts.Hooks.Sometimes("recovery: expiries from the file of deletions")
		}
	} else if !errors.Is(err, vfs.ErrNotExist) {
		b.opts.Hooks.Sometimes("recovery: file of deletions unusable")
	}
	return nil
}

// hasRecord says whether a place that a file names is one of this log, and applied.
func (b *Bucket) hasRecord(at event.Place) bool {
	return at.Segment > 0 && deletion.MarkOf(at) <= deletion.MarkOf(b.End()) && b.CheckPlace(at) == nil
}

func (b *Bucket) adoptDeletions(data []byte) bool {
	le, end := binary.LittleEndian, len(data)-4
	if end < len(deletionsMagic)+8*deletionsHead || string(data[:len(deletionsMagic)]) != deletionsMagic ||
		le.Uint32(data[end:]) != crc32.Update(b.deletionsSeed(), castagnoli, data[:end]) {
		return false
	}
	data = data[len(deletionsMagic):end]
	number := func() (n uint64) {
		n, data = le.Uint64(data), data[8:]
		return n
	}
	records := number()
	last := deletion.Mark(number()).Place(uint32(number()))
	hurry := deletion.Mark(number())
	nRounds := number()
	nDebts := number()
	room := uint64(len(data) / 8)
	countsFit := nRounds <= room && nDebts <= uint64(len(b.segs)) && 2*nRounds+debtNumbers*nDebts <= room
	if !countsFit || !b.hasRecord(last) {
		return false
	}
	rounds, debts := make([]round, nRounds), make([]debt, nDebts)
	for i := range rounds {
		rounds[i] = round{deletion.Mark(number()), deletion.Mark(number())}
	}
	for i := range debts {
		compacted := deletion.Mark(number())
		debts[i] = debt{deletion.Mark(number()), deletion.Mark(number()), int64(number()), number(), number() > 0}
		if now := b.segs[i].compacted; now != compacted {
			debts[i].restart(now)
		}
	}
	state := deletion.DecodeState(slices.Clip(data), b.opts.Partitions)
	if d := &b.deletions; state != nil {
		d.state = state
		d.records = records
		d.last = last
		d.hurry = hurry
		d.rounds = rounds
		d.debts = debts
	}
	return state != nil
}

// restart resets the debt of a segment whose file now reflects the records up to compacted.
func (o *debt) restart(compacted deletion.Mark) {
	*o = debt{last: o.last}
	if o.last > compacted {
		o.first = compacted + 1
	}
}

// The label is a field of a packed file that its writer fills. That of a segment names the last record that the file
// reflects: the record's mark (u64), and the crc of its frame (u32).

func labelOf(at event.Place) (l packed.Label) {
	binary.LittleEndian.PutUint64(l[:], uint64(deletion.MarkOf(at)))
	binary.LittleEndian.PutUint32(l[8:], at.CRC)
	return l
}

func placeOf(l packed.Label) event.Place {
	return deletion.Mark(binary.LittleEndian.Uint64(l[:])).Place(binary.LittleEndian.Uint32(l[8:]))
}
