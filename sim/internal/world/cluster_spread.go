package world

import (
	"cmp"
	"slices"
	"strconv"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/placement"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
)

// In some clusters a bucket has fewer replicas than there are nodes, and nodes come and go (cluster_operator.go). One,
// three or five found it, and the others join. Each step of a move makes clients busy, and some steps are hit by a
// fault.

// spread is what a world has for that.
type spread struct {
	Operator  operator
	Placed    *placement.Map   // the newest map that any node has gone by, nil before the first
	Maps      []*placement.Map // all, as they were first seen
	settled   *placement.Map   // the one that it came to after all faults, nil before
	Groups    []RaftGroup      // by bucket
	steps     int              // of moves, since faults began
	inMove    map[int]*plan.Fault
	replicas  int // that were begun since then
	starving  map[int]*plan.Fault
	Recovered bool // an operator has given up nodes with all that they had
	stirred   int  // requests that each client was given for them
}

// IsSpread says whether the cluster has a map, so that a bucket may be on some nodes only.
func (w *World) IsSpread() bool { return w.Knobs.Copies > 0 }

// Found makes the cluster. Faults begin when it is settled or, if no disk can lose anything, perhaps before.
func (w *World) Found() {
	k := w.Knobs
	w.Operator = operator{
		Nodes: len(w.Machines) - k.Spares, Leaves: make([]bool, len(w.Machines)), Factor: k.Copies,
		Demotes: make([]bool, len(w.Machines)), clients: make([]*Client, len(w.Machines)+2), Single: k.Copies == 1,
	}
	w.Groups, w.inMove = make([]RaftGroup, k.Buckets), make(map[int]*plan.Fault)
	w.starving = make(map[int]*plan.Fault)
	w.founding = core.NewFounding(w.Rand.Fork(14), k.Founders)
	if k.Founders == 1 {
		w.founding.Members[0].ID = 1 // as that of every node that was made alone
	}
	w.Members = w.Members[:k.Founders:k.Founders]
	for _, m := range w.Machines[k.Founders:] {
		m.IsSpare, m.Off = true, true
	}
	for _, m := range w.Members {
		m.Boot()
	}
	w.AwaitLeaders()
	c := w.AddClient(0)
	c.Queue = c.Gen.appendToEachBucket("first-")
	for _, req := range c.Queue {
		req.NoExcuse = false // messages get lost
	}
	c.Wake(0)
	if w.outgrowsDisks() {
		w.growOnFullDisks(c)
	} else {
		w.operate()
	}
	if w.Plan.Mode == "calm" || w.Plan.HasAmnesia() || w.Plan.Script != nil || w.Rand.Chance(1, 2) {
		w.AwaitSettled()
	} else {
		w.Operator.Single = w.Operator.Single || k.Founders == 1
		w.Pass(actor.Instant(w.Rand.Intn(4000)) * actor.Millisecond)
	}
	w.began = w.Sched.Now()
	w.prolongForZones()
	w.slowLinks()
}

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
	m.Logf("it goes by map %d", f.Map.Number)
	w.Violate(w.checkMap(m, f))
	w.Violate(m.checkMapStored(f.Map))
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
	w.stepOfMove(m)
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
	delete(m.Lost, bucket)
	delete(m.hadCorruptRange, bucket)
	m.CorruptBuckets[bucket], m.IsHalted[bucket] = false, false
	m.backups.noteReplicaChange(bucket)
	for p := range m.World.Model.Partitions {
		if m.World.Model.BucketOf(event.PartitionID(p)) == bucket {
			delete(m.holed, event.PartitionID(p))
		}
	}
}

// stepOfMove is called when a node has done something for a move.
func (w *World) stepOfMove(m *Machine) {
	w.SettledAt = 0
	if !w.Begun || w.Healed {
		return
	}
	if w.Plan.Mode == "calm" {
		w.Checked("S28 planned")
	}
	const burst = 10
	if w.Plan.Script == nil && w.stirred < 3*w.Knobs.Requests && w.Clients[1].ToMake == 0 {
		w.stirred += burst
		for _, c := range w.Clients[:w.Knobs.Clients] {
			c.ToMake = max(c.ToMake, burst)
			c.Wake(actor.Instant(c.Rand.Intn(100)) * actor.Millisecond)
		}
	}
	w.steps++
	if f, life := w.inMove[w.steps], m.Process.Life; f != nil {
		w.Sched.After(Choose(m.Rand, 0, actor.Millisecond, 20*actor.Millisecond), func() {
			switch {
			case w.Healed || w.Over() || m.Process.Life != life || !m.Process.Alive():
			case f.Kind == plan.PowerInMove:
				m.CutPower(f, "in a move")
			default:
				w.recorder.faultStruck(f)
				w.breakLink(&plan.Fault{Kind: plan.Isolate, Node: m.Index, For: f.For})
			}
		})
	}
}

