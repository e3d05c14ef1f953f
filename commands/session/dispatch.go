package session

import (
	"cmp"
	"errors"
	"fmt"

	"sierradb/commands"
	"sierradb/core/event"
	"sierradb/core/status"
)

// When the session sends requests to the store. Requests go in the order of the commands, but a request is held back
// while an earlier request must come first (rule S15), while the node does not know its access policy yet, or while
// there is no room for the reply.
//
// A request is heavy if its reply may be large, as that of a scan. A call is guarded if its command is not built in:
// the session then copies and checks its requests (guard.go).

// proceed continues a command after Run or Done. If the command has started a request, that request is dispatched;
// otherwise the reply is complete.
func (s *Session) proceed(c *call) {
	if c.Guarded && !c.next.none() {
		if c.Code != "" {
			c.Misuse("started a request and also replied with an error")
		} else if q := c.next.query; q != nil && wrongShape(q) != "" {
			c.Misuse("started a query that %s", wrongShape(q))
		}
	}
	if c.next.none() || c.fault != nil {
		s.finish(c)
		return
	}
	c.req, c.next = c.next, request{}
	c.requests++
	c.markReply()
	if c.Guarded {
		c.copyRequest()
	}
	s.prepare(c)
	s.dispatch(c)
}

// dispatch sends a new request to the store, holds it back or refuses it.
func (s *Session) dispatch(c *call) {
	if c.Guarded {
		if why := cmp.Or(s.wrongValue(&c.req), missingKey(c), s.wrongCondition(c)); why != nil {
			s.refuse(c, why)
			return
		}
		c.warnOfMistakes()
	}
	if why := requestRefusal(c.User, &c.req); why != nil {
		s.refuse(c, why)
		return
	}
	if why := s.readerRefusal(c.User, c.req.query); why != nil {
		s.refuse(c, why)
		return
	}
	if why := s.policyRefusal(&c.req); why != nil {
		s.refuse(c, why)
		return
	}
	if c.req.append != nil {
		// A later command may rename the connection while the append is held back. Only in format 8 do all nodes know
		// this flag.
		c.req.append.Transaction.Imported = s.conn.Name == event.ImportName && s.store.Format() >= event.Format8
		s.countBytes(c, copiedBytes(&c.req.append.Transaction)-c.countedEarly)
		c.countedEarly = 0
		s.countEvents(c, &c.req.append.Transaction)
	}
	s.chargeRate(c)
	blocked := s.isBlocked(c, &s.requests)
	s.openRequest(c)
	if blocked || c.req.order.awaitsEarlier() || s.awaitsPolicy(&c.req) || !s.fitsOutput(c, s.waitingHeavy > 0) {
		if blocked {
			s.env.Hooks.Sometimes("commands/request-waits-for-earlier")
		}
		s.beginWait(c)
		return
	}
	s.sendRequest(c)
}

// countBytes adds to the memory that a command holds until it is answered.
func (s *Session) countBytes(c *call, n int) {
	c.bytes += n
	s.bytes += n
}

// copiedBytes is the memory of those parts of a transaction that are not shared with the client's input.
func copiedBytes(t *event.Transaction) int {
	n := t.Unless.Bytes()
	for i := range t.Events {
		n += len(t.Events[i].Tags)
	}
	return n
}

// refuse ends a request as if the store had failed it, so that the command undoes what it has begun. The refusal is the
// reply, whatever Done does, and the command makes no further request.
func (s *Session) refuse(c *call, why error) {
	*c.req.err() = why
	c.done()
	c.api.Fail(why)
	s.finish(c)
}

// refuseWaiting ends the requests that are held back and that a new access policy forbids.
func (s *Session) refuseWaiting() {
	for seq := s.head; seq != s.tail; seq++ {
		c := s.at(seq)
		if why := s.policyRefusal(&c.req); why != nil && c.state == callWaiting {
			s.refuseHeldBack(c, why)
		}
	}
}

func (s *Session) refuseHeldBack(c *call, why error) {
	s.endWait(c)
	s.closeRequest(c)
	c.missing = 0
	s.refuse(c, why)
}

func (s *Session) beginWait(c *call) {
	c.state = callWaiting
	s.waiting++
	if c.req.heavy() {
		s.waitingHeavy++
	}
}

func (s *Session) endWait(c *call) {
	s.waiting--
	if c.req.heavy() {
		s.waitingHeavy--
	}
}

// startWaiting sends the requests that no longer have to wait.
func (s *Session) startWaiting() {
	if s.waiting == 0 || !s.mayStartWaiting {
		return
	}
	s.mayStartWaiting = false
	s.requestsBefore.clear()
	late := false // an earlier heavy request is held back
	// The oldest request needs no credits. Later ones may have spent them all, and their replies wait for its own.
	isOldest := true
	for seq := s.head; seq != s.tail && s.waiting > 0 && (isOldest || s.credits.AreLeft()); seq++ {
		c := s.at(seq)
		if c.state == callDone {
			continue
		}
		isOldest = false
		if c.state == callWaiting {
			blocked := s.isBlocked(c, &s.requestsBefore) || c.req.order.awaitsEarlier()
			if blocked || s.awaitsPolicy(&c.req) || !s.fitsOutput(c, late) {
				late = late || c.req.heavy()
			} else {
				s.endWait(c)
				s.sendRequest(c)
			}
		}
		s.requestsBefore.count(&c.req, 1)
	}
}

