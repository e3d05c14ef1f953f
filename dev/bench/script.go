package main

import (
	"fmt"
	"math/rand/v2"
	"strconv"

	"sierradb/commands/resp3"
)

// payloadBytes is the size of an event's payload, unless a row names another.
const payloadBytes = 256

// streamsPerConn is the number of streams that a connection appends to, one after the other.
const streamsPerConn = 16

// A script generates the commands of one connection and checks the replies. It is used by one
// goroutine and does not allocate after its creation.
type script interface {
	// batch appends n commands to dst.
	batch(dst []byte, n int) []byte
	// check returns what is wrong with the reply to one of the commands, or "".
	check(reply) string
}

// A scriptMaker returns the script of a connection.
type scriptMaker func(conn int) script

// payload is that of the events whose commands are made in advance.
var payload = string(newPayload(0, payloadBytes))

// newPayload returns incompressible bytes that depend only on the seed.
func newPayload(seed uint64, size int) []byte {
	chance := rand.New(rand.NewPCG(seed, payloadBytes))
	p := make([]byte, size)
	for i := range p {
		p[i] = byte(chance.Uint32())
	}
	return p
}

// appends is the script of EAPPEND. A batch appends to one stream, and each command expects the
// version that the one before it creates.
type appends struct {
	heads    [streamsPerConn][]byte // the command up to the expected version
	versions [streamsPerConn]int64  // of the last event; -1: the stream is empty
	tail     []byte                 // the rest of the command
	turn     int
}

// newAppends returns the script of a connection. Each run and connection has its own streams.
func newAppends(run, conn, size int) *appends {
	a := &appends{tail: resp3.AppendBulk(resp3.AppendBulkString(nil, "PAYLOAD"), newPayload(uint64(conn), size))}
	for k := range a.heads {
		stream := fmt.Sprintf("stream-%d-%d-%d", run, conn, k)
		a.heads[k] = appendWords(resp3.AppendArray(nil, 7), "EAPPEND", stream, "Bench", "EXPECTED_VERSION")
		a.versions[k] = -1
	}
	return a
}

func (a *appends) batch(dst []byte, n int) []byte {
	k := a.turn
	a.turn = (k + 1) % streamsPerConn
	var digits [20]byte
	for range n {
		dst = append(dst, a.heads[k]...)
		if v := a.versions[k]; v < 0 {
			dst = resp3.AppendBulkString(dst, "empty")
		} else {
			dst = resp3.AppendBulk(dst, strconv.AppendInt(digits[:0], v, 10))
		}
		dst = append(dst, a.tail...)
		a.versions[k]++
	}
	return dst
}

func (a *appends) check(r reply) string {
	switch {
	case r.failed != "":
		return r.failed
	case r.kind != '%' && r.kind != '*':
		return fmt.Sprintf("the reply to EAPPEND is of type %q, expected a map", r.kind)
	}
	return ""
}

// xadds is the script of Redis's XADD, the equivalent of appends. The id of an entry is its version, counted from 1.
// Redis refuses an id that is not above the last one, so of two writers that expect the same version, one fails.
type xadds struct {
	heads   [streamsPerConn][]byte // the command up to the id
	lengths [streamsPerConn]int64
	tail    []byte // the rest of the command
	turn    int
}

func newXadds(run, conn, size int) *xadds {
	x := &xadds{tail: resp3.AppendBulk(resp3.AppendBulkString(nil, "payload"), newPayload(uint64(conn), size))}
	for k := range x.heads {
		x.heads[k] = appendWords(resp3.AppendArray(nil, 5), "XADD", fmt.Sprintf("stream-%d-%d-%d", run, conn, k))
	}
	return x
}

func (x *xadds) batch(dst []byte, n int) []byte {
	k := x.turn
	x.turn = (k + 1) % streamsPerConn
	var id [24]byte
	for range n {
		x.lengths[k]++
		dst = resp3.AppendBulk(append(dst, x.heads[k]...), strconv.AppendInt(append(id[:0], "0-"...), x.lengths[k], 10))
		dst = append(dst, x.tail...)
	}
	return dst
}

func (x *xadds) check(r reply) string {
	switch {
	case r.failed != "":
		return r.failed
	case r.kind != '$' || r.null:
		return fmt.Sprintf("the reply to XADD is of type %q, expected a bulk string", r.kind)
	}
	return ""
}

// choices is the script that chooses each command at random from a fixed list.
type choices struct {
	commands [][]byte
	items    int64 // number of elements that a reply must have; -1: it must not be null
	chance   *rand.Rand
}

func newChoices(commands [][]byte, items int64, conn int) *choices {
	return &choices{commands: commands, items: items, chance: rand.New(rand.NewPCG(uint64(conn), 1))}
}

func (s *choices) batch(dst []byte, n int) []byte {
	for range n {
		dst = append(dst, s.commands[s.chance.IntN(len(s.commands))]...)
	}
	return dst
}

func (s *choices) check(r reply) string {
	switch {
	case r.failed != "":
		return r.failed
	case r.null:
		return "the reply is null, expected what was stored"
	case s.items >= 0 && r.items != s.items:
		return fmt.Sprintf("the reply holds %d events, expected %d", r.items, s.items)
	}
	return ""
}

// sequence is the script that sends the commands of [choices] in their order, each once.
type sequence struct{ choices }

func (s *sequence) batch(dst []byte, n int) []byte {
	for _, command := range s.commands[:n] {
		dst = append(dst, command...)
	}
	s.commands = s.commands[n:]
	return dst
}

// scatteredAppends returns scripts that append each event to any of thousands of streams, so that neighbours in the
// store's order are in different buckets.
func scatteredAppends() scriptMaker {
	commands := make([][]byte, 5000)
	for i := range commands {
		commands[i] = appendTo(fmt.Sprint("stream-", i))
	}
	return func(conn int) script { return newChoices(commands, -1, conn) }
}

func appendTo(stream string) []byte {
	return resp3.AppendCommand(nil, "EAPPEND", stream, "Bench", "PAYLOAD", payload)
}

func appendWords(dst []byte, words ...string) []byte {
	for _, w := range words {
		dst = resp3.AppendBulkString(dst, w)
	}
	return dst
}
