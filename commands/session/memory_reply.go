package session

import (
	"math"

	"sierradb/commands"
	"sierradb/commands/internal/encode"
	"sierradb/core/actor"
	"sierradb/core/event"
)

// Memory for replies and pushes, and what happens to clients that keep it from others.

// Reserve makes sure that the reply may grow to n bytes. If there is no memory for that it notes
// what is missing. The query should then end; it is done again when there is memory.
func (c *call) Reserve(n int) bool {
	s := c.s
	if !s.limited {
		c.Reserved = math.MaxInt
		return true
	}
	spare, need := s.spareMemory(), n-c.Reserved
	if need > spare {
		c.missing, c.least = n, n
		return false
	}
	more := min(spare, max(need, c.Reserved, 4<<10))
	c.Reserved += more
	s.reserved += more
	s.setRoom()
	return true
}

// ReservePage is Reserve for a page that has events already. Such a page waits for nobody: if memory
// is short, it ends.
func (c *call) ReservePage(n int) bool {
	if c.Reserve(n) {
		return true
	}
	if c.short || c.s.env.Now < c.s.refused {
		c.missing = 0
		c.s.env.Hooks.Sometimes("commands/page-cut-by-memory")
		return false
	}
	c.missing, c.least = max(n, c.s.o.ReplyMax+encode.EventOverhead), 0
	return false
}

// release gives up what was reserved for the reply.
func (c *call) release() {
	if c.Reserved > 0 && c.s.limited {
		c.s.reserved -= c.Reserved
		c.s.setRoom()
	}
	c.Reserved = 0
}

// markReply notes what holdBack has to keep if it repeats the new request, and resets what earlier requests lacked.
func (c *call) markReply() {
	c.missing, c.least = 0, 0
	c.req.before = c.s.link.MarkReply(&c.api)
}

// holdBack puts off a query whose reply lacked memory. What is reserved for it stays so: otherwise
// it could be given back while the rest is borrowed, and so on for ever.
func (s *Session) holdBack(c *call) {
	s.env.Hooks.Sometimes("commands/reply-waits-for-memory")
	s.link.RewindReply(&c.api, c.req.before, c.requests <= 1)
	if cap(c.Buf) > keepReply {
		c.Buf = append([]byte(nil), c.Buf...)
	}
	q := c.req.query
	q.Found = false
	q.Last = 0
	q.More = false
	s.beginWait(c)
	s.mayStartWaiting = true
}

// A search in all buckets has a lookup for each of them, which takes lookupSize with its places in the mailboxes. A
// listing has up to listedMax streams, of which each takes about listedSize.
const lookupSize, listedMax, listedSize = 1 << 10, 1024, 128

// searchSize returns how much memory a query takes to search all buckets, or 0 unless it is known to do so. The search
// has ended when the reply is made, so one reservation serves both.
func (s *Session) searchSize(r *request) int {
	buckets := len(s.requests.reads)
	switch {
	case r.query.Kind == event.ListStreams:
		return buckets*(lookupSize+(ListingSlack+1)*listedSize) + 3*(r.listed+1)*listedSize
	case r.hasMissed:
		return buckets * lookupSize
	}
	return 0
}

// planListing decides for how many streams a listing reserves at first. One that continues after a long reply is
// probably long, too, and saves the buckets the short list.
func (s *Session) planListing(r *request) {
	r.hasMissed = r.query.Stream.ID != "" && s.expectedReply > ShortListing*listedSize
	r.listed = min(r.query.Limit, ShortListing)
	if r.hasMissed {
		r.listed = min(r.query.Limit, listedMax)
	}
}

// allowsSearch is a function for [Store.CheckSearches]. Most ids name the partition of their event, and most
// listings are short, so the session reserves for more only now. Without that memory, requestDone holds the query back.
func (s *Session) allowsSearch(q *event.Query, streams int) bool {
	if s.disconnected {
		return false
	}
	c := s.at(q.Token)
	c.req.hasMissed, c.req.listed = true, max(c.req.listed, streams)
	size := s.searchSize(&c.req)
	return size <= c.Reserved || c.Reserve(size)
}

func (s *Session) hasMissed(q *event.Query) bool { return s.at(q.Token).req.hasMissed }

// reserveSearch sets aside what hasMemory has found for the search of a request that starts now.
func (s *Session) reserveSearch(c *call) {
	if more := s.searchSize(&c.req) - c.Reserved; s.limited && more > 0 {
		c.Reserved += more
		s.reserved += more
		s.setRoom()
	}
}

