package replica

import (
	"bytes"
	"math"
	"slices"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
)

// fullMessage has every field that travels between nodes, with the longest numbers.
func fullMessage(entries int) *pb.Message {
	most := ptr(uint64(math.MaxUint64))
	e := &pb.Entry{Type: pb.EntryConfChangeV2.Enum(), Term: most, Index: most, Data: make([]byte, 200)}
	return &pb.Message{
		Type: pb.MsgApp.Enum(), To: most, From: most, Term: most, LogTerm: most, Index: most, Commit: most,
		Reject: ptr(true), RejectHint: most, Context: make([]byte, contextMax),
		Entries: slices.Repeat([]*pb.Entry{e}, entries),
	}
}

// FuzzCodec compares both directions with the library of protobuf, which older nodes use.
func FuzzCodec(f *testing.F) {
	for _, m := range []*pb.Message{
		{}, fullMessage(0), fullMessage(3), {Vote: ptr(uint64(1))}, {Type: pb.MessageType(-1).Enum()},
		{Reject: ptr(false), Term: ptr(uint64(0)), Context: []byte{}, Entries: []*pb.Entry{{}, {Data: []byte{}}}},
	} {
		b, err := proto.Marshal(m)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
		f.Add(b[:len(b)/2])
		f.Add(append(b, 0xc0, 0x3e, 1))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		want := new(pb.Message)
		wantErr := proto.Unmarshal(b, want)
		got, err := decodeRaft(b)
		if (err == nil) != (wantErr == nil) || err == nil && !proto.Equal(got, want) {
			t.Fatalf("decoded %v, %v; want %v, %v", got, err, want, wantErr)
		}
		if decodeUsual(b) == nil {
			return
		}
		encoded, err := proto.Marshal(want)
		if mine := encodeRaft(want)[1:]; err != nil || !bytes.Equal(mine, encoded) {
			t.Fatalf("encoded %x, want %x, %v", mine, encoded, err)
		}
	})
}

func TestCodec_Allocations(t *testing.T) {
	m := fullMessage(100)
	var body []byte
	if n := testing.AllocsPerRun(10, func() { body = encodeRaft(m) }); n > 1 {
		t.Errorf("encoding allocates %v times", n)
	}
	if n := testing.AllocsPerRun(10, func() { m, _ = decodeRaft(body[1:]) }); n > 3 || len(m.Entries) != 100 {
		t.Errorf("decoding allocates %v times for %d entries", n, len(m.Entries))
	}
}

// A new field of Raft's messages has to be added to encodeRaft, which would silently leave it out.
func TestCodec_KnowsAllFields(t *testing.T) {
	const local = 3 // snapshot, vote and responses
	m := fullMessage(1)
	for message, want := range map[proto.Message]int{m: 11 + local, m.Entries[0]: 4} {
		if d := message.ProtoReflect().Descriptor(); d.Fields().Len() != want {
			t.Errorf("%s has %d fields, and the codec knows %d", d.Name(), d.Fields().Len(), want)
		}
	}
}
