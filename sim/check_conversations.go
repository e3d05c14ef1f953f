package sim

import (
	"cmp"

	"sierradb/core/actor"
	"sierradb/node/wire"
)

// A guest that has forgotten a conversation, and gets its first packet once more, answers that anew. Its replies need
// not fit those of the first time, so a reader that has heard both must end the conversation.

// conversation is what a reader has heard in one.
type conversation struct {
	guest   uint64 // the first that has spoken
	mixedAt uint64 // the step in which it took a packet of another; 0: it has taken none
}

// noteReplies notes an event that a home has taken.
func (m *machine) noteReplies(ev *actor.Event) {
	body, _ := ev.Body.([]byte)
	if len(body) == 0 || body[0] != wire.KindReplies {
		return
	}
	p, _ := wire.DecodePacket(body[1:])
	c := m.conversations[p.Conversation]
	if c.guest = cmp.Or(c.guest, p.Guest); c.guest != p.Guest {
		c.mixedAt = cmp.Or(c.mixedAt, m.w.sched.Steps())
	}
	m.conversations[p.Conversation] = c
}

// checkAsks checks a message that the machine sends.
func (m *machine) checkAsks(s *actor.Send) *Violation {
	if s.To.Role != actor.Guest {
		return nil
	}
	m.w.checked("conversations")
	p, _ := wire.DecodePacket(s.Body)
	if at := m.conversations[p.Conversation].mixedAt; at > 0 && at < m.w.sched.Steps() && !p.Over {
		return violated("conversations", "node %d goes on with a conversation in which two guests have answered", m.index)
	}
	return nil
}
