package world

import (
	"slices"
	"strconv"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
	"sierradb/sim/sched"
)

// FaultInjector carries out the faults of the plan on one machine. Some strike at a time, and others wait for a file
// operation or a sync. It is the [vfs.Injector] of the node's files.
type FaultInjector struct {
	*checker.Run
	m *Machine

	// Faults wait here for the number of their operation. The keys of byOp and bySync count within one life; the others
	// count over all lives, and hold at most one fault for each number.
	byOp           map[opKey][]*plan.Fault
	bySync         map[opKey][]*plan.Fault
	byNameSync     map[int]*plan.Fault
	byAnySync      map[int]*plan.Fault
	byBatchSync    map[int]*plan.Fault
	byCompactionOp map[int]*plan.Fault

	fileOps       int // file operations of this life
	syncsOfLife   int // restarts at 0 with fileOps
	nameSyncs     int // syncs that covered a new name, of all lives
	syncsOfRun    int // of all lives
	batchSyncs    int // of two sectors and more
	compactionOps int // of all lives
	// renamedIn has the directories in which a compacted copy has got its name, and that were not synced since.
	renamedIn map[string]bool

	opFault      *plan.Fault     // fault that strikes in the present file operation
	CutAfterBoot *plan.Fault     // power is cut soon after the next start
	writeFaults  []*plan.Fault   // they strike the next sync that covers a write
	syncFaults   []*plan.Fault   // each strikes the next sync
	unsynced     []unsyncedWrite // writes of this life that no sync covers yet, oldest first

	// How many faults hold each of these states now. Faults overlap, so a state ends only when its count is 0.
	lowSpace, noReserve, diskErrors, readErrors, syncErrors, slowDisk, misreads int
	diskErrorsHitReads, syncErrorsDropPages                                     bool
	// Syncs take so many times longer.
	slowFactor actor.Instant

	// The liveness phase and the drills set these.
	SyncsWait     actor.Instant // is added to each sync
	SyncsHang     bool
	LosesBulk     bool // large messages from and to the machine don't arrive, or far too late
	DiesInWrite   bool // the next write to a segment ends the process halfway
	RollsSlowly   bool // the sync at the end of a segment takes so long that a compaction could overtake it
	CannotCompact bool // there is no room for the compacted copy of a segment
	FailsOnce     bool // there is none for the next copy
}

type opKey struct{ life, op int }

func newFaultInjector(m *Machine) FaultInjector {
	return FaultInjector{
		Run: m.World.Run, m: m, byOp: make(map[opKey][]*plan.Fault), bySync: make(map[opKey][]*plan.Fault),
		byNameSync: make(map[int]*plan.Fault), byAnySync: make(map[int]*plan.Fault), byBatchSync: make(map[int]*plan.Fault),
		byCompactionOp: make(map[int]*plan.Fault), renamedIn: make(map[string]bool),
	}
}

// beginLife restarts what is counted within one life.
func (fi *FaultInjector) beginLife() {
	fi.fileOps = 0
	fi.syncsOfLife = 0
	fi.unsynced = nil
}

