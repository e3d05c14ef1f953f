package placement

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/google/uuid"
)

// ChangeKind says what somebody wants of a cluster.
type ChangeKind uint8

// The kinds. Their numbers are sent to other nodes.
const (
	Join      ChangeKind = iota + 1 // the store ID becomes a node: with the index in Nodes, or with the next one
	DrainNode                       // the replicas of Nodes move to others
	Undrain                         // Nodes get replicas again
	Remove                          // Nodes, which have no replicas, leave for good
	SetFactor                       // the replication factor becomes Factor
	Abandon                         // Nodes are gone for good, whatever they had
	Create                          // the cluster gets a map, if it has none
	Demote                          // Nodes lead only where no other can
	Undemote                        // Nodes lead their share again
)

// Change is an operator's change request. It is idempotent, so it is repeated until a map shows it.
type Change struct {
	Kind   ChangeKind
	Nodes  []int
	ID     uuid.UUID
	Factor int
}

// ErrNotYet is returned for a change that may be possible in a moment, when the leaders have reported.
var ErrNotYet = errors.New("not possible yet")

// Index returns the index that a store was given, false if it has none or has reported since.
func (m *Map) Index(id uuid.UUID) (int, bool) {
	i := slices.IndexFunc(m.Nodes, func(n Node) bool { return n.State == Joining && n.ID == id })
	return i, i >= 0
}

// Shows reports whether the map is as a change wants it.
func (m *Map) Shows(c *Change) bool {
	all := func(s State) bool {
		return !slices.ContainsFunc(c.Nodes, func(node int) bool { return m.State(node) != s })
	}
	switch {
	case c.Kind == Abandon && !m.Known(): // only a map makes nodes pass over those that are removed
		return false
	case c.Kind == Create:
		return m.Known()
	case c.Kind == Join:
		_, ok := m.Index(c.ID)
		return ok
	case c.Kind == DrainNode:
		return all(Draining)
	case c.Kind == Undrain:
		return all(Active)
	case c.Kind == SetFactor:
		return m.Factor == c.Factor
	case c.Kind == Demote || c.Kind == Undemote:
		return !slices.ContainsFunc(c.Nodes, func(node int) bool {
			return !m.State(node).Belongs() || m.Nodes[node].Demoted != (c.Kind == Demote)
		})
	}
	return all(Removed)
}

// With returns the next map, which shows a change, or the reason against it with the way out.
func (m *Map) With(c *Change, v *View) (*Map, error) {
	next := m.Next()
	switch c.Kind {
	case Create:
		return next, nil
	case Join:
		return next, next.join(c, len(v.Nodes))
	case SetFactor:
		next.Factor = c.Factor
		if c.Factor != 1 && c.Factor != 3 && c.Factor != 5 {
			return nil, fmt.Errorf("the factor must be 1, 3 or 5, got %d", c.Factor)
		}
		return next, nil
	}
	for _, node := range c.Nodes {
		state := m.State(node)
		switch {
		case state == Unused:
			return nil, fmt.Errorf("the cluster has no node %d: ECLUSTER lists its nodes", node)
		case c.Kind == Remove || c.Kind == Abandon:
			state = Removed
		case state == Removed:
			return nil, fmt.Errorf("node %d was removed: its machine can join as a new node, with an empty directory", node)
		case c.Kind == Demote || c.Kind == Undemote:
			next.Nodes[node].Demoted = c.Kind == Demote
			continue
		case c.Kind == Undrain && m.Zoned() && m.Zone(node) == "":
			return nil, fmt.Errorf("node %d has not said its zone: start it with --zone, like the others", node)
		case c.Kind == Undrain:
			state = Active
		default:
			state = Draining
		}
		next.Nodes[node] = Node{State: state, Zone: m.Zone(node), Demoted: m.IsDemoted(node) && state != Removed}
	}
	switch c.Kind {
	case DrainNode:
		err, joining := next.checkDrain(m, c.Nodes, v), next.joining(v)
		if err == nil || len(joining) == 0 {
			return next, err
		}
		later, view := next.withJoined(joining, v)
		if err := later.checkDrain(m, c.Nodes, view); err != nil {
			return next, fmt.Errorf("even when node %s has joined, %w", List(joining), err)
		}
		return next, fmt.Errorf("%w: node %s is still joining: try again when ECLUSTER no longer says joining; "+
			"without it, %v", ErrNotYet, List(joining), err)
	case Remove:
		return next, m.checkRemove(c.Nodes, v)
	case Demote:
		return next, m.checkDemotion(c.Nodes, v)
	}
	return next, nil
}

