package session

import (
	"sierradb/core/event"
	"sierradb/internal/base/flow"
)

// The session's part of flow control: see package flow.

// sendAppend sends the append of c, and pays for it.
func (s *Session) sendAppend(c *call) {
	a := c.req.append
	note := flow.Note{SenderBytes: s.bytes}
	if a.Transaction.Unless != nil {
		note.Search = s.credits.OpenCondition()
	}
	work := s.store.Scale().WorkOf(&a.Transaction) + note.Search
	note.WantsCredit = s.credits.Spend(s.env.Now, work)
	if !note.WantsCredit {
		c.req.refund = work
		note.IsLight = s.reader.Buffered() == 0
	}
	s.store.AppendWith(s.env, a, note)
}

// refund settles the credits of a request that is answered.
func (s *Session) refund(r *request) {
	s.credits.Refund(r.refund)
	if r.append != nil && r.append.Transaction.Unless != nil {
		s.credits.CloseCondition(r.append)
	}
}

// parsedSize is about what an event of a transaction takes beside the client's input: parsed, with its result, and in
// the reply. For a small event, that is several times its input.
const parsedSize = 320

// eventsSize returns the memory of the parsed events of a transaction. The first one is part of callSize.
func eventsSize(t *event.Transaction) int { return max(len(t.Events)-1, 0) * parsedSize }

// countEvents counts the memory of the events of a command until it is answered.
func (s *Session) countEvents(c *call, t *event.Transaction) {
	size := eventsSize(t)
	s.eventBytes += size - c.eventBytes
	c.eventBytes = size
}
