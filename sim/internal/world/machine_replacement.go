package world

import (
	"math"

	"sierradb/core"
	"sierradb/core/placement"
	"sierradb/sim/internal/model"
	"sierradb/vfs"
)

// LoseDisk ends the node for good.
func (m *Machine) LoseDisk() {
	m.Kill("its disk is lost")
	m.GoneUntil = math.MaxInt64
}

// newDisk gives the machine an empty disk.
func (m *Machine) newDisk() {
	k := m.World.Knobs
	m.takeDisk(vfs.NewMem(vfs.MemOptions{Sector: k.Sector, Shortcuts: k.Shortcuts}))
}

// takeDisk gives the machine another disk.
func (m *Machine) takeDisk(files *vfs.Mem) {
	m.GoneUntil = 0
	salt := m.Disk.Salt
	m.Disk = m.diskOf(files)
	m.Disk.Salt = salt
	m.PeerID = ""
	m.Backups.state = backups{}
	m.Faults.unsynced = nil
	m.bootID = m.Disk.Boot()
	m.rebootedAt = 0
	m.Forger.forgery = nil
	clear(m.Checkers.Ranges.hadCorruptRange)
	for i, b := range m.World.Model.Buckets {
		b.Nodes[m.Index] = &model.NodeLog{Next: 1, Loss: m.Disk.Loss(i)}
		m.Checkers.Compaction.refill(i)
	}
}

// BeginAnew gives the machine an empty disk, and starts a node on it that takes the place of the one before.
func (m *Machine) BeginAnew() {
	m.newDisk()
	m.startOn(core.Options{Founding: m.World.Founder.founding, RaftID: core.NewRaftID(m.Rand), Map: m.World.Placed})
}

// startOn starts a node that comes to a cluster, on a new store with the options that the cluster gives.
func (m *Machine) startOn(o core.Options) {
	m.joined = true
	k := m.World.Knobs
	o.Buckets = k.Buckets
	o.Partitions = k.Partitions
	o.SegmentSize = k.SegmentSize
	o.Rand = m.Rand.Fork(21)
	o.Owner = "the simulator"
	o.Node = m.Index
	o.Nodes = m.World.Founder.Nodes()
	m.Disk.SetCapacity(0)
	s, err := core.Open(m.Disk, o)
	if err == nil {
		err = s.Close()
	}
	if err != nil {
		panic("sim: " + err.Error())
	}
	m.Boot()
}

// Lose switches the machine off for good.
func (m *Machine) Lose() {
	m.World.Counters.Add("machines lost", 1)
	m.SwitchOff()
	m.diskLost = true
}

// IsMissed says whether the machine is lost, and its node is not removed yet.
func (m *Machine) IsMissed() bool {
	return m.diskLost && m.World.Placed.State(m.Index) != placement.Removed
}
