package bucket

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	iofs "io/fs"
	"slices"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/sorted"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// DeletionsName is the file with a snapshot of the deletions up to some record, so that a start need not read all
// records. It names the tables that have the older trims and erasures. Like an index file, it may be lost or belong to
// another log.
const DeletionsName = "deletions"

// Behind its magic come numbers of 8 bytes, little endian:
//
//	records | mark and crc of the last one | hurry | count of rounds | count of segments
//	for each round: from | to
//	for each segment: compacted | first | last | since | dead | expired | erased
//
// The tables and the state follow, as package deletion encodes them. Last comes a crc of 4 bytes over all of that,
// seeded like raft.state. A file from before format 7 has another magic, and lacks the number erased and the tables.
const (
	deletionsMagic    = "SIERRADE"
	oldDeletionsMagic = "SIERRADL"
	deletionsHead     = 6
	debtNumbers       = 7
)

// deletionsBytesMax is how much of the file is read. A larger file counts as corrupt, and the log replaces it.
const deletionsBytesMax = 1 << 30

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// SavedDeletions is the content of the file DeletionsName.
type SavedDeletions struct {
	Last   event.Place // of the last record
	Tables []deletion.TableInfo

	records uint64
	hurry   deletion.Mark
	rounds  []round
	debts   []savedDebt
	state   []byte
}

// savedDebt is the debt of a segment whose file reflected the records up to compacted.
type savedDebt struct {
	compacted deletion.Mark
	debt
}

func (b *Bucket) deletionsSeed() uint32 { return segment.Seed(b.opts.Salt, b.opts.Bucket, 0) }

// State returns what the first records of the log add up to, without the trims and erasures that the tables have, and
// how many records these are. The state is nil if it can't be decoded.
func (s *SavedDeletions) State(partitions int) (_ *deletion.State, records uint64) {
	return deletion.DecodeState(s.state, partitions), s.records
}

// Encode returns the file. seed is that of raft.state.
func (s *SavedDeletions) Encode(seed uint32) []byte {
	data := []byte(deletionsMagic)
	add := func(numbers ...uint64) {
		for _, n := range numbers {
			data = binary.LittleEndian.AppendUint64(data, n)
		}
	}
	add(s.records, uint64(deletion.MarkOf(s.Last)), uint64(s.Last.CRC), uint64(s.hurry))
	add(uint64(len(s.rounds)), uint64(len(s.debts)))
	for _, r := range s.rounds {
		add(uint64(r.from), uint64(r.to))
	}
	for _, o := range s.debts {
		expired := uint64(0)
		if o.expired {
			expired = 1
		}
		add(uint64(o.compacted), uint64(o.first), uint64(o.last), uint64(o.since), o.dead, expired, uint64(o.erased))
	}
	data = append(deletion.AppendTables(data, s.Tables), s.state...)
	return binary.LittleEndian.AppendUint32(data, crc32.Update(seed, castagnoli, data))
}

// decodeDeletions is the reverse of [SavedDeletions.Encode]. It returns nil if the file is not valid.
func decodeDeletions(data []byte, seed uint32) *SavedDeletions {
	le, end := binary.LittleEndian, len(data)-4
	if end < len(deletionsMagic)+8*deletionsHead || le.Uint32(data[end:]) != crc32.Update(seed, castagnoli, data[:end]) {
		return nil
	}
	magic, data := string(data[:len(deletionsMagic)]), data[len(deletionsMagic):end]
	number := func() (n uint64) {
		n, data = le.Uint64(data), data[8:]
		return n
	}
	mark := func() deletion.Mark { return deletion.Mark(number()) }
	s := &SavedDeletions{records: number(), Last: mark().Place(uint32(number())), hurry: mark()}
	isOld := magic == oldDeletionsMagic
	rounds := number()
	debts := number()
	each := uint64(debtNumbers)
	if isOld {
		each--
	}
	if room := uint64(len(data) / 8); rounds > room || debts > room || 2*rounds+each*debts > room {
		return nil
	}
	for range rounds {
		s.rounds = append(s.rounds, round{mark(), mark()})
	}
	for range debts {
		o := savedDebt{compacted: mark()}
		o.debt = debt{first: mark(), last: mark(), since: int64(number()), dead: number(), expired: number() > 0}
		o.erased = o.last // any record may have been an erasure
		if !isOld {
			o.erased = mark()
		}
		s.debts = append(s.debts, o)
	}
	isValid := isOld
	if magic == deletionsMagic {
		s.Tables, data, isValid = deletion.DecodeTables(data)
	}
	if !isValid {
		return nil
	}
	s.state = slices.Clip(data)
	return s
}

// ReadDeletionsForCopy returns the deletions of the bucket in a directory as a copy of that bucket may have them, or
// nil if the file is missing or not valid. seed is that of raft.state.
//
// A segment in which compaction has found nothing to remove keeps its label, and the copy may have another file with
// that label. So each debt goes back to the label.
func ReadDeletionsForCopy(fs vfs.FS, dir string, seed uint32) (*SavedDeletions, error) {
	s, err := readSavedDeletions(fs, dir, seed)
	if errors.Is(err, vfs.ErrNotExist) || errors.Is(err, event.ErrCorrupt) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	for i := range s.debts {
		if o := &s.debts[i]; o.first > 0 {
			o.first = o.compacted + 1
		} else if o.last > o.compacted {
			o.restart(o.compacted)
		}
	}
	return s, nil
}

