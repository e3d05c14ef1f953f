package sim

import (
	"fmt"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/fullscan"
	"sierradb/vfs"
)

// Every index answers as a full scan of the log does (rule I12). Two indexes are checked:
// that of the running process, which grew entry by entry, and that which a reader
// builds from an image of the disk.

// checkAfterBoot checks the indexes that recovery built, in the runs with drills.
func (w *World) checkAfterBoot(m *machine) {
	if w.knobs.Drills {
		w.checkIndexes(m)
	}
}

// checkIndexes checks the indexes of a running process or those of a reader of its disk, and in a run with drills both.
func (w *World) checkIndexes(m *machine) {
	if m.node == nil || w.violation != nil {
		return
	}
	disk := m.disk.Clone()
	disk.SetCapacity(0)
	image, err := core.Open(disk, core.Options{ReadOnly: true, Owner: "a reader"})
	if err != nil {
		if !m.disk.IsCorrupt(-1) {
			w.violate(violated("I12 index", "the image of a disk that is in use can't be opened for reading: %v", err))
		}
		return
	}
	defer image.Close()
	rand := actor.NewRand(actor.Mix(w.plan.Seed ^ w.sched.Steps()))
	for i := range w.knobs.Buckets {
		id := event.BucketID(i)
		if m.isDamaged[i] || m.disk.IsCorrupt(i) || m.hasHoles(i) || w.isSpread() && m.served(i) == nil {
			continue
		}
		live, err := m.node.Store().Bucket(id)
		ofProcess := err == nil && (w.knobs.Drills || rand.Chance(1, 2))
		if ofProcess {
			w.violate(m.checkBucket(disk, id, "the process", live, rand))
		}
		read, err := image.Bucket(id)
		if err != nil {
			w.violate(violated("I12 index", "bucket %d is served, but a reader of the disk's image is told: %v", i, err))
			continue
		}
		if w.knobs.Drills || !ofProcess {
			w.violate(m.checkBucket(disk, id, "a reader", read, rand))
		}
	}
}

// checkRemade checks the index of a bucket once a damaged file of it is made anew.
func (m *machine) checkRemade(bucket int) {
	w, life := m.w, m.process.Life
	w.sched.After(10*actor.Millisecond, func() {
		b := m.served(bucket)
		if b == nil || m.process.Life != life || w.violation != nil {
			return
		}
		if b.RemakesIndex() {
			m.checkRemade(bucket) // the old file is in use until the new one is durable
			return
		}
		if m.disk.Review(); !m.disk.IsCorrupt(bucket) && !m.isDamaged[bucket] {
			w.counters.Add("remade indexes checked", 1)
			w.violate(m.checkBucket(m.disk.Clone(), event.BucketID(bucket), "the process", b,
				actor.NewRand(actor.Mix(w.plan.Seed^w.sched.Steps()))))
		}
	})
}

// checkBucket compares the indexes of a bucket with a full scan.
func (m *machine) checkBucket(
	disk vfs.FS, id event.BucketID, who string, x fullscan.Index, rand *actor.Rand,
) *Violation {
	scan, err := fullscan.Read(disk, fmt.Sprintf("buckets/%05d", id), id, m.disk.Salt, m.w.knobs.Partitions, x.Applied())
	if err != nil {
		return violated("I12 index", "bucket %d up to entry %d: %v", id, x.Applied(), err)
	}
	m.w.checked("I12 index")
	if b, ok := x.(interface {
		IndexBytes() int64
		IndexParts() int
	}); ok {
		if v := m.w.checkIndexMemory(int(id), b.IndexBytes(), scan.IndexBytesMax(b.IndexParts())); v != nil {
			return v
		}
	}
	m.inspected = true
	defer func() { m.inspected = false }()
	if what := scan.Compare(x, rand); what != "" {
		return violated("I12 index", "bucket %d up to entry %d, asked by %s: %s", id, x.Applied(), who, what)
	}
	return nil
}