// heavyMax is how many heavy requests may be in flight at a time.
const heavyMax = 16

// fitsOutput reports whether there is room for the reply to c; late says that an earlier heavy request is held back.
// The size of a reply is not known in advance. So one heavy request is always allowed, and further heavy requests only
// if replies of the recent size would fit.
//
// The oldest command needs no room for the replies of later commands, since those replies wait for its own. Heavy
// requests start in order: overtaking would not make a reply leave earlier, but would take the room that the earlier
// request needs. Only a request that is put off for lack of memory finds later requests started, and one of those may
// be a read that waits for events.
func (s *Session) fitsOutput(c *call, late bool) bool {
	switch {
	case !c.req.heavy():
		return true
	case late:
		return false
	case s.limited && !s.hasMemory(c):
		return false
	}
	waiting := s.unsent
	if c.seq != s.head {
		waiting += s.heldBytes
	}
	if s.heavy == 0 || c.seq == s.head {
		return waiting <= s.o.OutputMax
	}
	if c.req.query.Kind == event.PullEvents {
		return false // a pull costs the replicas most, and no client knows its FROM before the earlier reply
	}
	return s.expectedReply > 0 && s.heavy < heavyMax && waiting+(s.heavy+1)*s.expectedReply <= s.o.OutputMax
}

// noteReplySize updates the estimate of how large the reply to a heavy request is. The estimate grows at once and
// shrinks slowly.
func (s *Session) noteReplySize(size int) {
	s.expectedReply = max(size, s.expectedReply-s.expectedReply/8)
}

func (s *Session) sendRequest(c *call) {
	c.state = callSent
	if c.req.append != nil {
		s.sendAppend(c)
		return
	}
	if c.req.heavy() {
		s.heavy++
		s.reserveSearch(c)
	}
	c.req.order.noteSent()
	s.store.Query(s.env, c.req.query)
}

// adviceWithoutReserve is for a client that deletes events to free a full disk, and is refused because the disk is
// full.
const adviceWithoutReserve = "A deletion needs some space, too, and the node reserves that only from its first " +
	"deletion or retention policy on. Enlarge the disk or delete files outside the data directory, then repeat the command"

// requestDone continues the command whose request the store has completed: the append a or the query q. The Token of a
// request is the number of its command in the pipeline.
func (s *Session) requestDone(a *event.Append, q *event.Query) {
	var seq uint64
	if a != nil {
		seq = a.Token
	} else {
		seq = q.Token
	}
	if seq < s.head || seq >= s.tail {
		panic("commands: the store answered a request of no open command")
	}
	c := s.at(seq)
	if c.state != callSent || c.req.append != a || c.req.query != q {
		panic("commands: the store answered a request that it was not asked")
	}
	if c.req.heavy() {
		s.heavy--
	}
	if c.req.order.isRefused {
		q.Err = nil
		s.beginWait(c)
		s.mayStartWaiting = true
		return
	}
	switch {
	case q == nil:
		s.countAppend(a)
	case s.revoked && c.req.heavy():
		q.Err = errRevoked // the query may have found events that came after the client lost its right
	case c.showsTooNew(q):
		q.Err = errTooNew(*c.usualNode)
	case q.Kind == event.Delete && errors.Is(q.Err, event.ErrDiskFull):
		q.Err = fmt.Errorf("%w. %s", q.Err, adviceWithoutReserve)
	case q.Kind == event.ListClients:
		c.Reserve(max(c.Reserved, s.link.ListSize(status.ClientsOf(q))))
	}
	if c.missing > 0 && q.Err == nil && c.fault == nil {
		s.holdBack(c)
		return
	}
	s.closeRequest(c)
	s.refund(&c.req)
	err := *c.req.err()
	c.wrote = c.req.writes() && (err == nil || commands.Coded(err).Code.Outcome() == commands.Unknown)
	slow, isHeavy := s.slowEntry(c), c.req.heavy() // before Done, which may clear the request
	c.done()
	if isHeavy {
		s.noteReplySize(len(c.Buf) - c.Start)
	}
	s.proceed(c)
	s.logSlow(c, slow)
}

// done gives the command the answer to its request.
func (c *call) done() {
	c.state = callRunning
	c.restrictAnswer()
	if c.Guarded {
		defer c.enterModule(false).LeaveModule()
		defer c.contain()
		c.copyAnswer()
	}
	if c.fault == nil {
		c.cmd.Done(&c.api)
	}
}
