package core

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"path"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"

	"github.com/google/uuid"
)

// identity is the content of store.state. The file has two slots: areas of 4 KiB that each hold the whole identity.
// They are written one after the other, so a torn write leaves one slot valid. A slot begins with 96 bytes, little
// endian:
//
//	 0  magic       8   "SIERRADB"
//	 8  format      u32 formatWhole to formatNewest
//	12  complete    u32 1 once all buckets were created, 0 before
//	16  seq         u64 number of the write, from 1; the valid slot with the higher one counts
//	24  cluster     16  uuid
//	40  node        16  uuid
//	56  buckets     u32
//	60  partitions  u32
//	64  segment     u64 size in bytes
//	72  salt        u64
//	80  founding    u32 bytes of the founding record, which follows at 96; 0: a single node
//	84  crc         u32 crc32c of the founding record
//	88  placed      u32 with formatCommitTimes: 1 if a map says which buckets the store should have; else 0.
//	                    From formatJournal on: that, plus 2 with commit times, plus 4 times the journal's id
//	92  crc         u32 crc32c over the 92 bytes before it
type identity struct {
	placed      bool                // a map says which buckets the store should have
	logs        segment.StoreFormat // the newest format of frames that the logs may contain
	journal     uint32              // the id of the journal that may have what the segments lack; 0: there is none
	bucketsMade bool
	seq         uint64
	cluster     uuid.UUID
	node        uuid.UUID
	buckets     int
	partitions  int
	segmentSize int64
	salt        uint64
	group       group
	series      uint64 // see marks.go; 0: there is none
}

