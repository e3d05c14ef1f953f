package world

import (
	"sierradb/commands/session"
	"sierradb/core/actor"
	"sierradb/internal/base/lending"
	"sierradb/sim/internal/checker"
	"sierradb/sim/internal/model"
)

// sessionChecker checks what the session of one connection holds after each of its steps, how much it writes, and why
// it hangs up. Its properties are "D7 limits", "D7 memory" and "I15 errors".
//
// A session holds no more than its own memory and what is lent to it. It may call its client back for memory, but not
// at once.
type sessionChecker struct {
	*checker.Run
	cn *Conn

	toldToReturn bool // the session was told that others wait for its memory, and has some
	// recalledAt is when the session heard that others wait for its memory; 0: it has none, or nobody does.
	recalledAt actor.Instant

	lastSentAt actor.Instant // when the session last heard that output was read, or had none unsent
	// silentFor is for how long it had not heard so when it last looked at the clock; 0: it had nothing unsent.
	silentFor actor.Instant
	lookedAt  actor.Instant // when that was
}

// noteStep notes an event that the session has taken, and returns how many bytes of output that reports as read.
func (ck *sessionChecker) noteStep(ev *actor.Event) (sent int) {
	switch now := ck.Sched.Now(); {
	case ev.Kind == actor.Sent:
		sent, ck.lastSentAt = int(ev.Token), now
	case ev.Kind == actor.Tick && ck.lookedAt != now: // of several in one turn, the first may have cut it off
		ck.silentFor, ck.lookedAt = 0, now
		if ck.cn.unsent > 0 {
			ck.silentFor = now - ck.lastSentAt
		}
	}
	return sent
}

// noteOutput notes what the session has written, before the connection counts that as unsent.
func (ck *sessionChecker) noteOutput(output []byte) {
	if ck.cn.unsent == 0 && len(output) > 0 {
		ck.lastSentAt = ck.Sched.Now()
	}
}

// noteTurnEnd notes that the session's turn is over, and with it its look at the clock.
func (ck *sessionChecker) noteTurnEnd() { ck.silentFor, ck.lookedAt = 0, 0 }

// A session ends its connection only for a reason that its client gave, or because the node stops (rule I15). Lost
// connections and dead processes are not the session's doing and are not checked here.

