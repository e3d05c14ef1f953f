package session

import (
	"cmp"

	"sierradb/core/actor"
)

// A client that has timed out closes its connection, and sends the command again on another one. If its first reads ran
// to their end, the retries would keep the node overloaded. But a session can't tell such a client from a script that
// has closed only its sending side. So all commands are still answered, and their pages end early, with has_more.
// Only reads that wait for an overloaded disk are refused.

// gaveUpAfter is how long after its last command a client must close to count as one that has timed out. A script
// closes at once.
const gaveUpAfter = 100 * actor.Millisecond

// noteClosed shortens the reads of a client that sends nothing more. at is when the runner has seen that; 0: now.
func (s *Session) noteClosed(at actor.Instant) {
	s.hasGivenUp = cmp.Or(at, s.env.Now)-s.lastInput >= gaveUpAfter
	s.store.InputClosed()
	if s.hasGivenUp && s.awaitsOnlyReads() {
		s.store.AbandonReads(s.env)
	}
}

// awaitsOnlyReads reports whether the store works on queries of the session, and none of them is part of a change.
func (s *Session) awaitsOnlyReads() bool {
	reads := false
	for seq := s.head; seq != s.tail; seq++ {
		if c := s.at(seq); c.state == callSent && c.req.query != nil {
			if c.Guarded || c.req.writes() || c.req.goesAlone() {
				return false
			}
			reads = true
		}
	}
	return reads
}
