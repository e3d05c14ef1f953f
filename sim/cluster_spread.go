package sim

import (
	"cmp"
	"slices"
	"strconv"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/sim/plan"
)

// In some clusters a bucket has fewer copies than there are nodes, and nodes come and go (cluster_operator.go). One,
// three or five found it, and the others join. Each step of a move makes clients busy, and some steps are hit by a
// fault.

// spread is what a world has for that.
type spread struct {
	operator  operator
	placed    *placement.Map   // the newest map that any node has gone by, nil before the first
	maps      []*placement.Map // all, as they were first seen
	settled   *placement.Map   // the one that it came to after all faults, nil before
	groups    []group          // by bucket
	steps     int              // of moves, since faults began
	inMove    map[int]*plan.Fault
	copies    int // that were begun since then
	starving  map[int]*plan.Fault
	recovered bool // an operator has given up nodes with all that they had
	stirred   int  // requests that each client was given for them
}

func (w *World) isSpread() bool { return w.knobs.Copies > 0 }

// found makes the cluster. Faults begin when it is settled or, if no disk can forget anything, perhaps before.
func (w *World) found() {
	k := w.knobs
	w.operator = operator{
		nodes: len(w.machines) - k.Spares, leaves: make([]bool, len(w.machines)), factor: k.Copies,
		clients: make([]*Client, len(w.machines)+1), single: k.Copies == 1,
	}
	w.groups, w.inMove = make([]group, k.Buckets), make(map[int]*plan.Fault)
	w.starving = make(map[int]*plan.Fault)
	if w.founding = w.newFounding(w.rand.Fork(14), k.Founders); k.Founders == 1 {
		w.founding.Members[0].ID = 1 // as that of every node that was made alone
	}
	w.members = w.members[:k.Founders:k.Founders]
	for _, m := range w.machines[k.Founders:] {
		m.isSpare, m.off = true, true
	}
	for _, m := range w.members {
		m.boot()
	}
	w.awaitLeaders()
	c := w.addClient(0)
	c.queue = c.gen.appendToEachBucket("first-")
	for _, req := range c.queue {
		req.NoExcuse = false // messages get lost
	}
	c.wake(0)
	w.operate()
	if w.plan.Mode == "calm" || w.plan.Forgets() || w.plan.Script != nil || w.rand.Chance(1, 2) {
		w.awaitSettled()
	} else {
		w.operator.single = w.operator.single || k.Founders == 1
		w.pass(actor.Instant(w.rand.Intn(4000)) * actor.Millisecond)
	}
	w.began = w.sched.Now()
	w.slowLinks()
}

// addMember makes a machine one of those that should serve.
func (w *World) addMember(m *machine) {
	m.off = false
	w.members = append(slices.Clone(w.members), m) // somebody may be going through the old list
	w.settledAt = 0
}

// switchOff ends a machine for good.
func (m *machine) switchOff() {
	if m.leave(); m.process.Alive() {
		m.kill("it is switched off")
	}
}

// leave lets the machine start no more.
func (m *machine) leave() {
	m.off = true
	m.w.members = slices.DeleteFunc(slices.Clone(m.w.members), func(o *machine) bool { return o == m })
}

// remapped is called when a node goes by a new map. One that hears that it is removed stops, as the program does.
func (w *World) remapped(m *machine, f *event.Remapped) {
	m.logf("it goes by map %d", f.Map.Number)
	w.violate(w.checkMap(m, f))
	w.violate(m.checkMapStored(f.Map))
	if w.placed == nil || f.Map.Number > w.placed.Number {
		w.placed, w.settledAt = f.Map, 0
		w.logf("map %d: %v %v", f.Map.Number, f.Map.Nodes, f.Map.Buckets)
		for _, o := range w.members {
			if f.Map.State(o.index) == placement.Removed {
				w.retire(o)
			}
		}
	}
	if f.Map.State(m.index) == placement.Removed && !m.lingers {
		m.off = true
		w.sched.After(0, m.stop)
	}
	w.stepOfMove(m)
}

// retire is what becomes of a machine whose node is removed: it is switched off at once, or nobody minds it, and it
// may come back with its old disk.
func (w *World) retire(m *machine) {
	w.counters.Add("nodes removed", 1)
	m.leave()
	if m.off = w.plan.Mode != "calm" && w.rand.Chance(1, 2) && !m.lingers; m.off {
		w.sched.After(0, m.switchOff)
	}
}

// forgetCopy is called when a node has no copy of a bucket, or begins a new one. Nothing of the old one counts.
func (m *machine) forgetCopy(bucket int) {
	old := m.log(bucket)
	m.w.model.buckets[bucket].nodes[m.index] = &nodeLog{next: 1, loss: old.loss, away: old.away, wasAway: old.wasAway}
	delete(m.lost, bucket)
	delete(m.hadHole, bucket)
	m.isDamaged[bucket], m.isHalted[bucket] = false, false
	m.backups.forget(bucket)
	for p := range m.w.model.partitions {
		if m.w.model.bucketOf(event.PartitionID(p)) == bucket {
			delete(m.holed, event.PartitionID(p))
		}
	}
}

