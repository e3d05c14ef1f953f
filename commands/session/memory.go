package session

import (
	"math"

	"sierradb/core/actor"
	"sierradb/internal/base/lending"
)

// memory is the session's account of what it holds for its client, in bytes. Options.FreeBytes are
// its own; the rest is borrowed from the node's memory budget (lending.MemoryBudget), if there is one.
//
// Ordinary commands pay nothing for it: isWithinLimits compares two more numbers, and no message is sent.
// The session borrows for
//
//   - a command that is longer than half of FreeBytes, before it is received. Until then its input is not
//     consumed, so that TCP holds the client back;
//   - the parsed events of a transaction, if they make it longer than that and don't fit: see putBack;
//   - the lookups of a search in all buckets, before it starts;
//   - a reply or a push that does not fit, before it is sent. A page of several events doesn't wait
//     for memory, but ends early if there is none;
//   - more commands in flight, if there is memory; it goes on without, too.
//
// A loan is given back when the connection has been idle for a while. If others wait for memory,
// the session takes no further command until it has given everything back. A client that keeps it
// from doing so is cut off, see recall.
type memory struct {
	limited  bool // there is a budget
	lent     int  // borrowed
	claimed  int  // more than half of FreeBytes for the command that is being received
	reserved int  // for replies that are being made, and for the push that pushFor waits with
	calls    int  // that the pipeline has room for beyond callsFree, times callSize

	// Limits that follow from the above. They are set by setRoom.
	room     int // most bytes of commands, complete replies and unsent output with which another command is taken
	pushRoom int // most unsent output with which another event is pushed
	callsMax int // most commands in flight

	loan     lending.Loan
	loanFor  loanPurpose
	loanCall uint64        // forReply: the number of the command
	pushFor  *subscription // forPush: who has an event of pushSize bytes
	pushSize int
	refused  actor.Instant // until then, the session asks for nothing that it can do without

	recalled   bool          // others wait for what is lent
	recalledAt actor.Instant // when that began
	calledBack bool          // the connection ends for that reason
	pollsEnded int           // how often reads that wait were answered for that reason
	// waitsEnded says that reads which waited for events were answered because input came behind them that it could not
	// take.
	waitsEnded bool
	lastInput  actor.Instant
	busy       bool   // something is lent or kept that an idle connection can do without
	idleSet    bool   // the timer for that is set
	idleMark   uint64 // inputBytes when it was set
}

// loanPurpose is what a loan is for.
type loanPurpose uint8

const (
	forNothing  loanPurpose = iota // there is no request
	forCommand                     // a command that is being received
	forReply                       // the reply to a command
	forPush                        // an event of a subscription
	forPushes                      // the same, while another subscription of the connection lacks memory, too
	forPipeline                    // more in flight
)

// leaves is [lending.Loan.Leaves] for each purpose. One append makes every subscriber borrow, and those that read
// nothing keep their loans for a second each. So pushes never get all of the budget, and neither do replies: a writer
// comes first however many clients don't read, and a reader however many subscribers don't.
var leaves = [...]int64{forCommand: 0, forReply: 1, forPush: 2, forPipeline: 2}

const (
	// callsFree is how many commands in flight are in the price of a connection. callSize is what each one takes beyond
	// its bytes, with its reply and its request.
	callsFree = 8
	callSize  = 3 << 9
	// lentKept is how much a session keeps of what it has borrowed while it is busy.
	lentKept = 1 << 20
	// idleAfter is how long nothing must happen before a session frees what it keeps for reuse.
	idleAfter = actor.Second
	// refusedFor is how long a session does without after it got less than it wanted.
	refusedFor = 100 * actor.Millisecond
	// idleToken identifies the timer for idleAfter.
	idleToken = 1<<63 + 1
)

// setRoom derives the limits. It is called whenever what they follow from has changed.
func (s *Session) setRoom() {
	s.mayStartWaiting = true
	s.callsMax = s.o.Inflight
	s.pushRoom = (s.o.OutputMax + 1) / 2
	if !s.limited {
		s.room = math.MaxInt
		return
	}
	s.callsMax = min(s.o.Inflight, callsFree+s.calls/callSize)
	s.room = s.o.FreeBytes + s.lent - s.claimed - s.reserved - s.calls
	s.pushRoom = min(s.pushRoom, (s.room+1)/2)
	if s.recalled {
		s.pushRoom = 0
		s.room = -1
		if s.claimed > 0 {
			s.room = math.MaxInt // the command that is being received; none after it
		}
	}
}

// held returns how many bytes the session holds or has set aside.
func (s *Session) held() int {
	return s.bytes + s.eventBytes + s.heldBytes + s.unsent + s.claimed + s.reserved + s.calls
}

// spareMemory returns how many more bytes the session may hold.
func (s *Session) spareMemory() int { return s.o.FreeBytes + s.lent - s.held() }

// excess returns how much of what is lent the session does not need.
func (s *Session) excess() int { return s.lent - max(0, s.held()-s.o.FreeBytes) }

// borrow asks for memory, unless a request is under way. With least the session waits until there
// is so much; without it takes what there is.
func (s *Session) borrow(why loanPurpose, least, most int) bool {
	if s.loanFor != forNothing {
		return false
	}
	s.loanFor = why
	s.loan = lending.Loan{Least: int64(least), Most: int64(max(least, most)), Leaves: leaves[why]}
	s.loan.Command = why == forCommand
	s.env.Tell(lending.MemoryBudget, actor.Event{Kind: lending.LoanRequest, Body: &s.loan})
	return true
}

