package world

import (
	"errors"
	"math"
	"slices"

	"sierradb/commands/resp3"
	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/recovery/backup"
	"sierradb/node/replica"
	"sierradb/sim/internal/model"
	"sierradb/vfs"
)

// Some clusters were one node at first. It has events, and is stopped, or dies. Then it is started as the first of
// several, and the others get everything from it. In some of these runs all disks are lost then but for a copy of one
// of them, which is restored, and grows again. Faults begin when all is well: before that, the first disk has the only
// replica.

// grows says whether the cluster of this run begins like that.
func (w *World) grows() bool {
	return len(w.Machines) > 1 && w.Plan.Script == nil && !w.IsSpread() && actor.Mix(w.Plan.Seed+0x67)%4 == 0
}

func (w *World) grow() {
	w.founding = core.NewFounding(w.Rand.Fork(14), 1)
	w.founding.Members[0].ID = 1 // as that of every node that was made alone
	first := w.Machines[0]
	w.alone = true
	first.Boot()
	c := w.AddClient(0)
	if !w.AppendThrough(c, first, "alone-") {
		return
	}
	bucket := w.Rand.Intn(w.Knobs.Buckets)
	known := uint64(len(w.Model.Buckets[bucket].Entries))
	if !w.addOthers(c) {
		return
	}
	w.Counters.Add("clusters grown", 1)
	if w.Rand.Chance(1, 3) && w.restoreOne() {
		known = uint64(len(w.Model.Buckets[bucket].Entries))
		if !w.AppendThrough(c, first, "restored-") || !w.addOthers(c) {
			return
		}
		w.Counters.Add("clusters restored from one node", 1)
	}
	if w.Plan.Mode != "calm" && w.Rand.Chance(1, 2) {
		// Its log says once more that it is alone. It must not believe that.
		first.Kill("to lose all that came after the others")
		first.CorruptEnd(bucket, known+1, w.Rand.Chance(1, 2))
		if w.Rand.Chance(1, 2) {
			first.CorruptState(bucket)
		}
		first.Boot()
		w.AwaitWell(c)
	}
}

// addOthers starts the first machine as one of several, and the others with nothing, and waits until they have all.
func (w *World) addOthers(c *Client) bool {
	w.alone = false
	w.Machines[0].Restart()
	for _, m := range w.Machines[1:] {
		m.BeginAnew()
	}
	return w.AwaitWell(c)
}

// restoreOne loses all disks and starts the first machine alone, on a restored copy of one of them. It returns false if
// none is known to have everything.
func (w *World) restoreOne() bool {
	i := slices.IndexFunc(w.Machines, func(m *Machine) bool {
		for b := range w.Model.Buckets {
			if log := m.Disk.Log(b); len(log) == 0 || log[len(log)-1].Entry.Index < uint64(len(w.Model.Buckets[b].Entries)) {
				return false
			}
		}
		return true
	})
	if i < 0 {
		return false
	}
	for _, m := range w.Machines {
		m.LoseDisk()
	}
	w.Pass(w.Net.Longest()) // the restored store is another cluster, so it would refuse messages of this one
	id := w.restoreFirst(w.Machines[i].Disk)
	w.founding = &core.Founding{
		Cluster: id.Cluster, Salt: id.Salt, Members: id.Members(), RestoredAt: id.RestoredAt(), Format: w.founding.Format,
	}
	w.alone = true
	w.Machines[0].Boot()
	return true
}

// BackUpAlone backs up a single server, and returns what replaces its disk by that backup later. That function starts
// the server again, and returns how many entries each bucket has kept.
func (w *World) BackUpAlone() (restore func() []uint64) {
	m := w.Machines[0]
	m.backups = backups{}
	m.BackUpNow()
	copied, logs := m.backups.disk, m.backups.had
	return func() (kept []uint64) {
		m.LoseDisk()
		w.Recovered = true
		for b, log := range logs {
			kept = append(kept, uint64(len(log.entries)))
			w.Model.LoseFrom(b, min(len(log.entries), len(w.Model.Buckets[b].Entries)))
		}
		w.restoreFirst(copied)
		m.Boot()
		return kept
	}
}

// CopyDirectory restarts a single server, and copies its directory meanwhile. It returns what starts the server on that
// copy later.
func (m *Machine) CopyDirectory() (replace func()) {
	w := m.World
	m.Kill("to copy its directory")
	copied := m.Disk.Clone()
	kept := w.Archive.entries()
	var leaders [][]model.Leader
	for _, b := range w.Model.Buckets {
		leaders = append(leaders, slices.Clone(b.Leaders))
	}
	m.Boot()
	return func() {
		m.LoseDisk()
		w.Recovered = true
		for b, entries := range kept {
			w.Model.LoseFrom(b, int(entries))
			w.Model.Buckets[b].Leaders = leaders[b] // the copy knows nothing of later terms, and wins them again
		}
		m.takeDisk(copied)
		m.Boot()
	}
}

