package node

import (
	"errors"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica"
)

// survey is a query for the states of all buckets and of the memory budget, and perhaps of the other
// nodes.
type survey struct {
	query      *event.Query
	cluster    *event.Cluster
	unanswered int
}

// startSurvey asks all replicas, and the reporter if the query is about the cluster. For a bucket
// without replica the router answers itself.
func (r *router) startSurvey(env *actor.Env, q *event.Query) {
	s := &survey{query: q, unanswered: r.node.o.Buckets}
	if r.node.o.Memory > 0 {
		s.unanswered++
		env.Tell(event.MemoryBudget, actor.Event{Kind: memorySurvey, Body: s})
	}
	q.Buckets, q.Cluster = make([]event.BucketState, r.node.o.Buckets), nil
	for b := range q.Buckets {
		id := event.BucketID(b)
		request := &replica.Survey{Owner: s}
		if err := r.bucketErr(id); err != nil {
			request.State = event.BucketState{Bucket: id, Err: err, Leadership: event.Leadership{Leader: -1}}
			if errors.Is(err, event.ErrDamaged) {
				request.State.Damaged = r.node.partitionsOf(id)
			}
			env.Tell(env.Self, actor.Event{Kind: replica.SurveyReply, Body: request})
			continue
		}
		env.Tell(replica.ID(id), actor.Event{Kind: replica.SurveyRequest, Body: request})
	}
	if q.Kind == event.SurveyCluster {
		s.unanswered++
		env.Tell(event.Reporter, actor.Event{Kind: clusterRequest, Body: &clusterSurvey{owner: s}})
	}
}

// surveyed takes an answer. It returns the query if that was the last one.
func (s *survey) surveyed(state *event.BucketState) *event.Query {
	if state != nil {
		s.query.Buckets[state.Bucket] = *state
	}
	if s.unanswered--; s.unanswered > 0 {
		return nil
	}
	if c := s.cluster; c != nil {
		c.Nodes[c.Node].Buckets = s.query.Buckets
		for b := range s.query.Buckets {
			c.Leaders = append(c.Leaders, leaderOf(c, b))
		}
		s.query.Cluster = c
	}
	return s.query
}

// leaderOf puts together what the nodes say of the leader of a bucket. This node knows first who
// leads; the leader itself knows most, but its report may be a second old.
func leaderOf(c *event.Cluster, bucket int) event.Leadership {
	best := c.Nodes[c.Node].Buckets[bucket].Leadership
	for i := range c.Nodes {
		n := &c.Nodes[i]
		if i == c.Node || n.Condition != event.Up {
			continue
		}
		claim := n.Buckets[bucket].Leadership
		if claim.Leader != i || claim.Term < best.Term || claim.Term == best.Term && best.Leader >= 0 && best.Leader != i {
			continue
		}
		claim.For += n.Heard
		claim.Followers = slices.Clone(claim.Followers)
		for j := range claim.Followers {
			if f := &claim.Followers[j]; f.Behind != 0 {
				f.For += n.Heard
			}
		}
		best = claim
	}
	return best
}