// lentMemory takes the answer to borrow.
func (s *Session) lentMemory() {
	got, why := int(s.loan.Granted), s.loanFor
	s.loanFor = forNothing
	s.lent += got
	s.busy = true
	if got < int(s.loan.Most) {
		s.refused = s.env.Now + refusedFor
	}
	if s.disconnected {
		return
	}
	switch why {
	case forCommand:
		if want := s.reader.Wants(); want > 0 {
			s.claimed = want - s.commandFree()
			s.reader.Allow(want)
			s.lastInput = s.env.Now
		}
	case forReply:
		if s.loanCall >= s.head && s.loanCall < s.tail {
			c := s.at(s.loanCall)
			n := max(0, min(c.missing-c.Reserved, s.spareMemory()))
			c.Reserved = c.Reserved + n
			c.missing = 0
			c.short = got < int(s.loan.Most)
			s.reserved += n
		}
	case forPush, forPushes:
		s.setRoom()
		s.pushGranted()
	case forPipeline:
		s.growCalls()
	}
	if s.loan.Recalled && s.lent > 0 {
		s.recall()
	}
	s.setRoom()
}

// commandFree is the size up to which a command is received without a loan.
func (s *Session) commandFree() int { return s.o.FreeBytes / 2 }

// wantCommand borrows for the command that is being received.
func (s *Session) wantCommand() {
	if s.recalled && s.claimed == 0 {
		return // first everything else is given back
	}
	s.borrow(forCommand, s.reader.Wants()-s.commandFree()-s.claimed, 0)
}

// commandReceived is called when a command is complete that memory was borrowed for. From now on it
// counts as one in flight.
func (s *Session) commandReceived() {
	s.claimed = 0
	s.reader.Allow(s.commandFree())
	s.setRoom()
}

// putBack returns the newest command to the input, because its parsed events lack memory. They can take many times the
// size of the input, so the session drops them while it waits, and parses the command again. Until then the command
// counts as one that is being received, for which claimed bytes are borrowed already.
func (s *Session) putBack(c *call, needs, claimed int) {
	s.env.Hooks.Sometimes("commands/events-wait-for-memory")
	s.tail--
	s.bytes -= c.bytes
	s.meter.Pending.BytesIn -= uint64(c.bytes)
	s.reader.PutBack(needs)
	s.claimed = claimed
	s.setRoom()
	// The loan will cover all of the command. With memory to spare, the session would go on to the next transaction, and
	// so extend its pipeline by loans that can't be refused.
	if excess := s.excess(); excess > 0 {
		s.repay(excess)
	}
}

// wantPipeline lets more commands be in flight, if it is memory that limits them.
func (s *Session) wantPipeline() {
	if !s.limited || s.recalled || s.reader.Buffered() == 0 || s.loanFor != forNothing {
		return
	}
	full := s.outstanding() >= s.callsMax && s.callsMax < s.o.Inflight
	if s.env.Now >= s.refused && (full || s.bytes+s.eventBytes+s.heldBytes+s.unsent > s.room) {
		want := max(2*s.held(), 4*s.o.FreeBytes)
		if full {
			want = max(want, s.callsMax*callSize) // what growCalls takes: with less it would ask for ever
		}
		s.borrow(forPipeline, 0, want-s.spareMemory())
	}
}

// growCalls makes room for twice as many commands in flight, and reports whether that was needed and possible.
func (s *Session) growCalls() bool {
	more := s.callsMax * callSize
	isNeeded := s.outstanding() >= s.callsMax && s.callsMax < s.o.Inflight && s.reader.Buffered() > 0
	if !isNeeded || s.recalled || s.loanFor != forNothing || more > s.spareMemory() {
		return false
	}
	s.calls += more
	s.setRoom()
	return true
}

// settle gives back what is lent and not needed. It is called while busy is set.
func (s *Session) settle() {
	if s.recalled && s.outstanding() == 0 {
		s.shrink()
		s.store.Idle()
	}
	excess := s.excess()
	switch {
	case s.recalled && excess > 0:
		s.repay(excess)
	case excess > 2*lentKept:
		s.repay(excess - lentKept)
	}
	if !s.idleSet {
		s.idleSet, s.idleMark = true, s.inputBytes
		s.env.After(idleAfter, idleToken)
	}
}

func (s *Session) repay(n int) {
	s.lent -= n
	s.env.Tell(lending.MemoryBudget, actor.Event{Kind: lending.LoanReturn, Token: uint64(n)})
	s.recalled = s.recalled && s.lent > 0
	s.setRoom()
}

// idle is called when the timer has fired. If nothing has happened since it was set, the session
// frees what it keeps for reuse.
func (s *Session) idle() {
	s.idleSet = false
	if s.disconnected || s.inputBytes != s.idleMark || s.outstanding() > 0 || s.unsent > 0 {
		return
	}
	s.shrink()
	s.positions = nil
	s.store.Idle()
	if excess := s.excess(); excess > 0 {
		s.repay(excess)
	}
	s.busy = s.lent > 0
}

// shrink frees the memory of the pipeline, which must be empty.
func (s *Session) shrink() {
	s.ring = nil
	s.lastReads = nil
	clear(s.spare)
	s.calls = 0
	s.setRoom()
}
