package planner

import (
	"errors"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/segment"
	"sierradb/core/status"
	"sierradb/node/replica"
	"sierradb/node/wire"
	"sierradb/vfs"
)

// rig is the planner of node 0 in a cluster of three nodes with two buckets, and its disk.
type rig struct {
	*Planner
	env     actor.Env
	cluster *status.Cluster
	stored  *placement.Map
	format  segment.StoreFormat
	diskErr error
	hangs   bool // no sync ends
}

func (r *rig) SaveMap(m *placement.Map) error {
	if r.diskErr == nil {
		r.stored = m
	}
	return r.diskErr
}

func (r *rig) Format() segment.StoreFormat { return r.format }

func (r *rig) RaiseFormat(to segment.StoreFormat) error {
	if r.diskErr == nil {
		r.format = to
	}
	return r.diskErr
}

func (*rig) Free() (uint64, error) { return 1 << 30, nil }

func (*rig) DiskSize() uint64 { return 1 << 31 }

// newRig returns one whose cluster is well, and led by node 0.
func newRig() *rig {
	r := &rig{stored: placement.Everywhere(3, 2, 3).Next()}
	r.env = actor.Env{Self: status.Planner, Rand: actor.NewRand(1), Hooks: actor.NoHooks{}}
	current := new(placement.Current)
	current.Set(r.stored)
	r.Planner = New(Options{Buckets: 2, Founders: 3, MapMax: 1 << 10, Disk: r, Current: current})
	r.cluster = &status.Cluster{Map: r.stored, Leaders: make([]status.Leadership, 2), RepairAfter: 3600 * actor.Second}
	for range 3 {
		state := status.BucketState{Served: true, LastTerm: 1, LastIndex: 10, Placed: 1, Members: []placement.Member{
			{Node: 0, Role: placement.Voter}, {Node: 1, Role: placement.Voter}, {Node: 2, Role: placement.Voter},
		}}
		r.cluster.Nodes = append(r.cluster.Nodes, status.NodeState{
			Condition: status.Up, Placed: 1, Buckets: []status.BucketState{state, state},
		})
	}
	r.review()
	return r
}

func (r *rig) step(kind actor.Kind, body any) actor.Effects {
	r.env.Out = actor.Effects{}
	r.Step(&r.env, &actor.Event{Kind: kind, Body: body})
	r.endBarriers()
	return r.env.Out
}

// endBarriers does the work of the barriers that were asked for, and ends them.
func (r *rig) endBarriers() {
	for len(r.env.Out.Barriers) > 0 && !r.hangs {
		barrier := r.env.Out.Barriers[0]
		r.env.Out.Barriers = r.env.Out.Barriers[1:]
		r.Step(&r.env, &actor.Event{Kind: actor.BarrierDone, Token: barrier.Token, Err: barrier.Work()})
	}
}

func (r *rig) review() actor.Effects {
	r.cluster.Map = r.o.Current.Get()
	return r.step(Review, r.cluster)
}

// tick lets time pass, after which the requests are repeated.
func (r *rig) tick(d actor.Instant) actor.Effects {
	r.env.Now += d
	r.review()
	return r.step(actor.Tick, nil)
}

// request gives the planner a change, and returns its query.
func (r *rig) changeRequest(c placement.Change) *event.Query {
	q := &event.Query{Status: &status.ChangeRequest{Change: &c}}
	r.step(ChangeRequest, q)
	return q
}

// decide gives the planner a request of its own node, as the leader. It returns the map that it proposes or its
// verdict.
func (r *rig) decide(w wire.ChangeRequest) (proposed *placement.Map, verdict *wire.Verdict) {
	for _, t := range r.step(actor.Received, wire.Encode(w)).Tells {
		if body, ok := t.Ev.Body.([]byte); ok {
			v, _ := wire.Decode[wire.Verdict](body)
			verdict = &v
		} else if t.Ev.Kind == replica.ProposeMap {
			proposed = t.Ev.Body.(*placement.Map)
		}
	}
	return proposed, verdict
}

