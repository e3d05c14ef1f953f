package replica

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	pb "go.etcd.io/raft/v3/raftpb"

	"sierradb/node/wire"
)

// Raft's messages travel in the encoding of protobuf, whose library allocates each field by itself. This file writes
// and reads the same bytes with a fixed number of allocations for a message.

// The tags of the fields of pb.Message that travel between nodes.
const (
	tagType       = 1 << 3
	tagTo         = 2 << 3
	tagFrom       = 3 << 3
	tagTerm       = 4 << 3
	tagLogTerm    = 5 << 3
	tagIndex      = 6 << 3
	tagEntry      = 7<<3 | byte(protowire.BytesType)
	tagCommit     = 8 << 3
	tagReject     = 10 << 3
	tagRejectHint = 11 << 3
	tagContext    = 12<<3 | byte(protowire.BytesType)
)

// The tags of the fields of pb.Entry.
const (
	tagEntryType  = 1 << 3
	tagEntryTerm  = 2 << 3
	tagEntryIndex = 3 << 3
	tagEntryData  = 4<<3 | byte(protowire.BytesType)
)

// messageRoom is more than a message takes without its entries and the bytes of its context.
const messageRoom = 96

// encodeRaft returns the body for a message to another member. Such a message has no snapshot, vote or responses.
func encodeRaft(m *pb.Message) []byte {
	size := messageRoom + len(m.Context)
	for _, e := range m.Entries {
		size += 1 + protowire.SizeBytes(entrySize(e))
	}
	b := append(make([]byte, 0, size), wire.KindRaft)
	b = appendNumber(b, tagType, m.Type)
	b = appendNumber(b, tagTo, m.To)
	b = appendNumber(b, tagFrom, m.From)
	b = appendNumber(b, tagTerm, m.Term)
	b = appendNumber(b, tagLogTerm, m.LogTerm)
	b = appendNumber(b, tagIndex, m.Index)
	for _, e := range m.Entries {
		b = protowire.AppendVarint(append(b, tagEntry), uint64(entrySize(e)))
		b = appendNumber(b, tagEntryType, e.Type)
		b = appendNumber(b, tagEntryTerm, e.Term)
		b = appendNumber(b, tagEntryIndex, e.Index)
		b = appendBytes(b, tagEntryData, e.Data)
	}
	b = appendNumber(b, tagCommit, m.Commit)
	if m.Reject != nil {
		b = append(b, tagReject, byte(protowire.EncodeBool(*m.Reject)))
	}
	b = appendNumber(b, tagRejectHint, m.RejectHint)
	return appendBytes(b, tagContext, m.Context)
}

func entrySize(e *pb.Entry) int {
	size := numberSize(e.Type) + numberSize(e.Term) + numberSize(e.Index)
	if e.Data != nil {
		size += 1 + protowire.SizeBytes(len(e.Data))
	}
	return size
}

func numberSize[T ~int32 | ~uint64](v *T) int {
	if v == nil {
		return 0
	}
	return 1 + protowire.SizeVarint(uint64(*v))
}

func appendNumber[T ~int32 | ~uint64](b []byte, tag byte, v *T) []byte {
	if v == nil {
		return b
	}
	return protowire.AppendVarint(append(b, tag), uint64(*v))
}

func appendBytes(b []byte, tag byte, v []byte) []byte {
	if v == nil {
		return b
	}
	return protowire.AppendBytes(append(b, tag), v)
}

// decodeRaft decodes a message, whose entries and context may then refer to b. It leaves all that encodeRaft does not
// write to the library, such as the fields of a later version.
func decodeRaft(b []byte) (*pb.Message, error) {
	if m := decodeUsual(b); m != nil {
		return m, nil
	}
	m := new(pb.Message)
	return m, proto.Unmarshal(b, m)
}

// RaftHeader is what a message of Raft says besides its entries, for checkers that may not import Raft.
type RaftHeader struct {
	Type                 string // as Raft names it, such as "MsgVote"
	From, To             uint64
	Term, LogTerm, Index uint64
	Reject               bool
}

