package world

import (
	"cmp"
	"slices"

	"sierradb/core/fact"
	"sierradb/core/placement"
	"sierradb/sim/internal/model"
)

// In some clusters a bucket has fewer replicas than there are nodes, and nodes come and go (operator_cluster.go). One,
// three or five found it, and the others join.

// IsSpread says whether the cluster has a map, so that a bucket may be on some nodes only.
func (w *World) IsSpread() bool { return w.Knobs.Copies > 0 }

// addMember makes a machine one of those that should serve.
func (w *World) addMember(m *Machine) {
	m.Off = false
	w.Members = append(slices.Clone(w.Members), m) // somebody may be going through the old list
	w.SettledAt = 0
}

// SwitchOff ends a machine for good.
func (m *Machine) SwitchOff() {
	m.leave()
	if m.Process.Alive() {
		m.Kill("it is switched off")
	}
}

// leave lets the machine start no more.
func (m *Machine) leave() {
	m.Off = true
	m.World.Members = slices.DeleteFunc(slices.Clone(m.World.Members), func(o *Machine) bool { return o == m })
}

// remapped is called when a node goes by a new map. One that hears that it is removed stops, as the program does.
func (w *World) remapped(m *Machine, f *fact.Remapped) {
	if w.Placed == nil || f.Map.Number > w.Placed.Number {
		w.Placed, w.SettledAt = f.Map, 0
		w.Logf("map %d: %v %v", f.Map.Number, f.Map.Nodes, f.Map.Buckets)
		for _, o := range w.Members {
			if f.Map.State(o.Index) == placement.Removed {
				w.retire(o)
			}
		}
	}
	if f.Map.State(m.Index) == placement.Removed && !m.Lingers {
		m.Off = true
		w.Sched.After(0, m.Stop)
	}
	w.moves.stepOfMove(m)
}

// retire is what becomes of a machine whose node is removed: it is switched off at once, or nobody minds it, and it
// may come back with its old disk.
func (w *World) retire(m *Machine) {
	w.Counters.Add("nodes removed", 1)
	m.leave()
	m.Off = w.Plan.Mode != "calm" && w.Rand.Chance(1, 2) && !m.Lingers
	if m.Off {
		w.Sched.After(0, m.SwitchOff)
	}
}

// dropReplica is called when a node has no replica of a bucket, or begins a new one. Nothing of the old one counts.
func (m *Machine) dropReplica(bucket int) {
	old := m.Log(bucket)
	m.World.Model.Buckets[bucket].Nodes[m.Index] = &model.NodeLog{
		Next: 1, Loss: old.Loss, Away: old.Away, WasAway: old.WasAway,
	}
	m.Checkers.Ranges.dropReplica(bucket)
	m.CorruptBuckets[bucket], m.IsHalted[bucket] = false, false
	m.Backups.state.noteReplicaChange(bucket)
}

// Holds says whether a machine should have a replica of a bucket.
func (m *Machine) Holds(bucket int) bool {
	return m.World.Placed == nil || m.World.Placed.IsHome(bucket, m.Index)
}

// Holders returns the members that should.
func (w *World) Holders(bucket int) []*Machine {
	return slices.DeleteFunc(slices.Clone(w.Members), func(m *Machine) bool { return !m.Holds(bucket) })
}

// VotesMin is the fewest votes that a bucket may have now.
func (w *World) VotesMin() int {
	if w.Operator.Single {
		return 1
	}
	return cmp.Or(min(w.Knobs.Copies, 3), len(w.Machines))
}
