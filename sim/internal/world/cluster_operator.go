package world

import (
	"slices"
	"strconv"

	"github.com/google/uuid"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/placement"
	"sierradb/core/status"
	"sierradb/node/formation"
	"sierradb/node/planner"
	"sierradb/node/replica"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
)

// An operator lets machines join a cluster, drains, removes and demotes nodes, and changes the number of replicas.
// He repeats each command, at any node, until the map shows it. He is impatient: he asks to remove a node as soon as it
// drains, and switches it off as soon as that is granted. So it is up to the cluster to refuse in time.

// operator is what he wants.
type operator struct {
	Nodes   int       // machines that should have joined by now, including those that have left again
	Joining uuid.UUID // of the store that asks for an index, uuid.Nil if none does
	Leaves  []bool    // by machine: its node is to be removed
	Demotes []bool    // by machine: its node is to be demoted
	Factor  int
	clients []*Client // by machine, then one for demotions and one for the factor; nil until one is needed
	Single  bool      // some buckets may have had a single vote since faults began
}

// operateEvery is how often he looks at the cluster.
const operateEvery = 300 * actor.Millisecond

// order takes what the plan says he wants now. He keeps as many nodes as there are to be replicas.
func (w *World) order(f *plan.Fault) {
	o, m := &w.Operator, w.Machines[f.Node]
	undo := func(do func()) {
		if f.For > 0 {
			w.Sched.After(f.For, func() {
				if !w.Healed {
					do()
				}
			})
		}
	}
	staying := slices.DeleteFunc(slices.Clone(w.Members), func(x *Machine) bool {
		return x == m || o.Leaves[x.Index] || x.diskLost || w.Placed.State(x.Index) != placement.Active
	})
	mayGo := w.Placed.State(m.Index) == placement.Active && !o.Leaves[m.Index] && len(staying) >= w.Knobs.Copies
	switch {
	case f.Kind == plan.Join:
		o.Nodes = min(o.Nodes+1, len(w.Machines))
	case f.Kind == plan.Factor:
		o.Factor, o.Single = int(f.Arg), o.Single || f.Arg == 1
		undo(func() { o.Factor = w.Knobs.Copies })
	case f.Kind == plan.Demote:
		o.Demotes[m.Index] = true
		undo(func() { o.Demotes[m.Index] = false })
	case f.Kind == plan.Drain && mayGo && !m.diskLost:
		o.Leaves[m.Index] = true
		undo(func() { o.Leaves[m.Index] = m.diskLost })
	case f.Kind == plan.Lose && mayGo && !o.Single && !slices.ContainsFunc(w.Machines, (*Machine).IsMissed):
		m.Lose()
		undo(func() { o.Leaves[m.Index] = true })
	}
}

// Lose switches the machine off for good.
func (m *Machine) Lose() {
	m.World.Counters.Add("machines lost", 1)
	m.SwitchOff()
	m.diskLost = true
}

// IsMissed says whether the machine is lost, and its node is not removed yet.
func (m *Machine) IsMissed() bool {
	return m.diskLost && m.World.Placed.State(m.Index) != placement.Removed
}

// operate gives the commands that are due, now and for ever.
func (w *World) operate() {
	w.Sched.After(operateEvery, w.operate)
	w.keepNodesForZones()
	w.giveUpLostZone()
	w.spareOnlyVoters()
	w.askForFirstMap()
	for i, words := range w.commandsDue() {
		o := &w.Operator
		if words == nil || o.clients[i] != nil && !o.clients[i].Done() {
			continue
		}
		if o.clients[i] == nil {
			o.clients[i] = w.AddClient(0)
		}
		c := o.clients[i]
		c.Disconnect()
		c.At = c.Rand.Intn(len(w.Machines))
		if words[0] == "ACCEPT-LOSS" {
			c.At = i
		}
		c.Queue = []*Request{{Workload: ChangeWork, Args: Argv(append([]string{"ECLUSTER"}, words...)...)}}
		c.Wake(0)
	}
	if next := w.NextToJoin(); next != nil {
		w.Knock(next)
	}
}