// starveReplica is called when a node begins a replica.
func (w *World) starveReplica(m *Machine) {
	if !w.Begun || w.Healed {
		return
	}
	w.replicas++
	f := w.starving[w.replicas]
	if f == nil {
		return
	}
	until := w.Sched.Now() + f.For
	w.recorder.faultStruck(f)
	m.Logf("it gets no entries for %s", model.Seconds(f.For))
	w.rivalsUntil = max(w.rivalsUntil, until)
	for _, o := range w.Machines {
		w.Net.CutBulk(o.Index, m.Index, until)
	}
	if f.Drop {
		w.breakLink(&plan.Fault{Kind: plan.Isolate, Node: m.Index, For: f.For})
	}
}

// readFromAfar reads the buckets that a node leads at nodes without a replica, which get the frames from its disk.
func (m *Machine) readFromAfar() {
	w := m.World
	for b, log := range w.Model.Buckets {
		i := slices.IndexFunc(w.Members, func(o *Machine) bool { return o.Up() && !o.Holds(b) })
		if i < 0 || len(log.Leaders) == 0 || w.LeaderOf(b) != m {
			continue
		}
		c := w.AddClient(w.Members[i].Index)
		for id, p := range w.Model.Partitions {
			for n := 0; p.Bucket == b && n < len(p.Records) && len(c.Queue) < 16; n++ {
				from := RangeUpwards(uint64(n), event.NoVersion)
				c.Queue = append(c.Queue, c.Gen.Epscan(event.PartitionID(id), strconv.Itoa(id), from, 1, Argv("COUNT", "1")))
			}
		}
		c.Wake(0)
	}
}

const (
	// MovesMax is how long a cluster without faults may take to make the moves that are left.
	MovesMax = 90 * actor.Second
	// calmLooks is how often in a row it must be found settled, half a second apart: nothing is planned for two seconds
	// after a command.
	calmLooks = 7
)

// AwaitSettled waits until the operator has what he wants, and each replica is where the map says. It returns false
// when the run is over.
func (w *World) AwaitSettled() bool {
	w.awaitMoves()
	w.AwaitLeaders()
	return !w.Over()
}

// awaitMoves is AwaitSettled without the demand that each replica has caught up.
func (w *World) awaitMoves() {
	began, wrong := w.Sched.Now(), ""
	const slowTransfers = "indexer/slow-transfer"
	defer w.Sched.TurnOn(slowTransfers)
	w.Checked("S28 settled")
	for calm, last := 0, w.Placed; calm < calmLooks && !w.Over(); w.Pass(500 * actor.Millisecond) {
		calm++
		if w.Placed != last {
			calm = 0
			last = w.Placed
			wrong = "the map still changes"
		} else if now := w.Unsettled(); now != "" {
			calm, wrong = 0, now
		}
		// Slow transfers are a fault too. With them, the 65 moves of 32 buckets would take all of the time.
		if w.Sched.Now() >= began+MovesMax/2 {
			w.Sched.TurnOff(slowTransfers)
		}
		if w.Sched.Now() < began+MovesMax {
			continue
		}
		w.Violate(model.Violated("S28 settled", "%s, after %s without faults", wrong, model.Seconds(MovesMax)))
	}
	w.Peak("time until a cluster is settled, % of its bound", uint64(w.Sched.Now()-began), uint64(MovesMax))
}

// Settle ends what the operator has begun. A lost machine must have been replaced without him, as far as there are
// others.
func (w *World) Settle() bool {
	o := &w.Operator
	o.Factor = w.Knobs.Copies
	if !w.AwaitSettled() {
		return false
	}
	if i := slices.IndexFunc(w.Machines, (*Machine).IsMissed); i >= 0 {
		w.Counters.Add("clusters that healed by themselves", 1)
		o.Leaves[i] = true
		if !w.AwaitSettled() {
			return false
		}
	}
	for _, m := range w.Machines {
		if !slices.Contains(w.Members, m) {
			m.SwitchOff()
		}
	}
	w.settled = w.Placed
	return true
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
