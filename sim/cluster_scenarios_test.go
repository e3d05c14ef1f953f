package sim

import (
	"strconv"
	"testing"

	"sierradb/core/actor"
	"sierradb/internal/testkit/slowtest"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
	"sierradb/sim/plan"
)

// Histories in which replicated logs without terms and elections lose or fork acknowledged events.
// Each has three nodes and clients 0, 1 and 2, one on each node. All that was acknowledged must be
// read back on every node, the same everywhere; the checkers of a run see to that.

const ms = actor.Millisecond

// scene is the script of a scenario.
type scene struct {
	p       *plan.Plan
	appends int
}

func (h *scene) request(client int, at actor.Instant, words ...string) {
	h.p.Script = append(h.p.Script, plan.Request{Client: client, At: at, Args: world.Argv(words...)})
}

// append appends an event to a stream that all clients share.
func (h *scene) append(client int, at actor.Instant) {
	h.request(client, at, "EAPPEND", "s", plan.EventName(h.appends, 0), "PAYLOAD", strconv.Itoa(h.appends))
	h.appends++
}

// transaction appends several events at once.
func (h *scene) transaction(client int, at actor.Instant, events int) {
	words := []string{"EMAPPEND", "11111111-2222-5333-8444-555555555555"}
	for i := range events {
		words = append(words, "t"+strconv.Itoa(i%2), plan.EventName(h.appends, i))
	}
	h.request(client, at, words...)
	h.appends++
}

// read reads everything on the node of a client.
func (h *scene) read(client int, at actor.Instant) { h.request(client, at, "EPSCAN", "0", "-", "+") }

var scenarios = []struct {
	name, story string
	acked       int // appends that must be acknowledged at least
	tell        func(h *scene)
}{
	{"a cut-off leader returns", "The leader is cut off, the others take events. When it is back it must take over " +
		"their log, not continue its own.", 8, func(h *scene) {
		h.fault(plan.Fault{Kind: plan.CutLeader, At: 4000 * ms, For: 4000 * ms})
		for i := range 12 {
			h.append(i%3, 3500*ms+actor.Instant(i)*500*ms)
		}
		for i := range 3 {
			h.read(i, 12_000*ms)
		}
	}},
	{"one append without a majority", "A leader takes an append that it can't replicate. " +
		"That must not stand in the way of later ones.", 6, func(h *scene) {
		h.fault(plan.Fault{Kind: plan.CutLeader, At: 4000 * ms, For: 300 * ms})
		for i := range 3 {
			h.append(i, 4100*ms)
			h.append(i, 6000*ms)
			h.append(i, 6500*ms)
		}
	}},
	{"the leader dies while a replica lags", "Node 2 misses events that the others acknowledged. " +
		"Then one of those dies: node 2 must not lead before it has them.", 8, func(h *scene) {
		h.fault(plan.Fault{Kind: plan.Isolate, Node: 2, At: 3500 * ms, For: 2500 * ms})
		h.fault(plan.Fault{Kind: plan.Down, Node: 0, At: 6000 * ms, For: 6000 * ms})
		for i := range 8 {
			h.append(i%2, 4000*ms+actor.Instant(i)*200*ms)
		}
		for i := range 4 {
			h.append(1+i%2, 6500*ms+actor.Instant(i)*700*ms)
		}
		h.read(2, 10_000*ms)
		h.read(1, 10_000*ms)
	}},
	{"two that don't see each other", "Nodes 0 and 1 can't talk, both reach node 2. " +
		"It leads after 9 s at the latest, and serves the clients of both.", 12, func(h *scene) {
		h.fault(plan.Fault{Kind: plan.LinkCut, Node: 0, To: 1, At: 3500 * ms, For: 16_000 * ms})
		h.fault(plan.Fault{Kind: plan.LinkCut, Node: 1, To: 0, At: 3500 * ms, For: 16_000 * ms})
		for i := range 36 {
			h.append(i%3, 4000*ms+actor.Instant(i)*400*ms)
		}
		h.read(0, 21_000*ms)
		h.read(1, 21_000*ms)
	}},
	{"a clock that is behind", "A node restarts with its clock a year behind. Who leads must not depend on clocks.",
		9, func(h *scene) {
			h.fault(plan.Fault{Kind: plan.ClockJump, Node: 1, At: 3900 * ms, Arg: -31_536_000_000})
			h.fault(plan.Fault{Kind: plan.Down, Node: 1, At: 4000 * ms, For: 1500 * ms})
			for i := range 10 {
				h.append(2*(i%2), 4100*ms+actor.Instant(i)*300*ms)
			}
			h.append(1, 8000*ms)
			h.read(1, 9000*ms)
		}},
	{"a replica does not hear what is committed", "Messages to node 2 are lost after it has stored the events. " +
		"It must show them when they come again, without another append.", 4, func(h *scene) {
		for i := range 5 {
			at := 4000*ms + actor.Instant(i)*600*ms
			h.append(i%2, at)
			h.fault(plan.Fault{Kind: plan.LinkCut, Node: 0, To: 2, At: at + 3*ms, For: 400 * ms})
			h.fault(plan.Fault{Kind: plan.LinkCut, Node: 1, To: 2, At: at + 3*ms, For: 400 * ms})
		}
		h.read(2, 8000*ms)
	}},
	{"segments end while appends are in flight",
		"Many segments end during a partition. Entries are found on both sides of each end.", 25, func(h *scene) {
			h.p.Knobs.SegmentSize = 4096
			h.fault(plan.Fault{Kind: plan.Isolate, Node: 1, At: 4200 * ms, For: 1500 * ms})
			for i := range 30 {
				h.transaction(2*(i%2), 4000*ms+actor.Instant(i)*100*ms, 20)
			}
			h.read(1, 10_000*ms)
		}},
	{"a replica catches up with transactions",
		"Node 1 is down while transactions land. It must get them whole, at the same sequences.", 18, func(h *scene) {
			h.fault(plan.Fault{Kind: plan.Down, Node: 1, At: 3500 * ms, For: 4000 * ms})
			for i := range 20 {
				h.transaction(2*(i%2), 4000*ms+actor.Instant(i)*150*ms, 1+i%5)
			}
			h.read(1, 9000*ms)
		}},
}

