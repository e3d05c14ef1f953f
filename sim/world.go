package sim

import (
	"cmp"
	"fmt"
	"slices"

	"sierradb/commands"
	"sierradb/core"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/journal"
	"sierradb/netsim"
	"sierradb/node"
	"sierradb/node/home"
	"sierradb/sim/plan"
	"sierradb/sim/sched"
	"sierradb/sim/timeline"
	"sierradb/vfs"
)

// World is one run: the scheduler, the machines and their network, the clients, and the model
// that checks them.
type World struct {
	plan     *plan.Plan
	knobs    *plan.Knobs
	options  hooks
	traffic  *Traffic
	commands *commands.Set // of the nodes

	sched    *sched.Sched
	rand     *actor.Rand
	machines []*machine // by the index of their node
	members  []*machine // those of them that should serve
	spread
	clockRun
	net         *netsim.Net
	began       actor.Instant  // the times of the plan count from here
	hasTags     bool           // an event with tags has landed
	hasFormat6  bool           // some log has begun format 6
	upgradedAt  uint64         // the step from which on all buckets have format 6 by ECLUSTER UPGRADE; 0: not known
	rivalsUntil actor.Instant  // until then the plan has rivalries of clients, moves or sweeps
	slowUntil   actor.Instant  // all links are slow before, unless they are healed
	founding    *core.Founding // nil: the node is alone
	alone       bool           // the first node is, though there will be others
	model       *Model
	clients     []*Client

	begun         bool          // clients make requests
	settledAt     actor.Instant // since when a cluster has had no fault, and a leader for each bucket; 0: it has not
	healed        bool          // all faults are over
	inSecondBurst bool
	leaving       bool // clients don't subscribe again
	counters      Counters
	checks, peaks Counters
	violation     *Violation
	unchecked     map[string]bool // properties that are switched off
	readBackFrom  uint64          // the step at which the last read-back began; 0: none has
	strict        bool            // the run is within the fault model, and may lose nothing: see plan.Plan.Strict
	beyondRepair  bool            // damage to the only copy of a bucket stays
	stack         []byte
	recorder      *recorder    // nil: no timeline is wanted
	history       []*Request   // all requests, in order
	disconnects   []plan.Fault // connections that clients dropped on purpose, for a script
	skip          map[plan.RequestID]bool
	positions     handedOut
	proofs        []proof
	team          *team                        //RUNNER
	scenario      *scenarioRun                 //RUNNER
	observers     []func(m *machine, fact any) // get each fact that a node states, after the world has checked it
	hasGroups     bool                         // workers consume groups
	groupsDropped bool                         // the groups are being dropped, so a worker may find its group gone
	hasScenario   bool                         // the commands of another module append what the model does not expect
	lines         []*line
	dialled       map[session]bool

	chainLeft      int // appends of the chain that are not sent yet
	erasedInSweeps int // events, because their segment was being swept
}

// hooks connect a run with its process. Package sim explains them in its Options.
type hooks struct {
	Entropy func(*actor.Rand)
	Stack   func() []byte
	Record  func(hash uint64)
	Text    func(line string)
	Level   Level
	Spans   func(*timeline.Span)
	Off     []string
}

var _ sched.Environment = (*World)(nil)

