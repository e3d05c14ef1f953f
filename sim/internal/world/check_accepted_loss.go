package world

import (
	"bytes"
	"errors"
	"slices"

	"sierradb/core"
	"sierradb/core/event"
	"sierradb/internal/recovery/repair"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/damage"
	"sierradb/sim/internal/model"
)

// AcceptedLossChecker checks the repair that gives up corrupt entries ("D6 accepted loss").
type AcceptedLossChecker struct {
	*checker.Run
	m *Machine
}

// AcceptLoss lets the operator give up what a corrupt disk has lost, on a copy of it. Since a flipped bit can be
// repaired, one more entry is corrupt there. The store must go on in all partitions then, and have every entry that
// nobody corrupted.
func (ck *AcceptedLossChecker) AcceptLoss() *model.Violation {
	m := ck.m
	if len(m.World.Machines) > 1 || m.Disk.Salt == 0 || m.Disk.IsCorrupt(-1) && ck.Excuse("files beside corruption") {
		return nil
	}
	disk := m.Disk.Clone()
	if err := core.RedoJournal(disk, true); err != nil {
		return model.Violated("D6 accepted loss", "the journal can't be redone: %v", err)
	}
	bucket, hit := m.Rand.Intn(ck.Knobs.Buckets), uint64(0)
	if log := slices.DeleteFunc(m.Disk.Log(bucket), func(f damage.Frame) bool { return f.Packed }); len(log) > 0 {
		f := log[m.Rand.Intn(len(log))]
		data, err := disk.ReadFile(f.File)
		if err != nil {
			panic("sim: " + err.Error())
		}
		wrong := bytes.Clone(data[f.Offset:min(int64(len(data)), f.Offset+f.Size)])
		for i := range wrong {
			wrong[i] ^= 0xff
		}
		if err := disk.Corrupt(f.File, f.Offset, wrong); err != nil {
			panic("sim: " + err.Error())
		}
		hit = f.Entry.Index
	}
	for _, name := range m.Disk.CorruptIndexes() {
		_ = disk.Remove(name) // the node would make it anew, and may have
	}
	p, err := repair.New(disk, repair.Options{AcceptLoss: true})
	if err == nil {
		err = p.Apply()
	}
	if err != nil {
		return model.Violated("D6 accepted loss", "the loss can't be accepted: %v", err)
	}
	s, err := core.Open(disk, core.Options{
		Buckets: ck.Knobs.Buckets, Partitions: ck.Knobs.Partitions, SegmentSize: ck.Knobs.SegmentSize,
		Rand: m.Rand.Fork(14), Owner: "the simulator",
	})
	if err != nil {
		return model.Violated("D6 accepted loss", "the store does not open after the loss was accepted: %v", err)
	}
	v := ck.checkAccepted(s, p, func(i int, entry uint64) bool {
		return i == bucket && entry == hit || m.Disk.IsHit(i, entry)
	})
	if err := s.Close(); err != nil && v == nil {
		return model.Violated("D6 accepted loss", "the store can't be closed: %v", err)
	}
	return v
}

// checkAccepted checks a store after a loss was accepted. isHit says whether an entry was corrupt.
func (ck *AcceptedLossChecker) checkAccepted(
	s *core.Store, p *repair.Plan, isHit func(bucket int, entry uint64) bool,
) *model.Violation {
	for i, log := range ck.Model.Buckets {
		id := event.BucketID(i)
		b, err := s.Bucket(id)
		if err != nil {
			if errors.Is(err, event.ErrCorrupt) && len(p.Left) > 0 {
				continue // all of its log is lost
			}
			return model.Violated("D6 accepted loss", "bucket %d can't be opened: %v", i, err)
		}
		ck.Checked("D6 accepted loss")
		if err := b.Frozen(); err != nil && len(p.Left) == 0 {
			return model.Violated("D6 accepted loss", "bucket %d takes no appends: %v", i, err)
		}
		for part, of := range ck.Model.Partitions {
			if corrupt, atEnd := b.CorruptRange(event.PartitionID(part)); of.Bucket == i && (corrupt != nil || atEnd) &&
				len(p.Left) == 0 {
				return model.Violated("D6 accepted loss", "partition %d takes no appends: %v", part, corrupt)
			}
		}
		for at := range log.Entries[:min(uint64(len(log.Entries)), b.Applied())] {
			index := uint64(at) + 1
			switch e, err := b.Entry(index); {
			case err == nil && !ck.Model.IsEntry(&log.Entries[at], index, e.Data):
				return model.Violated("D6 accepted loss", "entry %d of bucket %d is another one: %s",
					index, i, ck.Model.Describe(index, e.Data))
			case err != nil && !isHit(i, index) &&
				!(ck.m.Disk.IsBeyondRepair(i) && ck.Excuse("hole wider than its damage")):
				return model.Violated("D6 accepted loss", "entry %d of bucket %d is given up, and nobody damaged it: %v",
					index, i, err)
			}
		}
	}
	return nil
}
