package commands

import (
	"sierradb/core/event"
	"sierradb/internal/base/flow"
)

// The session's part of flow control: see package flow. A store that a program has implemented itself returns no
// credits, so its sessions spend none.

// sendAppend sends the append of c, and pays for it.
func (s *Session) sendAppend(c *Call) {
	a := c.req.append
	if s.flowStore == nil {
		s.store.Append(s.env, a)
		return
	}
	work := s.flowStore.Scale().WorkOf(&a.Transaction)
	wantsCredit := s.credits.Spend(s.env.Now, work)
	if !wantsCredit {
		c.req.refund = work
	}
	s.flowStore.AppendWith(s.env, a, flow.Note{WantsCredit: wantsCredit, SenderBytes: s.bytes})
}

// parsedSize is about what an event of a transaction takes beside the client's input: parsed, with its result, and in
// the reply. For a small event, that is several times its input.
const parsedSize = 320

// countEvents counts the memory of the events of a command until it is answered. The first one is part of callSize.
func (s *Session) countEvents(c *Call, t *event.Transaction) {
	size := max(len(t.Events)-1, 0) * parsedSize
	s.eventBytes += size - c.eventBytes
	c.eventBytes = size
}