// newWorld builds the machines and the clients of a plan. Nothing runs yet.
func newWorld(p *plan.Plan, traffic *Traffic, o hooks) *World {
	w := &World{plan: p, knobs: &p.Knobs, options: o, traffic: traffic, commands: builtin,
		rand:     actor.NewRand(actor.Mix(p.Seed) + 0x3d),
		counters: make(Counters), checks: make(Counters), peaks: make(Counters), dialled: make(map[session]bool)}
	k := w.knobs
	w.strict = p.Strict()
	w.recorder = newRecorder(w, o.Spans)
	options := sched.Options{
		Knobs: sched.Knobs{
			TellMax: k.TellMax, TurnMax: k.TurnMax, BatchMax: k.BatchMax, LateOneIn: k.LateOneIn, HoldEffects: k.HoldEffects,
		},
		Environment: w, Digest: digest, Describe: describe, Entropy: o.Entropy, Stack: o.Stack, Record: o.Record,
		Text: o.Text, Wants: o.Level.wants, MailArrived: w.checkMailbox, Stepped: w.sessionStepped,
	}
	if w.recorder != nil {
		options.Watcher = w.recorder
	}
	w.sched = sched.New(p.Seed, options)
	w.disableProperties(slices.Concat(o.Off, p.Off))
	w.model = newModel(k.NodeCount(), k.Buckets, k.Partitions)
	w.model.deletionLimit = newDeletionLimit(k.DeletionMemory)
	w.model.checked, w.model.excuse, w.model.now = w.checked, w.excuse, w.sched.Now
	w.model.wasDamaged = func() bool { return slices.ContainsFunc(w.machines, (*machine).wasDamaged) }
	w.model.clockShowed = func(millis int64, since actor.Instant) bool {
		return slices.ContainsFunc(w.machines, func(m *machine) bool {
			return m.clock.mayHaveShown(millis, since, w.sched.Now())
		})
	}
	w.model.latestWall = func() (millis int64) {
		for _, m := range w.machines {
			millis = max(millis, m.clock.highest(w.sched.Now()))
		}
		return millis
	}
	w.model.trueStamp, w.model.trueAge = w.checkTrueStamp, w.checkTrueAge
	w.model.admits = func(ap *Append) *Violation { return cmp.Or(w.checkCondition(ap), w.checkTagsGate(ap)) }
	w.connectMachines()
	w.model.ordered = w.isOrdered()
	w.skip = make(map[plan.RequestID]bool)
	for _, s := range p.Skip {
		w.skip[s] = true
	}
	for i := range k.Clients {
		w.clients = append(w.clients, newClient(w, i))
	}
	return w
}

// start founds the cluster, schedules the faults of the plan and boots the machines.
func (w *World) start() {
	if w.grows() {
		w.grow()
		w.began = w.sched.Now()
	} else if w.isSpread() {
		w.found()
	}
	for i := range w.plan.Faults {
		f := &w.plan.Faults[i]
		w.machines[f.Node].schedule(f)
		if f.Kind == plan.Rivalry || f.Kind == plan.Depose || f.Kind == plan.Forget && f.For >= plan.LongAbsence {
			w.rivalsUntil = max(w.rivalsUntil, w.began+f.At+f.For)
		} else if f.Kind == plan.Join || f.Kind == plan.Drain || f.Kind == plan.Factor || f.Kind == plan.Lose {
			w.rivalsUntil = max(w.rivalsUntil, w.began+f.At+max(f.For, w.knobs.RepairAfter)+5*actor.Second)
		}
	}
	if w.knobs.Deletes() {
		w.rivalsUntil = max(w.rivalsUntil, w.began+plan.SweepPhase)
		w.ageStreams()
	}
	for i := range w.plan.Script {
		r := &w.plan.Script[i]
		w.clients[r.Client].scheduled = append(w.clients[r.Client].scheduled, r)
	}
	if w.plan.Mode == "calm" {
		w.watchForStalls()
	}
	for _, m := range w.machines {
		m.boot()
	}
	if w.plan.Mode == "calm" {
		w.awaitLeaders()
	} else {
		w.settledAt = 0
	}
	w.begun = true
}

// startClients lets the clients make their requests.
func (w *World) startClients() {
	for _, c := range w.clients {
		c.scheduleScript()
	}
	for _, c := range w.clients {
		c.wake(0)
	}
}

// work runs the world until the clients have finished and othersDone returns true, or the time for faults is over.
func (w *World) work(othersDone func() bool) {
	w.runUntil(max(w.began+plan.WorkPhase, w.absentUntil()), func() bool {
		return w.clientsDone() && othersDone() && w.chainLeft == 0 && w.sched.Now() >= w.rivalsUntil
	})
}

