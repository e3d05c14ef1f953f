package commands

import (
	"errors"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// ECluster is the ECLUSTER module: it says how the nodes of the cluster are and who leads.
var ECluster = Module{
	Spec: Spec{
		Name:    "ECLUSTER",
		Usage:   "[STATE]",
		Summary: "Say how the nodes of the cluster are, and who leads each bucket.",
		Group:   "server",
		Flags:   Connection,
		Right:   NeedsLogin,
		Args:    []Arg{{Name: "subcommand", Type: "string", Optional: true, About: "STATE: the same for programs"}},
		Notes: []string{
			"The answer is what the node knows that is asked. Nodes tell each other once a second how they are, " +
				"so it may be a second old, and other nodes may see it otherwise.",
			"STATE returns a map with `node`, the index of the node that answers, `nodes` and `buckets`. " +
				"All times are in milliseconds.",
			"A node has `node`, its index; `state`: up, lost, stopped (it was shut down) or unheard (not heard since " +
				"the node that answers started); `node_id`, `address` (where clients connect) and `version`, null if they are " +
				"not known; `protocol`, the version of the protocol between nodes that it speaks, " +
				"which differs during an upgrade; " +
				"`up_ms`, how long it had run when it was last heard; `heard_ms`, how long ago that was; `leads`, " +
				"the number of buckets that it leads; `reason`, why it can't be reached, or null; `clock_ahead_ms`, " +
				"how much its clock is ahead of that of the node that answers, negative if it is behind, " +
				"null if it did not say; `users`, the digest of its file of users, or null; " +
				"and `holes` as in INFO store, null for other nodes than the one that answers.",
			"A bucket has `bucket`; `state` as in INFO store, unavailable if no leader has been known for a second; " +
				"`leader`, the index of a node, or null; `leader_ms`, how long that has been so; `term`; `reason`, " +
				"why the leader changed last, or null; and `replicas`.",
			"A replica has `node`; `state`: as that of a bucket, or voteless while it does not count towards a " +
				"majority yet, since it joins or may have forgotten what it confirmed, or mending while it gets what " +
				"is damaged there from other nodes; `partitions_damaged`, of how many partitions it has lost events; " +
				"`entries_behind`, how many committed transactions it has not stored; and `behind_ms`: " +
				"what was committed before that has arrived. The leader measures both, " +
				"from the time on when it began to lead. They are null while nobody knows. " +
				"`appends_wait_ms` and `reads_wait_ms` are for how long clients of that node have not been served: since the " +
				"oldest request came that waits there, or was given up in the last 30 seconds while no later one was served.",
			"The lines end with advice if something has to be done.",
		},
		Returns:  "Lines of text. STATE: a map.",
		Examples: []string{"ECLUSTER", "ECLUSTER STATE"},
		Errors:   []Code{Syntax, InvalidArg, Err},
	},
	New: func() Command { return new(ecluster) },
}

type ecluster struct {
	survey event.Query
	state  bool
}

var eclusterSubs = Keywords{"STATE"}

func (c *ecluster) Parse(a *Args) error {
	c.state = a.More() && a.subcommand(eclusterSubs) != ""
	return a.End()
}

func (c *ecluster) Run(call *Call) {
	c.survey = event.Query{Selection: event.Selection{Kind: event.SurveyCluster}}
	call.Query(&c.survey)
}

func (c *ecluster) Done(call *Call) {
	if call.Failed(c.survey.Err) {
		return
	}
	if c.state {
		replyCluster(call, c.survey.Cluster)
	} else {
		lines := clusterLines(c.survey.Cluster)
		call.Array(len(lines))
		for _, line := range lines {
			call.Simple(line) // redis-cli shows it without quotes
		}
	}
	c.survey = event.Query{}
}

func replyCluster(call *Call, c *event.Cluster) {
	call.Map(3)
	call.Simple("node")
	call.Int(int64(c.Node))
	call.Simple("nodes")
	call.Array(len(c.Nodes))
	for i := range c.Nodes {
		replyNode(call, c, i)
	}
	call.Simple("buckets")
	call.Array(len(c.Leaders))
	for b := range c.Leaders {
		replyBucket(call, c, b)
	}
}

func replyNode(call *Call, c *event.Cluster, node int) {
	n := &c.Nodes[node]
	known := n.Condition != event.Unheard
	call.Map(13)
	call.Simple("node")
	call.Int(int64(node))
	call.Simple("state")
	call.Simple(n.Condition.String())
	call.Simple("node_id")
	if known {
		call.UUID(n.ID)
	} else {
		call.Null()
	}
	call.Simple("address")
	call.textOrNull(n.Address)
	call.Simple("version")
	call.textOrNull(n.Version)
	call.Simple("protocol")
	call.intOrNull(int64(n.Speaks), known)
	call.Simple("up_ms")
	call.Int(int64(n.Up / actor.Millisecond))
	call.Simple("heard_ms")
	call.Int(int64(n.Heard / actor.Millisecond))
	call.Simple("leads")
	call.Int(int64(ledBy(c, node)))
	call.Simple("reason")
	call.textOrNull(n.Reason)
	call.Simple("clock_ahead_ms")
	call.intOrNull(int64(c.Ahead(node)/actor.Millisecond), n.Wall > 0)
	call.Simple("holes")
	call.intOrNull(int64(n.Holes), node == c.Node)
	call.Simple("users")
	call.textOrNull(n.Users)
}

func replyBucket(call *Call, c *event.Cluster, bucket int) {
	l := &c.Leaders[bucket]
	call.Map(7)
	call.Simple("bucket")
	call.Int(int64(bucket))
	call.Simple("state")
	state := stateUnavailable
	if l.Leader >= 0 {
		state = replicaState(c, bucket, l.Leader)
	}
	if state == stateMending {
		state = stateOK // it takes appends
	}
	call.Simple(state)
	call.Simple("leader")
	call.intOrNull(int64(l.Leader), l.Leader >= 0)
	call.Simple("leader_ms")
	call.Int(int64(l.For / actor.Millisecond))
	call.Simple("term")
	call.Uint(l.Term)
	call.Simple("reason")
	call.textOrNull(l.Reason)
	call.Simple("replicas")
	call.Array(len(c.Nodes))
	for node := range c.Nodes {
		behind, known := behindOf(l, node)
		appends, reads := waitsOn(c, bucket, node)
		call.Map(7)
		call.Simple("node")
		call.Int(int64(node))
		call.Simple("state")
		call.Simple(replicaState(c, bucket, node))
		call.Simple("partitions_damaged")
		call.Int(int64(damagedOn(c, bucket, node)))
		call.Simple("entries_behind")
		call.intOrNull(behind.Behind, known && behind.Behind >= 0)
		call.Simple("behind_ms")
		call.intOrNull(int64(behind.For/actor.Millisecond), known)
		call.Simple("appends_wait_ms")
		call.Int(int64(appends / actor.Millisecond))
		call.Simple("reads_wait_ms")
		call.Int(int64(reads / actor.Millisecond))
	}
}

// textOrNull adds a text, or null for none.
func (c *Call) textOrNull(s string) {
	if s == "" {
		c.Null()
	} else {
		c.BulkString(s)
	}
}

func (c *Call) intOrNull(n int64, known bool) {
	if known {
		c.Int(n)
	} else {
		c.Null()
	}
}

// behindOf says how far the replica on a node is behind the leader, if that is known.
func behindOf(l *event.Leadership, node int) (behind event.Follower, known bool) {
	for _, f := range l.Followers {
		if f.Node == node {
			return f, true
		}
	}
	return event.Follower{Node: node}, node == l.Leader
}

// ledBy counts the buckets that a node leads.
func ledBy(c *event.Cluster, node int) int {
	n := 0
	for i := range c.Leaders {
		if c.Leaders[i].Leader == node {
			n++
		}
	}
	return n
}

// nodesUp counts the nodes that are there.
func nodesUp(c *event.Cluster) int {
	n := 0
	for i := range c.Nodes {
		if c.Nodes[i].Condition == event.Up {
			n++
		}
	}
	return n
}

// waitsOn says how long clients of a node wait for a bucket.
func waitsOn(c *event.Cluster, bucket, node int) (appends, reads actor.Instant) {
	if n := &c.Nodes[node]; len(n.Buckets) > 0 && n.Condition == event.Up {
		return n.Buckets[bucket].AppendsWait, n.Buckets[bucket].ReadsWait
	}
	return 0, 0
}

// damagedOn counts the partitions of a bucket that have lost events on a node, or may have.
func damagedOn(c *event.Cluster, bucket, node int) int {
	if b := c.Nodes[node].Buckets; len(b) > 0 {
		return b[bucket].Damaged
	}
	return 0
}

// stateVoteless is the state of a replica that does its part but does not count towards a majority yet.
const stateVoteless = "voteless"

// stateMending is the state of a replica that does its part, and gets what is damaged in its log from others.
const stateMending = "mending"

// replicaState names the state of a bucket on one node. A replica that others follow is there,
// even if its last report was older.
func replicaState(c *event.Cluster, bucket, node int) string {
	leads := c.Leaders[bucket].Leader == node
	n := &c.Nodes[node]
	if len(n.Buckets) == 0 || n.Condition != event.Up && !leads {
		return stateUnavailable
	}
	b := &n.Buckets[bucket]
	switch {
	case leads && errors.Is(b.Err, event.ErrUnavailable):
		return stateOK
	case !leads && b.Err == nil && b.Voteless:
		return stateVoteless
	case b.Err == nil && b.Mending:
		return stateMending
	}
	return b.Name()
}
