package world

import (
	"slices"
	"strings"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
	"sierradb/sim/plan"
)

// ErrorChecker checks error replies. Its properties are "I15 errors", "S28 planned" and "D6 no false damage".
//
// A well-formed request may fail only if a fault explains the error (rule I15). A
// request with NoExcuse, such as those that read everything back, is sent after the faults and has to succeed.
//
// No fault can meet a request in a calm run, whose plan has no faults, or in the second burst, which clients send after
// all faults have ended. There only the settings can explain an error: a full queue of a few bytes, or a timeout of a
// fraction of a second.
type ErrorChecker struct {
	*checker.Run
	w *World
}

// check checks an error in reply to a well-formed request. An error that makes a claim about the log, such as
// WRONGVER, is compared with the model. Any other error needs a fault, a setting or an excuse that explains it.
func (ck *ErrorChecker) check(req *Request) *model.Violation {
	ck.Checked("I15 errors")
	if v := ck.checkNoSkip(req); v != nil {
		return v
	}
	v := ck.checkCause(req)
	if v == nil || !ck.keyWasUnreadable(req) {
		return v
	}
	if req.NoExcuse {
		ck.w.Clients[req.Client].askAgain(req)
	}
	return nil
}

// checkCause looks for the cause of an error among those that concern the request's own buckets.
func (ck *ErrorChecker) checkCause(req *Request) *model.Violation {
	w := ck.w
	m := req.Conn.Machine
	code := req.Code()
	switch code {
	case "WRONGKEY":
		return w.Checkers.Keys.checkElsewhere(req)
	case "WRONGVER":
		return w.Checkers.appends.checkWrongVersion(req)
	case "IDCONFLICT":
		return w.Checkers.appends.checkConflict(req)
	case "MATCHED":
		return w.Checkers.Conditions.CheckMatched(req)
	case "TOOLARGE":
		if req.Append != nil && w.Checkers.appends.tooLarge(req.Append) || w.Checkers.Conditions.searchWasLong(req) {
			return nil
		}
		return model.Violated("I15 errors", "%s is answered %s, but it fits a segment of %d bytes",
			req, req.Reply, ck.Knobs.SegmentSize)
	}
	switch {
	case req.Unless != nil && req.isStrictRefusal():
		return w.Checkers.Conditions.checkBlind(req)
	case code == "WRONGPOS" && req.Unless != nil:
		return w.Checkers.Conditions.checkWrongFrom(req)
	case req.Pulled != nil && req.Pulled.Unknown && (code == "WRONGPOS" || code == "INVALIDARG"):
		return nil
	case code == "WRONGPOS" && ck.positionMayBeLost(req):
		return nil
	case code == "READERR" && (req.NoExcuse || w.IsQuiet(req)) && m.Checkers.causes.excusesMovedPosition(req):
		return nil
	case code == "TOONEW" && req.Conn.Usual != nil: // chainAfterRoutedRead checks that this ends
		return nil
	case req.calledBack(code):
		return nil
	case code == "BUSY" && req.Sub != nil:
		if w.Checkers.subscriptions.subscriptionsWereFull(req.Sub) || req.Conn.refusedByPool {
			return nil
		}
	case code == "READONLY" && req.Append != nil && ck.leaderHasCorruptRange(req.Append.Partition):
		return nil
	case ck.holdMayFail(req) && ck.Excuse("pause beside damage"):
		return nil
	case w.IsQuiet(req) && ck.refusalWasLost(req) && ck.Excuse("refusal lost with its leader"):
		return nil
	case ck.Plan.Mode == "calm" && w.IsSpread() && !w.Healed:
		return ck.checkPlanned(req)
	case !req.NoExcuse && !w.IsQuiet(req):
		if ck.FaultExplains(req, code) || ck.ClusterExplains(req, code) {
			return w.Checkers.Positions.checkPulledError(req)
		}
	case ck.settingsExplain(req, code) && !req.NoExcuse:
		return nil
	case ck.settingsExplain(req, code) && req.Append == nil, // leaders are still handed over after the start
		code == "BUSY" && ck.settingsExplain(req, code), // a leader's own record may fill a small queue at any time
		ck.failsUntilRepaired(req, code):
		if req.NoExcuse {
			w.Clients[req.Client].askAgain(req)
		}
		return nil
	}
	return model.Violated("I15 errors", "%s is answered %s, and nothing in the world explains it (failed operations %v, "+
		"space short %v, halted %v)", req, req.Reply, m.failures.byBucket, m.SpaceShort, m.IsHalted)
}

// positionMayBeLost says whether a fault explains why a node does not find a position that the store has given out.
// The excuse comes last, so that it is counted only where nothing else explains the error.
func (ck *ErrorChecker) positionMayBeLost(req *Request) bool {
	m := req.Conn.Machine
	if ck.Model.SkipsAfterLoss() || m.Checkers.causes.failuresExplainRead(req) {
		return true
	}
	return m.wasCorrupt() && ck.Excuse("position in a damaged log")
}

