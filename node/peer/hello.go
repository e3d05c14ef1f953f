package peer

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"math"

	"sierradb/internal/base/codec"
)

// protocolVersion is the version of the preamble, the handshake and the frames. Nodes with another one can't talk to
// each other at all. What they say then may have a later version: see wire.Version.
const protocolVersion = 1

const (
	preambleMagic = "SDB-PEER"
	preambleSize  = 12
	helloSize     = 80
	randomSize    = 16

	// speaksMark stands in the random bytes of a hello before the version that its sender speaks. Nodes of version 1
	// have 16 random bytes there, and read no more into them.
	speaksMark = "version"
	speaksAt   = randomSize - len(speaksMark) - 1
)

// A preamble is the first thing that each side sends, in the clear, so that both can say why
// they don't understand each other.
type preamble struct {
	version  uint16
	security security
}

func (p *preamble) layout(c *codec.Coder) {
	magic := []byte(preambleMagic)
	c.Array(magic)
	c.Require(string(magic) == preambleMagic)
	codec.Fixed(c, &p.version)
	codec.Fixed(c, &p.security)
	codec.Fixed(c, new(byte))
}

func (p preamble) encode() []byte { return codec.Append(nil, p.layout) }

// decodePreamble reports false if b is not the preamble of a node.
func decodePreamble(b []byte) (p preamble, ok bool) {
	ok = len(b) == preambleSize && codec.Read(b, p.layout)
	return p, ok
}

// purpose is what a connection is for.
type purpose uint8

const (
	control purpose = iota // small urgent messages
	bulk                   // messages that may be large
	stream                 // bytes of another protocol: see Transport.DialStream
	files                  // questions about files, and answers: see Transport.Files
	knock                  // one question of a node without an index: see Knock
	purposes
)

func (p purpose) String() string {
	return [...]string{"control", "bulk", "stream", "files", "knock", "unknown"}[min(p, purposes)]
}

// anyNode stands for the index of whoever answers.
const anyNode = math.MaxUint32

// A hello says who a side is. It follows the preambles, on the encrypted connection if it is
// encrypted. The proofs of the handshake cover the hellos, so nobody in between can make two nodes take each other for
// older ones than they are.
type hello struct {
	Node
	peer    uint32           // the index of the node that the sender wants to talk to, or anyNode
	purpose purpose          // the dialer's choice, which the acceptor repeats
	random  [randomSize]byte // makes each handshake unique; see also speaksMark
}

// newHello returns what a node says of itself.
func newHello(self Node, peer uint32, p purpose) *hello {
	h := &hello{Node: self, peer: peer, purpose: p}
	rand.Read(h.random[:]) // never fails
	h.setSpeaks(self.speaks)
	return h
}

// setSpeaks makes a hello say which version its sender speaks.
func (h *hello) setSpeaks(version uint8) {
	h.random[randomSize-1] = version
	copy(h.random[speaksAt:], speaksMark)
}

// speaksOf returns which version the sender of a hello speaks.
func speaksOf(random []byte) uint8 {
	if mark, ok := bytes.CutPrefix(random[speaksAt:], []byte(speaksMark)); ok {
		return max(mark[0], 1)
	}
	return 1
}

func (h *hello) layout(c *codec.Coder) {
	var zeros [7]byte
	c.Array(h.Cluster[:])
	c.Array(h.ID[:])
	codec.Fixed(c, &h.Life)
	codec.Fixed(c, &h.Index, &h.peer)
	codec.Fixed(c, &h.purpose)
	c.Array(zeros[:])
	c.Require(h.purpose < purposes && zeros == [7]byte{})
	codec.Fixed(c, &h.process)
	c.Array(h.random[:])
	codec.Set(c, &h.speaks, speaksOf(h.random[:]))
}

func (h *hello) encode() []byte { return codec.Append(nil, h.layout) }

// decodeHello decodes helloSize bytes.
func decodeHello(b []byte) (h hello, err error) {
	if !codec.Read(b, h.layout) {
		return hello{}, fmt.Errorf("a hello is malformed: % x at byte 48", b[48:56])
	}
	return h, nil
}
