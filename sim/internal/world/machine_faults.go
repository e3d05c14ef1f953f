package world

import (
	"sierradb/core/actor"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
)

// schedule prepares a fault of the plan.
func (m *Machine) schedule(f *plan.Fault) {
	if f.InSweep {
		m.byCompactionOp[free(m.byCompactionOp, f.Op)] = f
		return
	}
	switch f.Kind {
	case plan.KillAtOp, plan.PowerAtOp, plan.WriteError, plan.ReadError, plan.MisdirectedRead, plan.BitFlipRead:
		m.byOp[opKey{f.Life, f.Op}] = append(m.byOp[opKey{f.Life, f.Op}], f)
	case plan.PowerInMove, plan.IsolateInMove:
		m.World.inMove[free(m.World.inMove, f.Op)] = f
	case plan.StarveReplica:
		m.World.starving[free(m.World.starving, f.Op)] = f
	case plan.WrongClock, plan.Suspend: // see WatchClocks
	case plan.KillInRoll:
		m.byNameSync[free(m.byNameSync, f.Op)] = f
	case plan.PowerInSync:
		m.byAnySync[free(m.byAnySync, f.Op)] = f
	case plan.PowerInBatch:
		m.byBatchSync[free(m.byBatchSync, f.Op)] = f
	case plan.SyncError, plan.SyncStall, plan.SyncHang:
		if f.Op == 0 {
			m.World.Sched.At(m.World.began+f.At, func() { m.syncFaults = append(m.syncFaults, f) })
			return
		}
		m.bySync[opKey{f.Life, f.Op}] = append(m.bySync[opKey{f.Life, f.Op}], f)
	default:
		m.World.Sched.At(m.World.began+f.At, func() {
			if !m.World.Healed && m.World.Violation == nil {
				m.inject(f)
			}
		})
	}
}

// free is the first number from n on that no fault uses.
func free(by map[int]*plan.Fault, n int) int {
	for by[n] != nil {
		n++
	}
	return n
}

// inject carries out a fault that strikes at a time.
func (m *Machine) inject(f *plan.Fault) {
	w := m.World
	w.recorder.faultStruck(f)
	if f.IsOfStore() {
		w.Archive.inject(f)
		return
	}
	switch f.Kind {
	case plan.ClockJump:
		m.Process.JumpWall(f.Arg)
		m.Clock.jump(w.Sched.Now(), f.Arg)
		m.Logf("the wall clock jumps by %d ms", f.Arg)
		w.Counters.Add("clock jumps", 1)
	case plan.ClockDrift:
		m.Process.DriftWall(f.Arg)
		m.Clock.drift(w.Sched.Now(), m.Process.Wall(), f.Arg)
		m.Logf("the wall clock gains %d ms a second", f.Arg)
		w.Counters.Add("clock drifts", 1)
	case plan.TickDrift:
		m.Process.DriftTicks(f.Arg)
		m.Logf("the clock for ticks runs at %d thousandths of its speed", f.Arg)
		w.Counters.Add("tick drifts", 1)
	case plan.DiskFull:
		m.limitSpace(f)
	case plan.NoRoom:
		m.hold(f, &m.noReserve, "no more space can be reserved", "space can be reserved again")
		w.Counters.Add("refused reservations", 1)
	case plan.DiskErrors:
		m.hold(f, &m.diskErrors, "every change of a file fails", "files can be changed again")
		m.diskErrorsHitReads = f.Drop
		w.Counters.Add("sick disks", 1)
	case plan.ReadErrors:
		m.hold(f, &m.readErrors, "many reads fail", "reads work again")
		w.Counters.Add("disks that fail reads", 1)
		m.readFromAfar()
	case plan.SyncErrors:
		m.hold(f, &m.syncErrors, "every sync fails", "syncs work again")
		m.syncErrorsDropPages = f.Drop
		w.Counters.Add("disks that fail syncs", 1)
	case plan.MisdirectedReads:
		m.hold(f, &m.misreads, "reads return what stands elsewhere, now and then", "reads are right again")
		m.readFromAfar()
	case plan.SlowDisk:
		m.hold(f, &m.slowDisk, "the disk is slow", "the disk is as fast as before")
		m.slowFactor = actor.Instant(f.Arg)
		w.Counters.Add("slow disks", 1)
	case plan.LostWrite, plan.MisdirectedWrite:
		m.writeFaults = append(m.writeFaults, f) // waits for the next sync
	case plan.Join, plan.Drain, plan.Factor, plan.Demote, plan.Lose:
		w.order(f)
	case plan.Backup:
		m.backUp(f)
	case plan.ConnectionLoss:
		if c := w.Clients[int(f.Arg)%w.Knobs.Clients]; f.For > 0 {
			c.leavesLineUntil = w.Sched.Now() + f.For
		} else {
			c.Disconnect()
		}
	case plan.Rivalry:
		w.takeSides(f.Node, int(f.Arg), f.For)
		w.compete(true, 8, f.For, (*Gen).readShared, (*Gen).readShared, (*Gen).appendShared)
		w.compete(false, 8, f.For, (*Gen).appendShared)
	case plan.SlowReader:
		w.Clients[int(f.Arg)%w.Knobs.Clients].stopReading(f.For)
	default:
		if m.Process.Alive() {
			m.injectIntoProcess(f)
		}
	}
}