func TestReview_FollowsTheFormatOfOtherNodes(t *testing.T) {
	r := newRig()
	r.format = segment.Format7
	r.cluster.Nodes[2].Buckets[1].Format = int(segment.Format8)
	r.diskErr = vfs.ErrIO
	r.review()
	r.diskErr, r.hangs = nil, true
	pending := r.review().Barriers
	if len(pending) != 1 || len(r.review().Barriers) > 0 {
		t.Fatalf("after an error, %d barriers raise the format, or the next review begins another", len(pending))
	}
	if err := pending[0].Work(); err != nil || r.format != segment.Format8 {
		t.Errorf("the store has format %d: %v", r.format, err)
	}
}

func TestAdopt_OnlyNewerMaps(t *testing.T) {
	r := newRig()
	second := r.stored.Next()
	third := second.Next()
	r.step(replica.MapLogged, third)
	if out := r.step(replica.MapLogged, second); r.o.Current.Get() != third || r.stored != third || len(out.Tells) > 0 {
		t.Errorf("it goes by map %d and has stored %d, want %d", r.o.Current.Get().Number, r.stored.Number, third.Number)
	}
}

func TestAdopt_FullDisk(t *testing.T) {
	r := newRig()
	r.diskErr = vfs.ErrNoSpace
	drained := r.stored.Next()
	drained.Nodes[0].State = placement.Draining
	r.step(replica.MapLogged, drained)
	if r.o.Current.Get() != drained {
		t.Fatal("a node whose disk is full does not hear that its copies move away")
	}
	grown := drained.Next()
	grown.Nodes = append(grown.Nodes, placement.Node{State: placement.Active})
	r.step(replica.MapLogged, grown)
	if r.o.Current.Get() != drained {
		t.Fatal("it goes by a map with a new node, which it has not stored")
	}
	if got := r.review().Tells[0].Ev.Body; got != (DiskState{Free: 1 << 30, Size: 1 << 31, MapUnsaved: true}) {
		t.Errorf("the reporter is told %+v", got)
	}
	r.diskErr = nil
	r.review()
	if r.o.Current.Get() != grown || r.stored != grown {
		t.Errorf("with room again it goes by map %d and has stored %d", r.o.Current.Get().Number, r.stored.Number)
	}
}

func TestAdopt_HangingDisk(t *testing.T) {
	r := newRig()
	r.hangs = true
	first, drained := r.stored, r.stored.Next()
	drained.Nodes[0].State = placement.Draining
	work := r.step(replica.MapLogged, drained).Barriers[0].Work
	r.tick(savePatience - 1)
	if r.o.Current.Get() != first || r.stored != first {
		t.Fatal("a step has stored the map, or the node goes by it although its disk may be quick")
	}
	r.tick(1)
	if r.o.Current.Get() != drained {
		t.Fatal("a node whose disk hangs does not hear that its replicas move away")
	}
	grown := drained.Next()
	grown.Nodes = append(grown.Nodes, placement.Node{State: placement.Active})
	if out := r.step(replica.MapLogged, grown); len(out.Barriers) > 0 {
		t.Fatal("two barriers write the same file")
	}
	r.tick(savePatience)
	if r.o.Current.Get() != drained {
		t.Fatal("it goes by a map with a new node, which it has not stored")
	}
	r.hangs = false
	if err := work(); err != nil {
		t.Fatal(err)
	}
	r.step(actor.BarrierDone, nil)
	if r.o.Current.Get() != grown || r.stored != grown {
		t.Errorf("after the sync it goes by map %d and has stored %d", r.o.Current.Get().Number, r.stored.Number)
	}
}

func TestReceive_IgnoresRemovedNodes(t *testing.T) {
	r := newRig()
	removed := r.stored.Next()
	removed.Nodes[2].State = placement.Removed
	r.step(replica.MapLogged, removed)
	for _, from := range []uint64{2, 1} {
		r.Step(&r.env, &actor.Event{Kind: actor.Received, Token: from, Body: removed.Next().Append([]byte{wire.PlanMap})})
		r.endBarriers()
		if adopted := r.o.Current.Get() != removed; adopted != (from == 1) {
			t.Errorf("the map of node %d is adopted: %t", from, adopted)
		}
	}
}

