package world

import (
	"fmt"

	"sierradb/core/fact"
	"sierradb/sim/sched"
)

// Observe implements [sched.Environment]. It takes each fact that a node reports. The fact goes to the trace, then to
// the model and the checkers, then the world follows it, and at last the Observers get it.
func (w *World) Observe(p *sched.Process, observed any) {
	m := w.machineOf(p)
	defer w.tellObservers(m, observed)
	m.traceFact(observed)
	m.Checkers.factReported(observed)
	m.followFact(observed)
}

// traceFact puts a fact into the trace, and counts it.
func (m *Machine) traceFact(observed any) {
	w, p := m.World, m.Process
	switch f := observed.(type) {
	case *fact.Applied:
		w.Sched.Note(func() string {
			return fmt.Sprintf("n%d.%d bucket %d applies %d term %d: %s",
				p.ID, p.Life, f.Bucket, f.Index, f.Term, w.Model.Describe(f.Index, f.Data))
		}, sched.NoteEntry, uint64(f.Bucket), f.Index, f.Term, sched.DigestBytes(uint64(f.Kind), f.Data))
		w.Counters.Add("entries applied", 1)
	case *fact.Served:
		if m.Users.Counted != nil {
			m.Users.Counted[[2]string{f.Command, f.Code}]++
		}
	case *fact.ModuleFault:
		if w.options.Stack != nil && !w.Over() {
			w.Stack = w.options.Stack()
		}
	case *fact.Repaired:
		m.Logf("bucket %d: %s", f.Bucket, f.What)
	case *fact.Amnesia:
		m.Logf("amnesia: %+v", *f)
	case *fact.Waiting:
		w.Counters.Add("waits logged", 1)
	case *fact.Remapped:
		m.Logf("it goes by map %d", f.Map.Number)
	case *fact.ReplicaMade:
		m.Logf("it begins a copy of bucket %d", f.Bucket)
		w.Counters.Add("copies made", 1)
	case *fact.ReplicaDropped:
		m.Logf("it has deleted its copy of bucket %d: %v", f.Bucket, f.Err)
		w.Counters.Add("copies deleted", 1)
	case *fact.Halted:
		m.Logf("bucket %d halts: %s", int(f.Bucket), f.Reason)
		w.recorder.halted(p, int(f.Bucket), f.Reason)
		w.Counters.Add("buckets halted", 1)
	}
}

// followFact changes the world as a fact demands, and lets the operator and the faults act on it.
func (m *Machine) followFact(observed any) {
	w := m.World
	switch f := observed.(type) {
	case *fact.Reopened:
		if m.Booting {
			m.Disk.NoteSkipped(int(f.Bucket), 0)
		}
		m.reopened(int(f.Bucket), f.Changed)
	case *fact.Skipped:
		if m.Booting {
			m.Disk.NoteSkipped(int(f.Bucket), f.Last)
		}
	case *fact.LossAccepted:
		w.Operator.lossAccepted(m, f)
	case *fact.Remapped:
		w.remapped(m, f)
	case *fact.Regrouped:
		if w.IsSpread() && f.Index == w.Checkers.Placement.Groups[f.Bucket].Last.Index {
			w.moves.stepOfMove(m)
		}
	case *fact.ReplicaMade:
		m.dropReplica(int(f.Bucket))
		w.moves.stepOfMove(m)
		w.moves.starveReplica(m)
	case *fact.ReplicaDropped:
		m.dropReplica(int(f.Bucket))
		w.moves.stepOfMove(m)
	case *fact.Halted:
		m.bucketHalted(int(f.Bucket))
	}
}

func (w *World) tellObservers(m *Machine, fact any) {
	for _, observe := range w.Observers {
		observe(m, fact)
	}
}
