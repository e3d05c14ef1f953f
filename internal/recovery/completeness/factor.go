package completeness

import (
	"cmp"
	"slices"

	"sierradb/core"
	"sierradb/vfs"
)

// factorMax is the highest replication factor of a placement map. A cluster without one may have more replicas.
const factorMax = 5

// readFactor sets the replication factor that a node knows. Without a placement map, each node has every bucket. Such a
// cluster may have grown from one founder, so the voters of d.Replicas count, too.
func (d *Directory) readFactor(fs vfs.FS, id core.Identity) error {
	if !id.Placed {
		nodes := len(id.Members())
		for _, r := range d.Replicas {
			for _, voters := range r.Voters {
				nodes = max(nodes, len(slices.Compact(slices.Clone(voters)))) // a replaced node may be there twice
			}
		}
		if nodes > 1 {
			d.Factor = min(nodes|1, factorMax) // with an even number, the last node is still joining
		}
		return nil
	}
	m, err := core.ReadMap(fs, id)
	if err != nil {
		return err
	}
	d.Factor = m.Factor
	d.Map = m.Number
	return nil
}

// Factor returns the replication factor of the old cluster, from the newest placement map that any of its nodes has. It
// returns 0 if the ends have none, like those of a single server. old is a result of [Parse].
func Factor(old []Directory) int {
	return slices.MaxFunc(old, func(a, b Directory) int {
		return cmp.Or(cmp.Compare(a.Map, b.Map), cmp.Compare(a.Factor, b.Factor))
	}).Factor
}
