// Package placement has the placement map, which says which nodes a cluster has, and which nodes are assigned a replica
// of each bucket.
//
// A [Map] is the desired state, not the actual state. The Raft log of each bucket says who its members are, and the
// bucket's leader changes the members to match the map that it has. So it does no harm that nodes have different maps
// for a while. Operators change the map (change.go), and [Plan] computes the next moves from what the nodes report. All
// functions are pure; the actor that stores and distributes maps is in node/planner.
package placement

import (
	"slices"

	"github.com/google/uuid"
)

// NodesMax is how many indexes a cluster can give out. None is given twice.
const NodesMax = 1024

// DefaultFactor is the replication factor of a new cluster.
const DefaultFactor = 3

// State is what a node is to its cluster.
type State uint8

// The states. Their numbers are stored.
const (
	Unused   State = iota // no node has had this index, though one has a higher one
	Joining               // it was given the index, and has not reported yet
	Active                // it gets its share of the replicas
	Draining              // its replicas move to others
	Removed               // nobody listens to it any more
)

func (s State) String() string {
	return [...]string{"unused", "joining", "active", "draining", "removed"}[s]
}

// Belongs reports whether a node in this state is part of the cluster.
func (s State) Belongs() bool { return s != Unused && s != Removed }

// Node is one index of a cluster.
type Node struct {
	State State
	// ID is that of the store which asked for the index, so that it gets the same one if it asks again. It is kept
	// while the node is Joining.
	ID uuid.UUID
	// Zone is the last one that the node has said. It is empty while the node is Joining.
	Zone string
	// Demoted says that the node leads only where no other can.
	Demoted bool
}

// Reason is why a replica moves.
type Reason uint8

// The reasons. Their numbers are stored.
const (
	NoMove   Reason = iota
	Balance         // one node has two replicas more than another
	Drain           // its node is drained, or was removed
	Loss            // nobody has heard its node for long
	Shortage        // the bucket has fewer replicas than the replication factor
	Crowding        // one zone has too many replicas of the bucket
)

func (r Reason) String() string {
	return [...]string{"none", "balance", "drain", "loss", "factor", "zone"}[r]
}

// Move assigns a bucket to a new node. With Shortage no replica leaves, and From means nothing.
type Move struct {
	From, To int
	Why      Reason
}

// Bucket is where a bucket should be.
type Bucket struct {
	Homes []int  // the assigned nodes; the first one should lead, unless it is demoted
	Since uint64 // number of the map in which the set of assigned nodes changed last
	Move  Move   // the one that is under way
}

// Voting returns the assigned nodes that should vote. They are an odd number, since an even one bears no more failures
// than the odd one below it, and has more nodes that can fail.
func (b *Bucket) Voting() []int {
	if n := len(b.Homes); n > 0 && n%2 == 0 {
		return b.Homes[:n-1]
	}
	return b.Homes
}

// Map is the placement of a cluster. One that was handed to anybody never changes.
type Map struct {
	Number  uint64 // a later map has a higher one. 0: the node has lost its map, and knows nothing
	Factor  int    // the replication factor: 1, 3 or 5
	Nodes   []Node // by index
	Buckets []Bucket
}

// Everywhere returns the map that a cluster without one lives by: each of its nodes has each bucket.
func Everywhere(nodes, buckets, factor int) *Map {
	m := &Map{Factor: factor, Nodes: slices.Repeat([]Node{{State: Active}}, nodes), Buckets: make([]Bucket, buckets)}
	for b := range m.Buckets {
		for i := range nodes {
			m.Buckets[b].Homes = append(m.Buckets[b].Homes, (b+i)%nodes)
		}
	}
	return m
}

// Next returns a copy of the map with the next number, to be changed.
func (m *Map) Next() *Map {
	next := &Map{Number: m.Number + 1, Factor: m.Factor, Nodes: slices.Clone(m.Nodes), Buckets: slices.Clone(m.Buckets)}
	for b := range next.Buckets {
		next.Buckets[b].Homes = slices.Clone(m.Buckets[b].Homes)
	}
	return next
}

// TakesBack reports whether a map gives up a move that an earlier one has under way.
func (m *Map) TakesBack(earlier *Map) bool {
	for b := range earlier.Buckets {
		if move := earlier.Buckets[b].Move; move.Why != NoMove && !m.IsHome(b, move.To) {
			return true
		}
	}
	return false
}

// State returns the state of any index. Without a map, no node has one.
func (m *Map) State(node int) State {
	if m == nil || node < 0 || node >= len(m.Nodes) {
		return Unused
	}
	return m.Nodes[node].State
}

// Known reports whether there is a map that says anything.
func (m *Map) Known() bool { return m != nil && m.Number > 0 }

// IsHome reports whether a node is assigned a replica of a bucket.
func (m *Map) IsHome(bucket, node int) bool {
	return bucket < len(m.Buckets) && slices.Contains(m.Buckets[bucket].Homes, node)
}

// Count returns how many nodes are in a state.
func (m *Map) Count(s State) (n int) {
	for _, node := range m.Nodes {
		if node.State == s {
			n++
		}
	}
	return n
}

// Copies returns how many replicas a bucket should have: the replication factor, as far as there are nodes. With two
// nodes, the second replica has no vote. Bucket 0 has the map, without which no replica is replaced, so it gets five
// replicas if it can, unless only three would survive the loss of a zone.
func (m *Map) Copies(bucket int) int {
	target, nodes := m.Factor, m.Count(Active)
	if bucket == 0 && target > 1 && (m.CanSurvive(5) || !m.CanSurvive(3)) {
		target = 5
	}
	if nodes == 4 {
		nodes = 3
	}
	return max(1, min(target, nodes))
}

// Loads returns how many buckets are assigned to each node.
func (m *Map) Loads() []int {
	loads := make([]int, len(m.Nodes))
	for b := range m.Buckets {
		for _, node := range m.Buckets[b].Homes {
			loads[node]++
		}
	}
	return loads
}