// join gives a store an index. Those below expected are kept for nodes that were started with them.
func (m *Map) join(c *Change, expected int) error {
	index := max(len(m.Nodes), expected)
	if len(c.Nodes) > 0 {
		index = c.Nodes[0]
	}
	switch state := m.State(index); {
	case index >= NodesMax:
		return fmt.Errorf("a cluster has the indexes 0 to %d, and gives none twice: restore its backups into a new one",
			NodesMax-1)
	case state == Removed:
		return fmt.Errorf("node %d was removed, and no index is given twice: start without node.index, "+
			"or with a new one", index)
	case state != Unused && state != Joining: // one that never reported has no replicas, and may have started again
		return fmt.Errorf("the cluster exists, and a node of index %d has been part of it; start it with the data "+
			"directory that it had or, if that is lost, with sierradb replace-node", index)
	}
	for len(m.Nodes) <= index {
		m.Nodes = append(m.Nodes, Node{})
	}
	m.Nodes[index] = Node{State: Joining, ID: c.ID}
	return nil
}

// joining returns the nodes that can't be given replicas yet, but probably in a moment.
func (m *Map) joining(v *View) (nodes []int) {
	for node, n := range v.Nodes {
		state := m.State(node)
		if (state == Joining && !n.Away || state == Unused && n.Up) && !m.LacksZone(&n) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// withJoined returns the map and the view for when nodes have joined. One that has not reported yet may have any room,
// and a zone of its own.
func (m *Map) withJoined(nodes []int, v *View) (*Map, *View) {
	later, view := m.Next(), *v
	view.Nodes = slices.Clone(v.Nodes)
	for _, node := range nodes {
		for len(later.Nodes) <= node {
			later.Nodes = append(later.Nodes, Node{})
		}
		later.Nodes[node] = Node{State: Active}
		if !view.Nodes[node].Up {
			view.Nodes[node] = NodeView{Up: true, Free: math.MaxInt64, Zone: fmt.Sprint("of node ", node)}
		}
		if m.Zoned() {
			later.Nodes[node].Zone = view.Nodes[node].Zone
		}
	}
	return later, &view
}

// checkDrain returns why the replicas of nodes that have begun to drain can't go elsewhere.
func (m *Map) checkDrain(before *Map, nodes []int, v *View) error {
	switch left := m.Count(Active); {
	case left == 0:
		return errors.New("no other node could take the last replica of the events: let one join first")
	case left < m.Factor:
		return fmt.Errorf("replication factor %d needs %[1]d nodes, and %d would be left: let another one join first, or "+
			"lower the factor with ECLUSTER FACTOR", m.Factor, left)
	}
	if err := m.checkZoneSafety(before, nodes, v); err != nil {
		return err
	}
	var bytes int64
	others := m.roomOf(v, func(int) bool { return true })
	for b := range m.Buckets {
		staying := 0
		for _, node := range m.Buckets[b].Homes {
			if m.State(node) == Active {
				staying++
			}
		}
		bytes += int64(max(0, m.Copies(b)-staying)) * v.Buckets[b].Bytes
	}
	if !others.hasRoom(bytes) {
		return fmt.Errorf("the replicas of node %s take %d MiB, and would fill the disks of the others to more than "+
			"%d%%: make room, or let another node join first", List(nodes), bytes>>20, FullPercent)
	}
	return m.checkZoneRoom(nodes, v)
}

// diskSum is the sum of several disks.
type diskSum struct {
	NodeView       // it is up if there is any disk
	spare    int64 // the bytes that moves may take before each disk has only its headroom left
}

func (s *diskSum) hasRoom(bytes int64) bool { return bytes <= s.spare && s.NodeView.hasRoom(bytes) }

// roomOf adds up the disks of some nodes, as far as these are active and up.
func (m *Map) roomOf(v *View, counts func(node int) bool) (sum diskSum) {
	for node := range m.Nodes {
		if n := v.Nodes[node]; m.State(node) == Active && n.Up && counts(node) {
			sum.Up = true
			sum.Used += n.Used
			sum.Free += min(n.Free, 1<<50)
			sum.spare += max(0, min(n.Free, 1<<50)-n.headroom())
		}
	}
	return sum
}

// checkRemove returns why nodes can't be removed. The logs decide that: the map only says what they should become.
func (m *Map) checkRemove(nodes []int, v *View) error {
	loads := m.Loads()
	for _, node := range nodes {
		held := v.Holds(m, node)
		switch {
		case m.State(node) == Removed || len(held) == 0:
		case loads[node] > 0 && m.State(node) != Draining:
			return fmt.Errorf("node %d has replicas of %d buckets: move them away with ECLUSTER DRAIN %[1]d, "+
				"and remove it when ECLUSTER says that it is drained", node, loads[node])
		case loads[node] > 0:
			return fmt.Errorf("node %d still has replicas of %d buckets: wait until ECLUSTER says that it is drained",
				node, loads[node])
		default:
			return fmt.Errorf("%w: no leader of bucket %s has said that it does without node %d: "+
				"wait until ECLUSTER says that it is drained", ErrNotYet, List(held), node)
		}
	}
	return nil
}

// listMax is how many numbers a list names.
const listMax = 12

// List writes numbers for people: "3, 4, 7".
func List(numbers []int) (text string) {
	for i, n := range numbers {
		switch {
		case i == listMax:
			return fmt.Sprintf("%s and %d more", text, len(numbers)-i)
		case i > 0:
			text += ", "
		}
		text += fmt.Sprint(n)
	}
	return text
}
