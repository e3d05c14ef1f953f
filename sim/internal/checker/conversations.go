package checker

import (
	"cmp"

	"sierradb/core/actor"
	"sierradb/node/wire"
	"sierradb/sim/internal/model"
)

// Conversations checks the readers of a node that read from other nodes ("conversations").
//
// A read server that has dropped a conversation from memory, and gets its first packet once more, answers that anew.
// Its replies need not fit those of the first time, so a reader that has heard both must end the conversation.
type Conversations struct {
	*Run
	m *Machine

	conversations map[uint64]conversation // by id
}

// NewConversations returns the checker for a machine.
func NewConversations(r *Run, m *Machine) *Conversations {
	return &Conversations{Run: r, m: m, conversations: make(map[uint64]conversation)}
}

// conversation is what a reader has heard in one.
type conversation struct {
	readServer uint64 // the first that has spoken
	mixedAt    uint64 // the step in which it took a packet of another; 0: it has taken none
}

// NoteReplies notes an event that a gateway has taken.
func (ck *Conversations) NoteReplies(ev *actor.Event) {
	body, _ := ev.Body.([]byte)
	if len(body) == 0 || body[0] != wire.KindReplies {
		return
	}
	p, _ := wire.DecodePacket(body[1:])
	c := ck.conversations[p.Conversation]
	c.readServer = cmp.Or(c.readServer, p.ReadServer)
	if c.readServer != p.ReadServer {
		c.mixedAt = cmp.Or(c.mixedAt, ck.Sched.Steps())
	}
	ck.conversations[p.Conversation] = c
}

// CheckAsks checks a message that the machine sends.
func (ck *Conversations) CheckAsks(s *actor.Send) *model.Violation {
	if s.To.Role != actor.ReadServer {
		return nil
	}
	ck.Checked("conversations")
	p, _ := wire.DecodePacket(s.Body)
	if at := ck.conversations[p.Conversation].mixedAt; at > 0 && at < ck.Sched.Steps() && !p.Over {
		return model.Violated("conversations", "node %d goes on with a conversation in which two guests have answered",
			ck.m.Index)
	}
	return nil
}
