package wire

import (
	"encoding/binary"

	"sierradb/core/event"
)

// What the replicas of a bucket tell each other about themselves. Numbers have a fixed size here, with the lowest byte
// first, and stand in the order of the fields. Replica is the sender's Raft id.

// Stopped says that the sender does not lead any more.
type Stopped struct {
	NoMajority bool // it reached no majority; else it has halted
}

// Join says that the sender has no vote: it asks for a vote, or was asked.
type Join struct {
	Replica uint64
	Last    uint64 // the last entry of its log
	Nonce   uint64 // of the AskVotes that this answers, 0 if nobody has asked
}

// AskVotes asks who has no vote.
type AskVotes struct {
	Nonce uint64
}

// AskEnd asks where the receiver's log ends.
type AskEnd struct {
	Nonce   uint64
	Replica uint64
	Term    uint64 // the receiver confirms nothing to leaders of earlier terms from then on
}

// End answers an AskEnd.
type End struct {
	Nonce   uint64 // of the AskEnd
	Replica uint64
	Led     uint64 // the last term that the sender led, 0 for none
	Term    uint64 // of the last entry of its log
	Index   uint64 // of that entry
	Unsure  bool   // the sender may have lost entries that it had confirmed; since version 6
	// Voters are the sets of voters whose quorums may commit the entries that follow this log; since version 6.
	Voters [][]event.Member
}

// The flags of an End.
const (
	endUnsure = 1 << iota
	endHasVoters
)

// EndBasic is how many bytes of an End nodes of version 1 read.
const EndBasic = 1 + 5*8

// Removed says that a replica is no member any more.
type Removed struct {
	Replica uint64 // the one that was removed
	Term    uint64 // of the sender
}

// AskEntries asks for committed entries, since the sender's are corrupt.
type AskEntries struct {
	First uint64
	Bytes uint32 // of the log: about so many, and one entry at least
}

// Encode returns the message with its kind.
func (m Stopped) Encode() []byte {
	if m.NoMajority {
		return []byte{KindStopped, 1}
	}
	return []byte{KindStopped}
}

// Encode returns the message with its kind.
func (m Join) Encode() []byte { return encode(KindJoin, m.Replica, m.Last, m.Nonce) }

// Encode returns the message with its kind.
func (m AskVotes) Encode() []byte { return encode(KindAskVotes, m.Nonce) }

// Encode returns the message with its kind.
func (m AskEnd) Encode() []byte { return encode(KindAskEnd, m.Nonce, m.Replica, m.Term) }

// Encode returns the message with its kind.
func (m End) Encode() []byte {
	b := encode(KindEnd, m.Nonce, m.Replica, m.Led, m.Term, m.Index)
	if !m.Unsure && len(m.Voters) == 0 {
		return b
	}
	b = append(b, flags(m.Unsure, len(m.Voters) > 0))
	if len(m.Voters) > 0 {
		b = append(b, byte(len(m.Voters)))
	}
	for _, set := range m.Voters {
		b = binary.LittleEndian.AppendUint32(b, uint32(len(set)))
		for _, voter := range set {
			b = binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint64(b, voter.ID), voter.Node)
		}
	}
	return b
}

// Encode returns the message with its kind.
func (m Removed) Encode() []byte { return encode(KindRemoved, m.Replica, m.Term) }

// Encode returns the message with its kind.
func (m AskEntries) Encode() []byte {
	return binary.LittleEndian.AppendUint32(encode(KindAskEntries, m.First), m.Bytes)
}

func encode(kind byte, numbers ...uint64) []byte {
	b := append(make([]byte, 0, 1+8*len(numbers)+4), kind)
	for _, n := range numbers {
		b = binary.LittleEndian.AppendUint64(b, n)
	}
	return b
}

// DecodeStopped decodes a Stopped.
func DecodeStopped(b []byte) Stopped { return Stopped{NoMajority: len(b) > 0 && b[0] != 0} }

// DecodeJoin decodes a Join.
func DecodeJoin(b []byte) (Join, error) {
	r := readerOf(b)
	m := Join{Replica: r.fixed64(), Last: r.fixed64(), Nonce: r.fixed64()}
	return m, r.end()
}

// DecodeAskVotes decodes an AskVotes.
func DecodeAskVotes(b []byte) (AskVotes, error) {
	r := readerOf(b)
	m := AskVotes{Nonce: r.fixed64()}
	return m, r.end()
}

// DecodeAskEnd decodes an AskEnd.
func DecodeAskEnd(b []byte) (AskEnd, error) {
	r := readerOf(b)
	m := AskEnd{Nonce: r.fixed64(), Replica: r.fixed64(), Term: r.fixed64()}
	return m, r.end()
}

// DecodeEnd decodes an End.
func DecodeEnd(b []byte) (End, error) {
	r := readerOf(b)
	m := End{Nonce: r.fixed64(), Replica: r.fixed64(), Led: r.fixed64(), Term: r.fixed64(), Index: r.fixed64()}
	if len(r.Rest) == 0 {
		return m, r.end()
	}
	has := r.byte()
	m.Unsure = has&endUnsure != 0
	if has&endHasVoters == 0 {
		return m, r.end()
	}
	m.Voters = make([][]event.Member, r.byte())
	if len(m.Voters) == 0 {
		r.Fail()
	}
	for i := range m.Voters {
		for n := r.fixed32(); n > 0 && !r.Bad; n-- {
			m.Voters[i] = append(m.Voters[i], event.Member{ID: r.fixed64(), Node: r.fixed32()})
		}
	}
	return m, r.end()
}

// DecodeRemoved decodes a Removed.
func DecodeRemoved(b []byte) (Removed, error) {
	r := readerOf(b)
	m := Removed{Replica: r.fixed64(), Term: r.fixed64()}
	return m, r.end()
}

// DecodeAskEntries decodes an AskEntries.
func DecodeAskEntries(b []byte) (AskEntries, error) {
	r := readerOf(b)
	m := AskEntries{First: r.fixed64(), Bytes: r.fixed32()}
	return m, r.end()
}