// hasMemory reports whether a heavy request may start as far as memory for its search and its reply goes. Only the
// oldest command waits for a loan: what the others hold leaves after its reply.
func (s *Session) hasMemory(c *call) bool {
	if c.missing == 0 && c.Reserved == 0 && s.expectedReply > s.spareMemory() {
		c.missing, c.least = s.expectedReply+s.expectedReply/8, 0
	}
	spare := s.spareMemory() + c.Reserved
	if search := s.searchSize(&c.req); search > max(spare, c.Reserved) {
		c.missing, c.least = max(c.missing, search), max(c.least, search)
		// Without this loan, a pipeline would search for one id at a time. settle would return a larger one at once.
		if c.seq != s.head && search <= lentKept && !s.recalled && s.env.Now >= s.refused {
			s.borrow(forPipeline, 0, search-spare)
		}
	}
	switch {
	case c.missing == 0:
	case c.missing <= spare:
		c.missing = 0
	case c.least <= spare && s.env.Now < s.refused:
		c.missing, c.short = 0, true
	default:
		if c.seq == s.head && s.borrow(forReply, max(0, c.least-spare), c.missing-spare) {
			s.loanCall = c.seq
		}
		return false
	}
	return true
}

// pushFits reports whether there is memory for a push of n bytes. If not, the subscription is blocked
// until there is.
func (s *Session) pushFits(u *subscription, n int) bool {
	granted := s.isGranted(u)
	if s.bytes+s.heldBytes+s.unsent+n <= s.room || granted && n <= s.pushSize {
		if granted {
			s.pushFor = nil
		}
		return true
	}
	s.env.Hooks.Sometimes("commands/push-waits-for-memory")
	s.subs.addBlocked(u)
	switch {
	case s.unsent > 0 || s.recalled:
	case s.loanFor == forPush:
		s.loanFor = forPushes // or this event would be offered, and perhaps read, at each step
	case s.borrow(forPush, max(1, n-s.spareMemory()), s.o.OutputMax):
		s.pushFor, s.pushSize = u, n
	}
	return false
}

// pushWaits reports whether a loan for a push is asked for and not answered.
func (s *Session) pushWaits() bool { return s.loanFor == forPush || s.loanFor == forPushes }

// waitsForLoan reports whether that loan is for a subscription.
func (s *Session) waitsForLoan(u *subscription) bool { return s.pushFor == u && s.pushWaits() }

// isGranted reports whether a subscription has got a loan that it has not used yet.
func (s *Session) isGranted(u *subscription) bool { return s.pushFor == u && !s.pushWaits() }

// pushGranted lets the subscription go on that a loan was for.
func (s *Session) pushGranted() {
	if u := s.pushFor; u != nil && s.subs.unblock(u) {
		s.turnBytes = 0
		s.store.Resume(s.env, &u.request)
	}
	if !s.pushWaits() { // or it has asked for the next event
		s.pushFor = nil
	}
}

// wantPushRoom borrows for more unsent pushes, if there is memory.
func (s *Session) wantPushRoom() {
	if s.limited && !s.recalled && s.pushRoom < (s.o.OutputMax+1)/2 && s.env.Now >= s.refused {
		s.borrow(forPipeline, 0, s.o.OutputMax)
	}
}

const (
	// patience is how long a client that holds borrowed memory may send and read nothing while
	// others wait. clientRate is how many bytes it has to move in a second after that.
	patience   = actor.Second
	clientRate = 1 << 20
)

// recall handles a recall of the memory budget: other sessions wait for the memory that this session has borrowed. It
// ends the connection of a client that keeps the session from giving the memory back.
func (s *Session) recall() {
	if s.lent == 0 || s.disconnected || s.hungUp {
		return
	}
	if !s.recalled {
		s.recalled, s.recalledAt = true, s.env.Now
		s.setRoom()
		return
	}
	arriving := s.claimed > 0 && s.needsInput
	polling := s.outstanding() > 0 && s.at(s.head).waitsForEvents()
	unread := s.unsent > len(s.env.Out.Output) // the output of this batch was not offered to the client yet
	if !unread && !arriving && !polling {
		s.recalledAt = s.env.Now // the client does its part: its reply is being made
		return
	}
	waited := s.env.Now - s.recalledAt
	late := waited >= patience+actor.Instant(s.lent)*actor.Second/clientRate
	switch {
	case waited < patience:
	case unread:
		if late || s.env.Now-s.lastProgress >= patience {
			s.env.Hooks.Sometimes("commands/reader-called-back")
			s.calledBack = true
			s.abort()
		}
	case arriving:
		if late || s.env.Now-s.lastInput >= patience {
			s.env.Hooks.Sometimes("commands/command-called-back")
			s.calledBack = true
			s.closeWith(commands.Errorf(commands.Busy,
				"the command takes too long to arrive while others wait for memory (limits.memory)"))
		}
	case polling:
		// It keeps later replies back. It is answered without events, and may be asked again.
		s.env.Hooks.Sometimes("commands/poll-called-back")
		s.pollsEnded++
		s.store.CancelWaits(s.env, false)
	}
}

// waitsForEvents reports whether the command may wait for events for as long as its client likes.
func (c *call) waitsForEvents() bool {
	return c.state == callSent && c.req.query != nil && c.req.query.Wait
}
