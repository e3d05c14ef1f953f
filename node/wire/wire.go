// Package wire encodes what nodes send each other besides Raft's own messages: appends that a
// follower forwards to the leader, the leader's answers, what replicas tell each other about their
// logs and votes, and how each node is.
//
// The method layout of a message states its bytes, both for encoding and for decoding: see package codec. Only what
// is sent for each append or event has an encoder and a decoder of its own, for speed.
//
// Decoding checks every length before it allocates or slices, and never panics. Decoded slices of bytes, and the texts
// of forwarded events, alias the message. All numbers are unsigned LEB128 in the shortest form unless noted.
//
// A library such as Protocol Buffers has its own encoding, and these bytes can't change, because nodes of the last
// release read them during an upgrade. A mistaken change of a layout changes the encoder and the decoder alike, so only
// the tests with stored example bytes notice it.
//
// Forwarded appends, remote reads and groups each repeat lost messages in their own way, on purpose. A follower learns
// of success from its log, a remote read resends only what is reported missing, and a coordinator repeats its request
// at a fixed interval. A rolling upgrade needs all three, so a common protocol would be a fourth.
package wire

import (
	"errors"
	"unsafe"

	"github.com/google/uuid"

	"sierradb/core/segment"
	"sierradb/internal/base/codec"
)

const (
	// Version is the version of the protocol that this node speaks. A later version adds a field at the end of a message,
	// and sends a new kind of message only to the nodes that speak that version: see actor.Versions.
	Version = 13
	// Oldest is the version of the previous release. The handshake refuses a node that speaks an older one.
	Oldest = 12
)

// newestFormats has the newest store format that a node reads, by the version that it speaks.
var newestFormats = [Version + 1]segment.StoreFormat{12: segment.Format7, 13: segment.Format8}

// NewestFormat returns the newest store format that both this node and a node of a version read.
func NewestFormat(version uint8) segment.StoreFormat { return newestFormats[min(version, Version)] }

// ErrMalformed is returned for a message that can't be decoded.
var ErrMalformed = errors.New("malformed message")

// reader takes a message apart. After the first fault everything that it returns is zero.
type reader struct{ codec.Coder }

func readerOf(b []byte) reader { return reader{*codec.Reader(b)} }

func (r *reader) byte() byte {
	if len(r.Rest) == 0 {
		r.Fail()
		return 0
	}
	v := r.Rest[0]
	r.Rest = r.Rest[1:]
	return v
}

func (r *reader) id() (id uuid.UUID) {
	if len(r.Rest) < len(id) {
		r.Fail()
		return id
	}
	r.Rest = r.Rest[copy(id[:], r.Rest):]
	return id
}

// item reads the next one of a list that ends with the message, or with a zero. It returns nil behind the last.
func (r *reader) item() []byte {
	if len(r.Rest) == 0 {
		return nil
	}
	return r.Bytes()
}

// text reads a string that aliases the message.
func (r *reader) text() string {
	b := r.Bytes()
	return unsafe.String(unsafe.SliceData(b), len(b))
}

// end returns ErrMalformed if anything was wrong. What is left over came with a later version.
func end(c *codec.Coder) error {
	if c.Bad {
		return ErrMalformed
	}
	return nil
}

func appendFlag(dst []byte, v bool) []byte {
	if v {
		return append(dst, 1)
	}
	return append(dst, 0)
}
