package world

import (
	"sierradb/commands/session"
	"sierradb/core/actor"
	"sierradb/core/fact"
	"sierradb/core/segment"
	"sierradb/core/status"
	"sierradb/internal/base/guard"
	"sierradb/internal/base/mail"
	"sierradb/node"
	"sierradb/node/coordinator"
	"sierradb/node/gateway"
	"sierradb/node/replica"
	"sierradb/sim/internal/model"
	"sierradb/sim/sched"
	"sierradb/vfs"
)

// This file has each point at which the running world calls its checkers, and what they check there. Beside these, the
// model asks two checkers when an entry lands (see connectModel), a Workload asks for the checks that fit its command,
// and an operator or a phase of package sim calls the checker for what it has just done.

// What a node does.

// factReported takes a fact that the node reports.
func (c *MachineCheckers) factReported(observed any) {
	m, w := c.m, c.m.World
	switch f := observed.(type) {
	case *fact.Applied:
		c.entryApplied(f)
	case *fact.Skipped:
		w.Violate(w.Model.Skip(m.Index, f))
	case *fact.EntriesLost:
		w.Violate(c.Ranges.entriesLost(f))
	case *fact.Unreadable:
		w.Violate(c.recovery.checkUnreadable(f.Err))
	case *fact.Leading:
		w.Violate(c.recovery.checkLeading(f))
	case *fact.Halted:
		w.Violate(c.recovery.checkHalt(int(f.Bucket)))
	case *fact.Repaired:
		c.Compaction.refill(int(f.Bucket))
	case *fact.ReplicaMade:
		c.Compaction.refill(int(f.Bucket))
	case *fact.Reopened:
		if !m.Booting {
			w.Violate(w.Checkers.Placement.checkDropped(m, int(f.Bucket)))
		}
	case *fact.ReplicaDropped:
		w.Violate(w.Checkers.Placement.checkDropped(m, int(f.Bucket)))
	case *fact.Remapped:
		w.Violate(w.Checkers.Placement.checkMap(m, f))
		w.Violate(w.Checkers.Placement.checkMapStored(m, f.Map))
	case *fact.Regrouped:
		w.Violate(w.Checkers.Placement.checkRegrouped(f))
	case *fact.Forced:
		w.Violate(w.Checkers.Placement.checkForced(m, f))
	case *fact.FormatRaised:
		w.Violate(w.Upgrader.checkFormat(m, segment.StoreFormat(f.Format)))
	case *fact.CommitsAheadOfClock:
		w.Checkers.CommitTimes.noteWarning(f.Bucket)
	case *replica.Divergence:
		w.Violate(m.Forger.checkDivergence(f))
	case *replica.PollOutcome:
		w.Violate(c.polls.CheckPolled(f))
	case *mail.Dropped:
		w.Violate(model.Violated("S21 credits", "%s sends an event of kind %d to %s, which does not exist",
			f.From, f.Kind, f.To))
	case *guard.Warning:
		if w.HeedsWarnings {
			w.Violate(model.Violated(ScenarioCheck, "a request of %s probably has a mistake: %s", f.Caller, f.Cause))
		}
	case *fact.ModuleFault:
		w.Violate(model.Violated("D7 no panic", "%s", f))
	}
}

// entryApplied hands an entry that the node has applied to the model, which checks it against the log.
func (c *MachineCheckers) entryApplied(f *fact.Applied) {
	m, w := c.m, c.m.World
	w.Checkers.turns.NoteApplied(f)
	w.Model.EntryAt = m.entryAt
	f = m.Forger.unforged(f)
	v := w.Model.Apply(m.Index, f)
	w.recorder.applied(m.Process, f, v)
	w.Violate(v)
	w.Violate(w.Checkers.Files.checkFormat(f))
	w.Violate(w.Checkers.Order.checkClockPassed(m, f))
	w.Checkers.Placement.noteRemovals(m, f)
}

// mailArrived runs when an event has arrived in the mailbox of an actor, in which n of its sender wait.
func (c *Checkers) mailArrived(p *sched.Process, to, from actor.ID, n int) {
	c.queues.checkMailbox(p, to, from, n)
}

// actorStepped runs after an actor has taken an event.
func (c *MachineCheckers) actorStepped(id actor.ID, ev *actor.Event) {
	m, w := c.m, c.m.World
	if id == status.Reporter {
		c.delays.noteHeard()
		c.Compaction.noteReport(ev)
	}
	switch a := m.Process.Actor(id).(type) {
	case *gateway.Gateway:
		w.Checkers.turns.NoteRequest(ev)
		c.conversations.NoteReplies(ev)
		w.Violate(c.Compaction.checkAbsentIsEmpty(ev))
		w.Violate(w.Checkers.Flow.checkOpenWork(m, id, a))
		w.Violate(c.lastBatches.checkLastBatches(int(id.N)))
	case *coordinator.Coordinator:
		w.Violate(c.memory.CheckReadAhead(id, a))
	case *node.MemoryBudget:
		w.Violate(c.memory.CheckLoans(a, ev))
		w.Violate(c.memory.CheckPool(a))
		w.Violate(c.memory.CheckAllowances(a, ev))
	}
}

// turnEnded runs after an actor has handled a batch of events.
func (c *MachineCheckers) turnEnded(id actor.ID) {
	w := c.m.World
	g, isGateway := c.m.Process.Actor(id).(*gateway.Gateway)
	if !isGateway {
		return
	}
	c.delays.noteBacklog(id, g.Queue())
	if r := g.Replica(); r != nil {
		w.Violate(w.Checkers.turns.CheckTurn(id, r.LastTurn()))
		w.Violate(w.Checkers.turns.CheckInvariants(c.view, id, r))
	}
}