// askForFirstMap does what a node with a new disk does, in a cluster that no command would give a map: nobody has to
// join it, and its founders have as many replicas as the operator wants.
func (w *World) askForFirstMap() {
	o, founders := &w.Operator, w.Knobs.Founders
	if w.Placed.Known() || founders != o.Nodes || founders != o.Factor {
		return
	}
	if m := w.AnyMachine(); m.Up() {
		m.TakeKnock(&placement.Change{Kind: placement.Create})
	}
}

// commandsDue returns what is to be said: by machine, about demotions, and about the factor.
func (w *World) commandsDue() [][]string {
	o := &w.Operator
	due := make([][]string, len(o.clients))
	for i, leaves := range o.Leaves {
		switch state := w.Placed.State(i); {
		case w.waitsInVain(w.Machines[i]):
			due[i] = []string{"ACCEPT-LOSS"}
		case state == placement.Active && leaves && w.Machines[i].diskLost && w.Placed.Loads()[i] == 0:
			due[i] = []string{"REMOVE", strconv.Itoa(i)}
		case state == placement.Active && leaves:
			due[i] = []string{"DRAIN", strconv.Itoa(i)}
		case state == placement.Draining && leaves:
			due[i] = []string{"REMOVE", strconv.Itoa(i)}
		case state == placement.Draining:
			due[i] = []string{"UNDRAIN", strconv.Itoa(i)}
		}
	}
	due[len(due)-2] = w.demotionDue()
	if !w.Placed.Known() && w.Knobs.Founders == o.Nodes || w.Placed.Known() && w.Placed.Factor != o.Factor {
		due[len(due)-1] = []string{"FACTOR", strconv.Itoa(o.Factor)}
	}
	return due
}

// operatorDone says whether the map shows all that he wants, and none of his commands is under way.
func (w *World) operatorDone() bool {
	return w.NextToJoin() == nil &&
		!slices.ContainsFunc(w.commandsDue(), func(words []string) bool { return words != nil }) &&
		!slices.ContainsFunc(w.Operator.clients, func(c *Client) bool { return c != nil && !c.Done() })
}

// NextToJoin returns the machine whose turn it is, nil if there is none. They join one after the other, so that each
// gets the index that it has here.
func (w *World) NextToJoin() *Machine {
	i := slices.IndexFunc(w.Machines, func(m *Machine) bool { return m.IsSpare })
	if i < 0 || i >= w.Operator.Nodes {
		return nil
	}
	return w.Machines[i]
}

// Knock lets a new machine ask some node for an index.
func (w *World) Knock(m *Machine) {
	o, asked := &w.Operator, w.AnyMachine()
	if !asked.Up() || !w.Net.Connected(m.Index, asked.Index, w.Sched.Now()) {
		return
	}
	if o.Joining == uuid.Nil {
		o.Joining = core.NewFounding(m.Rand, 1).Cluster
	}
	asked.TakeKnock(&placement.Change{Kind: placement.Join, ID: o.Joining})
}

// TakeKnock gives the change request to join to the machine's planner.
func (m *Machine) TakeKnock(join *placement.Change) {
	id := actor.ID{Role: actor.Founder}
	if m.Process.Actor(id) == nil {
		m.Process.Add(id, door{m.World})
	}
	q := &event.Query{Selection: event.Selection{Kind: event.ChangeCluster}, Status: &status.ChangeRequest{Change: join}}
	m.Process.Post(status.Planner, actor.Event{From: id, Kind: planner.ChangeRequest, Body: q})
}

// door stands for the connection of a machine that knocks.
type door struct{ w *World }

// Step takes the planner's answer.
func (d door) Step(_ *actor.Env, ev *actor.Event) {
	if q, ok := ev.Body.(*event.Query); ok && q.Err == nil && status.ChangeOf(q).Change.Kind == placement.Join {
		id, placed := status.ChangeOf(q).Change.ID, status.ChangeOf(q).Map
		d.w.Sched.After(d.w.Knobs.LinkDelayMax, func() { d.w.welcome(id, placed) })
	}
}

// Flush implements [actor.Actor].
func (door) Flush(*actor.Env) {}

