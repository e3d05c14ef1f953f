// Package wire encodes what nodes send each other besides Raft's own messages: appends that a
// follower forwards to the leader, the leader's answers, what replicas tell each other about their
// logs and votes, and how each node is.
//
// The method layout of a message states its bytes, both for encoding and for decoding: see package codec. Only what
// is sent for each append or event has an encoder and a decoder of its own, for speed.
//
// Decoding checks every length before it allocates or slices, and never panics. Decoded slices of bytes, and the texts
// of forwarded events, alias the message. All numbers are unsigned LEB128 in the shortest form unless noted.
package wire

import (
	"errors"
	"unsafe"

	"github.com/google/uuid"

	"sierradb/core/segment"
	"sierradb/internal/base/codec"
)

// Version is the version of the protocol that this node speaks: the highest one of which it knows everything that nodes
// may send each other. Nodes with different versions serve together.
//
//	1  each message is exactly as long as what it says
//	2  a message may have more at its end, which came with a later version: who does not know it passes over it;
//	   messages may come on connections that the node has dialed itself
//	3  a node need not have each bucket: see Placing
//	4  logs may be of format 3: see Deleting
//	5  a store may be of format 4: see Journalling
//	6  a store may be of format 5: see Rewinding, Ticking and Tagging
//	7  a store may be of format 6: see Format6
//	8  a store may be of format 7: see Format7
//	9  reports name stalled compactions, and commit times that are ahead; forwarded appends name heavy senders
//	10 handshakes refuse copies; reports name rejected users, archivers their lease; see LogPoints, OrderingReads
//	11 verdicts name their sender's peers; reports name rejected certificates, copies of the store, and successions;
//	   see ListingReaders
//	12 reports name how far each log is applied
//
// So a later version adds a field at the end of a message, behind all others, and names in actor.Send.Basic how much of
// it was there in version 1. If the message ends with a list of unknown length, a zero comes first, where the next item
// would begin. Before a new kind of message is sent, or one whose old fields mean something else, ask
// actor.Versions.Read.
const Version = 12

// Placing is the version that brought maps, and all that a node needs to serve a bucket without a replica of it.
const Placing = 3

// Deleting is the version that brought format 3: own partitions, with deletions and groups.
const Deleting = 4

// Journalling is the version that brought format 4, and no message. While some node is older, the upgrade may be taken
// back, also after a crash.
const Journalling = 5

// Rewinding is the version that brought format 5, in which a record may set the commit times of a log back, and
// groups store more about parked events.
const Rewinding = 6

// Ticking is the version that brought ticks: in frames between nodes, in forwarded appends, and in logs of format 5.
const Ticking = 6

// Tagging is the version that brought tags and conditions: in forwarded appends, and tags in logs of format 5.
const Tagging = 6

// Transferring is the version that brought questions about files as they are stored, and their size in reports.
const Transferring = 6

// Format6 is the version that brought format 6, and the lookup that counts what a retention policy would delete.
const Format6 = 7

// Resuming is the version that brought RESUME to read servers.
const Resuming = 7

// Archiving is the version that brought the messages of archivers.
const Archiving = 7

// Format7 is the version that brought format 7.
const Format7 = 8

// NewestFormat returns the newest format of logs that a node reads which speaks a version.
func NewestFormat(version uint8) segment.StoreFormat {
	switch {
	case version >= Format7:
		return segment.Format7
	case version >= Format6:
		return segment.Format6
	case version >= Ticking:
		return segment.FormatUpgraded
	case version >= Deleting:
		return segment.FormatCommitTimes
	}
	return 0
}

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
