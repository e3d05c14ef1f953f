package main

import (
	"strconv"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// appendsDrawn is the script of appends to the streams of random events, each with an id of its
// own and with the version that it expects. A connection has every n-th stream for itself.
type appendsDrawn struct {
	subject  *subject
	chance   *actor.Rand
	conn, of int // number of the connection, and of all
}

// atFullSpeed returns what makes the scripts of growthConns connections.
func (s *subject) atFullSpeed() func(conn int) script {
	return func(conn int) script {
		return &appendsDrawn{subject: s, chance: actor.NewRand(s.chance.Uint64()), conn: conn, of: growthConns}
	}
}

func (a *appendsDrawn) batch(dst []byte, n int) []byte {
	c := a.subject.contents
	for range n {
		stream := c.StreamOf(a.chance.Intn(c.Events()))
		stream += a.conn - stream%a.of
		if stream >= c.Streams() {
			stream -= a.of
		}
		version := &a.subject.next[stream]
		dst = append(dst, appendCommand(c.Stream(stream), strconv.FormatUint(uint64(*version)-1, 10),
			"EVENT_ID", event.NewTransactionID(a.chance).String())...)
		*version++
	}
	return dst
}

func (a *appendsDrawn) check(r reply) string { return (*appends)(nil).check(r) }
