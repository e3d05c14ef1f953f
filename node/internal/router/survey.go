package router

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
	"sierradb/internal/base/lending"
	"sierradb/node/replica"
)

// survey is a query for the states of all buckets and of the memory budget, and perhaps of the other
// nodes.
type survey struct {
	query      *event.Query
	result     *status.Survey // of the query
	cluster    *status.Cluster
	unanswered int
}

// ClusterSurvey asks the reporter what it knows of the cluster. The reporter fills it in and sends it back.
type ClusterSurvey struct {
	owner   *survey
	Cluster *status.Cluster
	// Prompt asks for Buckets, too, the states of the node's own buckets.
	Prompt  bool
	Buckets []status.BucketState
}

// MemorySurvey asks the memory budget for its state. The budget fills it in and sends it back.
type MemorySurvey struct {
	owner  *survey
	Memory status.MemoryState
}

// startSurvey asks the gateways of all buckets, and the reporter if the query is about the cluster. A prompt
// survey leaves the gateways to the reporter.
func (r *Router) startSurvey(env *actor.Env, q *event.Query) {
	s := &survey{query: q, result: status.SurveyOf(q)}
	if r.o.HasBudget {
		s.unanswered++
		env.Tell(lending.MemoryBudget, actor.Event{Kind: MemoryRequest, Body: &MemorySurvey{owner: s}})
	}
	if s.result.Prompt && q.Kind == event.SurveyCluster {
		s.unanswered++
		env.Tell(status.Reporter, actor.Event{Kind: ClusterRequest, Body: &ClusterSurvey{owner: s, Prompt: true}})
		return
	}
	s.unanswered += r.o.Buckets
	s.result.Buckets, s.result.Cluster = make([]status.BucketState, r.o.Buckets), nil
	for b := range s.result.Buckets {
		request := &replica.Survey{Owner: s, AcceptLoss: q.Kind == event.AcceptLoss}
		env.Tell(replica.ID(event.BucketID(b)), actor.Event{Kind: replica.SurveyRequest, Body: request})
	}
	if q.Kind != event.SurveyBuckets {
		s.unanswered++
		env.Tell(status.Reporter, actor.Event{Kind: ClusterRequest, Body: &ClusterSurvey{owner: s}})
	}
}

// surveyed takes an answer. It returns the query if that was the last one.
func (s *survey) surveyed(state *status.BucketState) *event.Query {
	if state != nil {
		s.result.Buckets[state.Bucket] = *state
	}
	s.unanswered--
	if s.unanswered > 0 {
		return nil
	}
	if s.cluster != nil {
		s.result.Cluster = WithOwn(s.cluster, s.result.Buckets)
	}
	return s.query
}

// WithOwn completes what the reporter knows with the states of the node's own buckets. These may name nodes that it has
// not heard of yet.
func WithOwn(c *status.Cluster, buckets []status.BucketState) *status.Cluster {
	c.Nodes[c.Node].Buckets = buckets
	for b := range buckets {
		last := buckets[b].Leader
		for _, f := range buckets[b].Followers {
			last = max(last, f.Node)
		}
		for len(c.Nodes) <= last {
			c.Nodes = append(c.Nodes, status.NodeState{Gone: len(c.Nodes) < last})
		}
		c.Leaders = append(c.Leaders, leaderOf(c, b))
	}
	return c
}

// leaderOf puts together what the nodes say of the leader of a bucket. This node knows first who
// leads; the leader itself knows most, but its report may be a second old.
func leaderOf(c *status.Cluster, bucket int) status.Leadership {
	best := c.Nodes[c.Node].Buckets[bucket].Leadership
	for i := range c.Nodes {
		n := &c.Nodes[i]
		if i == c.Node || n.Condition != status.Up {
			continue
		}
		claim := n.Buckets[bucket].Leadership
		contradicted := claim.Term == best.Term && best.Leader >= 0 && best.Leader != i
		if claim.Leader != i || claim.Term < best.Term || contradicted {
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