const (
	stateName  = "store.state"
	stateTemp  = "store.state.tmp"
	stateMagic = "SIERRADB"
	slotSize   = 4 << 10
	slotHead   = 96

	formatWhole       = 1 // the store has all buckets
	formatPlaced      = 2 // a map says which buckets the store should have
	formatCommitTimes = 3 // 1 or 2, with commit times, tombstones, own partitions and packed segments
	formatJournal     = 4 // 1, 2 or 3, with a journal
	formatUpgraded    = 5 // formatCommitTimes with or without a journal, and frames that need segment.FormatUpgraded

	formatNewest = uint32(segment.FormatNewest) // from formatUpgraded on, the number is that of the frames

	journalMax = 1<<30 - 1 // the highest id of a journal
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (id identity) encode() []byte {
	record := id.group.encode()
	b := make([]byte, slotHead, slotHead+len(record))
	le := binary.LittleEndian
	copy(b, stateMagic)
	switch {
	case id.journal != 0 || id.logs > formatJournal:
		le.PutUint32(b[8:], max(formatJournal, uint32(id.logs)))
		le.PutUint32(b[88:], id.journal<<2|bit(id.logs > 0)<<1|bit(id.placed))
	case id.logs > 0:
		le.PutUint32(b[8:], formatCommitTimes)
		le.PutUint32(b[88:], bit(id.placed))
	case id.placed:
		le.PutUint32(b[8:], formatPlaced)
	default:
		le.PutUint32(b[8:], formatWhole)
	}
	le.PutUint32(b[12:], bit(id.bucketsMade))
	le.PutUint64(b[16:], id.seq)
	copy(b[24:], id.cluster[:])
	copy(b[40:], id.node[:])
	le.PutUint32(b[56:], uint32(id.buckets))
	le.PutUint32(b[60:], uint32(id.partitions))
	le.PutUint64(b[64:], uint64(id.segmentSize))
	le.PutUint64(b[72:], id.salt)
	if len(record) > 0 {
		le.PutUint32(b[80:], uint32(len(record)))
		le.PutUint32(b[84:], crc32.Checksum(record, castagnoli))
	}
	setChecksum(b)
	return appendSeries(append(b, record...), id.series)
}

func bit(set bool) uint32 {
	if set {
		return 1
	}
	return 0
}

// setChecksum fills in the crc of a slot.
func setChecksum(b []byte) {
	binary.LittleEndian.PutUint32(b[92:], crc32.Checksum(b[:92], castagnoli))
}

// errFormat is returned for a slot that is intact but has another format version.
var errFormat = errors.New("the format is not known to this version")

// decodeIdentity decodes a slot. ok is false if the slot is torn or corrupt.
func decodeIdentity(b []byte) (id identity, ok bool, err error) {
	le := binary.LittleEndian
	if string(b[:8]) != stateMagic || le.Uint32(b[92:]) != crc32.Checksum(b[:92], castagnoli) {
		return id, false, nil
	}
	format := le.Uint32(b[8:])
	if format < formatWhole || format > formatNewest {
		return id, false, fmt.Errorf("%w: it is %d, expected %d to %d; use the later release that has created or upgraded "+
			"this store", errFormat, format, formatWhole, formatNewest)
	}
	g, ok := decodeGroup(b[slotHead:], le.Uint32(b[80:]), le.Uint32(b[84:]))
	has := le.Uint32(b[88:])
	var logs segment.StoreFormat
	if format >= formatUpgraded {
		logs = segment.StoreFormat(format)
	} else if format == formatCommitTimes || has&2 != 0 {
		logs = segment.FormatCommitTimes
	}
	return identity{
		placed: format == formatPlaced || has&1 != 0, logs: logs, journal: has >> 2,
		bucketsMade: le.Uint32(b[12:]) == 1, seq: le.Uint64(b[16:]),
		cluster: uuid.UUID(b[24:40]), node: uuid.UUID(b[40:56]),
		buckets: int(le.Uint32(b[56:])), partitions: int(le.Uint32(b[60:])),
		segmentSize: int64(le.Uint64(b[64:])), salt: le.Uint64(b[72:]), group: g, series: decodeSeries(b),
	}, ok, nil
}

// identityFile reads, creates and updates store.state.
type identityFile struct {
	fs             vfs.FS
	hooks          actor.Hooks
	file           vfs.File
	id             identity
	slot           int  // the slot that holds id
	slotCorrupt    bool // a slot is torn or corrupt
	slotHasJournal bool // a slot names a journal, even if only the older slot does
	warnings       []string
}

func newIdentityFile(fs vfs.FS, hooks actor.Hooks) *identityFile {
	if hooks == nil {
		hooks = actor.NoHooks{}
	}
	return &identityFile{fs: fs, hooks: hooks}
}

// ErrNoDatabase is returned by Open with Options.Existing.
var ErrNoDatabase = errors.New("there is no database, and existing = true refuses to make one; is the volume mounted?")

// load reads store.state, or creates the file if the directory has no store. A caller that will lock the file passes
// vfs.Write.
func (f *identityFile) load(o Options, flag vfs.Flag) error {
	file, err := f.fs.Open(stateName, flag)
	if errors.Is(err, vfs.ErrNotExist) && !o.ReadOnly {
		if err := f.refuseOrphanedBuckets(); err != nil {
			return err
		}
		if o.Existing {
			return ErrNoDatabase
		}
		f.warnings = append(f.warnings, "there was no database: a new one is made")
		if err := f.create(o); err != nil {
			return err
		}
		file, err = f.fs.Open(stateName, flag)
	}
	if err != nil {
		return err
	}
	f.file = file
	if !o.ReadOnly {
		// If the last process was killed, the file's name may not be durable yet. The name must be durable before any
		// bucket exists, because buckets without store.state look like a corrupt store.
		if err := f.fs.SyncDir("."); err != nil {
			return err
		}
		// The file's last write may be unsynced, too. A power cut during the next write could then tear both slots.
		if err := f.sync(); err != nil {
			return err
		}
	}
	err = f.read()
	if err == nil && f.slotCorrupt {
		err = f.read() // a read can fail transiently, and the next write must not hit the only valid slot
	}
	if err != nil {
		return err
	}
	if f.id.seq == 0 {
		return &event.CorruptionError{File: stateName, Offset: 0, Reason: "no slot is valid"}
	}
	if f.slotCorrupt {
		f.hooks.Sometimes("store: slot of the identity corrupt")
		f.warnings = append(f.warnings, fmt.Sprintf("one of two copies in %s is corrupt; the other is in use", stateName))
	}
	return nil
}

// read reads both slots from the disk.
func (f *identityFile) read() error {
	if err := f.file.Evict(); err != nil {
		return fmt.Errorf("evict %s: %w", stateName, err)
	}
	b := make([]byte, 2*slotSize)
	if _, err := f.file.ReadAt(b, 0); err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("read %s: %w", stateName, err)
	}
	f.id, f.slotCorrupt = identity{}, false
	for i := range 2 {
		id, ok, err := decodeIdentity(b[i*slotSize:][:slotSize])
		if err != nil {
			return fmt.Errorf("%s: %w", stateName, err)
		}
		if ok && id.seq > f.id.seq {
			f.id, f.slot = id, i
		}
		f.slotCorrupt, f.slotHasJournal = f.slotCorrupt || !ok, f.slotHasJournal || ok && id.journal != 0
	}
	return nil
}

// lockState locks store.state for as long as the file is open.
func lockState(file vfs.File) error {
	free, err := file.TryLock()
	if err == nil && !free {
		err = &vfs.LockedError{Name: stateName, Owner: "another process, whose file LOCK was deleted"}
	}
	return err
}

