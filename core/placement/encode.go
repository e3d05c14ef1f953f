package placement

import (
	"encoding/binary"
	"errors"
	"slices"

	"sierradb/core/varint"
)

// A map has one encoding, in the log, in its file and between nodes. All numbers are uvarints:
//
//	number, factor
//	count of nodes, and of each: state; if that is Joining, the 16 bytes of its id
//	count of buckets, and of each: count of assigned nodes, those nodes, since, reason; unless that is NoMove: from, to
//	in format 6, if the map has zones or anything follows: for each node its zone, with the length before it
//	in format 6, if nodes are demoted or anything follows: their count, and those nodes
//
// What follows came with a later version.

// assignedMax is the most nodes that a bucket can be assigned to.
const assignedMax = 5

// ErrMalformed is returned for bytes that are no map.
var ErrMalformed = errors.New("malformed placement map")

// Append appends the encoding of the map to dst.
func (m *Map) Append(dst []byte) []byte {
	put := func(numbers ...int) {
		for _, n := range numbers {
			dst = binary.AppendUvarint(dst, uint64(n))
		}
	}
	dst = binary.AppendUvarint(dst, m.Number)
	put(m.Factor, len(m.Nodes))
	for _, n := range m.Nodes {
		put(int(n.State))
		if n.State == Joining {
			dst = append(dst, n.ID[:]...)
		}
	}
	put(len(m.Buckets))
	for _, b := range m.Buckets {
		put(len(b.Homes))
		put(b.Homes...)
		dst = binary.AppendUvarint(dst, b.Since)
		put(int(b.Move.Why))
		if b.Move.Why != NoMove {
			put(b.Move.From, b.Move.To)
		}
	}
	demoted := m.Demoted()
	if m.Zoned() || len(demoted) > 0 {
		for _, n := range m.Nodes {
			dst = varint.AppendBytes(dst, n.Zone)
		}
	}
	if len(demoted) > 0 {
		put(len(demoted))
		put(demoted...)
	}
	return dst
}

// decoder takes an encoding apart. After the first fault it returns the least that is allowed.
type decoder struct{ varint.Reader }

func (d *decoder) within(least, most int) int {
	n := d.Uint()
	if most < least || n < uint64(least) || n > uint64(most) {
		d.Fail()
		return least
	}
	return int(n)
}

// Decode decodes a map. Each bucket must be assigned to at least one node, and to no node twice.
func Decode(b []byte) (*Map, error) {
	d := &decoder{varint.Reader{Rest: b}}
	m := &Map{Number: d.Uint(), Factor: d.within(1, assignedMax)}
	m.Nodes = make([]Node, d.within(1, min(NodesMax, len(d.Rest))))
	for i := range m.Nodes {
		n := &m.Nodes[i]
		n.State = State(d.within(0, int(Removed)))
		if n.State == Joining {
			copy(n.ID[:], d.Take(uint64(len(n.ID))))
		}
	}
	last := len(m.Nodes) - 1
	m.Buckets = make([]Bucket, d.within(1, min(1<<16, len(d.Rest))))
	for i := range m.Buckets {
		k := &m.Buckets[i]
		for range d.within(1, assignedMax) {
			node := d.within(0, last)
			if slices.Contains(k.Homes, node) {
				d.Fail()
			}
			k.Homes = append(k.Homes, node)
		}
		k.Since = d.Uint()
		k.Move.Why = Reason(d.within(0, int(Crowding)))
		if k.Move.Why != NoMove {
			k.Move.From, k.Move.To = d.within(0, last), d.within(0, last)
		}
	}
	if len(d.Rest) > 0 {
		for i := range m.Nodes {
			m.Nodes[i].Zone = string(d.Bytes())
			if !IsZone(m.Nodes[i].Zone) {
				d.Fail()
			}
		}
	}
	if len(d.Rest) > 0 {
		for range d.within(0, len(m.Nodes)) {
			m.Nodes[d.within(0, last)].Demoted = true
		}
	}
	if d.Bad || m.Number == 0 || m.Factor%2 == 0 {
		return nil, ErrMalformed
	}
	return m, nil
}
