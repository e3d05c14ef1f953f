package sim

import "sierradb/core/actor"

// A client may close its side and read on, as nc and shell scripts do. What it sent is
// carried out and answered, and then the session hangs up; half a request at the end is
// ignored. In the script of a plan this is a request of raw bytes with no bytes.

// halfClose closes the client's side of the connection.
func (cn *conn) halfClose() {
	w := cn.w
	cn.closing, cn.writeClosed = true, true
	w.counters.Add("connections closed on one side", 1)
	if cn.client.rand.Chance(1, 3) {
		late := cn.client.gen.lateAppend()
		cn.out = append(cn.out, late[:1+cn.client.rand.Intn(len(late)-1)]...)
		cn.queueSend()
	}
	cn.tellClose()
}

// tellClose tells the session that the client's side is closed, after all that the
// client sent.
func (cn *conn) tellClose() {
	if !cn.writeClosed || cn.closeTold || cn.sendQueued || len(cn.out) > 0 || cn.dead {
		return
	}
	cn.closeTold = true
	cn.machine.process.Post(cn.id, actor.Event{Kind: actor.Closed})
	cn.expectHangup()
}

// hangupMax is how long a session may take to hang up when everything is answered.
const hangupMax = 10 * actor.Second

// expectHangup demands that the session hangs up after its last reply.
func (cn *conn) expectHangup() {
	w := cn.w
	w.sched.After(hangupMax, func() {
		switch {
		case cn.dead || cn.hangup || w.healed || w.violation != nil:
		case len(cn.waiting) > 0 || cn.machine.stalledUntil > w.sched.Now()-hangupMax:
			cn.expectHangup()
		default:
			w.violate(violated("D8 liveness",
				"%s does not hang up: its client closed its side, and all was answered %s ago or more", cn.id, seconds(hangupMax)))
		}
	})
}

// checkHangup demands that a session which hangs up has answered everything, unless the
// node stops or the session calls its client back.
func (cn *conn) checkHangup() *Violation {
	if len(cn.waiting) == 0 || cn.machine.stopping || cn.held.Ended {
		return nil
	}
	return violated("replies", "%s hangs up, and %d requests have no reply, first of them %s",
		cn.id, len(cn.waiting), cn.waiting[0])
}
