package client

import (
	"bytes"
	"slices"
	"strconv"
	"sync"

	"sierradb/internal/base/varint"
)

// docs/internals/packed-pages.md defines the packed form of a transaction.
const (
	packedEventsMin  = 4 // outside a pipeline, fewer events gain nothing beside their round trip
	packedTagsMax    = 255
	packedResultSize = 16
)

// An encodingRoom is memory for a transaction until a connection has copied it.
type encodingRoom struct{ body, events []byte }

var encodingRooms = sync.Pool{New: func() any { return new(encodingRoom) }}

// suitsPacking reports whether a transaction is worth packing, and far from the node's limits of size in both forms. So
// the form never decides whether a node refuses it.
func (c *command) suitsPacking(n *Node) bool {
	size := encodedSize(c.events)
	return (len(c.events) >= packedEventsMin || c.isPipelined) && size <= n.ArgumentMax &&
		len(c.body)+3*size <= n.CommandMax &&
		!slices.ContainsFunc(c.events, func(e NewEvent) bool { return len(e.Tags) > packedTagsMax })
}

// askForPacking finds out whether the node takes packed transactions, since a server may have a module of its own in
// place of either command. Nobody waits for the answer, and a refusal is a no. The question follows the first
// transaction that suits packing, so other connections never ask it.
func (n *conn) askForPacking() {
	question := newCommand("COMMAND", "DOCS", "emappend", "etappend")
	question.hasTick = true // the program learns nothing from the reply
	question.read = func(_ *messageReader, reply []byte) bool {
		n.takesPacked.Store(bytes.Count(reply, []byte("Added PACKED.")) == 2)
		return true
	}
	n.post(question)
}

// withEvents returns the whole command of a transaction, which shares the memory of room.
func (c *command) withEvents(room *encodingRoom, isPacked bool) command {
	whole := *c
	whole.body = append(slices.Grow(room.body[:0], encodedSize(c.events)), c.body...)
	if isPacked {
		room.events = packEvents(room.events[:0], c.events)
		whole.word("PACKED").word(c.keyWord).bytes(room.events)
		whole.read = nil
	} else {
		whole.word(c.keyWord)
		for i := range c.events {
			c.events[i].options(whole.word(c.events[i].Stream).word(c.events[i].Name))
		}
	}
	room.body = whole.body
	return whole
}

func packEvents(b []byte, events []NewEvent) []byte {
	for i := range events {
		e := &events[i]
		var expected, millis string
		if e.Expected != Any {
			expected = e.Expected.String()
		}
		if !e.Time.IsZero() {
			millis = strconv.FormatInt(e.Time.UnixMilli(), 10)
		}
		b = append(varint.AppendBytes(varint.AppendBytes(b, e.Stream), e.Name), e.ID[:]...)
		b = varint.AppendBytes(varint.AppendBytes(b, expected), millis)
		b = varint.AppendBytes(varint.AppendBytes(b, e.Payload), e.Metadata)
		count := uint64(len(e.Tags))
		if !e.Due.IsZero() {
			count += packedHasDue
		}
		b = varint.Append(b, count)
		for _, tag := range e.Tags {
			b = varint.AppendBytes(b, tag)
		}
		if !e.Due.IsZero() {
			b = varint.Append(b, uint64(e.dueMillis()))
		}
	}
	return b
}
