package wire

import (
	"math"

	"sierradb/core/segment"
	"sierradb/core/varint"
)

// Comparing is the version that brought the comparison of logs.
const Comparing = 8

// AskFingerprint asks a voter for the fingerprint of its log, up to Index or else up to its last applied entry.
type AskFingerprint struct {
	Nonce        uint64
	Replica      uint64 // the sender's Raft id
	After, Index uint64 // see [segment.Fingerprint]
}

// Fingerprint answers an AskFingerprint.
type Fingerprint struct {
	Nonce   uint64 // of the question
	Replica uint64 // the sender's Raft id
	segment.Fingerprint
	Fork uint64 // see [segment.Divergence]
}

// Encode returns the message with its kind.
func (m AskFingerprint) Encode() []byte {
	return varint.Append([]byte{KindAskFingerprint}, m.Nonce, m.Replica, m.After, m.Index)
}

// Encode returns the message with its kind.
func (m Fingerprint) Encode() []byte {
	b := varint.Append([]byte{KindFingerprint}, m.Nonce, m.Replica, m.After, m.Index, m.Terms)
	return varint.Append(appendFlag(b, m.IsRead), m.Term, uint64(m.CRC), m.Fork)
}

// DecodeAskFingerprint decodes an AskFingerprint.
func DecodeAskFingerprint(b []byte) (AskFingerprint, error) {
	r := readerOf(b)
	m := AskFingerprint{Nonce: r.Uint(), Replica: r.Uint(), After: r.entry(), Index: r.entry()}
	return m, r.end()
}

// DecodeFingerprint decodes a Fingerprint.
func DecodeFingerprint(b []byte) (Fingerprint, error) {
	r := readerOf(b)
	m := Fingerprint{Nonce: r.Uint(), Replica: r.Uint()}
	m.Fingerprint = segment.Fingerprint{
		After: r.entry(), Index: r.entry(), Terms: r.Uint(),
		IsRead: r.AtMost(1) == 1, Term: r.Uint(), CRC: uint32(r.AtMost(math.MaxUint32)),
	}
	m.Fork = r.entry()
	return m, r.end()
}

// entry reads the index of an entry.
func (r *reader) entry() uint64 { return r.AtMost(math.MaxInt64) }