// messageSent takes a message that an actor sends to another node.
func (c *MachineCheckers) messageSent(from actor.ID, s *actor.Send) {
	w := c.m.World
	w.Violate(c.forwarding.CheckForwarding(from, s.Body))
	w.Violate(c.conversations.CheckAsks(s))
	w.Violate(c.durability.CheckDurableBefore(from, s))
	c.polls.NoteQuestion(s)
	w.Violate(c.durability.CheckPollAnswer(s))
}

// What happens on a disk.

// fileOpTried takes each file operation of the node, including a read that is refused as cold.
func (c *MachineCheckers) fileOpTried(op vfs.Op, isCold bool) {
	c.m.World.Violate(c.lookups.CheckLookupRead(op, isCold))
}

// beforeFileOp takes a file operation before a fault may strike it.
func (c *MachineCheckers) beforeFileOp(op vfs.Op) {
	w := c.m.World
	w.Checkers.turns.NoteRead(op)
	c.Compaction.noteUnpacking(op)
	w.Violate(c.fileOps.CheckRename(op))
	w.Violate(c.fileOps.CheckNoSyncInStep(op))
	w.Violate(c.fileOps.CheckFileLock(op, c.m.Booting))
}

// afterFileOp takes a file operation that has ended.
func (c *MachineCheckers) afterFileOp(op vfs.Op) { c.m.World.Violate(c.fileOps.CheckCut(op)) }

// segmentReplaced takes the rename by which a compacted copy is about to replace a segment.
func (c *MachineCheckers) segmentReplaced(op vfs.Op, segment string) {
	w := c.m.World
	w.Violate(c.Packing.checkLabel(op))
	w.Violate(c.Compaction.checkNotSyncing(segment))
}

// syncBegan takes a barrier, and returns what to call in place of done when its sync ends.
func (c *MachineCheckers) syncBegan(b *actor.Barrier, done func() error) func() error {
	return c.Compaction.noteBarrier(b, done)
}

// syncEnded runs when a barrier of a replica has ended.
func (c *MachineCheckers) syncEnded(id actor.ID, r *replica.Replica) {
	w := c.m.World
	w.Violate(w.Checkers.queues.checkHeld(id, r))
}

// The lives of a node.

// lifeBegins runs before the node starts, while the machine still has the state of the last life.
func (c *MachineCheckers) lifeBegins() {
	c.lastBatches.boundLosses()
	c.Ranges.beginLife()
	c.delays.heardAt = 0
	c.Compaction.syncing = nil
}

// lifeEnded runs when the process has ended.
func (c *MachineCheckers) lifeEnded() {
	c.causes.noteEndOfLife()
	c.m.World.Upgrader.noteEndOfOld(c.m)
}

// What happens on a connection.

// sessionStepped takes what a session holds after a step, in which it has heard that sent bytes were read.
func (c *Checkers) sessionStepped(cn *Conn, held *session.Usage, ev *actor.Event, sent int) {
	c.w.Violate(cn.checker.checkSession(held, sent))
	c.w.Violate(cn.checker.checkShare(held, ev, sent))
	c.w.Violate(cn.checker.checkReturn(held, ev))
	c.w.Violate(cn.checker.checkRecall(held))
}

// sessionWrote runs when the connection has taken the output of its session.
func (c *Checkers) sessionWrote(cn *Conn) { c.w.Violate(cn.checker.checkUnsent()) }

// pushLeft judges a push of a live subscription when it leaves the session.
func (c *Checkers) pushLeft(f *frame, kind string) *model.Violation {
	switch kind {
	case "subscribe":
		return c.subscriptions.checkAnnouncement(f)
	case "message":
		return c.subscriptions.checkMessage(f)
	case "passed":
		return c.Positions.checkPassed(f)
	case "closed":
		return c.subscriptions.checkClosed(f)
	}
	return model.Violated("D5 pushes", "%s pushes %s, which is no kind of push", f.sub.Conn.ID, Shortened{&f.value})
}

// sessionTurnEnded runs when all frames of the session's output have been checked.
func (c *Checkers) sessionTurnEnded(cn *Conn, out *actor.Effects) {
	c.w.Violate(cn.checker.checkEnd(out.Hangup, out.Abort))
	cn.checker.noteTurnEnd()
}

// outputWaited runs when the client reads again, and when the connection ends.
func (c *Checkers) outputWaited(cn *Conn) { c.w.Violate(c.latency.checkCutOff(cn)) }

// replyArrived checks when a reply has reached its client, and its size.
func (c *Checkers) replyArrived(req *Request) {
	c.w.Violate(c.latency.checkLatency(req))
	c.waitEnded(req)
	c.w.Violate(req.Conn.checker.checkSize(req))
}

// waitEnded takes the oldest request of a connection, when that is answered or lost.
func (c *Checkers) waitEnded(req *Request) { c.w.Violate(c.latency.checkWait(req)) }

// requestAnswered checks what a reply says.
func (c *Checkers) requestAnswered(req *Request) {
	if code := req.Code(); code != "" {
		c.w.Violate(c.Replies.checkDeclared(req, code))
	}
	v := c.Replies.check(req)
	c.w.recorder.requestAnswered(req) // it needs the outcome, which the check has settled
	c.w.Violate(v)
}

// requestLost takes a request whose connection has ended without its reply.
func (c *Checkers) requestLost(req *Request) { c.w.Violate(c.Errors.checkLost(req)) }

// orderAnswered takes a command on a line that has got its reply.
func (c *Checkers) orderAnswered(o *Order) { c.w.Violate(c.Replies.checkCode(o)) }
