package session

import "sierradb/commands"

// Usage is what a session holds in memory for its client.
type Usage struct {
	Commands uint64 // commands received since the connection was opened
	Open     int    // those whose replies are not with the runner yet
	Bytes    int    // size of the open commands as received
	Newest   int    // size of the newest of them
	Events   int    // of the appends among them, but for the newest command and the first event of each
	Complete int    // size of complete replies that wait for an earlier one
	Unsent   int    // size of the replies that the runner has not sent yet
	Building int    // size of replies that are not complete
	Lent     int    // what the session has borrowed
	Claimed  int    // of that, for a command that is being received
	Recalled bool   // others wait for that
	Borrows  bool   // a request for a loan is under way
	Credits  int    // of flow control, which the session has spent and not got back

	Conditions int // appends with a condition that flow control counts as open

	// Because others waited for what it had borrowed, the session
	Ended      bool // ends the connection
	PollsEnded int  // has answered reads that waited for events, so many times

	WaitsEnded bool // it has done that because it could take no more input
}

// Output is the number of bytes that count towards Options.OutputMax.
func (h *Usage) Output() int { return h.Complete + h.Unsent }

// Usage computes what the session holds, from the commands themselves rather than from the
// counters that limit it. It is meant for checks: the simulator calls it after every Step. Once
// the connection is lost, a session holds no commands.
func (s *Session) Usage() Usage {
	h := Usage{
		Commands: s.tail, Open: s.outstanding(), Unsent: s.unsent, Lent: s.lent, Claimed: s.claimed, Recalled: s.recalled,
		Borrows: s.loanFor != forNothing, Ended: s.calledBack, PollsEnded: s.pollsEnded, WaitsEnded: s.waitsEnded,
		Credits: s.credits.Spent(), Conditions: s.credits.OpenConditions(),
	}
	for seq := s.head; seq != s.tail; seq++ {
		c := s.at(seq)
		h.Bytes += c.bytes
		h.Newest = c.bytes
		if a := c.req.append; a != nil && seq+1 != s.tail {
			h.Events += max(len(a.Transaction.Events)-1, 0)
		}
		if c.state == callDone {
			h.Complete += len(c.Buf) - c.Start
		} else {
			h.Building += len(c.Buf) - c.Start
		}
	}
	return h
}

// Conn returns the state of the connection. It is meant for tests.
func (s *Session) Conn() *commands.Conn { return &s.conn }
