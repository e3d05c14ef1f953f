package status

import (
	"errors"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
)

// What follows from the reports of a cluster's nodes and from its map.

// AwayAfter is after how long a silence a node is not just restarting.
const AwayAfter = 10 * actor.Second

// Size returns how many nodes the cluster has.
func (c *Cluster) Size() (n int) {
	for i := range c.Nodes {
		if !c.Nodes[i].Gone {
			n++
		}
	}
	return n
}

// Format returns the format of the store, which is the newest that some node reports, or 0 if none does. The other
// nodes follow as soon as they get that report.
func (c *Cluster) Format() (format event.StoreFormat) {
	for i := range c.Nodes {
		for b := range c.Nodes[i].Buckets {
			format = max(format, event.StoreFormat(c.Nodes[i].Buckets[b].Format))
		}
	}
	return format
}

// Leading returns what the leader of a bucket has last said of it as its leader, nil if there is no such word.
func (c *Cluster) Leading(bucket int) *BucketState {
	node := c.Leaders[bucket].Leader
	if node < 0 || node >= len(c.Nodes) || c.Nodes[node].Condition != Up || c.Nodes[node].Buckets[bucket].Leader != node {
		return nil
	}
	return &c.Nodes[node].Buckets[bucket]
}

// Holds reports whether a node has a replica of a bucket, or should have one.
func (c *Cluster) Holds(bucket, node int) bool {
	n := &c.Nodes[node]
	return !n.Gone && (c.CountsOn(bucket, node) || c.Map.IsHome(bucket, node) ||
		n.Condition == Up && !n.Buckets[bucket].Absent)
}

// Holders returns those nodes, in ascending order.
func (c *Cluster) Holders(bucket int) (nodes []int) {
	for i := range c.Nodes {
		if c.Holds(bucket, i) {
			nodes = append(nodes, i)
		}
	}
	return nodes
}

// CountsOn reports whether a node has a vote in a bucket, or its lost disk has one.
func (c *Cluster) CountsOn(bucket, node int) bool {
	if c.Map == nil {
		return true
	}
	if l := c.Leading(bucket); l != nil {
		return slices.Contains(l.Members, placement.Member{Node: node, Role: placement.Voter})
	}
	return c.Map.Known() && slices.Contains(c.Map.Buckets[bucket].Voting(), node)
}

// View returns what the next moves are planned from. It has at least so many nodes.
func (c *Cluster) View(nodes int) *placement.View {
	v := &placement.View{
		Nodes: make([]placement.NodeView, max(nodes, len(c.Nodes))), Buckets: make([]placement.BucketView, len(c.Leaders)),
	}
	for i := range c.Nodes {
		n := &c.Nodes[i]
		v.Nodes[i] = placement.NodeView{
			Up: n.Condition == Up, Away: n.Silent >= min(AwayAfter, c.RepairAfter), Lost: n.Silent >= c.RepairAfter,
			Free: n.Free, Disk: n.DiskSize, Zone: n.Zone,
		}
		for b := range n.Buckets {
			v.Nodes[i].Used += n.Buckets[b].OnDisk()
		}
	}
	for b := range v.Buckets {
		l := c.Leading(b)
		if l == nil {
			continue
		}
		v.Buckets[b] = placement.BucketView{Members: l.Members, Placed: l.Placed, Bytes: l.OnDisk()}
		c.bookReplaced(v, b)
		v.Buckets[b].Weak = slices.ContainsFunc(l.Members, func(m placement.Member) bool {
			if m.Role != placement.Voter {
				return false
			}
			if m.Node >= len(c.Nodes) || c.Nodes[m.Node].Condition != Up {
				return true
			}
			there := &c.Nodes[m.Node].Buckets[b]
			// A replica on a full disk still stores changes of members, and only moves can relieve it.
			isFull := errors.Is(there.Err, event.ErrDiskFull)
			v.Buckets[b].Full = v.Buckets[b].Full || isFull
			return there.Err != nil && !isFull || there.Absent || there.Voteless
		})
	}
	return v
}

