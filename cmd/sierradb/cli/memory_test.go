package cli

import (
	"testing"
)

// TestDivideMemory checks to what connections and queues are lowered.
func TestDivideMemory(t *testing.T) {
	const mib = 1 << 20
	f := func(set, machine, total int64, connections int, queue int64) {
		t.Helper()
		at(t)
		c := mustLoad(t, nil)
		c.Limits.Memory = set
		m := c.divideMemory(machine)
		o := c.nodeOptions()
		m.apply(&o)
		if m.total != total || min(m.connections, c.Limits.Connections) != connections || o.QueueBytes != queue {
			t.Errorf("%d set, the machine has %d: total %d, %d connections, queues of %d; want %d, %d, %d",
				set, machine, m.total, m.connections, o.QueueBytes, total, connections, queue)
		}
	}
	f(0, 64<<30, 16<<30, 10000, 64*mib)
	f(0, 8<<30, 2<<30, 8192, 2<<30/48)
	f(0, 512*mib, 256*mib, 1024, 256*mib/48) // a small machine: more than a quarter
	f(0, 0, 1<<30, 4096, 1<<30/48)           // unknown
	f(512*mib, 64<<30, 512*mib, 2048, 512*mib/48)
}

// Only a limit that the operator has set stops deletions while the machine has plenty of memory.
func TestDivideMemory_Deletions(t *testing.T) {
	at(t)
	c := mustLoad(t, nil)
	for _, row := range [][3]int64{{0, 6 << 30, 2 << 30}, {3 << 30, 6 << 30, 1 << 30}, {0, 0, memoryUnknown / 3}} {
		c.Limits.Memory = row[0]
		m, o := c.divideMemory(row[1]), c.nodeOptions()
		m.apply(&o)
		if o.MemoryDeletions != row[2] {
			t.Errorf("%d set, the machine has %d: deletions may take %d, want %d", row[0], row[1], o.MemoryDeletions, row[2])
		}
	}
}

func TestMachineMemory(t *testing.T) {
	if got := machineMemory(); got < 64<<20 {
		t.Errorf("the machine has %d bytes of memory", got)
	}
}

// TestLargestCommandIsTheSameWithLittleMemory: programs rely on the default, whatever machine the server has.
func TestLargestCommandIsTheSameWithLittleMemory(t *testing.T) {
	at(t)
	c := mustLoad(t, nil)
	m, o := c.divideMemory(512<<20), c.nodeOptions()
	m.apply(&o)
	if o.Session.Limits.Command != 64<<20 {
		t.Errorf("commands of %d bytes, want 64 MiB", o.Session.Limits.Command)
	}
}