// RaftHeaderOf decodes the body of a message between replicas. It returns false if that is no message of Raft.
func RaftHeaderOf(body []byte) (RaftHeader, bool) {
	if len(body) == 0 || body[0] != wire.KindRaft {
		return RaftHeader{}, false
	}
	m, err := decodeRaft(body[1:])
	return RaftHeader{
		Type: pb.MessageType_name[int32(m.GetType())], From: m.GetFrom(), To: m.GetTo(),
		Term: m.GetTerm(), LogTerm: m.GetLogTerm(), Index: m.GetIndex(), Reject: m.GetReject(),
	}, err == nil
}

// field is a number or a string of bytes in a message.
type field struct {
	tag    byte // 0, which no field has, if the field is malformed or of another kind
	number uint64
	bytes  []byte
}

// cutField cuts the first field off b, which must not be empty.
func cutField(b []byte) (f field, rest []byte) {
	n := -1
	switch protowire.Type(b[0] & 0x87) { // the high bit begins a longer tag
	case protowire.VarintType:
		f.number, n = protowire.ConsumeVarint(b[1:])
	case protowire.BytesType:
		f.bytes, n = protowire.ConsumeBytes(b[1:])
		f.bytes = f.bytes[:len(f.bytes):len(f.bytes)]
	}
	if n < 0 {
		return field{}, nil
	}
	f.tag = b[0]
	return f, b[1+n:]
}

// decodedMessage and decodedEntry hold a value together with all that its fields point to.
type (
	decodedMessage struct {
		pb.Message
		kind                                               pb.MessageType
		to, from, term, logTerm, index, commit, rejectHint uint64
		reject                                             bool
	}
	decodedEntry struct {
		pb.Entry
		kind        pb.EntryType
		term, index uint64
	}
)

// store puts a value into its place, and returns the place.
func store[T any](place *T, v T) *T {
	*place = v
	return place
}

// decodeUsual returns nil if the message is malformed or has an unknown field.
func decodeUsual(b []byte) *pb.Message {
	d, entries := new(decodedMessage), 0
	for rest := b; len(rest) > 0; {
		var f field
		f, rest = cutField(rest)
		switch f.tag {
		case tagType:
			d.Type = store(&d.kind, pb.MessageType(f.number))
		case tagTo:
			d.To = store(&d.to, f.number)
		case tagFrom:
			d.From = store(&d.from, f.number)
		case tagTerm:
			d.Term = store(&d.term, f.number)
		case tagLogTerm:
			d.LogTerm = store(&d.logTerm, f.number)
		case tagIndex:
			d.Index = store(&d.index, f.number)
		case tagEntry:
			entries++
		case tagCommit:
			d.Commit = store(&d.commit, f.number)
		case tagReject:
			d.Reject = store(&d.reject, f.number != 0)
		case tagRejectHint:
			d.RejectHint = store(&d.rejectHint, f.number)
		case tagContext:
			d.Context = f.bytes
		default:
			return nil
		}
	}
	if entries == 0 {
		return &d.Message
	}
	decoded := make([]decodedEntry, entries)
	d.Entries = make([]*pb.Entry, 0, entries)
	for rest := b; len(d.Entries) < entries; {
		var f field
		f, rest = cutField(rest)
		if f.tag != tagEntry {
			continue
		}
		e := &decoded[len(d.Entries)]
		if !e.decode(f.bytes) {
			return nil
		}
		d.Entries = append(d.Entries, &e.Entry)
	}
	return &d.Message
}

// decode reports whether b is well-formed and has only known fields.
func (e *decodedEntry) decode(b []byte) bool {
	for len(b) > 0 {
		var f field
		f, b = cutField(b)
		switch f.tag {
		case tagEntryType:
			e.Type = store(&e.kind, pb.EntryType(f.number))
		case tagEntryTerm:
			e.Term = store(&e.term, f.number)
		case tagEntryIndex:
			e.Index = store(&e.index, f.number)
		case tagEntryData:
			e.Data = f.bytes
		default:
			return false
		}
	}
	return true
}