// failsUntilRepaired says whether a request has met corruption that its node had not found before, and is repairing
// now.
func (ck *ErrorChecker) failsUntilRepaired(req *Request, code string) bool {
	return (code == "READERR" || code == "UNAVAILABLE") && len(ck.w.Machines) > 1 && ck.corruptionExplains(req) &&
		ck.Excuse("error until mended")
}

// checkPlanned checks an error in a cluster to which nothing happens but what an operator has planned (rule S28). A
// node that is removed sends its clients away.
func (ck *ErrorChecker) checkPlanned(req *Request) *model.Violation {
	if req.Conn.Machine.Off || ck.refusalWasLost(req) && ck.Excuse("refusal lost with its leader") {
		return nil
	}
	return model.Violated("S28 planned", "%s is answered %s, though nothing has failed", req, req.Reply)
}

// refusalWasLost says whether a node has lost the refusal of a former leader since an append was sent, and its bucket
// has indeed got a new leader.
func (ck *ErrorChecker) refusalWasLost(req *Request) bool {
	if req.Append == nil || req.Code() != "UNAVAILABLE" ||
		!ck.MarkedSince("replica: refusal lost with its leader", req.CallAt) {
		return false
	}
	leaders := ck.Model.Buckets[ck.Model.Partitions[req.Append.Partition].Bucket].Leaders
	return leaders[len(leaders)-1].Since >= req.CallAt
}

// settingsExplain says whether the settings of the run explain an error. A read that needs the leader on another node
// waits for that leader no longer than an append would.
func (ck *ErrorChecker) settingsExplain(req *Request, code string) bool {
	late := ck.Knobs.AppendTimeout < 10*actor.Second && req.ReturnAt-req.CallAt > ck.Knobs.AppendTimeout
	if reads := req.Append == nil || ck.w.Checkers.latency.catchUpReads(req) > 0; reads && code == "UNAVAILABLE" {
		return late && len(ck.w.Machines) > 1
	}
	return req.Append != nil && (code == "TIMEOUT" && late || code == "BUSY" && ck.QueueWasFull(req))
}

// checkLost checks a request that got no reply. In the second burst no connection is
// lost, except after bytes that are no request.
func (ck *ErrorChecker) checkLost(req *Request) *model.Violation {
	if !req.InSecondBurst || req.Conn.notRequestSent || req.Conn.Held.Ended {
		return nil
	}
	return model.Violated("I15 errors", "%s got no reply: its connection was lost when everything had healed", req)
}

// FaultExplains says whether a fault on any machine that may have served a request explains its error code.
func (ck *ErrorChecker) FaultExplains(req *Request, code string) bool {
	return slices.ContainsFunc(ck.w.servers(req), func(m *Machine) bool {
		return m.Checkers.causes.faultExplains(req, code)
	})
}

// A bucket whose queue has a limit of a few bytes answers an append with BUSY only
// while another one waits there (rule D7). One that is answered or visible has left the
// queue.

// settleMax is how long an append may stay in the queue after its client has given it
// up, when nothing is paused.
const settleMax = 2 * actor.Second

// QueueWasFull says whether BUSY is right: another append may have waited in the
// bucket's queue between call and return.
func (ck *ErrorChecker) QueueWasFull(req *Request) bool {
	w := ck.w
	if ck.Knobs.QueueBytes >= 1<<20 {
		return false
	}
	bucket := ck.Model.BucketOf(req.Append.Partition)
	wasStalled := slices.ContainsFunc(w.Machines, func(m *Machine) bool { return m.StalledUntil > req.CallAt })
	hasOwnAppends := len(ck.Model.Buckets[bucket].Own) > 0 || w.HasGroups // the leader may append at any time
	isUpgrading := w.Upgrader.isSent && !w.Upgrader.isAcknowledged        // which appends a record to each bucket
	if wasStalled || hasOwnAppends || isUpgrading || w.HasScenario {
		return true
	}
	for i := len(w.History) - 1; i >= 0; i-- {
		a := w.History[i]
		if a.Conn.life != req.Conn.life && len(w.Machines) == 1 {
			break
		}
		writes := a.Append != nil || a.Deletion != nil
		if a == req || !writes || !a.concerns(ck.Model, bucket) {
			continue
		}
		// Another node may count an append until that node has heard of the commit.
		if !a.overBefore(req) || len(w.Machines) > 1 && a.ReturnAt+linksMax(ck.Knobs) > req.CallAt {
			return true
		}
	}
	return false
}

// overBefore says whether an append had certainly left the queue when a later one was
// sent.
func (req *Request) overBefore(later *Request) bool {
	switch ap := req.Append; req.Outcome {
	case model.Pending:
		return false
	case model.Unknown:
		// An append stays in the queue until it is visible, even if its client has given up. A retry of a visible append
		// leaves the queue when the retry is evaluated.
		wasVisible := ap != nil && ap.Landed != nil && ap.Step < later.Call
		return wasVisible && req.ReturnAt+settleMax < later.CallAt
	}
	return req.Return < later.Call
}

