package reporter

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/placement"
	"sierradb/core/status"
	"sierradb/node/internal/router"
	"sierradb/node/planner"
	"sierradb/node/wire"
)

// What the reporter does for the map: it follows the nodes that the map names, sends it to those whose report shows an
// older one, and tells the planner how the cluster is.

// followMap makes room for all nodes of the newest map, and returns that.
func (r *Reporter) followMap(env *actor.Env) *placement.Map {
	m := r.o.Maps.Get()
	if m == nil {
		return nil
	}
	r.expect(env, len(m.Nodes))
	for i := range m.Nodes {
		h, joins := &r.others[i], m.State(i) == placement.Joining
		if joins && !h.joins {
			h.seen = env.Now // its index may have been expected for long
		}
		h.joins = joins
	}
	return m
}

func (r *Reporter) expect(env *actor.Env, nodes int) {
	for len(r.others) < nodes {
		r.others = append(r.others, heard{seen: env.Now})
	}
}

// isGone says whether an index is that of no node. One that the settings promise is waited for.
func (r *Reporter) isGone(m *placement.Map, node int) bool {
	state := m.State(node)
	promised := node < r.o.Promised
	return state == placement.Removed || state == placement.Unused && !promised && r.others[node].report.Number == 0
}

// compareMaps sends a node the map if its own is older, and says whether its report counts.
func (r *Reporter) compareMaps(env *actor.Env, from int, report *wire.Report) bool {
	m := r.followMap(env)
	if m.Known() && report.Placed < m.Number && (len(report.Buckets) == 0 || report.Buckets[0].Bucket == 0) {
		planner.SendMap(env, from, m)
	}
	r.expect(env, from+1)
	return m.State(from) != placement.Removed
}

// noteHears notes whom another node has heard lately. A node that one link does not reach is not lost.
func (r *Reporter) noteHears(env *actor.Env, nodes []int) {
	for _, node := range nodes {
		if node < len(r.others) {
			r.others[node].seen = max(r.others[node].seen, env.Now-silentMax)
		}
	}
}

// withReported returns the states of this node's buckets, with what silent nodes had last said of them. If those are
// lost, the node that an operator asks may have heard less of them.
func (r *Reporter) withReported(now actor.Instant, m *placement.Map) []status.BucketState {
	states := slices.Clone(r.self.Buckets)
	for node := range r.others {
		if h := &r.others[node]; h.condition(now) != status.Up && !r.isGone(m, node) {
			for b := range min(len(states), len(h.report.Buckets)) {
				states[b].Reported = max(states[b].Reported, h.report.Buckets[b].Events)
			}
		}
	}
	return states
}

// reportSoon reports what has changed, as soon as the replicas have answered what they were asked before.
func (r *Reporter) reportSoon(env *actor.Env) {
	switch {
	case !r.timed:
		r.begin(env)
	case r.asked:
		r.again = true
	default:
		r.report(env)
	}
}

// isBusy says whether this node plans, and waits for the end of a move.
func (r *Reporter) isBusy() bool {
	m := r.o.Maps.Get()
	return m.Known() && len(r.self.Buckets) > 0 && r.self.Buckets[0].Leader == r.o.Node &&
		slices.ContainsFunc(m.Buckets, func(b placement.Bucket) bool { return b.Move.Why != placement.NoMove })
}

// review tells the planner how the cluster is, unless it is still busy with the last time (rule S21).
func (r *Reporter) review(env *actor.Env) {
	r.reviewAgain = r.reviewing
	if !r.reviewing {
		r.reviewing = true
		c := router.WithOwn(r.cluster(env), r.self.Buckets)
		r.moves.look(c, env.Now)
		env.Tell(status.Planner, actor.Event{Kind: planner.Review, Body: c})
	}
}

func (r *Reporter) reviewed(env *actor.Env, disk planner.DiskState) {
	r.reviewing = false
	r.self.Free, r.self.DiskSize = disk.Free, disk.Size
	r.self.MapUnsaved = disk.MapUnsaved
	if r.reviewAgain {
		r.review(env)
	}
	if r.states.awaitsDisk {
		r.states.awaitsDisk = false
		r.countAnswer(env)
	}
}