// welcome starts the machine that has knocked.
func (w *World) welcome(id uuid.UUID, placed *placement.Map) {
	m := w.NextToJoin()
	if m == nil || id != w.Operator.Joining {
		return
	}
	answer := formation.Answer(formation.Knock(id, formation.Settings{}), w.founding, formation.Settings{},
		func(*placement.Change) (*placement.Map, error) { return placed, nil })
	welcome, index, err := formation.Answered(answer, id, m.Rand)
	if err != nil || w.Placed.State(index) == placement.Removed {
		return // the index is given up, so the store may rightly have got another one: it waits for that answer
	}
	// An index that nobody has used for long is given up. No machine will have it.
	for w.Checked("S28 map"); m.Index < index && w.Placed.State(m.Index) == placement.Removed; {
		m.IsSpare = false
		m = w.NextToJoin()
		if m == nil {
			return
		}
	}
	if index != m.Index {
		w.Violate(model.Violated("S28 map", "the machine that joins gets the index %d, expected %d", index, m.Index))
		return
	}
	w.Counters.Add("machines joined", 1)
	w.Operator.Joining, m.IsSpare = uuid.Nil, false
	m.Logf("it joins the cluster")
	w.addMember(m)
	m.startOn(core.Options{ID: id, Founding: welcome.Founding, RaftID: welcome.RaftID, Map: welcome.Map})
}

// ChangeWork is what the operator's commands are checked by. Any of them may be refused, or remain without an answer.
var ChangeWork = &Workload{
	Name: "ECLUSTER",
	Fails: func(req *Request) bool {
		return slices.Contains([]string{"INVALIDARG", "UNAVAILABLE", "TIMEOUT"}, req.Code())
	},
	Check: (*World).checkChange,
}

// waitsInVain says whether a node shows such a wait, in a cluster that has lost a machine for good. Its own write was
// torn by a power cut, and not corrupt, so the order loses nothing.
func (w *World) waitsInVain(m *Machine) bool {
	lost := slices.ContainsFunc(w.Machines, func(o *Machine) bool { return o.diskLost || o.Abandoned })
	for b := 0; lost && m.Up() && !m.Off && b < w.Knobs.Buckets; b++ {
		if r := ReplicaAt(m.Process, replica.ID(event.BucketID(b))); r != nil && r.Waits() {
			return true
		}
	}
	return false
}

// lossAccepted does what a server does when the order has reached a bucket.
func (w *World) lossAccepted(m *Machine, f *fact.LossAccepted) {
	m.Logf("bucket %d waits no more: %s", f.Bucket, f.Reason)
	w.Counters.Add("waits ended by an operator", 1)
	if f.Mending {
		m.Node.AcceptLoss(f.Bucket)
	}
}

// AppendInVain appends to a bucket through a node, whether that works or not.
func (w *World) AppendInVain(m *Machine, bucket int) {
	c := w.AddClient(m.Index)
	for range 3 {
		c.Queue = append(c.Queue, c.Gen.AppendTo(c.Gen.SharedStream(bucket).ID, event.Expected{}))
	}
	c.Wake(0)
	w.Pass(4 * actor.Second)
	c.Queue = nil
	c.Disconnect()
	c.Retries = nil
}

// forced is called when a replica goes on alone. What it lacks is lost; no other one that is left may have shown it.
func (w *World) forced(m *Machine, f *fact.Forced) *model.Violation {
	b, kept := int(f.Bucket), 0
	m.Logf("bucket %d goes on from here, with %d entries", b, f.Last)
	for entries := w.Model.Buckets[b].Entries; kept < len(entries); kept++ {
		if term, _ := m.Served(b).Term(uint64(kept) + 1); uint64(kept) >= f.Last || term != entries[kept].Term {
			break
		}
	}
	w.Checked("S28 recovery")
	if !w.Recovered {
		return model.Violated("S28 recovery", "bucket %d resumes from the replica on node %d, and nobody has said so", b,
			m.Index)
	}
	for _, o := range w.Members {
		if shown := o.Log(b).Shown(); shown > uint64(kept) {
			return model.Violated("S28 recovery", "bucket %d goes on from node %d with %d entries, and node %d has shown %d",
				b, m.Index, kept, o.Index, shown)
		}
	}
	w.Excuse("loss accepted")
	w.Counters.Add("entries given up", uint64(len(w.Model.Buckets[b].Entries)-kept))
	w.Model.LoseFrom(b, kept)
	w.Groups[b] = RaftGroup{ForcedOn: m, Shared: m.Served(b).Applied(), ForcedAgain: w.Groups[b].ForcedOn != nil}
	return nil
}
