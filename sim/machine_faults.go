package sim

import (
	"sierradb/core/actor"
	"sierradb/sim/plan"
	"sierradb/vfs"
)

// schedule prepares a fault of the plan.
func (m *machine) schedule(f *plan.Fault) {
	if f.InSweep {
		m.bySweepOp[free(m.bySweepOp, f.Op)] = f
		return
	}
	switch f.Kind {
	case plan.KillAtOp, plan.PowerAtOp, plan.WriteError, plan.ReadError, plan.MisdirectedRead, plan.BitFlipRead:
		m.byOp[opKey{f.Life, f.Op}] = append(m.byOp[opKey{f.Life, f.Op}], f)
	case plan.PowerInMove, plan.IsolateInMove:
		m.w.inMove[free(m.w.inMove, f.Op)] = f
	case plan.StarveCopy:
		m.w.starving[free(m.w.starving, f.Op)] = f
	case plan.WrongClock, plan.Suspend: // see watchClocks
	case plan.KillInRoll:
		m.byNameSync[free(m.byNameSync, f.Op)] = f
	case plan.PowerInSync:
		m.byAnySync[free(m.byAnySync, f.Op)] = f
	case plan.PowerInBatch:
		m.byBatchSync[free(m.byBatchSync, f.Op)] = f
	case plan.SyncError, plan.SyncStall, plan.SyncHang:
		if f.Op == 0 {
			m.w.sched.At(m.w.began+f.At, func() { m.syncFaults = append(m.syncFaults, f) })
			return
		}
		m.bySync[opKey{f.Life, f.Op}] = append(m.bySync[opKey{f.Life, f.Op}], f)
	default:
		m.w.sched.At(m.w.began+f.At, func() {
			if !m.w.healed && m.w.violation == nil {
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
func (m *machine) inject(f *plan.Fault) {
	w := m.w
	w.recorder.faultStruck(f)
	switch f.Kind {
	case plan.ClockJump:
		m.process.JumpWall(f.Arg)
		m.clock.jump(w.sched.Now(), f.Arg)
		m.logf("the wall clock jumps by %d ms", f.Arg)
		w.counters.Add("clock jumps", 1)
	case plan.ClockDrift:
		m.process.DriftWall(f.Arg)
		m.clock.drift(w.sched.Now(), m.process.Wall(), f.Arg)
		m.logf("the wall clock gains %d ms a second", f.Arg)
		w.counters.Add("clock drifts", 1)
	case plan.TickDrift:
		m.process.DriftTicks(f.Arg)
		m.logf("the clock for ticks runs at %d thousandths of its speed", f.Arg)
		w.counters.Add("tick drifts", 1)
	case plan.DiskFull:
		m.limitSpace(f)
	case plan.NoRoom:
		m.hold(f, &m.noReserve, "no more space can be reserved", "space can be reserved again")
		w.counters.Add("refused reservations", 1)
	case plan.DiskErrors:
		m.hold(f, &m.diskErrors, "every change of a file fails", "files can be changed again")
		m.diskErrorsHitReads = f.Drop
		w.counters.Add("sick disks", 1)
	case plan.ReadErrors:
		m.hold(f, &m.readErrors, "many reads fail", "reads work again")
		w.counters.Add("disks that fail reads", 1)
		m.readFromAfar()
	case plan.SyncErrors:
		m.hold(f, &m.syncErrors, "every sync fails", "syncs work again")
		m.syncErrorsDropPages = f.Drop
		w.counters.Add("disks that fail syncs", 1)
	case plan.MisdirectedReads:
		m.hold(f, &m.misreads, "reads return what stands elsewhere, now and then", "reads are right again")
		m.readFromAfar()
	case plan.SlowDisk:
		m.hold(f, &m.slowDisk, "the disk is slow", "the disk is as fast as before")
		m.slowFactor = actor.Instant(f.Arg)
		w.counters.Add("slow disks", 1)
	case plan.LostWrite, plan.MisdirectedWrite:
		m.writeFaults = append(m.writeFaults, f) // waits for the next sync
	case plan.Join, plan.Drain, plan.Factor, plan.Lose:
		w.order(f)
	case plan.Backup:
		m.backUp(f)
	case plan.ConnectionLoss:
		if c := w.clients[int(f.Arg)%w.knobs.Clients]; f.For > 0 {
			c.leavesLineUntil = w.sched.Now() + f.For
		} else {
			c.disconnect()
		}
	case plan.Rivalry:
		w.takeSides(f.Node, int(f.Arg), f.For)
		w.compete(true, 8, f.For, (*Gen).readShared, (*Gen).readShared, (*Gen).appendShared)
		w.compete(false, 8, f.For, (*Gen).appendShared)
	case plan.SlowReader:
		w.clients[int(f.Arg)%w.knobs.Clients].stopReading(f.For)
	default:
		if m.process.Alive() {
			m.injectIntoProcess(f)
		}
	}
}

// injectIntoProcess carries out a fault that needs a running process.
func (m *machine) injectIntoProcess(f *plan.Fault) {
	switch f.Kind {
	case plan.Kill:
		m.kill("killed")
		m.rebootIn(m.downtime())
	case plan.Down:
		m.kill("killed, and gone for a while")
		m.goneUntil = m.w.sched.Now() + f.For
		m.rebootIn(f.For)
	case plan.KillThenPower:
		m.kill("killed, power will follow")
		m.cutAfterBoot = f
		m.rebootIn(m.downtime())
	case plan.Power:
		m.cutPower(f, "")
	case plan.Shutdown:
		m.stop()
	case plan.Pause:
		m.pause(m.w.sched.Now() + f.For)
		m.logf("the process stands still for %s", seconds(f.For))
		m.w.counters.Add("pauses", 1)
	case plan.BitFlip, plan.ZeroSector:
		if f.Kind == plan.ZeroSector {
			m.keepNotes()
		}
		if f.Live {
			m.corruptAtRest(f)
			return
		}
		if m.kill("killed for damage at rest"); m.rand.Chance(1, 2) {
			// Without what was only cached: then frames are the only evidence of what
			// is committed.
			m.disk.PowerCut(m.rand, vfs.CutLosesAll)
		}
		m.corruptAtRest(f)
		m.rebootIn(m.downtime())
	case plan.Forget:
		m.forget(f)
	case plan.LinkCut, plan.LinkClog, plan.LinkFlap, plan.Isolate, plan.CutLeader, plan.LinkEcho, plan.Depose:
		m.w.breakLink(f)
	default:
		panic("sim: unknown fault " + string(f.Kind))
	}
}

// pause stops the process until a time, as SIGSTOP does.
func (m *machine) pause(until actor.Instant) {
	m.process.Pause(until)
	m.stalledUntil = max(m.stalledUntil, until)
	m.pauses = append(m.pauses, pausePeriod{m.w.sched.Now(), until})
}

// hold keeps up a state of the machine for the duration of a fault.
func (m *machine) hold(f *plan.Fault, states *int, begins, ends string) {
	w := m.w
	*states++
	m.noteSpace()
	m.logf("%s for %s", begins, seconds(f.For))
	w.sched.After(f.For, func() {
		if *states--; *states == 0 {
			m.logf("%s", ends)
		}
		m.noteSpace()
	})
}

// noteSpace notes whether space is short, which explains some errors.
func (m *machine) noteSpace() {
	now := m.w.sched.Now()
	if m.w.healed {
		return
	}
	if m.lowSpace == 0 {
		m.disk.SetCapacity(0)
	}
	full := m.lowSpace+m.noReserve > 0
	if full || m.spaceShort {
		m.spaceShort, m.spaceShortAt = full, now
	}
}

// limitSpace leaves little space on the disk for a while.
func (m *machine) limitSpace(f *plan.Fault) {
	m.disk.SetCapacity(m.disk.Used() + uint64(f.Arg))
	m.hold(f, &m.lowSpace, "the disk is nearly full", "the disk has room again")
	m.w.counters.Add("full disks", 1)
}