func TestDecide(t *testing.T) {
	f := func(base uint64, c placement.Change, proposes, grants, refuses bool) {
		t.Helper()
		m, v := newRig().decide(wire.ChangeRequest{Base: base, Change: c})
		if (m != nil) != proposes || (v != nil && v.Refusal == "") != grants || (v != nil && v.Refusal != "") != refuses {
			t.Errorf("%+v on map %d: proposed %v, verdict %+v", c, base, m, v)
		}
	}
	f(1, placement.Change{Kind: placement.SetFactor, Factor: 1}, true, false, false)
	f(0, placement.Change{Kind: placement.SetFactor, Factor: 1}, false, false, false) // it could undo a later request
	f(1, placement.Change{Kind: placement.SetFactor, Factor: 3}, false, true, false)  // the map shows it
	f(1, placement.Change{Kind: placement.Remove, Nodes: []int{1}}, false, false, true)
}

func TestDecide_MapMustFitTheLog(t *testing.T) {
	r := newRig()
	r.o.MapMax = 100
	m, v := r.decide(wire.ChangeRequest{Base: 1, Change: placement.Change{Kind: placement.Join, ID: [16]byte{1}}})
	if m != nil || v == nil || v.Refusal == "" || v.Later {
		t.Errorf("proposed %v, verdict %+v, want a refusal", m, v)
	}
}

func TestDecide_ZonesMustFitTheLog(t *testing.T) {
	for zone, fits := range map[string]bool{"": true, "a": false} {
		r := newRig()
		r.o.MapMax = 200
		r.cluster.Nodes[0].Zone = zone
		m, v := r.decide(wire.ChangeRequest{Base: 1, Change: placement.Change{Kind: placement.Join, ID: [16]byte{1}}})
		if (m != nil) != fits {
			t.Errorf("with the zone %q: proposed %v, verdict %+v", zone, m, v)
		}
	}
}

func TestChangeRequest_AnsweredWhenTheOwnMapShowsIt(t *testing.T) {
	r := newRig()
	q := r.changeRequest(placement.Change{Kind: placement.SetFactor, Factor: 1})
	next := r.stored.Next()
	next.Factor = 1
	r.step(actor.Received, wire.Encode(wire.Verdict{Nonce: r.requests[0].nonce, Number: next.Number}))
	if status.ChangeOf(q).Map != nil {
		t.Fatal("it is answered before this node goes by the new map")
	}
	r.step(replica.MapLogged, next)
	if q.Err != nil || status.ChangeOf(q).Map != next {
		t.Errorf("answered %v with map %v", q.Err, status.ChangeOf(q).Map)
	}
}

// A map does not keep which store had an index, and this may be the one. If it has none, it asks again.
func TestChangeRequest_GetsNoSecondIndex(t *testing.T) {
	for state, ends := range map[placement.State]bool{
		placement.Joining: false, placement.Active: true, placement.Removed: true,
	} {
		r := newRig()
		q := r.changeRequest(placement.Change{Kind: placement.Join, ID: [16]byte{1}})
		next := r.stored.Next()
		next.Nodes = append(next.Nodes, placement.Node{State: state})
		r.step(replica.MapLogged, next)
		if errors.Is(q.Err, event.ErrUnavailable) != ends || (len(r.requests) == 0) != ends {
			t.Errorf("a new node is %v: the answer is %v, and %d wishes are repeated", state, q.Err, len(r.requests))
		}
	}
}

func TestChangeRequest_TimesOut(t *testing.T) {
	r := newRig()
	q := r.changeRequest(placement.Change{Kind: placement.SetFactor, Factor: 1})
	repeats := func(t actor.Tell) bool { return t.Ev.Kind == actor.Received }
	if out := r.tick(requestMax - 1); !slices.ContainsFunc(out.Tells, repeats) || q.Err != nil {
		t.Errorf("before its time is up: %v, %+v", q.Err, out)
	}
	r.tick(1)
	if !errors.Is(q.Err, event.ErrTimeout) {
		t.Errorf("answered %v, want an unknown outcome", q.Err)
	}
}