// runPhases carries out the plan.
func (w *World) runPhases() {
	w.start()
	w.team.begin()
	w.scenario.begin()
	w.watchClocks()
	w.writeChain()
	w.startClients()
	w.work(w.scenario.done)
	w.team.end()
	w.scenario.end()
	if w.violation == nil && w.plan.Mode == "calm" {
		w.finishSubscriptions(false)
	}
	if !w.over() && w.demandLiveness() && w.healAll() && w.readBack() && w.scenario.check() && w.knobs.Drills {
		w.drill()
	}
	if w.readBackFrom == 0 {
		w.violate(violated("liveness", "the run has ended before all was read back, and no check has failed"))
	}
}

// absentUntil is when the last long absence of a node ends.
func (w *World) absentUntil() (end actor.Instant) {
	for _, f := range w.plan.Faults {
		if f.Kind == plan.Forget {
			end = max(end, w.began+f.At+f.For)
		}
	}
	return end
}

// over says whether the run has ended, which only a violation does before its time.
func (w *World) over() bool { return w.violation != nil }

// runUntil runs the world until done returns true, t has passed, or a property is
// broken.
func (w *World) runUntil(t actor.Instant, done func() bool) {
	w.sched.Run(t, func() bool {
		w.model.step = w.sched.Steps()
		if w.sched.Steps() > stepsMax {
			w.violate(violated("liveness", "the run does not end: %d steps", w.sched.Steps()))
		}
		return w.over() || done()
	})
}

// pass lets time pass.
func (w *World) pass(t actor.Instant) {
	w.runUntil(w.sched.Now()+t, func() bool { return false })
}

// stepsMax ends a run in which actors keep each other busy for ever.
const stepsMax = 3_000_000

// clientsDone says whether all clients have finished.
func (w *World) clientsDone() bool {
	for _, c := range w.clients {
		if !c.finished() {
			return false
		}
	}
	return true
}

// violate ends the run, unless v is nil or its property is switched off.
func (w *World) violate(v *Violation) {
	if v == nil || w.over() || w.unchecked[v.Property] {
		return
	}
	v.At = w.sched.Now()
	w.violation = v
	w.recorder.violated(v)
	w.sched.Note(func() string { return "!! " + v.Error() }, 99)
}

// logf adds a line to the trace.
func (w *World) logf(format string, args ...any) {
	w.sched.Note(func() string { return "-- " + fmt.Sprintf(format, args...) }, 5)
	w.recorder.logged(nil, format, args...)
}

// logf adds a line to the trace that is about one machine.
func (m *machine) logf(format string, args ...any) {
	m.w.sched.Note(func() string {
		if len(m.w.machines) > 1 {
			return fmt.Sprintf("-- node %d: ", m.index) + fmt.Sprintf(format, args...)
		}
		return "-- " + fmt.Sprintf(format, args...)
	}, 5)
	m.w.recorder.logged(m, format, args...)
}

// machineOf is the machine of a process.
func (w *World) machineOf(p *sched.Process) *machine { return w.machines[p.Node()] }

// finish ends the timeline of a run that is over, and returns its counters.
func (w *World) finish() Counters {
	w.recorder.finish()
	w.counters.Add("steps", w.sched.Steps())
	w.checkedTimes("D7 no panic", w.sched.Steps())
	w.checked("liveness")
	if w.readBackFrom > 0 && !w.over() {
		w.counters.Add(CheckedToTheEnd, 1)
	}
	return w.allCounters()
}

// result ends the run.
func (w *World) result() *Result {
	counters := w.finish()
	t := w.sched.Trace()
	return &Result{Seed: w.plan.Seed, Hash: t.Hash(), Checkpoints: t.Checkpoints(), Records: t.Count(),
		Virtual: w.sched.Now(), Counters: counters, Violation: w.violation, Stack: w.stack, world: w}
}

// Output implements [sched.Environment].
func (w *World) Output(p *sched.Process, id actor.ID, out *actor.Effects) {
	if c := w.machineOf(p).conns[id]; c != nil {
		c.sessionOutput(out)
	}
	if l := w.lineOf(w.machineOf(p), id); l != nil {
		l.sessionOutput(out)
	}
	for _, v := range w.machineOf(p).visitors {
		if v.id == id {
			v.sessionOutput(out)
			return
		}
	}
}