// keyWasUnreadable says whether a node may have been unable to look up the key of a stream. The index file may
// be one of any bucket.
func (ck *ErrorChecker) keyWasUnreadable(req *Request) bool {
	if req.Code() != "UNAVAILABLE" || len(req.keyless()) == 0 ||
		!ck.MarkedSince("replica: key of a stream is unreadable", req.CallAt) {
		return false
	}
	failed := func(f ioFailures) bool { return f.ever && f.readAt >= req.CallAt }
	return slices.ContainsFunc(ck.w.Machines, func(m *Machine) bool {
		return slices.ContainsFunc(m.failures.byBucket,
			failed)
	}) ||
		ck.keysHadBadSector(req.CallAt) ||
		slices.ContainsFunc(ck.w.Machines, (*Machine).wasCorrupt) && ck.Excuse("namesake that can't be read")
}

// ClusterExplains says whether faults of other nodes, or of links, explain an error. While they strike, a cluster owes
// its clients only a true answer in time. The liveness phase demands service.
func (ck *ErrorChecker) ClusterExplains(req *Request, code string) bool {
	some := func(is func(*Machine) bool) bool { return slices.ContainsFunc(ck.w.Machines, is) }
	switch {
	case len(ck.w.Machines) == 1:
		return false
	case code == "UNAVAILABLE":
		return true
	case req.Append == nil:
		return false
	case code == "DBOPFAILED": // the leader reads what an append repeats
		return some(func(m *Machine) bool { return m.Checkers.causes.failuresExplainRead(req) })
	case code == "READERR":
		return ck.corruptionExplains(req) || some(func(m *Machine) bool { return m.Checkers.causes.failuresExplainRead(req) })
	case code == "DISKFULL":
		return some(func(m *Machine) bool { return m.Checkers.causes.spaceWasShort(req.CallAt - HeardWithin) })
	}
	return code == "BUSY" || code == "TIMEOUT" || code == "READONLY"
}

// corruptionExplains says whether corruption on any node that may have served a request explains its failure.
func (ck *ErrorChecker) corruptionExplains(req *Request) bool {
	if req.Append == nil {
		return slices.ContainsFunc(ck.w.servers(req), func(m *Machine) bool {
			return m.Checkers.causes.corruptionExplains(req)
		})
	}
	return slices.ContainsFunc(ck.w.Machines, func(m *Machine) bool {
		// A follower keeps the answer until earlier ones have theirs. The leader may have been repaired by then.
		return m.Checkers.causes.corruptionExplains(req) ||
			m.Checkers.causes.corruptUntil[ck.Model.BucketOf(req.Append.Partition)] > req.CallAt
	})
}

// leaderHasCorruptRange says whether a replica that may lead has lost events of a partition to corruption, so that
// it takes no appends for it.
func (ck *ErrorChecker) leaderHasCorruptRange(p event.PartitionID) bool {
	return len(ck.w.Machines) > 1 && slices.ContainsFunc(ck.w.Machines, func(m *Machine) bool {
		return m.Checkers.Ranges.CorruptRangeIn(p)
	})
}

// keysHadBadSector says whether the lookup of a stream's key, which asks all buckets, may have met one since a time.
func (ck *ErrorChecker) keysHadBadSector(since actor.Instant) bool {
	return slices.ContainsFunc(ck.w.Machines, func(m *Machine) bool {
		return m.AnyFile(func(bucket int) bool { return m.BadSectors.hadBadSector(bucket, since) })
	})
}

// checkNoSkip demands that no reader is told to skip events while the plan leaves all logs intact.
func (ck *ErrorChecker) checkNoSkip(req *Request) *model.Violation {
	if ck.w.Healed || ck.Plan.HasAmnesia() {
		return nil
	}
	ck.Checked("D6 no false damage")
	if strings.Contains(req.Reply.Text(), goOnFrom) {
		return model.Violated("D6 no false damage", "%s is told to skip intact events: %s", req, req.Reply)
	}
	return nil
}

// goOnFrom comes before the place at which a reader may resume, in the text of an error.
const goOnFrom = ", go on from "

// holdMayFail says whether an append is refused since corruption keeps a leader from recording a pause of retention. A
// cluster may pause without a wrong clock, while the clocks of other nodes are not heard.
func (ck *ErrorChecker) holdMayFail(req *Request) bool {
	return req.Append != nil && req.Code() == "UNAVAILABLE" &&
		ck.MarkedSince("replica: corruption prevents a hold", req.CallAt) &&
		(len(ck.w.Machines) > 1 || ck.w.Time.clocksAreWild() || ck.Plan.Has(plan.WrongClock, plan.Suspend)) &&
		slices.ContainsFunc(ck.w.Machines, func(m *Machine) bool {
			return m.Checkers.Ranges.HadCorruptRanges(ck.Model.Partitions[req.Append.Partition].Bucket, req.CallAt)
		})
}
