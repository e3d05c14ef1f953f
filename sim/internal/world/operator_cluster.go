package world

import (
	"slices"
	"strconv"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/placement"
	"sierradb/core/status"
	"sierradb/node/formation"
	"sierradb/node/planner"
	"sierradb/node/replica"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
)

// operator lets machines join a cluster, drains, removes and demotes nodes, and changes the number of replicas.
// He repeats each command, at any node, until the map shows it. He is impatient: he asks to remove a node as soon as it
// drains, and switches it off as soon as that is granted. So it is up to the cluster to refuse in time.
type operator struct {
	*checker.Run
	w *World

	settled *placement.Map // the map that the cluster came to after all faults, nil before

	// What he wants.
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
func (o *operator) order(f *plan.Fault) {
	w := o.w
	m := w.Machines[f.Node]
	undo := func(do func()) {
		if f.For > 0 {
			o.Sched.After(f.For, func() {
				if !w.Healed {
					do()
				}
			})
		}
	}
	staying := slices.DeleteFunc(slices.Clone(w.Members), func(x *Machine) bool {
		return x == m || o.Leaves[x.Index] || x.diskLost || w.Placed.State(x.Index) != placement.Active
	})
	mayGo := w.Placed.State(m.Index) == placement.Active && !o.Leaves[m.Index] && len(staying) >= o.Knobs.Copies
	switch {
	case f.Kind == plan.Join:
		o.Nodes = min(o.Nodes+1, len(w.Machines))
	case f.Kind == plan.Factor:
		o.Factor, o.Single = int(f.Arg), o.Single || f.Arg == 1
		undo(func() { o.Factor = o.Knobs.Copies })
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

// operate gives the commands that are due, now and for ever.
func (o *operator) operate() {
	o.Sched.After(operateEvery, o.operate)
	o.keepNodesForZones()
	o.giveUpLostZone()
	o.spareOnlyVoters()
	o.askForFirstMap()
	for i, words := range o.commandsDue() {
		if words == nil || o.clients[i] != nil && !o.clients[i].Done() {
			continue
		}
		if o.clients[i] == nil {
			o.clients[i] = o.w.AddClient(0)
		}
		c := o.clients[i]
		c.Disconnect()
		c.At = c.Rand.Intn(len(o.w.Machines))
		if words[0] == "ACCEPT-LOSS" {
			c.At = i
		}
		c.Queue = []*Request{{Workload: ChangeWork, Args: Argv(append([]string{"ECLUSTER"}, words...)...)}}
		c.Wake(0)
	}
	if next := o.NextToJoin(); next != nil {
		o.Knock(next)
	}
}

// askForFirstMap does what a node with a new disk does, in a cluster that no command would give a map: nobody has to
// join it, and its founders have as many replicas as the operator wants.
func (o *operator) askForFirstMap() {
	founders := o.Knobs.Founders
	if o.w.Placed.Known() || founders != o.Nodes || founders != o.Factor {
		return
	}
	if m := o.w.AnyMachine(); m.Up() {
		m.TakeKnock(&placement.Change{Kind: placement.Create})
	}
}

// commandsDue returns what is to be said: by machine, about demotions, and about the factor.
func (o *operator) commandsDue() [][]string {
	w := o.w
	due := make([][]string, len(o.clients))
	for i, leaves := range o.Leaves {
		switch state := w.Placed.State(i); {
		case o.waitsInVain(w.Machines[i]):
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
	due[len(due)-2] = o.demotionDue()
	if !w.Placed.Known() && o.Knobs.Founders == o.Nodes || w.Placed.Known() && w.Placed.Factor != o.Factor {
		due[len(due)-1] = []string{"FACTOR", strconv.Itoa(o.Factor)}
	}
	return due
}

// isDone says whether the map shows all that he wants, and none of his commands is under way.
func (o *operator) isDone() bool {
	return o.NextToJoin() == nil &&
		!slices.ContainsFunc(o.commandsDue(), func(words []string) bool { return words != nil }) &&
		!slices.ContainsFunc(o.clients, func(c *Client) bool { return c != nil && !c.Done() })
}

// NextToJoin returns the machine whose turn it is, nil if there is none. They join one after the other, so that each
// gets the index that it has here.
func (o *operator) NextToJoin() *Machine {
	i := slices.IndexFunc(o.w.Machines, func(m *Machine) bool { return m.IsSpare })
	if i < 0 || i >= o.Nodes {
		return nil
	}
	return o.w.Machines[i]
}

// Knock lets a new machine ask some node for an index.
func (o *operator) Knock(m *Machine) {
	asked := o.w.AnyMachine()
	if !asked.Up() || !o.w.Net.Connected(m.Index, asked.Index, o.Sched.Now()) {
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
		d.w.Sched.After(d.w.Knobs.LinkDelayMax, func() { d.w.Operator.welcome(id, placed) })
	}
}

// Flush implements [actor.Actor].
func (door) Flush(*actor.Env) {}

// welcome starts the machine that has knocked.
func (o *operator) welcome(id uuid.UUID, placed *placement.Map) {
	w := o.w
	m := o.NextToJoin()
	if m == nil || id != o.Joining {
		return
	}
	answer := formation.Answer(formation.Knock(id, formation.Settings{}), w.Founder.founding, formation.Settings{},
		func(*placement.Change) (*placement.Map, error) { return placed, nil })
	welcome, index, err := formation.Answered(answer, id, m.Rand)
	if err != nil || w.Placed.State(index) == placement.Removed {
		return // the index is given up, so the store may rightly have got another one: it waits for that answer
	}
	// An index that nobody has used for long is given up. No machine will have it.
	for o.Checked("S28 map"); m.Index < index && w.Placed.State(m.Index) == placement.Removed; {
		m.IsSpare = false
		m = o.NextToJoin()
		if m == nil {
			return
		}
	}
	if index != m.Index {
		w.Violate(model.Violated("S28 map", "the machine that joins gets the index %d, expected %d", index, m.Index))
		return
	}
	o.Counters.Add("machines joined", 1)
	o.Joining, m.IsSpare = uuid.Nil, false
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
	Check: func(w *World, req *Request) *model.Violation { return w.Checkers.Placement.checkChange(req) },
}

// waitsInVain says whether a node shows such a wait, in a cluster that has lost a machine for good. Its own write was
// torn by a power cut, and not corrupt, so the order loses nothing.
func (o *operator) waitsInVain(m *Machine) bool {
	lost := slices.ContainsFunc(o.w.Machines, func(x *Machine) bool { return x.diskLost || x.Abandoned })
	for b := 0; lost && m.Up() && !m.Off && b < o.Knobs.Buckets; b++ {
		if r := checker.ReplicaAt(m.Process, replica.ID(event.BucketID(b))); r != nil && r.Waits() {
			return true
		}
	}
	return false
}

// lossAccepted does what a server does when the order has reached a bucket.
func (o *operator) lossAccepted(m *Machine, f *fact.LossAccepted) {
	m.Logf("bucket %d waits no more: %s", f.Bucket, f.Reason)
	o.Counters.Add("waits ended by an operator", 1)
	if f.Mending {
		m.Node.AcceptLoss(f.Bucket)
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
func (o *operator) AwaitSettled() bool {
	o.awaitMoves()
	o.w.AwaitLeaders()
	return !o.w.Over()
}

// awaitMoves is AwaitSettled without the demand that each replica has caught up.
func (o *operator) awaitMoves() {
	w := o.w
	began, wrong := o.Sched.Now(), ""
	const slowTransfers = "indexer/slow-transfer"
	defer o.Sched.TurnOn(slowTransfers)
	o.Checked("S28 settled")
	for calm, last := 0, w.Placed; calm < calmLooks && !w.Over(); w.Pass(500 * actor.Millisecond) {
		calm++
		if w.Placed != last {
			calm = 0
			last = w.Placed
			wrong = "the map still changes"
		} else if now := w.Checkers.Balance.Unsettled(); now != "" {
			calm, wrong = 0, now
		}
		// Slow transfers are a fault too. With them, the 65 moves of 32 buckets would take all of the time.
		if o.Sched.Now() >= began+MovesMax/2 {
			o.Sched.TurnOff(slowTransfers)
		}
		if o.Sched.Now() < began+MovesMax {
			continue
		}
		w.Violate(model.Violated("S28 settled", "%s, after %s without faults", wrong, model.Seconds(MovesMax)))
	}
	o.Peak("time until a cluster is settled, % of its bound", uint64(o.Sched.Now()-began), uint64(MovesMax))
}

// Settle ends what the operator has begun. A lost machine must have been replaced without him, as far as there are
// others.
func (o *operator) Settle() bool {
	w := o.w
	o.Factor = o.Knobs.Copies
	if !o.AwaitSettled() {
		return false
	}
	if i := slices.IndexFunc(w.Machines, (*Machine).IsMissed); i >= 0 {
		o.Counters.Add("clusters that healed by themselves", 1)
		o.Leaves[i] = true
		if !o.AwaitSettled() {
			return false
		}
	}
	for _, m := range w.Machines {
		if !slices.Contains(w.Members, m) {
			m.SwitchOff()
		}
	}
	o.settled = w.Placed
	return true
}

// When nothing is wrong with a cluster, the disk of a node is lost, and the operator replaces the node: it begins with
// nothing, and gets everything from the others. As soon as ECLUSTER says that all is well, the new one has to be worth
// as much as they are. So then another disk may be lost.

const (
	// JoinMax is how long a new node may take until ECLUSTER says that all is well.
	JoinMax = 20 * actor.Second
	// StableMax is how long the others may take to notice a death, of which copies of old messages keep them, and to
	// elect, in more than one round.
	StableMax = 15 * actor.Second
)

// AwaitWell waits like an operator with `sierradb status --wait`: until a node says that all is well.
func (o *operator) AwaitWell(c *Client) bool {
	w := o.w
	c.Disconnect()
	c.At = w.AnyMachine().Index
	began, most := o.Sched.Now(), JoinMax
	if !w.Healed && began < w.Links.SlowUntil {
		most += 10 * replica.RoundTripMax // joining takes ten round trips, and twice as many if messages are lost
	}
	for wrong := "nobody was asked"; wrong != ""; {
		if o.Sched.Now() > began+most {
			w.Violate(model.Violated("D8 liveness", "%s, %s after a node has joined", wrong, model.Seconds(most)))
			return false
		}
		w.Pass(100 * actor.Millisecond)
		c.Queue = []*Request{{Workload: w.WorkloadOf("ECLUSTER"), Args: Argv("ECLUSTER", "STATE"), NoExcuse: true,
			WantReply: func(r *resp3.Value) bool {
				wrong = w.Checkers.Status.WrongInCluster(r, nil)
				if lags := lagsIn(r, nil); wrong == "" && len(lags) > 0 {
					wrong = lags[0].String()
				}
				if slices.ContainsFunc(FieldList(r, "nodes"), w.Checkers.Status.isOfEarlierLife) {
					wrong = "a node is known from before its start only"
				}
				return true
			}}}
		if !w.RunClient(c, "D8 liveness", "ECLUSTER is not answered") {
			return false
		}
	}
	return true
}
