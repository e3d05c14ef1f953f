package sim

import (
	"path"
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/sim/damage"
	"sierradb/sim/plan"
	"sierradb/vfs"
)

// A sweep takes a few milliseconds, which chance would rarely hit. So some faults count the operations of sweeps, and
// each sweep makes a client erase an event of its segment.

// sweeps is what a machine has for deletions.
type sweeps struct {
	bySweepOp   map[int]*plan.Fault
	sweepOps    int             // of all lives
	renamedIn   map[string]bool // directories in which a copy has got its name, and that were not synced since
	syncing     []string        // files that barriers in flight cover
	rollsSlowly bool            // the sync at the end of a segment takes so long that a sweep could overtake it
	cannotSweep bool            // there is no room for the copy of a segment

	strayBytes []byte          // that the disk has written to wrong places
	strayIn    []int           // the buckets of those places
	swept      []uint64        // by bucket: it was found done with the deletions up to this entry
	refilledAt []actor.Instant // by bucket: when it last began to get entries from others that it may have swept before
	reports    []report
}

// stirsMax is how many events are erased in a run because their segment is being swept.
const stirsMax = 12

// noteSweep looks at an operation, which may be one of a sweep. It returns false if that finds no room.
func (m *machine) noteSweep(op vfs.Op) bool {
	w := m.w
	name, ofCopy := strings.CutSuffix(op.Name, damage.SweptSuffix)
	if !ofCopy && (op.Kind != vfs.OpSyncDir || !m.renamedIn[op.Name]) {
		return true
	}
	switch m.sweepOps++; op.Kind {
	case vfs.OpTruncate:
		w.sched.After(0, func() { m.eraseIn(name) })
	case vfs.OpRename:
		m.renamedIn[path.Dir(name)] = true
		if w.checked("D11 barriers"); slices.Contains(m.syncing, name) {
			w.violate(violated("D11 barriers", "node %d replaces %s, which a sync in flight covers", m.index, name))
		}
	case vfs.OpSyncDir:
		delete(m.renamedIn, op.Name)
	}
	if f := m.bySweepOp[m.sweepOps]; f != nil && !w.healed {
		w.counters.Add("faults in sweeps", 1)
		now := opKey{m.process.Life, m.fileOps}
		m.byOp[now] = append(m.byOp[now], f)
	}
	return !m.cannotSweep || op.Kind != vfs.OpWrite
}

// noteBarrier notes which files a barrier covers, until done is called. A real sync fails if its file is closed
// meanwhile, as one is that a sweep replaces.
func (m *machine) noteBarrier(b *actor.Barrier, done func() error) func() error {
	var names []string
	for _, f := range b.Files {
		if named, ok := f.(interface{ Name() string }); ok {
			names = append(names, named.Name())
		}
	}
	m.syncing = append(m.syncing, names...)
	return func() error {
		m.syncing = slices.DeleteFunc(m.syncing, func(name string) bool { return slices.Contains(names, name) })
		return done()
	}
}

// eraseIn lets a client erase an event of a segment, and go on for a while.
func (m *machine) eraseIn(file string) {
	w := m.w
	if w.healed || w.plan.Script != nil || !w.knobs.Deletes() || w.erasedInSweeps == stirsMax {
		return
	}
	bucket := damage.BucketOf(file)
	var kept []*Record
	for _, f := range m.disk.Log(bucket) {
		if entries := w.model.buckets[bucket].entries; f.File == file && f.Entry.Index <= uint64(len(entries)) {
			kept = append(kept, entries[f.Entry.Index-1].records...)
		}
	}
	if kept = slices.DeleteFunc(kept, func(r *Record) bool { return r.Append == nil || r.isDeleted() }); len(kept) == 0 {
		return
	}
	w.erasedInSweeps++
	c := w.stir(m.rand, "EERASE", choose(m.rand, kept...).ID.String())
	c.toMake = max(c.toMake, 10)
}
