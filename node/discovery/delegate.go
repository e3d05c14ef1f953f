package discovery

import (
	"cmp"
	"encoding/json"
	"net"
	"slices"
	"strconv"

	"github.com/google/uuid"
	"github.com/hashicorp/memberlist"
)

// meta is what memberlist carries for each node, as JSON: at most 512 bytes. Releases may add
// fields.
type meta struct {
	Cluster uuid.UUID `json:"cluster"`
	ID      uuid.UUID `json:"node"`
	Index   uint32    `json:"index"`
	Life    uint64    `json:"life"`
	Client  string    `json:"client,omitempty"`
}

// delegate is what memberlist calls. It copies what it is given, since memberlist goes on using it,
// and never calls memberlist, which holds a lock meanwhile.
type delegate struct{ d *Directory }

var (
	_ memberlist.Delegate      = delegate{}
	_ memberlist.EventDelegate = delegate{}
)

// NodeMeta returns what this node tells of itself.
func (g delegate) NodeMeta(limit int) []byte {
	self := g.d.Self()
	m := meta{Cluster: self.Cluster, ID: self.ID, Index: self.Index, Life: self.Life, Client: self.Client}
	b, err := json.Marshal(m)
	if err != nil || len(b) > limit {
		m.Client = "" // a very long host name
		b, _ = json.Marshal(m)
	}
	return b
}

// NotifyJoin takes in a node that was found.
func (g delegate) NotifyJoin(n *memberlist.Node) { g.learn(n, false) }

// NotifyUpdate takes in what a node tells anew.
func (g delegate) NotifyUpdate(n *memberlist.Node) { g.learn(n, false) }

// NotifyLeave notes that a node does not answer, or has said that it stops.
func (g delegate) NotifyLeave(n *memberlist.Node) { g.learn(n, true) }

func (g delegate) learn(n *memberlist.Node, gone bool) {
	var m meta
	if err := json.Unmarshal(n.Meta, &m); err != nil || m.ID == uuid.Nil {
		return // not ours
	}
	node := Node{
		Cluster: m.Cluster, ID: m.ID, Index: m.Index, Life: m.Life, Client: m.Client, Gone: gone,
		Peer: net.JoinHostPort(n.Addr.String(), strconv.Itoa(int(n.Port))),
	}
	d := g.d
	d.mu.Lock()
	defer d.mu.Unlock()
	if node.ID == d.self.ID {
		return
	}
	d.known[node.name()] = node
	d.dropEarlierLives(node.Index)
	signal(d.changed)
	if gone {
		signal(d.lost)
	}
}

// goneMax is how many nodes that are gone are remembered for each index.
const goneMax = 2

// dropEarlierLives drops earlier lives of nodes that have claimed an index, and those that are gone, but for
// the last ones. The caller holds mu.
func (d *Directory) dropEarlierLives(index uint32) {
	var claims []Node
	for _, n := range d.known {
		if n.Index == index {
			claims = append(claims, n)
		}
	}
	slices.SortFunc(claims, func(a, b Node) int { return cmp.Compare(b.Life, a.Life) })
	gone := 0
	for i, n := range claims {
		if n.Gone {
			gone++
		}
		if n.Gone && gone > goneMax || slices.ContainsFunc(claims[:i], func(later Node) bool { return later.ID == n.ID }) {
			delete(d.known, n.name())
		}
	}
}

// NotifyMsg ignores messages: nodes send each other none this way.
func (delegate) NotifyMsg([]byte) {}

// GetBroadcasts has none.
func (delegate) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState has nothing to add to what memberlist exchanges.
func (delegate) LocalState(bool) []byte { return nil }

// MergeRemoteState ignores what others add.
func (delegate) MergeRemoteState([]byte, bool) {}
