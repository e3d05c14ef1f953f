package peer

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"math"

	"github.com/google/uuid"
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
// they don't understand each other:
//
//	 0  magic     8    "SDB-PEER"
//	 8  version   u16  protocolVersion
//	10  security  u8   see security
//	11  zero      u8
type preamble struct {
	version  uint16
	security security
}

func (p preamble) encode() []byte {
	b := make([]byte, 0, preambleSize)
	b = append(b, preambleMagic...)
	b = binary.LittleEndian.AppendUint16(b, p.version)
	return append(b, byte(p.security), 0)
}

// decodePreamble reports false if b is not the preamble of a node.
func decodePreamble(b []byte) (p preamble, ok bool) {
	if len(b) != preambleSize || !bytes.HasPrefix(b, []byte(preambleMagic)) {
		return preamble{}, false
	}
	return preamble{version: binary.LittleEndian.Uint16(b[8:]), security: security(b[10])}, true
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
// encrypted:
//
//	 0  cluster  16   uuid; zeros: in no cluster yet
//	16  node     16   uuid
//	32  life     u64  greater in each life of the node
//	40  index    u32  of the node in its cluster
//	44  peer     u32  index of the node that the sender wants to talk to; 2^32-1: any
//	48  purpose  u8   0 control, 1 bulk, 2 stream, 3 files, 4 knock: the dialer's choice, repeated
//	49  zeros    7
//	56  process  u64  random, the same in all hellos of a process
//	64  random   8    makes each handshake unique
//	72  mark     7    "version"
//	79  speaks   u8   the highest version of the protocol that the sender speaks
//
// Nodes of version 1 have 16 random bytes at 64. The proofs of the handshake cover the hellos, so nobody in between can
// make two nodes take each other for older ones than they are.
type hello struct {
	Node
	peer    uint32
	purpose purpose
	random  [randomSize]byte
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
	if version > 1 {
		h.random[randomSize-1] = version
		copy(h.random[speaksAt:], speaksMark)
	}
}

// speaksOf returns which version the sender of a hello speaks.
func speaksOf(random []byte) uint8 {
	if mark, ok := bytes.CutPrefix(random[speaksAt:], []byte(speaksMark)); ok {
		return max(mark[0], 1)
	}
	return 1
}

func (h *hello) encode() []byte {
	b := make([]byte, helloSize)
	le := binary.LittleEndian
	copy(b, h.Cluster[:])
	copy(b[16:], h.ID[:])
	le.PutUint64(b[32:], h.Life)
	le.PutUint32(b[40:], h.Index)
	le.PutUint32(b[44:], h.peer)
	b[48] = byte(h.purpose)
	le.PutUint64(b[56:], h.process)
	copy(b[64:], h.random[:])
	return b
}

// decodeHello decodes helloSize bytes.
func decodeHello(b []byte) (hello, error) {
	le := binary.LittleEndian
	h := hello{
		Node: Node{
			Cluster: uuid.UUID(b[:16]),
			ID:      uuid.UUID(b[16:32]),
			Life:    le.Uint64(b[32:]),
			Index:   le.Uint32(b[40:]),
			process: le.Uint64(b[56:]),
			speaks:  speaksOf(b[64:]),
		},
		peer:    le.Uint32(b[44:]),
		purpose: purpose(b[48]),
		random:  [randomSize]byte(b[64:]),
	}
	if h.purpose >= purposes || !bytes.Equal(b[49:56], make([]byte, 7)) {
		return hello{}, fmt.Errorf("a hello is malformed: % x at byte 48", b[48:56])
	}
	return h, nil
}