// injectIntoProcess carries out a fault that needs a running process.
func (m *Machine) injectIntoProcess(f *plan.Fault) {
	switch f.Kind {
	case plan.Kill:
		m.Kill("killed")
		m.RebootIn(m.Downtime())
	case plan.Down:
		m.Kill("killed, and gone for a while")
		m.GoneUntil = m.World.Sched.Now() + f.For
		m.RebootIn(f.For)
	case plan.KillThenPower:
		m.Kill("killed, power will follow")
		m.CutAfterBoot = f
		m.RebootIn(m.Downtime())
	case plan.Power:
		m.CutPower(f, "")
	case plan.Shutdown:
		m.Stop()
	case plan.Pause:
		m.Pause(m.World.Sched.Now() + f.For)
		m.Logf("the process stands still for %s", model.Seconds(f.For))
		m.World.Counters.Add("pauses", 1)
	case plan.BitFlip, plan.ZeroSector:
		if f.Kind == plan.ZeroSector {
			m.keepNotes()
		}
		if f.Live {
			m.CorruptAtRest(f)
			return
		}
		m.Kill("killed for damage at rest")
		if m.Rand.Chance(1, 2) {
			// Without what was only cached: then frames are the only evidence of what
			// is committed.
			m.LoseUnsynced()
		}
		m.CorruptAtRest(f)
		m.RebootIn(m.Downtime())
	case plan.BadSector:
		m.breakSector(f)
	case plan.Amnesia:
		m.causeAmnesia(f)
	case plan.LinkCut, plan.LinkClog, plan.LinkFlap, plan.Isolate, plan.CutLeader, plan.LinkEcho, plan.Depose:
		m.World.breakLink(f)
	default:
		panic("sim: unknown fault " + string(f.Kind))
	}
}

// Pause stops the process until a time, as SIGSTOP does.
func (m *Machine) Pause(until actor.Instant) {
	m.Process.Pause(until)
	m.StalledUntil = max(m.StalledUntil, until)
	m.pauses = append(m.pauses, pausePeriod{m.World.Sched.Now(), until})
}

// hold keeps up a state of the machine for the duration of a fault.
func (m *Machine) hold(f *plan.Fault, states *int, begins, ends string) {
	w := m.World
	*states++
	m.noteSpace()
	m.Logf("%s for %s", begins, model.Seconds(f.For))
	w.Sched.After(f.For, func() {
		*states--
		if *states == 0 {
			m.Logf("%s", ends)
		}
		m.noteSpace()
	})
}

// noteSpace notes whether space is short, which explains some errors.
func (m *Machine) noteSpace() {
	now := m.World.Sched.Now()
	if m.World.Healed {
		return
	}
	if m.lowSpace == 0 {
		m.Disk.SetCapacity(0)
	}
	full := m.lowSpace+m.noReserve > 0
	if full || m.SpaceShort {
		m.SpaceShort, m.spaceShortAt = full, now
	}
}

// limitSpace leaves little space on the disk for a while.
func (m *Machine) limitSpace(f *plan.Fault) {
	m.Disk.SetCapacity(m.Disk.Used() + uint64(f.Arg))
	m.hold(f, &m.lowSpace, "the disk is nearly full", "the disk has room again")
	m.World.Counters.Add("full disks", 1)
}

// FillDisk leaves no space until EmptyDisk.
func (m *Machine) FillDisk() {
	m.Disk.SetCapacity(m.Disk.Used())
	m.SpaceShort, m.World.SettledAt = true, 0
	m.Logf("the disk is full")
}

// EmptyDisk gives a full disk room again.
func (m *Machine) EmptyDisk() {
	m.Disk.SetCapacity(0)
	if m.SpaceShort { // errors because of it may still be on the way
		m.SpaceShort, m.spaceShortAt = false, m.World.Sched.Now()
		m.Logf("the disk has room again")
	}
}

// Evict makes the node drop from memory the blocks that it has unpacked of the segment with an event.
func (m *Machine) Evict(bucket int, r *model.Record) {
	m.inspected = true
	defer func() { m.inspected = false }()
	at, found, err := m.Served(bucket).Find(r.ID, r.Partition, false)
	if !found || at.Segment.Evict() != nil {
		m.World.Violate(model.Violated("I12 index", "node %d does not find %s: %v", m.Index, r, err))
	}
}