// refuseOrphanedBuckets returns an error if there are buckets although store.state is missing.
// A new store.state would hide their events.
func (f *identityFile) refuseOrphanedBuckets() error {
	names, err := f.fs.List("buckets")
	if errors.Is(err, vfs.ErrNotExist) {
		return nil
	}
	if err != nil || len(names) == 0 {
		return err
	}
	if slices.ContainsFunc(names, func(bucket string) bool {
		inside, _ := f.fs.List(path.Join("buckets", bucket)) // after an error, corruption is reported below
		return slices.Contains(inside, "segments/")
	}) {
		return errOriginal
	}
	return &event.CorruptionError{File: stateName, Offset: 0, Reason: "the file is missing, but there are buckets"}
}

var errOriginal = errors.New("it is a data directory of the original SierraDB, whose files have another format: " +
	"choose an empty directory, and bring the events over as docs/guides/import-export.md says")

// create writes store.state under a temporary name and renames it, so that no reader sees a partial file. It overwrites
// what an interrupted attempt has left.
func (f *identityFile) create(o Options) error {
	if o.Founding == nil && o.Node != 0 {
		return fmt.Errorf("%w: a new store of node %d needs the founding of its cluster", event.ErrInvalid, o.Node)
	}
	if o.SegmentSize == 0 {
		o.SegmentSize = DefaultSegmentSize
	}
	id := identity{
		seq: 1, cluster: newCluster(o.Rand), node: newUUID(o.Rand), salt: o.Rand.Uint64(),
		buckets: o.Buckets, partitions: o.Partitions, segmentSize: o.SegmentSize, logs: segment.FormatNewest,
	}
	if o.ID != uuid.Nil {
		id.node = o.ID
	}
	if o.Founding != nil {
		id.cluster = o.Founding.Cluster
		id.salt = o.Founding.Salt
		id.group = foundingGroup(o.Node, o.Founding)
		id.group.joinedID, id.logs = o.RaftID, o.Founding.Format
	}
	id.logs = max(id.logs, segment.FormatMin)
	if o.Map != nil {
		id.placed, id.bucketsMade = true, true
		if err := markAwaited(f.fs, nil, o.Map, int(o.Node)); err != nil {
			return err
		}
		if err := writeMap(f.fs, id.salt, o.Map); err != nil {
			return err
		}
	}
	b := make([]byte, 2*slotSize)
	copy(b, id.encode())
	copy(b[slotSize:], id.encode())
	file, err := f.fs.Open(stateTemp, vfs.Write|vfs.Create)
	if err != nil {
		return err
	}
	err = func() error {
		if err := file.Truncate(0); err != nil {
			return err
		}
		if _, err := file.WriteAt(b, 0); err != nil {
			return err
		}
		return file.Sync()
	}()
	if err = errors.Join(err, file.Close()); err != nil {
		return fmt.Errorf("make %s: %w", stateName, err)
	}
	return f.fs.Rename(stateTemp, stateName) // load syncs the directory
}

// markComplete records that all buckets exist; from then on a missing bucket is corruption. It also rewrites a corrupt
// slot.
func (f *identityFile) markComplete() error {
	if !f.id.bucketsMade {
		f.slotCorrupt = true // so that both slots are written below
		f.id.bucketsMade = true
	}
	if !f.slotCorrupt {
		return nil
	}
	return f.save()
}

// save writes f.id into both slots, and syncs the first slot before it writes the second. After an error, the next call
// begins with the slot that may be torn.
func (f *identityFile) save() error {
	f.slotCorrupt = true
	for range 2 {
		f.id.seq++
		if _, err := f.file.WriteAt(f.id.encode(), int64(1-f.slot)*slotSize); err != nil {
			return fmt.Errorf("write %s: %w", stateName, err)
		}
		if err := f.sync(); err != nil {
			return err
		}
		f.slot = 1 - f.slot
	}
	f.slotCorrupt = false
	return nil
}

func (f *identityFile) sync() error {
	if err := f.file.Sync(); err != nil {
		return fmt.Errorf("sync %s: %w", stateName, err)
	}
	return nil
}

func (f *identityFile) close() error {
	if f.file == nil {
		return nil
	}
	file := f.file
	f.file = nil
	return file.Close()
}

// newUUID makes a version 4 UUID (RFC 9562).
func newUUID(r *actor.Rand) uuid.UUID {
	var id uuid.UUID
	r.Read(id[:])
	id[6] = id[6]&0x0f | 0x40
	id[8] = id[8]&0x3f | 0x80
	return id
}