// checkEnd checks that a session may hang up after its output, or at once (abort).
//
// The session may hang up after QUIT, after bytes that are no request, when its client has closed its side, and when
// the node stops. The session may abort when its output has waited for OutputTimeout. That time goes by what the
// session knows: it learns only at its next Step that the client has read something. The session may do either when
// other sessions have waited for its memory.
func (ck *sessionChecker) checkEnd(hangup, abort bool) *model.Violation {
	cn := ck.cn
	if abort {
		ck.Checked("I15 errors")
		if ck.silentFor >= ck.Knobs.OutputTimeout || cn.Held.Ended {
			return nil
		}
		return model.Violated("I15 errors", "%s is cut off with %d bytes unsent, %s after it heard that some were read: "+
			"expected none to be cut off before %s", cn.ID, cn.unsent, model.Seconds(ck.silentFor),
			model.Seconds(ck.Knobs.OutputTimeout))
	}
	if !hangup {
		return nil
	}
	ck.Checked("I15 errors")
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

// lightReplyMax bounds a reply without events. ECLUSTER describes each bucket with its replicas.
func (ck *sessionChecker) lightReplyMax() int {
	return max(model.SmallReplyMax, ck.Model.Largest.LargestReply, ck.Knobs.Buckets*2<<10)
}

// checkSize checks the size of a reply: a scan has at most ReplyMax bytes, or a single
// event; all other replies are small.
func (ck *sessionChecker) checkSize(req *Request) *model.Violation {
	ck.Checked("D7 limits")
	most := ck.lightReplyMax()
	if req.Selection.Kind != 0 {
		lost := 64 * len(FieldList(&req.Reply, "lost")) // RESUME adds that to a page with a single event, too
		most = max(ck.Knobs.ReplyMax, ck.Model.Largest.LargestEvent+lost) + 128
	}
	ck.Peak("bytes of a reply, % of its bound", uint64(req.ReplySize), uint64(most))
	if req.ReplySize > most {
		return model.Violated("D7 limits", "%s is answered with %d bytes, expected at most %d", req, req.ReplySize, most)
	}
	return nil
}

// largeReadsMax is how many reads with large answers a session runs at a time.
const largeReadsMax = 16

// checkSession checks what a session holds after a Step; sent is how many bytes of
// output that Step reported as read.
//
// A session takes a command only while fewer than Inflight are open with fewer than
// InflightBytes, and while at most OutputMax of output waits. So only the newest
// command may lie beyond InflightBytes. Output may grow beyond OutputMax by the replies
// to commands that were taken before: small ones for each, large ones for a few reads.
func (ck *sessionChecker) checkSession(h *session.Usage, sent int) *model.Violation {
	cn := ck.cn
	ck.Checked("D7 limits")
	k, light := ck.Knobs, ck.lightReplyMax()
	before := max(0, cn.Held.Output()-sent)
	taken := h.Commands > cn.Held.Commands && !h.Ended // that ends with an error, which counts as one
	large := min(ck.Model.Largest.AllEvents, max(k.ReplyMax, ck.Model.Largest.LargestEvent)) + 128
	push := ck.pushMax()
	most := k.OutputMax + requestsInFlightMax(k)*light + min(largeReadsMax, requestsInFlightMax(k))*large + push
	ck.Peak("commands of a session, % of its bound", uint64(h.Open), uint64(k.Inflight))
	ck.Peak("bytes of commands in a session but the last, % of its bound",
		uint64(h.Bytes-h.Newest), uint64(k.InflightBytes))
	ck.Peak("output of a session, % of its bound", uint64(h.Output()), uint64(most))
	switch {
	case h.Open > k.Inflight:
		return model.Violated("D7 limits", "%s holds %d commands that are not answered, expected at most %d",
			cn.ID, h.Open, k.Inflight)
	case h.Bytes > 0 && h.Bytes-h.Newest >= k.InflightBytes:
		return model.Violated("D7 limits", "%s took a command of %d bytes when the commands before it had %d, "+
			"and takes none from %d on", cn.ID, h.Newest, h.Bytes-h.Newest, k.InflightBytes)
	case taken && before > k.OutputMax:
		return model.Violated("D7 limits",
			"%s took a command though %d bytes of its output had not left, expected none above %d", cn.ID, before, k.OutputMax)
	case taken && h.Output() > k.OutputMax+light+push:
		return model.Violated("D7 limits", "%s took a command and has %d bytes of output, expected none to be taken above %d",
			cn.ID, h.Output(), k.OutputMax)
	case h.Output() > most:
		return model.Violated("D7 limits", "%s has %d bytes of output that were not read, expected at most %d",
			cn.ID, h.Output(), most)
	}
	return nil
}

// pushMax is how much pushes may add to the output. They may use half of OutputMax, and
// the last one may lie beyond; announcements and ends of subscriptions are always
// written.
func (ck *sessionChecker) pushMax() int {
	cn := ck.cn
	n := ck.Model.Largest.LargestEvent + model.EventOverhead
	for _, sub := range cn.Subs {
		n += 300
		for _, s := range sub.Sources {
			n += len(s.name) + 40
		}
	}
	return n
}

// checkUnsent demands that a session knows how much of its output was not read.
func (ck *sessionChecker) checkUnsent() *model.Violation {
	cn := ck.cn
	ck.Checked("D7 limits")
	if cn.Held.Unsent != cn.unsent {
		return model.Violated("D7 limits", "%s counts %d bytes as unsent, and there are %d", cn.ID, cn.Held.Unsent, cn.unsent)
	}
	return nil
}

// parsedEventMin is the least memory that an event of an append takes in its session, beside its input.
const parsedEventMin = 160

// checkShare checks what a session holds after a Step; sent is how many bytes of output that Step reported as
// read. It takes another command only while it holds no more than its own memory and what is lent to it,
// and it makes no reply from events that is longer than that.
func (ck *sessionChecker) checkShare(h *session.Usage, ev *actor.Event, sent int) *model.Violation {
	cn := ck.cn
	if ck.Knobs.MemoryBudget == 0 {
		return nil
	}
	ck.Checked("D7 memory")
	received := cn.Held.Commands
	if cn.Held.Claimed > 0 || ev.Kind == lending.LoanReply && h.Recalled {
		received++ // there was memory for this one before others waited for it
	}
	taken := h.Commands > received && h.Open > 0 && !h.Ended
	held := h.Bytes - h.Newest + h.Events*parsedEventMin + max(0, cn.Held.Output()-sent)
	most := ck.Knobs.FreeBytes + max(h.Lent, cn.Held.Lent)
	ck.Peak("bytes of a session, % of its share", uint64(h.Bytes-h.Newest+h.Building), uint64(most))
	switch {
	case taken && held > most:
		return model.Violated("D7 memory", "%s took a command when it held %d bytes, expected none to be taken above %d",
			cn.ID, held, most)
	case h.Building > most:
		return model.Violated("D7 memory", "%s makes replies of %d bytes, expected at most %d", cn.ID, h.Building, most)
	}
	return nil
}

// checkReturn checks that a session which was told that others wait takes no command until it has given its
// memory back, but for the one that it is receiving with that.
func (ck *sessionChecker) checkReturn(h *session.Usage, ev *actor.Event) *model.Violation {
	cn := ck.cn
	told := ck.toldToReturn
	ck.toldToReturn = h.Lent > 0 && (told || ev.Kind == lending.LoanRecall)
	receiving := cn.Held.Claimed > 0 || ev.Kind == lending.LoanReply // of memory for that command
	if told && h.Lent > 0 && !receiving && h.Commands > cn.Held.Commands && !h.Ended {
		return model.Violated("D7 memory", "%s took a command, but others wait for the %d bytes that it has borrowed",
			cn.ID, h.Lent)
	}
	return nil
}

// recallTimeout is how long a client may keep memory that others wait for, at least.
const recallTimeout = actor.Second

// checkRecall checks that a session calls its client back only if others have waited for its memory long
// enough.
func (ck *sessionChecker) checkRecall(h *session.Usage) *model.Violation {
	cn := ck.cn
	if h.Ended && !cn.Held.Ended || h.PollsEnded > cn.Held.PollsEnded {
		ck.Checked("D7 memory")
		ck.Counters.Add("clients called back", 1)
		if waited := ck.Sched.Now() - ck.recalledAt; ck.recalledAt == 0 || waited < recallTimeout {
			return model.Violated("D7 memory",
				"%s calls its client back for memory after others waited for %s, expected at least %s",
				cn.ID, model.Seconds(waited), model.Seconds(recallTimeout))
		}
	}
	switch {
	case !h.Recalled:
		ck.recalledAt = 0
	case ck.recalledAt == 0:
		ck.recalledAt = ck.Sched.Now()
	}
	return nil
}

// calledBack says whether an error is the one that ends a connection for memory. Any command may get it that
// takes long to arrive.
func (req *Request) calledBack(code string) bool { return code == "BUSY" && req.Conn.Held.Ended }
