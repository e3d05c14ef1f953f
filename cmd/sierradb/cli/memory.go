package cli

import (
	"cmp"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"sierradb/internal/base/shares"
	"sierradb/node"
)

// memoryUnknown is the default of limits.memory if nobody knows how much the machine has.
const memoryUnknown = 1 << 30

// memoryShares is how limits.memory is divided.
type memoryShares struct {
	total       int64 // limits.memory, or its default
	connections int   // the most connections that their share allows
	queueBytes  int64 // the most bytes of appends in a bucket's queue, so that all queues keep to their share
	deletions   int64 // the most that deletions may take
}

// divideMemory divides limits.memory. machine is how much memory there is, or 0.
func (c *config) divideMemory(machine int64) memoryShares {
	total := c.Limits.Memory
	switch {
	case total > 0:
	case machine > 0:
		total = max(machine/4, shares.MemoryMin)
	default:
		total = memoryUnknown
	}
	m := memoryShares{total: total, connections: int(total / shares.Connections / shares.ConnectionBytes)}
	m.queueBytes = shares.QueueBytes(total, c.Bucket.Count)
	// A default that nobody has chosen must not stop deletions while the machine has plenty of memory.
	m.deletions = cmp.Or(c.Limits.Memory, max(machine, total)) / shares.Deletions
	return m
}

// apply sets the options of the node that depend on memory.
func (m *memoryShares) apply(o *node.Options) {
	o.Memory, o.MemoryDeletions = m.total, m.deletions
	o.QueueBytes = min(o.QueueBytes, m.queueBytes)
}

// machineMemory returns how much memory the machine has, or its cgroup if that has less; 0 if nobody
// knows.
func machineMemory() int64 {
	system, err := memlimit.FromSystem()
	if err != nil {
		system = 0
	}
	if limit, err := memlimit.FromCgroup(); err == nil && (system == 0 || limit < system) {
		system = limit
	}
	return int64(min(system, 1<<62))
}
