package ends

import (
	"cmp"
	"slices"

	"sierradb/core"
	"sierradb/vfs"
)

// readFactor sets the replication factor that a node knows. Without a placement map, each founder has every bucket.
func (d *Directory) readFactor(fs vfs.FS, id core.Identity) error {
	if !id.Placed {
		if founders := len(id.Members()); founders > 1 {
			d.Factor = founders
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
// returns 0 if the ends have none, like those of a single server or of release 0.9.0. old is a result of [Parse].
func Factor(old []Directory) int {
	return slices.MaxFunc(old, func(a, b Directory) int {
		return cmp.Or(cmp.Compare(a.Map, b.Map), cmp.Compare(a.Factor, b.Factor))
	}).Factor
}
