package placement

import (
	"errors"
	"slices"

	"sierradb/internal/base/codec"
)

// assignedMax is the most nodes that a bucket can be assigned to.
const assignedMax = 5

// ErrMalformed is returned for bytes that are no map.
var ErrMalformed = errors.New("malformed placement map")

// Append appends the encoding of the map to dst.
func (m *Map) Append(dst []byte) []byte { return codec.Append(dst, m.layout) }

// Decode decodes a map. Each bucket must be assigned to at least one node, and to no node twice.
func Decode(b []byte) (*Map, error) {
	if m := new(Map); codec.Read(b, m.layout) {
		return m, nil
	}
	return nil, ErrMalformed
}

// layout states the one encoding of a map: in the log, in its file and between nodes.
func (m *Map) layout(c *codec.Coder) {
	codec.Numbers(c, &m.Number)
	codec.UpTo(c, assignedMax, &m.Factor)
	codec.ListUpTo(c, NodesMax, &m.Nodes, 1, func(n *Node) {
		codec.UpTo(c, uint64(Removed), &n.State)
		if n.State == Joining {
			c.Array(n.ID[:])
		}
	})
	c.Require(m.Number > 0 && m.Factor%2 == 1 && len(m.Nodes) > 0)
	node := func(index *int) { codec.UpTo(c, uint64(len(m.Nodes)-1), index) }
	codec.ListUpTo(c, 1<<16, &m.Buckets, 4, func(b *Bucket) {
		codec.ListUpTo(c, assignedMax, &b.Homes, 1, node)
		c.Require(len(b.Homes) > 0)
		for i, assigned := range b.Homes {
			c.Require(!slices.Contains(b.Homes[:i], assigned))
		}
		codec.Numbers(c, &b.Since)
		codec.UpTo(c, uint64(Crowding), &b.Move.Why)
		if b.Move.Why != NoMove {
			node(&b.Move.From)
			node(&b.Move.To)
		}
	})
	c.Require(len(m.Buckets) > 0)
	demoted := m.Demoted()
	if c.More(m.Zoned() || len(demoted) > 0) {
		codec.Each(m.Nodes, func(n *Node) {
			codec.Texts(c, &n.Zone)
			c.Require(IsZone(n.Zone))
		})
	}
	if c.More(len(demoted) > 0) {
		codec.ListUpTo(c, len(m.Nodes), &demoted, 1, func(index *int) {
			node(index)
			codec.Set(c, &m.Nodes[*index].Demoted, true)
		})
	}
}
