package cli

import (
	"cmp"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"sierradb/cmd/sierradb/internal/tools"
	"sierradb/core/forget"
	"sierradb/core/segment"
	"sierradb/node"
)

const (
	// memoryMin is the least that limits.memory can be set to.
	memoryMin = 256 << 20
	// memoryUnknown is the default of limits.memory if nobody knows how much the machine has.
	memoryUnknown = 1 << 30
	// processBytes is what the program takes without events and clients, and its cache of outlines.
	processBytes = 30<<20 + segment.OutlinesBytes
	// connectionBytes is the price of a connection: what each takes, whatever its client does, beside
	// what it borrows. docs/reference/performance.md has the measurement.
	connectionBytes = 64 << 10
)

// memoryShares is how limits.memory is divided.
type memoryShares struct {
	total       int64 // limits.memory, or its default
	connections int   // the most connections that a quarter of it allows
	queueBytes  int64 // the most bytes of appends in a bucket's queue, so that all queues take a quarter
	reserved    int64 // for connections and the program
	deletions   int64 // the most that deletions may take
}

// divideMemory divides limits.memory. machine is how much memory there is, or 0.
func (c *config) divideMemory(machine int64) memoryShares {
	total := c.Limits.Memory
	switch {
	case total > 0:
	case machine > 0:
		total = max(machine/4, memoryMin)
	default:
		total = memoryUnknown
	}
	m := memoryShares{total: total, connections: int(total / 4 / connectionBytes)}
	m.queueBytes = tools.QueueShare(total, c.Bucket.Count)
	m.reserved = processBytes + int64(min(m.connections, c.Limits.Connections))*connectionBytes
	// A default that nobody has chosen must not stop deletions while the machine has plenty of memory.
	m.deletions = cmp.Or(c.Limits.Memory, max(machine, total)) / forget.MemoryShare
	return m
}

// apply sets the options of the node that depend on memory.
func (m *memoryShares) apply(o *node.Options) {
	o.Memory, o.MemoryReserved, o.MemoryDeletions = m.total, m.reserved, m.deletions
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
