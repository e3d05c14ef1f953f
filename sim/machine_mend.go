package sim

import (
	"fmt"
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node"
	"sierradb/node/home"
	"sierradb/node/replica"
	"sierradb/node/wire"
	"sierradb/sim/sched"
	"sierradb/vfs"
	"sierradb/vfs/packed"
)

// mendAgain is how long a node waits before it tries again to mend a bucket.
const mendAgain = actor.Second

// mend mends a bucket as a node does that has tried it for a minute. Some of the others don't answer, each time other
// ones.
func (m *machine) mend(n *node.Node, b event.BucketID) (served bool) {
	for _, d := range m.remote {
		d.dial(m)
	}
	return n.Mend(b, false)
}

// isMending says whether a bucket waits for other nodes to mend it, and is not served until then.
func (m *machine) isMending(bucket int) bool {
	return m.node != nil && slices.Contains(m.node.Mending(), event.BucketID(bucket))
}

// mendLater tries again to mend a bucket, while the node serves the others.
func (m *machine) mendLater(b event.BucketID) {
	w, life := m.w, m.process.Life
	w.sched.After(mendAgain, func() {
		if m.process.Life != life || m.node == nil || w.violation != nil {
			return
		}
		if n := len(m.pauses); n > 0 && m.pauses[n-1].until > w.sched.Now() { // the whole process stands still
			m.mendLater(b)
			return
		}
		served := false
		m.booting = true
		m.process.Guard(func() { served = m.mend(m.node, b) })
		m.booting = false
		if m.node == nil || w.violation != nil {
			return
		}
		if !served {
			if !m.hasHoles(int(b)) {
				m.checkRecovered(int(b)) // a part of the damage is mended
			}
			m.mendLater(b)
			return
		}
		w.counters.Add("buckets mended late", 1)
		if m.checkRecovered(int(b)) > 0 && !m.neglected {
			m.restartLater()
		}
	})
}

// filesOf returns the disks of the other machines as a node reads them to mend its own.
func (m *machine) filesOf() func(node int) vfs.FS {
	m.remote = nil
	disks := make([]vfs.FS, len(m.w.machines))
	for i, o := range m.w.machines {
		if o != m {
			d := &remoteDisk{machine: o, rand: m.process.Rand().Fork(3)}
			m.remote, disks[i] = append(m.remote, d), d
		}
	}
	return func(node int) vfs.FS { return disks[node] }
}

// dialFiles returns the disk of another machine as a transfer reads it. Nodes of older releases unpack their segments.
func (m *machine) dialFiles(node int) vfs.FS {
	d := &remoteDisk{machine: m.w.machines[node], reader: m, rand: m.process.Rand().Fork(4)}
	if d.dial(m); !d.silent && d.machine.process.Speaks < wire.Transferring {
		d.FS = packed.FS(d.FS)
	}
	m.transfers = append(slices.DeleteFunc(m.transfers, func(o *remoteDisk) bool { return o.closed }), d)
	return d
}

// servesTransfer says whether a transfer of another machine has opened files of m, and is still connected.
func (m *machine) servesTransfer() bool {
	return slices.ContainsFunc(m.w.machines, func(o *machine) bool {
		return slices.ContainsFunc(o.transfers, func(d *remoteDisk) bool { return d.machine == m && len(d.opened) > 0 })
	})
}

// Close ends the connection of a transfer.
func (d *remoteDisk) Close() error {
	d.hangUp()
	d.closed = true
	return nil
}

// isCut says whether nothing that m sends reaches the other machine, or nothing comes back.
func (d *remoteDisk) isCut(m *machine) bool {
	now, net := m.w.sched.Now(), m.w.net
	return !net.Connected(m.index, d.machine.index, now) || !net.Connected(d.machine.index, m.index, now) ||
		d.machine.off || !d.machine.up()
}

// remoteDisk is the disk of another machine: it can only be read, and not always.
type remoteDisk struct {
	vfs.FS
	machine       *machine
	reader        *machine // of a transfer, whose connection may break between two steps
	life          int      // of machine, when it was dialed
	closed        bool
	rand          *actor.Rand
	silent, flaky bool
	opened        []vfs.File
}

// hangUp closes the files that the other machine has opened for a process, as it does when their connection ends.
func (d *remoteDisk) hangUp() {
	for _, f := range d.opened {
		_ = f.Close() // most are closed already
	}
	d.opened = nil
}

// dial draws whether the other machine answers m this time.
func (d *remoteDisk) dial(m *machine) {
	d.FS = d.machine.disk // maybe a new one
	if d.silent = d.isCut(m) || !m.w.healed && d.rand.Chance(1, 8); !d.silent {
		d.life = d.machine.process.Life
	}
	d.flaky = !m.w.healed && d.rand.Chance(1, 4)
}

func (d *remoteDisk) fails(what, name string) error {
	if d.reader != nil && !d.silent {
		d.silent = d.isCut(d.reader) || d.life != d.machine.process.Life
	}
	if d.silent || d.flaky && d.rand.Chance(1, 20) {
		return fmt.Errorf("%s %s: %w: the other node does not answer", what, name, vfs.ErrIO)
	}
	return nil
}

// Open implements [vfs.FS].
func (d *remoteDisk) Open(name string, flag vfs.Flag) (vfs.File, error) {
	if flag != vfs.Read {
		panic("sim: a node writes on the disk of another one")
	}
	if err := d.fails("open", name); err != nil {
		return nil, err
	}
	f, err := d.FS.Open(name, flag)
	if err != nil {
		return nil, err
	}
	d.opened = append(d.opened, f)
	return remoteFile{File: f, disk: d, name: name}, nil
}

// List implements [vfs.FS].
func (d *remoteDisk) List(dir string) ([]string, error) {
	if err := d.fails("list", dir); err != nil {
		return nil, err
	}
	return d.FS.List(dir)
}

type remoteFile struct {
	vfs.File
	disk *remoteDisk
	name string
}

// ReadAt implements [vfs.File].
func (f remoteFile) ReadAt(p []byte, off int64) (int, error) {
	if err := f.disk.fails("read", f.name); err != nil {
		return 0, err
	}
	return f.File.ReadAt(p, off)
}

// Evict implements [vfs.File]. The cache of the other machine is its own business.
func (f remoteFile) Evict() error { return nil }

// reopened is called when the node recovers a bucket once more, maybe since it has mended its files.
func (m *machine) reopened(bucket int, changed bool) {
	if m.renews = !m.booting; m.renews {
		m.booting = true // until the step of the indexer ends
		m.disk.Review()
		m.forgetCopy(bucket)
		m.disk.NoteMended(bucket)
	} else if changed {
		m.w.counters.Add("buckets mended from other nodes", 1)
		m.dropReplaced()
		m.disk.NoteMended(bucket)
	}
	delete(m.lost, bucket)
	log := m.log(bucket)
	log.next, log.steps = 1, nil
}

// renewed is called when a node has recovered a copy anew that it had served before.
func (m *machine) renewed(bucket int) {
	m.renews, m.booting = false, false
	m.checkRecovered(bucket)
}

// replicaAt returns the replica with an id, nil if there is none, or not yet.
func replicaAt(p *sched.Process, id actor.ID) *replica.Replica {
	if h, ok := p.Actor(id).(*home.Home); ok {
		return h.Replica()
	}
	return nil
}
