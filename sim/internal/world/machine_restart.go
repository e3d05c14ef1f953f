package world

import (
	"slices"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
	"sierradb/vfs"
)

// How a life of a machine's process ends.

// endProcess removes the process with its actors, connections and open files.
func (m *Machine) endProcess() {
	m.peerRepair.hangUp()
	m.Process.End()
	m.downSince = m.World.Sched.Now()
	m.Checkers.lifeEnded()
	m.dropConns() // what still arrives is judged by the node that said it
	m.Node, m.Users.Visitors = nil, nil
	m.tellPeers()
}

// Kill ends the process. What it wrote stays in the cache.
func (m *Machine) Kill(why string) {
	m.Logf("the process dies: %s", why)
	m.World.Counters.Add("process deaths", 1)
	m.endProcess()
	m.Disk.Kill()
}

// CutPower ends the process and loses what was not synced.
func (m *Machine) CutPower(f *plan.Fault, why string) {
	w := m.World
	w.recorder.faultStruck(f)
	m.endProcess()
	m.Backups.interruptBackup()
	r := m.Disk.PowerCut(m.Rand, f.CutMode())
	m.Logf("power is lost %s: %v", why, r)
	w.Counters.Add("power cuts", 1)
	w.Counters.Add("sectors torn", uint64(r.TornSectors))
	w.Counters.Add("sectors lost", uint64(r.LostSectors))
	w.Counters.Add("sectors kept", uint64(r.KeptSectors))
	w.Counters.Add("names lost", uint64(r.LostNames))
	m.Disk.Review()
	m.RebootIn(m.Downtime())
}

// crashed is called when an injected crash killed the process.
func (m *Machine) crashed(f *plan.Fault) {
	m.World.recorder.faultStruck(f)
	where := "in a step"
	if m.Booting {
		where, m.Checkers.recovery.diedBooting = "in recovery", true
		m.World.Counters.Add("crashes in recovery", 1)
	}
	m.World.Counters.Add("crashes at operations", 1)
	if f.Kind == plan.PowerAtOp {
		m.CutPower(f, where)
		return
	}
	m.Kill(where)
	m.RebootIn(m.Downtime())
}

// bucketHalted is called when a bucket has halted. An operator restarts the process
// after a while.
func (m *Machine) bucketHalted(bucket int) {
	m.IsHalted[bucket], m.HaltedStep[bucket] = true, m.World.Model.Step
	life := m.Process.Life
	m.World.Sched.After(m.Downtime()+100*actor.Millisecond, func() {
		if m.Process.Life == life && m.Process.Alive() {
			m.Kill("operator restarts a halted bucket")
			m.RebootIn(m.Downtime())
		}
	})
}

// Stop stops the process in order, as the server does: other nodes take the lead, sessions finish, the groups and the
// replicas store how far they are, and the node closes.
func (m *Machine) Stop() {
	if !m.Up() {
		return
	}
	m.Stopping = true
	m.Logf("orderly stop")
	m.World.Counters.Add("orderly stops", 1)
	n := m.Node
	after := func(d actor.Instant, do func()) func() {
		return func() {
			m.World.Sched.After(d, func() {
				if m.Node == n {
					do()
				}
			})
		}
	}
	stopReplicas := func() {
		for b := range m.World.Knobs.Buckets {
			m.Process.Post(replica.ID(event.BucketID(b)), actor.Event{Kind: actor.Stop})
		}
		after(100*actor.Millisecond, m.closeNode)()
	}
	finish := stopReplicas
	if m.World.Archive != nil {
		finish = func() { m.Checkers.archiveStop.finishArchive(after(0, stopReplicas)) }
	}
	n.PrepareStop(true, after(0, func() {
		m.World.Lines.stop(m)
		for _, cn := range m.openConns() {
			m.Process.Post(cn.ID, actor.Event{Kind: actor.Stop})
		}
		after(2*actor.Second, func() {
			m.dropConns()
			n.PrepareStop(false, after(0, finish))
		})()
	}))
}

func (m *Machine) closeNode() {
	var err error
	if !m.Process.Guard(func() { err = m.Node.Close() }) {
		return
	}
	m.World.Checked("shutdown")
	if err != nil && m.failures.noChangeFailed() {
		m.World.Violate(model.Violated("shutdown", "the node does not close: %v", err))
	}
	m.endProcess()
	m.Disk.Kill()
	m.RebootIn(m.Downtime())
}

// ServeMax is how much virtual time a node has to start, or to answer, when all faults are over.
const ServeMax = 20 * actor.Second

// Heal ends all faults of a machine. Only a restart ends a sync that hangs.
func (m *Machine) Heal() {
	now := m.World.Sched.Now()
	m.Faults.EmptyDisk()
	m.Process.Pause(0)
	if n := len(m.pauses); n > 0 {
		m.pauses[n-1].until = min(m.pauses[n-1].until, now+actor.Second)
	}
	if m.Process.Alive() && (m.Faults.SyncsHang || m.syncEndsAt > now+actor.Second) {
		m.Kill("to end a sync that hangs")
	}
	m.Faulty = false
	m.Faults.SyncsHang = false
	m.GoneUntil = 0
	m.StalledUntil = min(m.StalledUntil, now+actor.Second)
	m.RebootIn(m.Downtime())
}

// AwaitStart waits until all nodes serve.
func (w *World) AwaitStart() bool {
	allUp := func() bool { return !slices.ContainsFunc(w.Members, func(m *Machine) bool { return !m.Up() }) }
	w.RunUntil(w.Sched.Now()+ServeMax, allUp)
	w.Checked("D8 liveness")
	if !allUp() {
		w.Violate(model.Violated("D8 liveness", "the node does not start within %s", model.Seconds(ServeMax)))
	}
	w.awaitRepaired()
	w.AwaitLeaders()
	if m := w.Machines[0]; len(w.Machines) == 1 && m.IsHurt() && !w.Over() {
		w.BeyondRepair, m.Neglected = true, true
		if !w.Excuse("damage beyond repair") {
			w.Violate(model.Violated("D8 recovery", "a bucket is not whole, though nothing is wrong with the disk"))
		}
	}
	return !w.Over()
}

// Restart ends the process in some way. The next one starts soon; that of a node alone on a repaired disk.
func (m *Machine) Restart() {
	if m.Process.Alive() && m.Rand.Chance(1, 5) {
		m.Kill("for the last phase")
		m.RebootIn(m.Downtime())
	} else if m.Process.Alive() {
		m.CutPower(&plan.Fault{Kind: plan.Power, Node: m.Index, Cut: m.lastCut()}, "for the last phase")
	}
	if len(m.World.Machines) == 1 {
		m.Repairs.repair("last phase")
	}
}

// lastCut draws what a power cut of the last phase keeps.
func (m *Machine) lastCut() string {
	cut := plan.DrawCut(m.Rand)
	switch m.World.Knobs.LastCuts {
	case "nothing":
		return "keeps-all"
	case "whole":
		if cut != "keeps-all" {
			return "loses-all"
		}
	}
	return cut
}

// LoseUnsynced cuts the power of a machine whose node is down. A backup that runs there ends, too.
func (m *Machine) LoseUnsynced() {
	m.Backups.interruptBackup()
	m.Disk.PowerCut(m.Rand, vfs.CutLosesAll)
}