// stepOfMove is called when a node has done something for a move.
func (w *World) stepOfMove(m *machine) {
	if w.settledAt = 0; !w.begun || w.healed {
		return
	}
	if w.plan.Mode == "calm" {
		w.checked("S28 planned")
	}
	const burst = 10
	if w.plan.Script == nil && w.stirred < 3*w.knobs.Requests && w.clients[1].toMake == 0 {
		w.stirred += burst
		for _, c := range w.clients[:w.knobs.Clients] {
			c.toMake = max(c.toMake, burst)
			c.wake(actor.Instant(c.rand.Intn(100)) * actor.Millisecond)
		}
	}
	w.steps++
	if f, life := w.inMove[w.steps], m.process.Life; f != nil {
		w.sched.After(choose(m.rand, 0, actor.Millisecond, 20*actor.Millisecond), func() {
			switch {
			case w.healed || w.over() || m.process.Life != life || !m.process.Alive():
			case f.Kind == plan.PowerInMove:
				m.cutPower(f, "in a move")
			default:
				w.recorder.faultStruck(f)
				w.breakLink(&plan.Fault{Kind: plan.Isolate, Node: m.index, For: f.For})
			}
		})
	}
}

// starveCopy is called when a node begins a copy.
func (w *World) starveCopy(m *machine) {
	if !w.begun || w.healed {
		return
	}
	w.copies++
	f := w.starving[w.copies]
	if f == nil {
		return
	}
	until := w.sched.Now() + f.For
	w.recorder.faultStruck(f)
	m.logf("it gets no entries for %s", seconds(f.For))
	w.rivalsUntil = max(w.rivalsUntil, until)
	for _, o := range w.machines {
		w.net.CutBulk(o.index, m.index, until)
	}
	if f.Drop {
		w.breakLink(&plan.Fault{Kind: plan.Isolate, Node: m.index, For: f.For})
	}
}

// readFromAfar reads the buckets that a node leads at nodes without a copy, which get the frames from its disk.
func (m *machine) readFromAfar() {
	w := m.w
	for b, log := range w.model.buckets {
		i := slices.IndexFunc(w.members, func(o *machine) bool { return o.up() && !o.holds(b) })
		if i < 0 || len(log.leaders) == 0 || w.leaderOf(b) != m {
			continue
		}
		c := w.addClient(w.members[i].index)
		for id, p := range w.model.partitions {
			for n := 0; p.bucket == b && n < len(p.records) && len(c.queue) < 16; n++ {
				from := upwards(uint64(n), event.NoVersion)
				c.queue = append(c.queue, c.gen.epscan(event.PartitionID(id), strconv.Itoa(id), from, 1, argv("COUNT", "1")))
			}
		}
		c.wake(0)
	}
}

const (
	// movesMax is how long a cluster without faults may take to make the moves that are left.
	movesMax = 90 * actor.Second
	// calmLooks is how often in a row it must be found settled, half a second apart: nothing is planned for two seconds
	// after a command.
	calmLooks = 7
)

// awaitSettled waits until the operator has what he wants, and each copy is where the map says. It returns false when
// the run is over.
func (w *World) awaitSettled() bool {
	began, wrong := w.sched.Now(), ""
	w.checked("S28 settled")
	for calm, last := 0, w.placed; calm < calmLooks && !w.over(); w.pass(500 * actor.Millisecond) {
		if calm++; w.placed != last {
			calm, last, wrong = 0, w.placed, "the map still changes"
		} else if now := w.unsettled(); now != "" {
			calm, wrong = 0, now
		}
		if w.sched.Now() < began+movesMax {
			continue
		}
		w.violate(violated("S28 settled", "%s, after %s without faults", wrong, seconds(movesMax)))
	}
	w.peak("time until a cluster is settled, % of its bound", uint64(w.sched.Now()-began), uint64(movesMax))
	w.awaitLeaders()
	return !w.over()
}

// settle ends what the operator has begun. A lost machine must have been replaced without him, as far as there are
// others.
func (w *World) settle() bool {
	o := &w.operator
	o.factor = w.knobs.Copies
	if !w.awaitSettled() {
		return false
	}
	if i := slices.IndexFunc(w.machines, (*machine).isMissed); i >= 0 {
		w.counters.Add("clusters that healed by themselves", 1)
		if o.leaves[i] = true; !w.awaitSettled() {
			return false
		}
	}
	for _, m := range w.machines {
		if !slices.Contains(w.members, m) {
			m.switchOff()
		}
	}
	w.settled = w.placed
	return true
}

// holds says whether a machine should have a copy of a bucket.
func (m *machine) holds(bucket int) bool {
	return m.w.placed == nil || m.w.placed.IsHome(bucket, m.index)
}

// holders returns the members that should.
func (w *World) holders(bucket int) []*machine {
	return slices.DeleteFunc(slices.Clone(w.members), func(m *machine) bool { return !m.holds(bucket) })
}

// votesMin is the fewest votes that a bucket may have now.
func (w *World) votesMin() int {
	if w.operator.single {
		return 1
	}
	return cmp.Or(min(w.knobs.Copies, 3), len(w.machines))
}