// VerifyDeletions reads the file DeletionsName in a directory, and the tables that it names, and returns their
// corruption. seed is that of raft.state. A missing file is none: a server may just have merged it with others.
func VerifyDeletions(fs vfs.FS, dir string, seed uint32) (corruption []event.CorruptionError, _ error) {
	note := func(err error) error {
		var d *event.CorruptionError
		if errors.As(err, &d) {
			corruption = append(corruption, *d)
		} else if !errors.Is(err, vfs.ErrNotExist) {
			return err
		}
		return nil
	}
	s, err := readSavedDeletions(fs, dir, seed)
	if err != nil {
		err = note(err)
		return corruption, err
	}
	for _, table := range s.Tables {
		if err := note(table.Verify(fs, dir)); err != nil {
			return nil, err
		}
	}
	return corruption, nil
}

func readSavedDeletions(fs vfs.FS, dir string, seed uint32) (*SavedDeletions, error) {
	name := dir + "/" + DeletionsName
	data, err := vfs.ReadFile(fs, name, deletionsBytesMax)
	isUnreadable := func() bool { return sorted.IsUnreadable(err) && !errors.Is(err, vfs.ErrNotExist) }
	if isUnreadable() { // one failed read must not cost all tables
		data, err = vfs.ReadFile(fs, name, deletionsBytesMax)
	}
	if isUnreadable() && !errors.Is(err, iofs.ErrPermission) {
		return nil, corrupt(name, 0, "the disk can't read it: "+err.Error())
	} else if err != nil {
		return nil, err
	}
	s := decodeDeletions(data, seed)
	if s == nil {
		return nil, corrupt(name, 0, "the file has a wrong checksum or size")
	}
	return s, nil
}

// readDeletions finds out how far the segments are compacted, and takes what the file says if that goes with the log.
func (b *Bucket) readDeletions() error {
	for _, s := range b.segs {
		if at := placeOf(packed.LabelOf(s.fileInUse())); b.hasRecord(at) {
			s.compacted = deletion.MarkOf(at)
		}
	}
	s, err := readSavedDeletions(b.fs, b.dir, b.deletionsSeed())
	isMissing := errors.Is(err, vfs.ErrNotExist)
	if err == nil {
		err = b.adoptDeletions(s)
	}
	switch {
	case isMissing:
		return nil
	case vfs.IsShortage(err):
		return err
	case err != nil:
		b.opts.Hooks.Sometimes("recovery: file of deletions unusable")
		if err != errOtherDeletions { // which is usual after a restore
			b.report.DeletionsFlaw = err
		}
		return nil
	}
	b.opts.Hooks.Sometimes("recovery: deletions from their file")
	if b.deletions.state.HasExpiries() {
		b.opts.Hooks.Sometimes("recovery: expiries from the file of deletions")
	}
	return nil
}

// hasRecord says whether a place that a file names is one of this log, and applied.
func (b *Bucket) hasRecord(at event.Place) bool {
	return at.Segment > 0 && deletion.MarkOf(at) <= deletion.MarkOf(b.End()) && b.CheckPlace(at) == nil
}

var errOtherDeletions = errors.New("the file of deletions is not one of this log")

// adoptDeletions takes over what the file says. After an error nothing has changed.
func (b *Bucket) adoptDeletions(s *SavedDeletions) error {
	if len(s.debts) > len(b.segs) || !b.hasRecord(s.Last) {
		return errOtherDeletions
	}
	state := deletion.DecodeState(s.state, b.opts.Partitions)
	if state == nil {
		return errOtherDeletions
	}
	tables, err := b.compactor.saver.openTables(s.Tables)
	if err != nil {
		return err
	}
	d := &b.deletions
	d.state = deletion.NewSet(state, tables...)
	d.records = s.records
	d.last = s.Last
	d.hurry = s.hurry
	d.rounds = s.rounds
	d.debts = make([]debt, len(s.debts))
	for i, saved := range s.debts {
		d.debts[i] = saved.debt
		seg := b.segs[i]
		if seg.isAssumed { // the inventory may be older than this file
			seg.compacted = max(seg.compacted, saved.compacted)
		}
		if seg.compacted != saved.compacted {
			d.debts[i].relabel(saved.compacted, seg.compacted)
		}
		d.debts[i].beginIn(seg.number)
	}
	return nil
}

// restart resets the debt of a segment whose file now reflects the records up to compacted.
func (o *debt) restart(compacted deletion.Mark) {
	*o = debt{last: o.last, erased: o.erased}
	if o.last > compacted {
		o.first = compacted + 1
	}
}

// beginIn moves a debt that went back to its segment's label up to the segment itself, in which no earlier record can
// have deleted anything. Otherwise an earlier hurry record would make the last segment due, and no leader seals it.
func (o *debt) beginIn(segment uint64) {
	if o.first > 0 {
		o.first = max(o.first, deletion.MarkOf(event.Place{Segment: segment})+1)
	}
}

// relabel is restart for a segment whose file has another label than was known. What a newer file still owes is no
// older than the debt was. Without that time the compaction would be overdue, and would not wait for the archive.
func (o *debt) relabel(known, found deletion.Mark) {
	since := o.since
	o.restart(found)
	if o.first > 0 && found > known {
		o.since = since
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