// bookReplaced counts as used what a node with a new disk has yet to get of a bucket. No move stands for that, since
// the log still names the replica of its lost disk.
func (c *Cluster) bookReplaced(v *placement.View, b int) {
	for i := range c.Nodes {
		if n := &c.Nodes[i]; n.Condition == Up && n.Buckets[b].Absent && n.Free > 0 && c.CountsOn(b, i) {
			owed, room := max(0, v.Buckets[b].Bytes-n.Buckets[b].OnDisk()), &v.Nodes[i]
			room.Used, room.Free = room.Used+owed, max(1, room.Free-owed)
		}
	}
}

// Recovery says how a bucket went on that had lost its majority.
type Recovery struct {
	Bucket event.BucketID
	Node   int    // whose replica was the best
	Events uint64 // that it has
	// Reported is the most events that any node had reported of the bucket, a second before it was last heard or sooner.
	Reported uint64
	// DiffersAt is the first entry in which that replica was known to differ from others; 0: none.
	DiffersAt uint64
}

// Planner is the actor that keeps the map of the cluster.
var Planner = actor.ID{Role: actor.Planner}

// Outlook says what is under way in a cluster.
type Outlook struct {
	Moving    []int    // buckets whose members are not yet those that the map wants
	Remaining int      // replicas that are to be made after these, about
	Drained   []int    // nodes that are draining or lost, and have no part in any bucket
	Waiting   []string // what should move, and why it does not
	Settled   bool     // nothing moves or is about to, and no node is joining, draining, handing over or comparing
}

// Outlook returns what the next moves are planned from, in short.
func (c *Cluster) Outlook() Outlook {
	m := c.Map
	if !m.Known() {
		return Outlook{Waiting: c.diskWaits(), Settled: m == nil && !c.awaitsComparison()}
	}
	v := c.View(len(m.Nodes))
	next, held := placement.Plan(m, v)
	o := Outlook{Waiting: append(held, c.diskWaits()...), Remaining: placement.Remaining(m, v), Settled: next == nil}
	for b := range m.Buckets {
		if now := &v.Buckets[b]; len(now.Members) == 0 || now.Placed < m.Buckets[b].Since {
			o.Settled = false
		} else if !now.Settled(&m.Buckets[b]) {
			o.Moving, o.Settled = append(o.Moving, b), false
		}
	}
	for node := range m.Nodes {
		state := m.State(node)
		// A node without the zone that it needs stays joining until an operator restarts it, like a blocked move.
		joinsSoon := state == placement.Joining && !v.Nodes[node].Away && !m.LacksZone(&v.Nodes[node])
		if (state == placement.Draining || state == placement.Active && v.Nodes[node].Lost) && len(v.Holds(m, node)) == 0 {
			o.Drained = append(o.Drained, node)
		} else if state == placement.Draining || joinsSoon {
			o.Settled = false
		}
	}
	c.awaitHandOvers(&o)
	o.Settled = o.Settled && !c.awaitsComparison()
	return o
}

// awaitsComparison says whether some replica has yet to compare its log with voters that could all answer. Until then
// it may serve another history than they do.
func (c *Cluster) awaitsComparison() bool {
	isMute := func(m placement.Member) bool {
		return m.Node >= len(c.Nodes) || c.Nodes[m.Node].Condition != Up
	}
	awaits := func(b BucketState) bool { return b.Uncompared && !slices.ContainsFunc(b.Members, isMute) }
	return slices.ContainsFunc(c.Nodes, func(n NodeState) bool {
		return n.Condition == Up && slices.ContainsFunc(n.Buckets, awaits)
	})
}

// Role says in a word what a node is to the cluster, as ECLUSTER and the metrics have it.
func (c *Cluster) Role(node int, o *Outlook) string {
	switch state := c.Map.State(node); {
	case !c.Map.Known():
		return placement.Active.String()
	case state == placement.Unused:
		return placement.Joining.String()
	case slices.Contains(o.Drained, node):
		return "drained"
	default:
		return state.String()
	}
}

// Progress returns how many bytes of a bucket a node has, and how many the leader has.
func (c *Cluster) Progress(bucket, node int) (has, of int64) {
	if l := c.Leading(bucket); l != nil {
		of = l.OnDisk()
	}
	if node < len(c.Nodes) && c.Nodes[node].Condition == Up {
		has = c.Nodes[node].Buckets[bucket].OnDisk()
	}
	return min(has, of), of
}
