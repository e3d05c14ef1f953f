package world

import (
	"slices"

	"sierradb/commands"
	"sierradb/core/actor"
	"sierradb/sim/coverage"
	"sierradb/sim/internal/model"
)

// This file checks error replies. A well-formed request may fail only if a fault explains the error (rule I15). A
// request with NoExcuse, such as those that read everything back, is sent after the faults and has to succeed.

// No fault can meet a request in a calm run, whose plan has no faults, or in the second burst, which clients send after
// all faults have ended. There only the settings can explain an error: a full queue of a few bytes, or a timeout of a
// fraction of a second.

// checkError checks an error in reply to a well-formed request. An error that makes a claim about the log, such as
// WRONGVER, is compared with the model. Any other error needs a fault, a setting or an excuse that explains it.
func (w *World) checkError(req *Request) *model.Violation {
	w.Checked("I15 errors")
	if v := w.checkNoSkip(req); v != nil {
		return v
	}
	v := w.checkCause(req)
	if v == nil || !w.keyWasUnreadable(req) {
		return v
	}
	if req.NoExcuse {
		w.Clients[req.Client].askAgain(req)
	}
	return nil
}

// checkCause looks for the cause of an error among those that concern the request's own buckets.
func (w *World) checkCause(req *Request) *model.Violation {
	m := req.Conn.Machine
	code := req.Code()
	switch code {
	case "WRONGKEY":
		return w.checkElsewhere(req)
	case "WRONGVER":
		return w.checkWrongVersion(req)
	case "IDCONFLICT":
		return w.checkConflict(req)
	case "MATCHED":
		return w.CheckMatched(req)
	case "TOOLARGE":
		if req.Append != nil && w.tooLarge(req.Append) || w.searchWasLong(req) {
			return nil
		}
		return model.Violated("I15 errors", "%s is answered %s, but it fits a segment of %d bytes",
			req, req.Reply, w.Knobs.SegmentSize)
	}
	switch {
	case req.Unless != nil && req.isStrictRefusal():
		return w.checkBlind(req)
	case code == "WRONGPOS" && req.Unless != nil:
		return w.checkWrongFrom(req)
	case code == "UNAVAILABLE" && w.tagsHadToWait(req):
		return nil
	case req.Pulled != nil && req.Pulled.Unknown && (code == "WRONGPOS" || code == "INVALIDARG"):
		return nil
	case code == "WRONGPOS" && w.positionMayBeLost(req):
		return nil
	case code == "READERR" && (req.NoExcuse || w.IsQuiet(req)) && m.excusesMovedPosition(req):
		return nil
	case req.calledBack(code):
		return nil
	case code == "BUSY" && req.Sub != nil:
		if w.subscriptionsWereFull(req.Sub) || req.Conn.refusedByPool {
			return nil
		}
	case code == "READONLY" && req.Append != nil && w.leaderHasCorruptRange(req.Append.Partition):
		return nil
	case w.holdMayFail(req) && w.Excuse("pause beside damage"):
		return nil
	case w.IsQuiet(req) && w.refusalWasLost(req) && w.Excuse("refusal lost with its leader"):
		return nil
	case w.Plan.Mode == "calm" && w.IsSpread() && !w.Healed:
		return w.checkPlanned(req)
	case !req.NoExcuse && !w.IsQuiet(req):
		if w.FaultExplains(req, code) || w.ClusterExplains(req, code) {
			return w.checkPulledError(req)
		}
	case w.settingsExplain(req, code) && !req.NoExcuse:
		return nil
	case w.settingsExplain(req, code) && req.Append == nil, // leaders are still handed over after the start
		w.failsUntilRepaired(req, code):
		if req.NoExcuse {
			w.Clients[req.Client].askAgain(req)
		}
		return nil
	}
	return model.Violated("I15 errors", "%s is answered %s, and nothing in the world explains it (failed operations %v, "+
		"space short %v, halted %v)", req, req.Reply, m.failures, m.SpaceShort, m.IsHalted)
}

// positionMayBeLost says whether a fault explains why a node does not find a position that the store has given out.
// The excuse comes last, so that it is counted only where nothing else explains the error.
func (w *World) positionMayBeLost(req *Request) bool {
	m := req.Conn.Machine
	if w.Model.SkipsAfterLoss() || m.failuresExplainRead(req) {
		return true
	}
	return m.wasCorrupt() && w.Excuse("position in a damaged log")
}