// sessionStepped checks a session after each event that it took.
func (w *World) sessionStepped(p *sched.Process, id actor.ID, ev *actor.Event) {
	if id == event.Reporter {
		w.machineOf(p).noteHeard()
		w.machineOf(p).noteReport(ev)
	}
	if m := w.machineOf(p); m.renews {
		m.renewed(int(id.N))
	}
	if h, ok := p.Actor(id).(*home.Home); ok {
		w.machineOf(p).noteReplies(ev)
		w.violate(w.machineOf(p).checkAbsentIsEmpty(ev))
		if w.machineOf(p).noteSide(int(id.N), h); ev.Kind == actor.Stop {
			w.violate(w.machineOf(p).checkStopped(int(id.N), h.Replica()))
		}
	}
	if ev.Kind == actor.Received && p.Speaks == 1 {
		w.violate(w.checkReadable(id, ev))
		return
	}
	if b, ok := p.Actor(id).(*node.MemoryBudget); ok {
		w.checkLoans(b, ev)
		w.violate(w.machineOf(p).allowances.check(w, b, ev))
		return
	}
	s, ok := p.Actor(id).(*commands.Session)
	cn := w.machineOf(p).conns[id]
	if !ok || cn == nil {
		return
	}
	sent := 0
	switch {
	case ev.Kind == actor.Sent:
		sent, cn.lastSentAt = int(ev.Token), w.sched.Now()
	case ev.Kind == actor.Tick && cn.lookedAt != w.sched.Now(): // of several in one turn, the first may have cut it off
		cn.silentFor, cn.lookedAt = 0, w.sched.Now()
		if cn.unsent > 0 {
			cn.silentFor = w.sched.Now() - cn.lastSentAt
		}
	}
	if ev.Kind == actor.Sent || ev.Kind == actor.Input {
		cn.idle.taken++
		cn.activeAt = w.sched.Now()
	}
	cn.idle.notePiece(ev)
	held := s.Usage()
	w.violate(w.checkSession(cn, &held, sent))
	w.violate(w.checkShare(cn, &held, ev, sent))
	w.violate(w.checkReturn(cn, &held, ev))
	w.violate(w.checkRecall(cn, &held))
	if held.Borrows && !cn.held.Borrows && cn.client.conn == cn && w.sched.Now() < cn.client.leavesLineUntil {
		cn.client.leaveLine()
	}
	lacked := cn.lacksMemory()
	cn.held, cn.unsent = held, cn.unsent-sent
	cn.noteMemory(lacked)
}

// Barrier implements [sched.Environment].
func (w *World) Barrier(p *sched.Process, id actor.ID, b *actor.Barrier) sched.Sync {
	s := w.machineOf(p).sync(id, b)
	s.Done = w.machineOf(p).noteBarrier(b, s.Done)
	return w.recorder.barrier(p, id, b, s)
}

// BarrierDone implements [sched.Environment].
func (w *World) BarrierDone(p *sched.Process, id actor.ID, err error) {
	first := uint64(1)
	if r := replicaAt(p, id); r != nil {
		w.violate(w.checkHeld(id, r))
		first = r.FirstSyncing()
	}
	if err != nil && id.Role == actor.Replica {
		w.checked("D9 failed sync")
		if l := w.machineOf(p).log(int(id.N)); vfs.IsShortage(err) {
			l.unwritten = first
		} else {
			l.syncFailed = true
		}
	}
}

// Halt implements [sched.Environment].
func (w *World) Halt(_ *sched.Process, id actor.ID, reason string) {
	w.violate(violated("D7 no panic", "%s stops the node: %s", id, reason))
}

// Crashed implements [sched.Environment].
func (w *World) Crashed(p *sched.Process, c *sched.Crash) {
	w.machineOf(p).crashed(c.Fault.(*plan.Fault))
}