func (h *scene) fault(f plan.Fault) { h.p.Faults = append(h.p.Faults, f) }

func TestCluster_Scenarios(t *testing.T) {
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			for seed := range slowtest.Size[uint64](4, 1) {
				p := NewClusterPlan(seed, 3)
				p.Mode, p.Faults, p.Script = "swarm", nil, []plan.Request{}
				k := &p.Knobs
				k.Buckets, k.Partitions, k.Clients, k.Depth, k.AppendTimeout = 1, 1, 3, 4, 2*actor.Second
				k.Requests, k.Weights, k.MalformedOneIn, k.Retries, k.NeverReads, k.LinkDropOneIn = 0, nil, 0, 0, false, 0
				k.QueueBytes, k.Inflight, k.InflightBytes, k.OutputMax, k.MemoryBudget = 64<<20, 1024, 8<<20, 1<<20, 0
				k.Workers, k.Drills = 0, false
				h := &scene{p: p}
				s.tell(h)
				r := Run(p, options(t))
				if r.Violation != nil {
					t.Fatalf("%s\nseed %d: %v", s.story, seed, r.Violation)
				}
				n := 0
				for _, req := range r.world.History {
					if req.Append != nil && req.Outcome == model.Done && !req.AfterHealing {
						n++
					}
				}
				if n < s.acked || r.Counters["checked D3 same bytes"] == 0 {
					t.Errorf("seed %d: %d appends were acknowledged, expected %d and more", seed, n, s.acked)
				}
			}
		})
	}
}

// TestCluster_CutOffHearsLateCopies: a leader can't know that it is cut off while copies of old answers still arrive.
// From the last of them on it has no more time than any other.
func TestCluster_CutOffHearsLateCopies(t *testing.T) {
	p := NewClusterPlan(1, 3)
	p.Mode, p.Faults, p.Script = "swarm", nil, []plan.Request{}
	p.Knobs.Buckets, p.Knobs.AppendTimeout, p.Knobs.LinkDropOneIn = 1, 10*actor.Second, 0
	w := newRunner(p, options(t))
	for _, m := range w.Machines {
		m.Boot()
	}
	w.AwaitLeaders()
	w.Begun = true
	w.Pass(10 * actor.Second) // the leadership comes to rest at the preferred node
	leader := w.LeaderOf(0)
	w.Net.Echo(leader.Index, w.Sched.Now()+deposedMax, deposedMax)
	w.Pass(deposedMax)
	w.Links.CutOff(leader)
	if !w.askCutOff(leader, 0) {
		t.Fatal(w.Violation)
	}
}
