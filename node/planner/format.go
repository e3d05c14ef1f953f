package planner

import (
	"sierradb/core/actor"
	"sierradb/core/status"
)

// formatToken is that of the barrier which raises the format.
const formatToken = 1

// followFormat raises the node's store to the format that another node reports. A node without replicas never gets the
// entries that raise the format, and its sessions have to refuse what those of the other nodes refuse. After an error,
// the next review tries again.
func (p *Planner) followFormat(env *actor.Env, c *status.Cluster) {
	format, disk := c.Format(), p.o.Disk
	if p.isRaising || format <= disk.Format() {
		return
	}
	p.isRaising = true
	raise := func() error { return disk.RaiseFormat(format) }
	env.Out.Barriers = append(env.Out.Barriers, actor.Barrier{Token: formatToken, Work: raise})
}