// failsUntilRepaired says whether a request has met corruption that its node had not found before, and is repairing
// now.
func (w *World) failsUntilRepaired(req *Request, code string) bool {
	return (code == "READERR" || code == "UNAVAILABLE") && len(w.Machines) > 1 && w.corruptionExplains(req) &&
		w.Excuse("error until mended")
}

// IsQuiet says whether a request was sent to a settled cluster in a calm run or in the second burst, so that no fault
// can have met it.
func (w *World) IsQuiet(req *Request) bool {
	return (req.InSecondBurst || w.Plan.Mode == "calm") && w.SettledSince(req.CallAt)
}

// checkPlanned checks an error in a cluster to which nothing happens but what an operator has planned (rule S28). A
// node that is removed sends its clients away.
func (w *World) checkPlanned(req *Request) *model.Violation {
	if req.Conn.Machine.Off || w.refusalWasLost(req) && w.Excuse("refusal lost with its leader") {
		return nil
	}
	return model.Violated("S28 planned", "%s is answered %s, though nothing has failed", req, req.Reply)
}

// refusalWasLost says whether a node has lost the refusal of a former leader since an append was sent, and its bucket
// has indeed got a new leader.
func (w *World) refusalWasLost(req *Request) bool {
	if req.Append == nil || req.Code() != "UNAVAILABLE" ||
		!w.markedSince("replica: refusal lost with its leader", req.CallAt) {
		return false
	}
	leaders := w.Model.Buckets[w.Model.Partitions[req.Append.Partition].Bucket].Leaders
	return leaders[len(leaders)-1].Since >= req.CallAt
}

// settingsExplain says whether the settings of the run explain an error. A read that needs the leader on another node
// waits for that leader no longer than an append would.
func (w *World) settingsExplain(req *Request, code string) bool {
	late := w.Knobs.AppendTimeout < 10*actor.Second && req.ReturnAt-req.CallAt > w.Knobs.AppendTimeout
	if reads := req.Append == nil || w.catchUpReads(req) > 0; reads && code == "UNAVAILABLE" {
		return late && len(w.Machines) > 1
	}
	return req.Append != nil && (code == "TIMEOUT" && late || code == "BUSY" && w.QueueWasFull(req))
}

// checkLost checks a request that got no reply. In the second burst no connection is
// lost, except after bytes that are no request.
func (w *World) checkLost(req *Request) *model.Violation {
	if !req.InSecondBurst || req.Conn.notRequestSent || req.Conn.Held.Ended {
		return nil
	}
	return model.Violated("I15 errors", "%s got no reply: its connection was lost when everything had healed", req)
}

// FaultExplains says whether a fault on any machine that may have served a request explains its error code.
func (w *World) FaultExplains(req *Request, code string) bool {
	return slices.ContainsFunc(w.servers(req), func(m *Machine) bool { return m.faultExplains(req, code) })
}

func (m *Machine) faultExplains(req *Request, code string) bool {
	w := m.World
	touched := func(flags []bool) bool {
		for i, yes := range flags {
			if yes && req.concerns(w.Model, i) {
				return true
			}
		}
		return false
	}
	write := req.Append != nil
	// A full disk and a halted bucket hold up appends. Reads go on.
	slow := req.ReturnAt-req.CallAt > w.Knobs.AppendTimeout || m.StalledUntil > req.CallAt ||
		write && m.spaceWasShort(req.CallAt)
	switch code {
	case "BUSY":
		return write && w.QueueWasFull(req)
	case "DISKFULL":
		return m.spaceWasShort(req.CallAt) && (write || touched(m.CorruptBuckets))
	case "READONLY":
		return write && (touched(m.IsHalted) || m.CorruptRangeIn(req.Append.Partition))
	case "TIMEOUT":
		// Unless the bucket has halted, nobody may give up before the timeout.
		return write && (touched(m.IsHalted) || slow && req.ReturnAt-req.CallAt >= w.Knobs.AppendTimeout)
	case "UNAVAILABLE":
		return touched(m.CorruptBuckets) || write && touched(m.IsHalted) || m.Stopping || m.failuresExplainRead(req) ||
			m.badSectorExplains(req) || slow && req.ReturnAt-req.CallAt >= w.Knobs.AppendTimeout ||
			(m.rebuildExplains(req) || m.missingTermsExplain(req)) && w.Excuse("file being rebuilt")
	case "READERR":
		return touched(m.CorruptBuckets) || m.failuresExplainRead(req) || m.corruptionExplains(req) ||
			req.Code() == code && (req.Sub != nil || req.Pulled != nil) && m.logIsCorrupt(req) &&
				w.Excuse("position in a damaged log")
	case "DBOPFAILED":
		return m.failuresExplainRead(req) || touched(m.CorruptBuckets)
	}
	return false
}