// Panicked implements [sched.Environment].
func (w *World) Panicked(_ *sched.Process, id actor.ID, what string, stack []byte) {
	w.stack = stack
	who := id.String()
	if id == (actor.ID{}) {
		who = "recovery"
	}
	w.violate(violated("D7 no panic", "%s panics: %s", who, what))
}

// Observe implements [sched.Environment].
func (w *World) Observe(p *sched.Process, fact any) {
	m := w.machineOf(p)
	defer w.tellObservers(m, fact)
	switch f := fact.(type) {
	case *event.Applied:
		w.sched.Note(func() string {
			return fmt.Sprintf("n%d.%d bucket %d applies %d term %d: %s",
				p.ID, p.Life, f.Bucket, f.Index, f.Term, w.model.describe(f.Index, f.Data))
		}, 6, uint64(f.Bucket), f.Index, f.Term, sched.DigestBytes(uint64(f.Kind), f.Data))
		w.counters.Add("entries applied", 1)
		w.model.entryAt = m.entryAt
		v := w.model.Apply(p.Node(), f)
		w.recorder.applied(p, f, v)
		w.violate(v)
		w.violate(w.checkGate(int(f.Bucket)))
		w.violate(w.checkFormat6(f))
		w.violate(m.checkClockPassed(f))
		w.noteRemovals(m, f)
	case *event.Served:
		if m.counted != nil {
			m.counted[[2]string{f.Command, f.Code}]++
		}
	case *commands.ModuleFault:
		if w.options.Stack != nil && !w.over() {
			w.stack = w.options.Stack()
		}
		w.violate(violated("D7 no panic", "%s", f))
	case *journal.Begun:
		w.violate(w.checkJournalGate(m.index))
	case *event.Mended:
		m.logf("bucket %d: %s", f.Bucket, f.What)
		m.refill(int(f.Bucket))
	case *event.Reopened:
		if !m.booting {
			w.violate(w.checkDropped(m, int(f.Bucket)))
		} else {
			m.disk.NoteSkipped(int(f.Bucket), 0)
		}
		m.reopened(int(f.Bucket), f.Changed)
	case *event.Unreadable:
		w.violate(w.checkUnreadable(m, f.Err))
	case *event.Skipped:
		if w.violate(w.model.skip(p.Node(), f)); m.booting {
			m.disk.NoteSkipped(int(f.Bucket), f.Last)
		}
	case *event.EntriesLost:
		w.violate(m.entriesLost(f))
	case *event.Leading:
		w.violate(w.model.lead(p.Node(), p.Life, f, w.sched.Now()))
	case *event.Amnesia:
		m.logf("amnesia: %+v", *f)
	case *event.Waiting:
		w.counters.Add("waits logged", 1)
	case *event.LossAccepted:
		w.lossAccepted(m, f)
	case *event.Remapped:
		w.remapped(m, f)
	case *event.Regrouped:
		if w.violate(w.checkRegrouped(f)); w.isSpread() && f.Index == w.groups[f.Bucket].last.Index {
			w.stepOfMove(m)
		}
	case *event.Forced:
		w.violate(w.forced(m, f))
	case *event.CopyMade:
		m.logf("it begins a copy of bucket %d", f.Bucket)
		w.counters.Add("copies made", 1)
		m.forgetCopy(int(f.Bucket))
		m.refill(int(f.Bucket))
		w.stepOfMove(m)
		w.starveCopy(m)
	case *event.CopyDropped:
		m.logf("it has deleted its copy of bucket %d: %v", f.Bucket, f.Err)
		w.counters.Add("copies deleted", 1)
		w.violate(w.checkDropped(m, int(f.Bucket)))
		m.forgetCopy(int(f.Bucket))
		w.stepOfMove(m)
	case *event.Halted:
		m.logf("bucket %d halts: %s", int(f.Bucket), f.Reason)
		w.recorder.halted(p, int(f.Bucket), f.Reason)
		w.counters.Add("buckets halted", 1)
		m.bucketHalted(int(f.Bucket), f.Reason)
	}
}

func (w *World) tellObservers(m *machine, fact any) {
	for _, observe := range w.observers {
		observe(m, fact)
	}
}
