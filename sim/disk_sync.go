package sim

import (
	"fmt"

	"sierradb/core/actor"
	"sierradb/sim/plan"
	"sierradb/sim/sched"
	"sierradb/vfs"
)

// sync decides how long a sync takes and how it ends.
func (m *machine) sync(id actor.ID, br *actor.Barrier) sched.Sync {
	w := m.w
	m.syncsOfLife++
	w.counters.Add("barriers", 1)
	p := m.disk.BeginSync(br.Files, br.Dirs)
	writes := m.takeWrites(id)
	after := w.knobs.SyncMin + actor.Instant(m.rand.Uint64n(uint64(w.knobs.SyncMax-w.knobs.SyncMin)+1))
	done := p.Complete
	if m.rollsSlowly && len(br.Files) > 1 {
		after += actor.Second
		m.stalledUntil = max(m.stalledUntil, w.sched.Now()+after)
	}
	if m.syncsHang {
		after += forGood
	}
	if w.healed {
		return sched.Sync{After: after, Done: done}
	}
	if m.slowDisk > 0 {
		after *= m.slowFactor
		m.stalledUntil = max(m.stalledUntil, w.sched.Now()+after)
	}
	m.crashInSync(br, p.Bytes(), after)
	if m.noReserve > 0 && m.rand.Chance(1, 3) {
		done = m.refuseSync(id, p, m.rand.Chance(1, 2))
	}
	if m.syncErrors > 0 {
		done = m.failSync(id, p, m.syncErrorsDropPages)
	}
	faults := m.bySync[opKey{m.process.Life, m.syncsOfLife}]
	if len(m.syncFaults) > 0 {
		faults = append(faults, m.syncFaults[0])
		m.syncFaults = m.syncFaults[1:]
	}
	for _, f := range faults {
		switch f.Kind {
		case plan.SyncStall:
			after += f.For
			m.stalledUntil = max(m.stalledUntil, w.sched.Now()+after)
			w.counters.Add("stalled syncs", 1)
			w.recorder.faultStruck(f)
			m.logf("a sync of %s stalls for %s", id, seconds(after))
		case plan.SyncHang:
			after += plan.WorkPhase
			m.stalledUntil = max(m.stalledUntil, w.sched.Now()+f.For)
			w.counters.Add("hanging syncs", 1)
			w.recorder.faultStruck(f)
			m.logf("a sync of %s hangs", id)
			m.afterInLife(f.For, func() {
				m.kill("killed because a sync hangs")
				m.rebootIn(m.downtime())
			})
		case plan.SyncError:
			done = w.recorder.strikeInSync(f, m.failSync(id, p, f.Drop))
		}
	}
	m.syncEndsAt = max(m.syncEndsAt, w.sched.Now()+after)
	return sched.Sync{After: after, Done: m.misplaceAfter(done, writes)}
}

// misplaceAfter returns the end of a sync after which a covered write is lost or
// misdirected, if such a fault waits.
func (m *machine) misplaceAfter(done func() error, writes []unsyncedWrite) func() error {
	if len(m.writeFaults) == 0 || len(writes) == 0 {
		return done
	}
	f := m.writeFaults[0]
	m.writeFaults = m.writeFaults[1:]
	return func() error {
		err := done()
		if err == nil && !m.w.healed {
			m.misplace(f, writes)
		}
		return err
	}
}

// failSync returns the end of a sync that fails.
func (m *machine) failSync(id actor.ID, p *vfs.PendingSync, drop bool) func() error {
	m.noteSyncFailure(id)
	m.w.counters.Add("failed syncs", 1)
	return func() error {
		m.logf("a sync of %s fails, pages dropped: %v", id, drop)
		return p.Fail(drop)
	}
}

// refuseSync returns the end of a sync that finds no space for what was written.
func (m *machine) refuseSync(id actor.ID, p *vfs.PendingSync, drop bool) func() error {
	m.w.counters.Add("syncs without space", 1)
	return func() error {
		m.logf("a sync of %s finds no space, pages dropped: %v", id, drop)
		return fmt.Errorf("%w: %v", vfs.ErrNoSpace, p.Fail(drop))
	}
}

// crashInSync lets the faults strike, while this sync is in flight, that wait for it.
func (m *machine) crashInSync(br *actor.Barrier, bytes int64, after actor.Instant) {
	within := func() actor.Instant { return actor.Instant(m.rand.Uint64n(uint64(after) + 1)) }
	if len(br.Dirs) > 0 {
		m.nameSyncs++
		if f := m.byNameSync[m.nameSyncs]; f != nil {
			m.afterInLife(within(), func() {
				m.w.counters.Add("deaths while a new file is synced", 1)
				m.w.recorder.faultStruck(f)
				m.kill("killed while a new name is synced, power will follow")
				m.cutAfterBoot = f
				m.rebootIn(m.downtime())
			})
		}
	}
	m.syncsOfRun++
	if f := m.byAnySync[m.syncsOfRun]; f != nil {
		m.afterInLife(within(), func() { m.cutPower(f, "while a sync is in flight") })
	}
	if bytes < 2*int64(m.w.knobs.Sector) {
		return
	}
	m.batchSyncs++
	if f := m.byBatchSync[m.batchSyncs]; f != nil {
		m.w.counters.Add("power cuts while a batch is synced", 1)
		m.afterInLife(within(), func() { m.cutPower(f, "while a batch is synced") })
	}
}

// afterInLife calls do after d, unless this life of the process has ended by then or
// all faults are over.
func (m *machine) afterInLife(d actor.Instant, do func()) {
	life := m.process.Life
	m.w.sched.After(d, func() {
		if m.process.Life == life && m.process.Alive() && !m.w.healed && m.w.violation == nil {
			do()
		}
	})
}