// excusesMovedPosition excuses a request that reads from a position in a log that has gone on behind a misdirected
// write. The end of the faults does not repair that.
func (m *Machine) excusesMovedPosition(req *Request) bool {
	for b := range m.World.Knobs.Buckets {
		isRead := (req.Sub != nil || req.Pulled != nil) && req.concerns(m.World.Model, b)
		if isRead && slices.Contains(m.StrayIn, b) && m.Disk.IsBeyondRepair(b) &&
			m.World.Excuse("position in a damaged log") {
			return true
		}
	}
	return false
}

// logIsCorrupt says whether a log that a request may need is corrupt.
func (m *Machine) logIsCorrupt(req *Request) bool {
	for i := range m.CorruptBuckets {
		if m.Disk.LogIsCorrupt(i) && req.concerns(m.World.Model, i) {
			return true
		}
	}
	return false
}

// spaceWasShort says whether space was short at t or shortly before: a replica that waits for space checks the free
// space only when its timer fires.
func (m *Machine) spaceWasShort(t actor.Instant) bool {
	return m.SpaceShort || m.spaceShortAt > 0 && max(m.spaceShortAt, m.StalledUntil)+600*actor.Millisecond > t
}

// A session ends its connection only for a reason that its client gave, or because the node stops (rule I15). Lost
// connections and dead processes are not the session's doing and are not checked here.

// checkEnd checks that a session may hang up after its output, or at once (abort).
//
// The session may hang up after QUIT, after bytes that are no request, when its client has closed its side, and when
// the node stops. The session may abort when its output has waited for OutputTimeout. That time goes by what the
// session knows: it learns only at its next Step that the client has read something. The session may do either when
// other sessions have waited for its memory.
func (w *World) checkEnd(cn *Conn, hangup, abort bool) *model.Violation {
	if abort {
		w.Checked("I15 errors")
		if cn.silentFor >= w.Knobs.OutputTimeout || cn.Held.Ended {
			return nil
		}
		return model.Violated("I15 errors", "%s is cut off with %d bytes unsent, %s after it heard that some were read: "+
			"expected none to be cut off before %s", cn.ID, cn.unsent, model.Seconds(cn.silentFor),
			model.Seconds(w.Knobs.OutputTimeout))
	}
	if !hangup {
		return nil
	}
	w.Checked("I15 errors")
	if v := cn.checkEnded(); v != nil {
		return v
	}
	if cn.Closing || cn.CloseTold || cn.Machine.Stopping || cn.Held.Ended {
		return nil
	}
	return model.Violated("I15 errors",
		"%s hangs up: its client neither said QUIT nor sent bytes that are no request nor "+
			"closed its side, and the node does not stop", cn.ID)
}

// builtin are the commands of a node. The set never changes.
var builtin = commands.Builtin()

// checkDeclared counts an error under its command and code, and demands that the Spec of the command lists that code.
func (w *World) checkDeclared(req *Request, code string) *model.Violation {
	if len(req.Args) == 0 {
		return nil
	}
	m, known := builtin.Lookup(req.Args[0])
	if !known || code == "ERR" && (slices.Contains(w.Traffic.AfterMulti, req.Workload) || len(req.refusing) > 0) {
		return nil // any command may get this after MULTI, or beside a subscription
	}
	if req.calledBack(code) {
		return nil
	}
	w.Counters.Add(coverage.Answer(m.Spec.Name, code), 1)
	for _, declared := range m.Spec.Errors {
		if string(declared) == code {
			return nil
		}
	}
	return model.Violated("replies", "%s is answered %s, a code that %s does not declare",
		req, Shorten(req.Reply.String()), m.Spec.Name)
}
