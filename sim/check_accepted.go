package sim

import (
	"bytes"
	"errors"
	"slices"

	"sierradb/core"
	"sierradb/core/event"
	"sierradb/core/repair"
	"sierradb/sim/damage"
)

// acceptLoss lets the operator give up what a damaged disk has lost, on a copy of it. Since a flipped bit can be
// mended, one more entry is damaged there. The store must go on in all partitions then, and have every entry that
// nobody damaged.
func (m *machine) acceptLoss() *Violation {
	if len(m.w.machines) > 1 || m.disk.IsCorrupt(-1) || m.disk.Salt == 0 {
		return nil
	}
	disk := m.disk.Clone()
	if err := core.RedoJournal(disk, true); err != nil {
		return violated("D6 accepted loss", "the journal can't be redone: %v", err)
	}
	bucket, hit := m.rand.Intn(m.w.knobs.Buckets), uint64(0)
	if log := slices.DeleteFunc(m.disk.Log(bucket), func(f damage.Frame) bool { return f.Packed }); len(log) > 0 {
		f := log[m.rand.Intn(len(log))]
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
	for _, name := range m.disk.CorruptIndexes() {
		_ = disk.Remove(name) // the node would make it anew, and may have
	}
	p, err := repair.New(disk, repair.Options{AcceptLoss: true})
	if err == nil {
		err = p.Apply()
	}
	if err != nil {
		return violated("D6 accepted loss", "the loss can't be accepted: %v", err)
	}
	s, err := core.Open(disk, core.Options{
		Buckets: m.w.knobs.Buckets, Partitions: m.w.knobs.Partitions, SegmentSize: m.w.knobs.SegmentSize,
		Rand: m.rand.Fork(14), Owner: "the simulator",
	})
	if err != nil {
		return violated("D6 accepted loss", "the store does not open after the loss was accepted: %v", err)
	}
	v := m.checkAccepted(s, p, func(i int, entry uint64) bool {
		return i == bucket && entry == hit || m.disk.IsHit(i, entry)
	})
	if err := s.Close(); err != nil && v == nil {
		return violated("D6 accepted loss", "the store can't be closed: %v", err)
	}
	return v
}

// checkAccepted checks a store after a loss was accepted. isHit says whether an entry was damaged.
func (m *machine) checkAccepted(s *core.Store, p *repair.Plan, isHit func(bucket int, entry uint64) bool) *Violation {
	for i, log := range m.w.model.buckets {
		id := event.BucketID(i)
		b, err := s.Bucket(id)
		if err != nil {
			if errors.Is(err, event.ErrDamaged) && len(p.Left) > 0 {
				continue // all of its log is lost
			}
			return violated("D6 accepted loss", "bucket %d can't be opened: %v", i, err)
		}
		m.w.checked("D6 accepted loss")
		if err := b.Frozen(); err != nil && len(p.Left) == 0 {
			return violated("D6 accepted loss", "bucket %d takes no appends: %v", i, err)
		}
		for part, of := range m.w.model.partitions {
			if hole, atEnd := b.Hole(event.PartitionID(part)); of.bucket == i && (hole != nil || atEnd) && len(p.Left) == 0 {
				return violated("D6 accepted loss", "partition %d takes no appends: %v", part, hole)
			}
		}
		for at := range log.entries[:min(uint64(len(log.entries)), b.Applied())] {
			index := uint64(at) + 1
			switch e, err := b.Entry(index); {
			case err == nil && !m.w.model.isEntry(&log.entries[at], index, e.Data):
				return violated("D6 accepted loss", "entry %d of bucket %d is another one: %s",
					index, i, m.w.model.describe(index, e.Data))
			case err != nil && !isHit(i, index) && !m.disk.IsBeyondRepair(i):
				return violated("D6 accepted loss", "entry %d of bucket %d is given up, and nobody damaged it: %v", index, i, err)
			}
		}
	}
	return nil
}
