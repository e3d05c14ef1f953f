package session

import (
	"github.com/google/uuid"

	"sierradb/core/event"
)

// How a call implements [link.Replies], apart from the reservation of memory.

func (c *call) LacksMemory() bool { return c.missing > 0 }

func (c *call) GrowReply() {
	if expected := c.s.expectedReply; cap(c.Buf) < expected {
		c.Buf = append(c.s.env.Buffer(expected+expected/8), c.Buf...)
	}
}

func (c *call) HasGivenUp() bool { return c.s.hasGivenUp }

func (c *call) PositionMax(sources []event.Source) int { return c.s.positionMax(sources) }

func (c *call) PositionText(p *event.Position) []byte { return c.s.positionText(p) }

func (c *call) NotePageRequest(p *event.Pull) { c.s.notePageRequest(p) }

func (c *call) NotePage(p *event.Pull, events int, first uuid.UUID, hasMore bool) {
	c.s.notePage(*p, events, first, hasMore, c.Guarded)
}