// restoreFirst gives the first machine a new disk with a store that is restored from another disk.
func (w *World) restoreFirst(copied vfs.FS) core.Identity {
	first := w.Machines[0]
	first.newDisk()
	first.joined = false
	c, err := backup.New(copied, first.Disk, backup.Options{Node: core.NewNode(w.Rand)})
	for more := true; more && err == nil; {
		more, err = c.Step()
	}
	id, _, err2 := core.ReadIdentity(first.Disk)
	if err = errors.Join(err, err2); err != nil {
		panic("sim: " + err.Error())
	}
	for _, b := range w.Model.Buckets { // a term of which the copy knows nothing is free in the new cluster
		b.Leaders = slices.DeleteFunc(b.Leaders, func(l model.Leader) bool { return l.Term > id.RestoredAt() })
	}
	return id
}

// When nothing is wrong with a cluster, the disk of a node is lost, and the operator replaces the node: it begins with
// nothing, and gets everything from the others. As soon as ECLUSTER says that all is well, the new one has to be worth
// as much as they are. So then another disk may be lost.

const (
	// JoinMax is how long a new node may take until ECLUSTER says that all is well.
	JoinMax = 20 * actor.Second
	// StableMax is how long the others may take to notice a death, of which copies of old messages keep them, and to
	// elect, in more than one round.
	StableMax = 15 * actor.Second
)

// AwaitWell waits like an operator with `sierradb status --wait`: until a node says that all is well.
func (w *World) AwaitWell(c *Client) bool {
	c.Disconnect()
	c.At = w.AnyMachine().Index
	began, most := w.Sched.Now(), JoinMax
	if !w.Healed && began < w.SlowUntil {
		most += 10 * replica.RoundTripMax // joining takes ten round trips, and twice as many if messages are lost
	}
	for wrong := "nobody was asked"; wrong != ""; {
		if w.Sched.Now() > began+most {
			w.Violate(model.Violated("D8 liveness", "%s, %s after a node has joined", wrong, model.Seconds(most)))
			return false
		}
		w.Pass(100 * actor.Millisecond)
		c.Queue = []*Request{{Workload: w.WorkloadOf("ECLUSTER"), Args: Argv("ECLUSTER", "STATE"), NoExcuse: true,
			WantReply: func(r *resp3.Value) bool {
				wrong = w.WrongInCluster(r, nil)
				if lags := lagsIn(r, nil); wrong == "" && len(lags) > 0 {
					wrong = lags[0].String()
				}
				if slices.ContainsFunc(FieldList(r, "nodes"), w.isOfEarlierLife) {
					wrong = "a node is known from before its start only"
				}
				return true
			}}}
		if !w.RunClient(c, "D8 liveness", "ECLUSTER is not answered") {
			return false
		}
	}
	return true
}

// isOfEarlierLife says whether ECLUSTER STATE describes a node by a report of a process that has ended.
func (w *World) isOfEarlierLife(node resp3.Value) bool {
	m := w.Machines[Field64(&node, "node")]
	return !m.Up() || actor.Instant(Field64(&node, "up_ms"))*actor.Millisecond > w.Sched.Now()-m.startedAt
}

// AppendThrough demands that a node takes an append to each bucket.
func (w *World) AppendThrough(c *Client, m *Machine, prefix string) bool {
	if w.Violation != nil {
		return false
	}
	c.Disconnect()
	c.At = m.Index
	c.Queue = c.Gen.appendToEachBucket(prefix)
	return w.RunClient(c, "D8 liveness",
		"a node does not take an append to each bucket when another was replaced, or is going to be")
}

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
	m.backups = backups{}
	m.unsynced = nil
	m.bootID = m.Disk.Boot()
	m.rebootedAt = 0
	m.forgery = nil
	clear(m.hadCorruptRange)
	for i, b := range m.World.Model.Buckets {
		b.Nodes[m.Index] = &model.NodeLog{Next: 1, Loss: m.Disk.Loss(i)}
		m.refill(i)
	}
}

// BeginAnew gives the machine an empty disk, and starts a node on it that takes the place of the one before.
func (m *Machine) BeginAnew() {
	m.newDisk()
	m.startOn(core.Options{Founding: m.World.founding, RaftID: core.NewRaftID(m.Rand), Map: m.World.Placed})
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
	o.Nodes = m.World.Nodes()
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

// VotesIn says whether the node's replica of a bucket counts towards a majority.
func (m *Machine) VotesIn(bucket int) bool {
	r := ReplicaAt(m.Process, replica.ID(event.BucketID(bucket)))
	return r != nil && r.Votes()
}
