package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"sierradb/internal/testkit/servertest"
)

// How a round takes its cluster from one size to the next, as an operator does.

const (
	// stallMax is how long no replica may come or go while a cluster has not settled.
	stallMax = 2 * time.Minute
	// calmMax is the longest time between two faults. Copies move for balance only while all nodes are well.
	calmMax = 10 * time.Second
)

// A step is the way from one number of nodes to the next.
type step struct {
	from, to   int
	begin, end uint64 // ticks of the history
	faults     int
	first      map[replicaID]bool // the replicas before it
	last       map[replicaID]bool // those of the latest survey
	made       int                // replicas that were begun
}

// replicaID names the replica of a bucket on a node.
type replicaID struct{ bucket, node int }

// joiners returns how many nodes join a cluster that goes through some sizes.
func joiners(sizes []int) (n int) {
	for i := 1; i < len(sizes); i++ {
		n += max(0, sizes[i]-sizes[i-1])
	}
	return n
}

// resize takes all steps.
func (r *round) resize(ctx context.Context) error {
	if err := r.cluster.whole(ctx); err != nil {
		return err
	}
	for i, to := range r.scale[1:] {
		s := &step{from: r.scale[i], to: to, begin: r.history.now()}
		r.history.note("from %d to %d nodes", s.from, s.to)
		err := r.take(ctx, s)
		s.end = r.history.now()
		r.steps = append(r.steps, s)
		if err != nil {
			return fmt.Errorf("from %d to %d nodes: %w", s.from, s.to, err)
		}
		if err := r.strikeEachZone(ctx); err != nil {
			return fmt.Errorf("with %d nodes: %w", s.to, err)
		}
	}
	return nil
}

// take takes one step.
func (r *round) take(ctx context.Context, s *step) error {
	nodes := r.cluster.others()
	state, err := servertest.Survey(r.cluster.servers[nodes[0]].client)
	if err != nil {
		return err
	}
	s.first = replicasOf(state)
	s.last = s.first
	for range s.to - s.from {
		if err := r.join(ctx); err != nil {
			return err
		}
	}
	if s.to > s.from {
		return r.awaitMoves(ctx, s, nil)
	}
	r.rand.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	leaving := nodes[s.to:]
	if err := r.command(pick(r.rand, nodes), "DRAIN", leaving); err != nil {
		return err
	}
	if err := r.awaitMoves(ctx, s, leaving); err != nil {
		return err
	}
	return r.remove(leaving)
}

// join starts the next server with the address of one node, and nothing else about the cluster.
func (r *round) join(ctx context.Context) error {
	c := r.cluster
	s := c.servers[slices.IndexFunc(c.servers, func(s *server) bool { return s.life == nil })]
	through := pick(r.rand, c.others())
	r.history.note("node %d joins through node %d", s.index, through)
	s.command = append(s.command, "--join", c.listeners[through])
	if err := s.start(); err != nil {
		return err
	}
	if err := s.ready(ctx); err != nil {
		return err
	}
	if state, err := servertest.Survey(s.client); err != nil {
		return err
	} else if state.Node != s.index {
		return fmt.Errorf("a new node got the index %d, expected %d", state.Node, s.index)
	}
	s.member.Store(true)
	r.subscribe(s.index)
	return nil
}

// command sends a subcommand of ECLUSTER about some nodes.
func (r *round) command(at int, name string, nodes []int) error {
	args := []string{"ECLUSTER", name}
	for _, node := range nodes {
		args = append(args, strconv.Itoa(node))
	}
	r.history.note("%v at node %d", args, at)
	if _, err := servertest.Ask(r.cluster.servers[at].client, args...); err != nil {
		return fmt.Errorf("%v at node %d: %w", args, at, err)
	}
	return nil
}

