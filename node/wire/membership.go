package wire

import (
	"sierradb/core/placement"
	"sierradb/core/varint"
)

// What nodes tell each other about a bucket that not all of them have. Numbers stand in the order of the fields.

// Leader says who leads, as far as the sender's replica knows.
type Leader struct {
	Term uint64
	Node int // -1: nobody; it is sent plus 1
}

// Leave asks the leader whether a replica is still a member. The answer is a Removed, or none.
type Leave struct {
	Replica uint64
	Ready   bool // the map no longer assigns the bucket to its node, which needs the replica no more
}

// Force tells a replica to go on alone, if too few of its voters are left.
type Force struct {
	LastTerm, LastIndex uint64 // where its log ended when it was found to be the best
	Absent              []int  // nodes that have no replica
}

// Encode returns the message with its kind.
func (m Leader) Encode() []byte { return varint.Append([]byte{KindLeader}, m.Term, uint64(m.Node+1)) }

// Encode returns the message with its kind.
func (m Leave) Encode() []byte {
	return appendFlag(varint.Append([]byte{KindLeave}, m.Replica), m.Ready)
}

// Encode returns the message with its kind.
func (m Force) Encode() []byte {
	return appendNodes(varint.Append([]byte{KindForce}, m.LastTerm, m.LastIndex), m.Absent)
}

// DecodeLeader decodes a Leader.
func DecodeLeader(b []byte) (Leader, error) {
	r := readerOf(b)
	m := Leader{Term: r.Uint(), Node: int(r.AtMost(placement.NodesMax)) - 1}
	return m, r.end()
}

// DecodeLeave decodes a Leave.
func DecodeLeave(b []byte) (Leave, error) {
	r := readerOf(b)
	m := Leave{Replica: r.Uint(), Ready: r.byte() != 0}
	return m, r.end()
}

// DecodeForce decodes a Force.
func DecodeForce(b []byte) (Force, error) {
	r := readerOf(b)
	m := Force{LastTerm: r.Uint(), LastIndex: r.Uint(), Absent: r.nodes()}
	return m, r.end()
}

// A relay forwards the appends of a node without a replica. In its streams, Replica is no Raft id: it has the highest
// bit, which none of these has, the index of the node in the lowest 16, and random ones between.
const relayBit = 1 << 63

// RelayID returns the id of a relay.
func RelayID(node uint32, random uint64) uint64 { return relayBit | random<<16 | uint64(uint16(node)) }

// Relay returns the node of the relay whose stream this is, false if it is that of a replica.
func (s Stream) Relay() (node uint32, ok bool) {
	return uint32(uint16(s.Replica)), s.Replica&relayBit != 0
}

// DecodeStream decodes the stream with which a Forward or a list of answers begins.
func DecodeStream(b []byte) (Stream, error) {
	r := readerOf(b)
	s := r.stream()
	return s, r.end()
}

// Answers to a relay are encoded as their stream, and then each with its length before it, as a byte for Repeated and
// an answer. Among fates, one without an error and without events says that the append is not in the log.

// AppendAnswers appends the head of a list of answers to dst. AppendListed adds them.
func AppendAnswers(dst []byte, s Stream) []byte { return appendStream(dst, s) }

// AppendListed appends one answer of a list to dst.
func AppendListed(dst []byte, a Answer) []byte {
	var room [128]byte
	a.Stream = Stream{} // the list has it
	one, _ := AppendPlaced(appendFlag(room[:0], a.Repeated), &a)
	return varint.AppendBytes(dst, one)
}

// DecodeAnswers decodes a list of answers.
func DecodeAnswers(b []byte) (answers []Answer, err error) {
	r := readerOf(b)
	s := r.stream()
	for one := r.item(); one != nil; one = r.item() {
		a, err := DecodeAnswer(one[1:])
		if err != nil {
			return nil, err
		}
		a.Stream, a.Repeated = s, one[0] != 0
		answers = append(answers, a)
	}
	return answers, r.end()
}