// schedule prepares a fault of the plan.
func (fi *FaultInjector) schedule(f *plan.Fault) {
	m := fi.m
	if f.InSweep {
		fi.byCompactionOp[free(fi.byCompactionOp, f.Op)] = f
		return
	}
	switch f.Kind {
	case plan.KillAtOp, plan.PowerAtOp, plan.WriteError, plan.ReadError, plan.MisdirectedRead, plan.BitFlipRead:
		fi.byOp[opKey{f.Life, f.Op}] = append(fi.byOp[opKey{f.Life, f.Op}], f)
	case plan.PowerInMove, plan.IsolateInMove:
		m.World.moves.inMove[free(m.World.moves.inMove, f.Op)] = f
	case plan.StarveReplica:
		m.World.moves.starving[free(m.World.moves.starving, f.Op)] = f
	case plan.WrongClock, plan.Suspend: // see WatchClocks
	case plan.KillInRoll:
		fi.byNameSync[free(fi.byNameSync, f.Op)] = f
	case plan.PowerInSync:
		fi.byAnySync[free(fi.byAnySync, f.Op)] = f
	case plan.PowerInBatch:
		fi.byBatchSync[free(fi.byBatchSync, f.Op)] = f
	case plan.SyncError, plan.SyncStall, plan.SyncHang:
		if f.Op == 0 {
			fi.Sched.At(m.World.began+f.At, func() { fi.syncFaults = append(fi.syncFaults, f) })
			return
		}
		fi.bySync[opKey{f.Life, f.Op}] = append(fi.bySync[opKey{f.Life, f.Op}], f)
	default:
		fi.Sched.At(m.World.began+f.At, func() {
			if !m.World.Healed && m.World.Violation == nil {
				fi.inject(f)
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
func (fi *FaultInjector) inject(f *plan.Fault) {
	m, w := fi.m, fi.m.World
	w.recorder.faultStruck(f)
	if f.IsOfStore() {
		w.Archive.inject(f)
		return
	}
	switch f.Kind {
	case plan.ClockJump:
		m.Process.JumpWall(f.Arg)
		m.Clock.jump(fi.Sched.Now(), f.Arg)
		m.Logf("the wall clock jumps by %d ms", f.Arg)
		fi.Counters.Add("clock jumps", 1)
	case plan.ClockDrift:
		m.Process.DriftWall(f.Arg)
		m.Clock.drift(fi.Sched.Now(), m.Process.Wall(), f.Arg)
		m.Logf("the wall clock gains %d ms a second", f.Arg)
		fi.Counters.Add("clock drifts", 1)
	case plan.TickDrift:
		m.Process.DriftTicks(f.Arg)
		m.Logf("the clock for ticks runs at %d thousandths of its speed", f.Arg)
		fi.Counters.Add("tick drifts", 1)
	case plan.DiskFull:
		fi.limitSpace(f)
	case plan.NoRoom:
		fi.hold(f, &fi.noReserve, "no more space can be reserved", "space can be reserved again")
		fi.Counters.Add("refused reservations", 1)
	case plan.DiskErrors:
		fi.hold(f, &fi.diskErrors, "every change of a file fails", "files can be changed again")
		fi.diskErrorsHitReads = f.Drop
		fi.Counters.Add("sick disks", 1)
	case plan.ReadErrors:
		fi.hold(f, &fi.readErrors, "many reads fail", "reads work again")
		fi.Counters.Add("disks that fail reads", 1)
		fi.readFromAfar()
	case plan.SyncErrors:
		fi.hold(f, &fi.syncErrors, "every sync fails", "syncs work again")
		fi.syncErrorsDropPages = f.Drop
		fi.Counters.Add("disks that fail syncs", 1)
	case plan.MisdirectedReads:
		fi.hold(f, &fi.misreads, "reads return what stands elsewhere, now and then", "reads are right again")
		fi.readFromAfar()
	case plan.SlowDisk:
		fi.hold(f, &fi.slowDisk, "the disk is slow", "the disk is as fast as before")
		fi.slowFactor = actor.Instant(f.Arg)
		fi.Counters.Add("slow disks", 1)
	case plan.LostWrite, plan.MisdirectedWrite:
		fi.writeFaults = append(fi.writeFaults, f) // waits for the next sync
	case plan.Join, plan.Drain, plan.Factor, plan.Demote, plan.Lose:
		w.Operator.order(f)
	case plan.Backup:
		m.Backups.backUp(f)
	case plan.ConnectionLoss:
		if c := w.Clients[int(f.Arg)%fi.Knobs.Clients]; f.For > 0 {
			c.leavesLineUntil = fi.Sched.Now() + f.For
		} else {
			c.Disconnect()
		}
	case plan.Rivalry:
		w.takeSides(f.Node, int(f.Arg), f.For)
		w.compete(true, 8, f.For, (*Gen).readShared, (*Gen).readShared, (*Gen).appendShared)
		w.compete(false, 8, f.For, (*Gen).appendShared)
	case plan.SlowReader:
		w.Clients[int(f.Arg)%fi.Knobs.Clients].stopReading(f.For)
	default:
		if m.Process.Alive() {
			fi.injectIntoProcess(f)
		}
	}
}

// injectIntoProcess carries out a fault that needs a running process.
func (fi *FaultInjector) injectIntoProcess(f *plan.Fault) {
	m := fi.m
	switch f.Kind {
	case plan.Kill:
		m.Kill("killed")
		m.RebootIn(m.Downtime())
	case plan.Down:
		m.Kill("killed, and gone for a while")
		m.GoneUntil = fi.Sched.Now() + f.For
		m.RebootIn(f.For)
	case plan.KillThenPower:
		m.Kill("killed, power will follow")
		fi.CutAfterBoot = f
		m.RebootIn(m.Downtime())
	case plan.Power:
		m.CutPower(f, "")
	case plan.Shutdown:
		m.Stop()
	case plan.Pause:
		m.Pause(fi.Sched.Now() + f.For)
		m.Logf("the process stands still for %s", model.Seconds(f.For))
		fi.Counters.Add("pauses", 1)
	case plan.BitFlip, plan.ZeroSector:
		if f.Kind == plan.ZeroSector {
			m.Corrupter.keepNotes()
		}
		if f.Live {
			m.Corrupter.CorruptAtRest(f)
			return
		}
		m.Kill("killed for damage at rest")
		if m.Rand.Chance(1, 2) {
			// Without what was only cached: then frames are the only evidence of what
			// is committed.
			m.LoseUnsynced()
		}
		m.Corrupter.CorruptAtRest(f)
		m.RebootIn(m.Downtime())
	case plan.BadSector:
		m.BadSectors.breakSector(f)
	case plan.Amnesia:
		m.Corrupter.causeAmnesia(f)
	case plan.LinkCut, plan.LinkClog, plan.LinkFlap, plan.Isolate, plan.CutLeader, plan.LinkEcho, plan.Depose:
		m.World.Links.breakLink(f)
	default:
		panic("sim: unknown fault " + string(f.Kind))
	}
}

// pausePeriod is a time in which the process was paused.
type pausePeriod struct{ from, until actor.Instant }

// Pause stops the process until a time, as SIGSTOP does.
func (m *Machine) Pause(until actor.Instant) {
	m.Process.Pause(until)
	m.StalledUntil = max(m.StalledUntil, until)
	m.pauses = append(m.pauses, pausePeriod{m.World.Sched.Now(), until})
}

// hold keeps up a state of the machine for the duration of a fault.
func (fi *FaultInjector) hold(f *plan.Fault, states *int, begins, ends string) {
	*states++
	fi.noteSpace()
	fi.m.Logf("%s for %s", begins, model.Seconds(f.For))
	fi.Sched.After(f.For, func() {
		*states--
		if *states == 0 {
			fi.m.Logf("%s", ends)
		}
		fi.noteSpace()
	})
}

// noteSpace notes whether space is short, which explains some errors.
func (fi *FaultInjector) noteSpace() {
	m := fi.m
	now := fi.Sched.Now()
	if m.World.Healed {
		return
	}
	if fi.lowSpace == 0 {
		m.Disk.SetCapacity(0)
	}
	full := fi.lowSpace+fi.noReserve > 0
	if full || m.SpaceShort {
		m.SpaceShort, m.spaceShortAt = full, now
	}
}

// limitSpace leaves little space on the disk for a while.
func (fi *FaultInjector) limitSpace(f *plan.Fault) {
	fi.m.Disk.SetCapacity(fi.m.Disk.Used() + uint64(f.Arg))
	fi.hold(f, &fi.lowSpace, "the disk is nearly full", "the disk has room again")
	fi.Counters.Add("full disks", 1)
}

// FillDisk leaves no space until EmptyDisk.
func (fi *FaultInjector) FillDisk() {
	m := fi.m
	m.Disk.SetCapacity(m.Disk.Used())
	m.SpaceShort, m.World.SettledAt = true, 0
	m.Logf("the disk is full")
}

// EmptyDisk gives a full disk room again.
func (fi *FaultInjector) EmptyDisk() {
	m := fi.m
	m.Disk.SetCapacity(0)
	if m.SpaceShort { // errors because of it may still be on the way
		m.SpaceShort, m.spaceShortAt = false, fi.Sched.Now()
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

// readFromAfar reads the buckets that a node leads at nodes without a replica, which get the frames from its disk.
func (fi *FaultInjector) readFromAfar() {
	w := fi.m.World
	for b, log := range fi.Model.Buckets {
		i := slices.IndexFunc(w.Members, func(o *Machine) bool { return o.Up() && !o.Holds(b) })
		if i < 0 || len(log.Leaders) == 0 || w.LeaderOf(b) != fi.m {
			continue
		}
		c := w.AddClient(w.Members[i].Index)
		for id, p := range fi.Model.Partitions {
			for n := 0; p.Bucket == b && n < len(p.Records) && len(c.Queue) < 16; n++ {
				from := RangeUpwards(uint64(n), event.NoVersion)
				c.Queue = append(c.Queue, c.Gen.Epscan(event.PartitionID(id), strconv.Itoa(id), from, 1, Argv("COUNT", "1")))
			}
		}
		c.Wake(0)
	}
}

// crashAt is the panic that kills the process at an operation.
func (fi *FaultInjector) crashAt(f *plan.Fault) *sched.Crash {
	return &sched.Crash{Why: f.String(), Fault: f}
}
