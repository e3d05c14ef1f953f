package session

import (
	"sierradb/commands"
	"sierradb/core/actor"
)

// How replies leave the session: in the order of the commands, and within OutputTimeout.

// finish marks the reply of c as complete.
func (s *Session) finish(c *call) {
	if c.Guarded {
		c.stopTask()
		s.checkReply(c)
	}
	if len(c.Buf) == c.Start {
		c.api.Fail(commands.Errorf(c.failureCode(), "the command gave no reply"))
	}
	c.state = callDone
	s.count(c)
	s.meter.Pending.Commands++
	s.meter.Pending.Work++
	if c.Reserved > 0 {
		c.release()
	}
	if c.seq != s.head && cap(c.Buf) > len(c.Buf)-c.Start+keepReply {
		c.Buf, c.Start = append([]byte(nil), c.Buf[c.Start:]...),
			0 // the reply may wait long, and only its length is counted
	}
	s.heldBytes += len(c.Buf) - c.Start
}

// zeroCopyMin is the size in bytes from which a reply is handed to the runner without a copy.
const zeroCopyMin = 4 << 10

// lentOutputMax is the size up to which joined replies get a buffer of the runner, which may be twice as large.
const lentOutputMax = 32 << 10

// flushReplies sends complete replies in the order of their commands. It closes the connection after the last reply if
// no more commands will come.
func (s *Session) flushReplies() {
	for s.outstanding() > 0 {
		c := s.at(s.head)
		if c.state != callDone {
			break
		}
		s.renewReply(c)
		reply := c.Buf[c.Start:]
		if s.unsent == 0 {
			s.lastProgress = s.env.Now
		}
		if out := &s.env.Out; len(out.Output) == 0 && len(reply) > zeroCopyMin {
			out.Output, c.Buf = reply, nil
		} else {
			if n := len(out.Output) + len(reply); n > max(cap(out.Output), zeroCopyMin) && n <= lentOutputMax {
				out.Output = append(s.env.Buffer(n), out.Output...) // append would leave garbage for each pipeline
			}
			out.Output = append(out.Output, reply...)
		}
		s.unsent += len(reply)
		s.meter.Pending.BytesOut += uint64(len(reply))
		s.heldBytes -= len(reply)
		s.pushProto = c.protoAfter
		if c.subscription != nil {
			s.startSubscription(c.subscription)
		}
		if c.cmd != nil {
			s.spare[c.Module] = append(s.spare[c.Module], c.cmd)
		}
		s.pop(c)
		s.mayStartWaiting = true
	}
	if s.outstanding() == 0 && (s.closing || s.draining || s.inputClosed && s.needsInput) && !s.hungUp {
		s.hangUp()
	}
}

// hangUp closes the connection once all output is sent.
func (s *Session) hangUp() {
	switch {
	case s.closeReason != nil:
		s.closeSubscriptions(s.closeReason)
	case s.inputClosed:
		s.closeSubscriptions(errInputClosed)
	}
	s.unsubscribeAll()
	s.hungUp = true
	s.env.Out.Hangup = true
}

// errInputClosed is the reason for ending subscriptions when the client closes its side of the
// connection.
var errInputClosed = commands.Errorf(commands.Err, "the client has closed its side of the connection")

// watchOutput makes sure that a timer is set while there is output to be sent.
func (s *Session) watchOutput() {
	if s.unsent > 0 && !s.timerSet {
		s.timerSet = true
		s.env.After(max(s.lastProgress+s.o.OutputTimeout-s.env.Now, actor.Millisecond), timerToken)
	}
}

// checkOutput aborts the connection if the client has read nothing for OutputTimeout. A regular
// hangup would wait for the output to be sent.
func (s *Session) checkOutput() {
	if s.unsent == 0 || s.env.Now-s.lastProgress < s.o.OutputTimeout {
		return
	}
	s.env.Hooks.Sometimes("commands/output-timeout")
	s.abort()
}

// abort ends the connection at once.
func (s *Session) abort() {
	s.env.Out.Abort = true
	s.env.Out.Hangup = true
	s.hungUp = true
	s.disconnect()
}

// renewReply writes the reply to ETICK anew when it is sent. Earlier commands of a pipeline may have ended since it
// ran, and the tick has to stand for their events.
func (s *Session) renewReply(c *call) {
	if c.runsAgain && c.Code == "" {
		s.heldBytes -= len(c.Buf)
		c.Buf = c.Buf[:c.Start]
		c.cmd.Run(&c.api)
		s.heldBytes += len(c.Buf)
	}
}
