package sim

import (
	"slices"
	"strings"

	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/node/replica"
	"sierradb/sim/plan"
	"sierradb/sim/sched"
)

// How a life of a machine's process ends.

// endProcess removes the process with its actors, connections and open files.
func (m *machine) endProcess() {
	for _, d := range slices.Concat(m.remote, m.transfers) {
		d.hangUp()
	}
	m.process.End()
	m.downSince = m.w.sched.Now()
	for b := range m.damagedUntil {
		if m.disk.LogIsCorrupt(b) {
			m.damagedUntil[b] = m.downSince
		}
	}
	m.dropConns() // what still arrives is judged by the node that said it
	m.node, m.visitors = nil, nil
	m.tellPeers()
}

// kill ends the process. What it wrote stays in the cache.
func (m *machine) kill(why string) {
	m.logf("the process dies: %s", why)
	m.w.counters.Add("process deaths", 1)
	m.endProcess()
	m.disk.Kill()
}

// crashAt is the panic that kills the process at an operation.
func (m *machine) crashAt(f *plan.Fault) *sched.Crash { return &sched.Crash{Why: f.String(), Fault: f} }

// cutPower ends the process and loses what was not synced.
func (m *machine) cutPower(f *plan.Fault, why string) {
	w := m.w
	w.recorder.faultStruck(f)
	m.endProcess()
	m.interruptBackup()
	r := m.disk.PowerCut(m.rand, f.CutMode())
	m.logf("power is lost %s: %v", why, r)
	w.counters.Add("power cuts", 1)
	w.counters.Add("sectors torn", uint64(r.TornSectors))
	w.counters.Add("sectors lost", uint64(r.LostSectors))
	w.counters.Add("sectors kept", uint64(r.KeptSectors))
	w.counters.Add("names lost", uint64(r.LostNames))
	m.disk.Review()
	m.rebootIn(m.downtime())
}

// crashed is called when an injected crash killed the process.
func (m *machine) crashed(f *plan.Fault) {
	m.w.recorder.faultStruck(f)
	where := "in a step"
	if m.booting {
		where, m.diedBooting = "in recovery", true
		m.w.counters.Add("crashes in recovery", 1)
	}
	m.w.counters.Add("crashes at operations", 1)
	if f.Kind == plan.PowerAtOp {
		m.cutPower(f, where)
		return
	}
	m.kill(where)
	m.rebootIn(m.downtime())
}

// bucketHalted is called when a bucket has halted. An operator restarts the process
// after a while.
func (m *machine) bucketHalted(bucket int, reason string) {
	m.isHalted[bucket], m.haltedStep[bucket] = true, m.w.model.step
	m.w.checked("D8 halts")
	notRaised := m.failuresOf(-1).changes && strings.Contains(reason, "store.state") // to format 3
	if !m.failuresOf(bucket).changes && !notRaised && !(len(m.w.machines) > 1 && m.hasHoles(bucket)) {
		// With a hole, no segment may begin.
		m.w.violate(violated("D8 halts", "bucket %d halts though no change and no sync of its files failed", bucket))
	}
	life := m.process.Life
	m.w.sched.After(m.downtime()+100*actor.Millisecond, func() {
		if m.process.Life == life && m.process.Alive() {
			m.kill("operator restarts a halted bucket")
			m.rebootIn(m.downtime())
		}
	})
}

// stop stops the process in order, as the server does: other nodes take the lead, sessions finish, the groups and the
// replicas store how far they are, and the node closes.
func (m *machine) stop() {
	if !m.up() {
		return
	}
	m.stopping = true
	m.logf("orderly stop")
	m.w.counters.Add("orderly stops", 1)
	n := m.node
	after := func(d actor.Instant, do func()) func() {
		return func() {
			m.w.sched.After(d, func() {
				if m.node == n {
					do()
				}
			})
		}
	}
	stopReplicas := func() {
		for b := range m.w.knobs.Buckets {
			m.process.Post(replica.ID(event.BucketID(b)), actor.Event{Kind: actor.Stop})
		}
		after(100*actor.Millisecond, m.closeNode)()
	}
	n.PrepareStop(true, after(0, func() {
		since := m.w.sched.Now()
		m.w.stopLines(m)
		for _, cn := range m.openConns() {
			m.process.Post(cn.id, actor.Event{Kind: actor.Stop})
			m.w.sched.After(m.w.deliveryMax(cn, 100), func() { m.w.violate(cn.checkStopped(since)) })
		}
		after(2*actor.Second, func() {
			m.dropConns()
			n.PrepareStop(false, after(0, stopReplicas))
		})()
	}))
}

// checkStopped checks a replica that was just told to stop. Unless its disk is busy, full or has failed, raft.state
// says durably that all it has applied is committed, so that the next start takes no damage there for a torn write.
func (m *machine) checkStopped(bucket int, r *replica.Replica) *Violation {
	b := m.served(bucket)
	if r == nil || r.Halted() || r.Syncs() || b.HardState().Commit == 0 || m.spaceShort {
		return nil
	}
	m.w.checked("shutdown")
	id := event.BucketID(bucket)
	file, _ := m.disk.Durable(core.BucketDir(id) + "/raft.state")
	for slot := range slices.Chunk(file, segment.SlotSize) {
		if _, st, ok := segment.DecodeSlot(segment.Seed(m.disk.Salt, id, 0), slot); ok && st.Commit >= b.Applied() {
			return nil
		}
	}
	return violated("shutdown", "bucket %d stops at entry %d, which is not durable in raft.state", bucket, b.Applied())
}

func (m *machine) closeNode() {
	var err error
	if !m.process.Guard(func() { err = m.node.Close() }) {
		return
	}
	m.w.checked("shutdown")
	if err != nil && m.noChangeFailed() {
		m.w.violate(violated("shutdown", "the node does not close: %v", err))
	}
	m.endProcess()
	m.disk.Kill()
	m.rebootIn(m.downtime())
}