// remove sends the clients of drained nodes to others, removes the nodes, and wants their processes to end.
func (r *round) remove(nodes []int) error {
	for _, node := range nodes {
		r.cluster.servers[node].dismiss()
	}
	if err := r.command(pick(r.rand, r.cluster.others()), "REMOVE", nodes); err != nil {
		return err
	}
	for _, node := range nodes {
		s := r.cluster.servers[node]
		if !s.await(stopMax) {
			return fmt.Errorf("node %d still runs %s after it was removed", node, stopMax)
		}
		if state := s.life.Cmd.ProcessState; !state.Success() {
			return fmt.Errorf("node %d was removed, and ended with %s\n%s", node, state, s.life.LastWords())
		}
	}
	return nil
}

func replicasOf(state *servertest.Cluster) map[replicaID]bool {
	all := make(map[replicaID]bool)
	for b := range state.Buckets {
		for _, c := range state.Buckets[b].Replicas {
			all[replicaID{b, c.Node}] = true
		}
	}
	return all
}

// awaitMoves waits until each replica is in its place, and none on the nodes that leave. Faults strike meanwhile.
func (r *round) awaitMoves(ctx context.Context, s *step, leaving []int) error {
	nodes := r.cluster.others()
	// It is always the same node that is asked, since another one may have an older map.
	asked := r.cluster.servers[r.cluster.others(leaving...)[0]]
	changed, due := time.Now(), time.Now().Add(upTo(r.rand, calmMax))
	for rest(ctx, surveyEvery) {
		state, err := servertest.Survey(asked.client)
		if err = errors.Join(r.cluster.died(), err); err != nil {
			return err
		}
		if s.count(replicasOf(state)) {
			changed = time.Now()
		}
		why := state.AtRest(len(nodes))
		for _, n := range state.Nodes {
			if why == nil && slices.Contains(leaving, n.Index) && n.Role != "drained" {
				why = fmt.Errorf("node %d is %s", n.Index, n.Role)
			}
		}
		switch {
		case why == nil:
			return nil
		case time.Since(changed) > stallMax:
			return fmt.Errorf("no copy has moved for %s: %w\n%s", stallMax, why, servertest.Describe(asked.client))
		case r.zones > 0:
			if err := r.strikeNextZone(ctx, s, state); err != nil {
				return err
			}
		case time.Now().After(due) && state.Whole(len(nodes)) == nil:
			if struck, err := r.disturb(ctx, state); err != nil {
				return err
			} else if struck {
				s.faults++
				due = time.Now().Add(upTo(r.rand, calmMax))
			}
		}
	}
	return ctx.Err()
}

// count takes the replicas of a survey, and reports whether there are new ones.
func (s *step) count(now map[replicaID]bool) bool {
	made := news(s.last, now)
	s.last, s.made = now, s.made+made
	return made > 0
}

// news counts the replicas that were not there before.
func news(before, now map[replicaID]bool) (n int) {
	for h := range now {
		if !before[h] {
			n++
		}
	}
	return n
}

// disturb lets a fault strike a node that has a part in a move, or that plans them. It reports whether there was one.
func (r *round) disturb(ctx context.Context, state *servertest.Cluster) (bool, error) {
	var involved []int
	r.fragile = false
	for _, b := range state.Buckets {
		if len(b.Move) > 0 {
			involved = append(append(involved, b.Move...), b.Leader, state.Buckets[0].Leader)
		}
		voters := slices.DeleteFunc(slices.Clone(b.Replicas), func(c servertest.Replica) bool { return c.State != "ok" })
		r.fragile = r.fragile || len(voters) < 3
	}
	kinds := r.kinds()
	if len(involved) == 0 || len(kinds) == 0 {
		return false, nil
	}
	f := kinds[r.rand.IntN(len(kinds))]
	before := r.struck[f.name]
	if err := r.strike(ctx, f, pick(r.rand, involved), upTo(r.rand, f.lasts), nil); err != nil {
		return false, err
	}
	return r.struck[f.name] > before, r.cluster.ready(ctx)
}
