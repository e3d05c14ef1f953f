package wire

import (
	"math"

	"sierradb/core/event"
	"sierradb/core/varint"
)

// Tabling is the version that brought the messages of this file, each of which speaks of many buckets.
const Tabling = 8

// The first byte of such a message. The archiver polls, too, and its own messages begin with 1 and 2.
const (
	KindAskRows    byte = iota + 3 // an AskRows
	KindRows                       // a Rows that answers it
	KindHeartbeats                 // a Rows without a Number, for idle replicas
)

// AskRows asks a node for the state of its replicas of some buckets.
type AskRows struct {
	Number  uint64 // no other question of the sender's node has it, in any life
	Buckets []event.BucketID
}

// Row is the state of one replica.
type Row struct {
	Bucket  event.BucketID
	Term    uint64 // 0: the node says nothing of this bucket, and the other fields are zero
	Replica uint64 // its Raft id
	Commit  uint64
	Voters  []byte // in an answer of a leader: their Raft ids, ascending, as uvarints
}

// Rows has the state of several replicas of a node.
type Rows struct {
	Number uint64 // of the question
	Rows   []Row
}

// Encode returns the message with its kind.
func (m *AskRows) Encode() []byte {
	b := append(make([]byte, 0, 16+2*len(m.Buckets)), KindAskRows)
	b = varint.Append(b, m.Number, uint64(len(m.Buckets)))
	for _, id := range m.Buckets {
		b = varint.Append(b, uint64(id))
	}
	return b
}

// Decode fills in the message, and reuses the memory of its list.
func (m *AskRows) Decode(b []byte) error {
	r := readerOf(b)
	m.Number = r.Uint()
	m.Buckets = m.Buckets[:0]
	for range r.Count(1) {
		m.Buckets = append(m.Buckets, event.BucketID(r.AtMost(math.MaxUint16)))
	}
	return r.end()
}

// Encode returns the message with a kind.
func (m *Rows) Encode(kind byte) []byte {
	b := append(make([]byte, 0, 16+12*len(m.Rows)), kind)
	b = varint.Append(b, m.Number, uint64(len(m.Rows)))
	for i := range m.Rows {
		row := &m.Rows[i]
		b = varint.Append(b, uint64(row.Bucket), row.Term)
		if row.Term > 0 {
			b = varint.AppendBytes(varint.Append(b, row.Replica, row.Commit), row.Voters)
		}
	}
	return b
}

// Decode fills in the message, and reuses the memory of its list.
func (m *Rows) Decode(b []byte) error {
	r := readerOf(b)
	m.Number = r.Uint()
	m.Rows = m.Rows[:0]
	count := r.Count(2)
	if count > math.MaxUint16+1 {
		return ErrMalformed
	}
	for range count {
		row := Row{Bucket: event.BucketID(r.AtMost(math.MaxUint16)), Term: r.Uint()}
		if row.Term > 0 {
			row.Replica = r.Uint()
			row.Commit = r.entry()
			row.Voters = r.Bytes()
		}
		m.Rows = append(m.Rows, row)
	}
	return r.end()
}
