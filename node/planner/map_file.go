package planner

import (
	"cmp"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/core/placement"
	"sierradb/core/status"
	"sierradb/internal/base/deferred"
	"sierradb/node/replica"
)

// A node stores a map before it goes by that map, because a replica that has lost the end of its log must know of each
// node that it may have given a vote. But a node whose disk is full or hangs has to hear that its replicas move away,
// so a map that brings no such node counts all the same.

// savePatience is how long a map waits for the disk before it may count without being stored.
const savePatience = actor.Second

// mapFile is the state of the file with the node's map.
type mapFile struct {
	saved     *placement.Map // the one on the disk
	offered   *placement.Map // the newest one, if the node does not go by it yet
	spreads   bool           // the other nodes get that one as soon as this node goes by it
	saving    *placement.Map // the one that work stores
	work      *deferred.Work // of the barrier in flight, or nil
	since     actor.Instant  // when that barrier was asked for
	hasFailed bool           // the last try to store a map has failed
}

// offer makes the node go by a map as soon as it may, unless it knows a newer one.
func (p *Planner) offer(env *actor.Env, m *placement.Map, spreads bool) {
	f := &p.disk
	if newest := cmp.Or(f.offered, p.o.Current.Get()); newest != nil && m.Number <= newest.Number {
		return
	}
	f.offered = m
	f.spreads = spreads
	p.save(env)
}

// save begins to store the newest map, unless the file has it or is being written.
func (p *Planner) save(env *actor.Env) {
	f, disk := &p.disk, p.o.Disk
	m := cmp.Or(f.offered, p.o.Current.Get())
	if f.work != nil || m == f.saved {
		return
	}
	f.saving = m
	f.since = env.Now
	f.work = &deferred.Work{Run: func() error { return disk.SaveMap(m) }}
	env.Out.Barriers = append(env.Out.Barriers, f.work.Barrier(0))
}

// saveEnded handles the end of that barrier. After an error, the next review tries again.
func (p *Planner) saveEnded(env *actor.Env, err error) {
	f := &p.disk
	err = f.work.End(err)
	f.work = nil
	if err != nil && !f.hasFailed {
		env.Hooks.Observe(&fact.MapUnsaved{Err: err})
	}
	f.hasFailed = err != nil
	if f.hasFailed {
		p.adoptUnsaved(env)
		return
	}
	f.saved = f.saving
	if before := p.o.Current.Get(); before == nil || before.Number < f.saved.Number {
		p.adopt(env, f.saved)
	}
	p.save(env)
}

// reviewSaving repeats a failed try, and does not wait long for a sync.
func (p *Planner) reviewSaving(env *actor.Env) {
	if f := &p.disk; f.work != nil && env.Now-f.since >= savePatience {
		p.adoptUnsaved(env)
	}
	p.save(env)
}

func (p *Planner) adoptUnsaved(env *actor.Env) {
	f := &p.disk
	if f.offered == nil {
		return
	}
	isSafe := f.saved.Known() && !addsNodes(f.saved, f.offered) && !addsNodes(f.saving, f.offered) // the file has either
	if isSafe {
		p.adopt(env, f.offered)
	}
}

// adopt goes by a map from now on.
func (p *Planner) adopt(env *actor.Env, m *placement.Map) {
	f := &p.disk
	spreads := f.spreads
	if f.offered == m {
		f.offered = nil
	}
	before := p.o.Current.Get()
	p.o.Current.Set(m)
	env.Hooks.Observe(&fact.Remapped{Before: before, Map: m, Node: p.o.Node})
	for b := range p.o.Buckets {
		env.Tell(replica.ID(event.BucketID(b)), actor.Event{Kind: replica.Remap})
	}
	env.Tell(status.Reporter, actor.Event{Kind: replica.Regrouped})
	p.pursue(env)
	if spreads {
		p.spread(env, m)
	}
}

// addsNodes reports whether a later map has nodes that may get votes and an earlier one has not.
func addsNodes(earlier, later *placement.Map) bool {
	takesPart := func(s placement.State) bool { return s == placement.Active || s == placement.Draining }
	for node := range later.Nodes {
		if takesPart(later.State(node)) && !takesPart(earlier.State(node)) {
			return true
		}
	}
	return false
}
