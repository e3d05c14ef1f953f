package wire

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/core/segment"
	"sierradb/internal/base/logpoint"
	"sierradb/vfs"
)

// coding encodes and decodes one type of message.
type coding struct {
	encode func(any) []byte
	decode func([]byte) (any, error)
}

func codecOf[M any](encode func(M) []byte, decode func([]byte) (M, error)) coding {
	return coding{func(m any) []byte { return encode(m.(M)) }, func(b []byte) (any, error) { return decode(b) }}
}

var (
	leaderCodec        = codecOf(Encode[Leader], Decode[Leader])
	leaveCodec         = codecOf(Encode[Leave], Decode[Leave])
	forceCodec         = codecOf(Encode[Force], Decode[Force])
	changeRequestCodec = codecOf(Encode[ChangeRequest], Decode[ChangeRequest])
	verdictCodec       = codecOf(Encode[Verdict], Decode[Verdict])
	packetCodec        = codecOf(func(p Packet) []byte { return AppendPacket(nil, &p) }, DecodePacket)
	askCodec           = codecOf(func(a Ask) []byte { return AppendAsk(nil, &a) }, DecodeAsk)
	answersCodec       = codecOf(encodeAnswers, DecodeAnswers)
	itemsCodec         = codecOf(encodeItems, Items)
	replyCodec         = codecOf(encodeReply, func(b []byte) (m Reply, err error) {
		err = DecodeReply(b, &m)
		return m, err
	})
)

func encodeAnswers(answers []Answer) []byte {
	var s Stream
	if len(answers) > 0 {
		s = answers[0].Stream
	}
	b := AppendAnswers(nil, s)
	for _, a := range answers {
		b = AppendListed(b, a)
	}
	return b
}

func encodeItems(items [][]byte) (body []byte) {
	for _, item := range items {
		body = AppendItem(body, item)
	}
	return body
}

func encodeReply(m Reply) []byte {
	var events []byte
	for _, e := range m.Events {
		events = AppendLocated(events, e)
	}
	return AppendReply(nil, &m, events)
}

// id16 is a uuid that has only its first byte.
func id16(first string) string { return first + strings.Repeat("00", 15) }

var (
	relayed = Stream{Replica: 9, Life: 7, Term: 300}
	key     = event.StreamKey{Key: uuid.UUID{5}, ID: "s"}
	keyHex  = id16("05") + " 0173"
)

// placing has one of each message that version 3 has brought. A space stands between fields. One that ends with a list
// may be cut behind an item: ends says where.
var placing = []struct {
	name string
	coding
	message any
	golden  string
	ends    []int
}{
	{"leader", leaderCodec, Leader{Term: 300, Node: 4}, "0e ac02 05", nil},
	{"no leader", leaderCodec, Leader{Term: 1, Node: -1}, "0e 01 00", nil},
	{"leave", leaveCodec, Leave{Replica: 300, Ready: true}, "12 ac02 01", nil},
	{"force", forceCodec, Force{LastTerm: 3, LastIndex: 300, Absent: []int{0, 1023}}, "13 03 ac02 02 00 ff07", nil},
	{"wish", changeRequestCodec, ChangeRequest{Nonce: 9, Base: 300, Change: placement.Change{
		Kind: placement.Abandon, Nodes: []int{4, 2}, ID: uuid.UUID{8}, Factor: 5,
	}}, "02 09 ac02 06 02 04 02 " + id16("08") + " 05", nil},
	{"verdict", verdictCodec, Verdict{Nonce: 9, Number: 300, Later: true, Refusal: "no"}, "03 09 ac02 01 026e6f", nil},
	{"answers", answersCodec, []Answer{
		{Stream: relayed, Number: 6, First: 2, Repeated: true,
			Assigned: []event.Assigned{{ID: uuid.UUID{8}, Version: 1, Timestamp: 300}}},
		{Stream: relayed, Number: 7, Err: &Error{Text: "no", Cause: event.ErrBusy}},
		{Stream: relayed, Number: 8, Assigned: []event.Assigned{}},
	}, "09 07 ac02  1f 01 000000 06 00 02 01 " + id16("08") + " 01 ac02 00000000" +
		"  09 00 000000 07 05 026e6f  0c 00 000000 08 00 00 00 00000000", []int{4, 36, 46}},
	{"packet", packetCodec, Packet{Conversation: 9, ReadServer: 8, Number: 300, Acked: 6, Missing: true,
		Body: []byte("body")},
		"09 08 ac02 06 01 04626f6479", nil},
	{"over", packetCodec, Packet{Conversation: 9, Over: true}, "09 00 00 00 02 00", nil},
	{"items", itemsCodec, [][]byte{{7}, {8, 9}}, "01 07  02 0809", []int{0, 2}},
	{"scan", askCodec, Ask{ID: 9, Kind: AskLookup, AllPartitions: true, Selection: event.Selection{
		Kind: event.ScanStream, Partition: 300, From: 1, To: 2, Limit: 3, ID: uuid.UUID{8}, Stream: key, Prefix: "p",
		Reverse: true,
	}}, "09 01 00 41 00  02 ac02 01 02 03 " + id16("08") + keyHex + " 0170  00 00", nil},
	{"subscribe", askCodec, Ask{
		ID: 9, Kind: AskLookup, Known: true, Fetches: true, FetchLimit: LocatedMax,
		Selection: event.Selection{Kind: event.Subscribe, Home: true},
		Sources:   []event.Source{{Partition: 1}, {Partition: 2, Home: true, Stream: &key}}, Next: []uint64{4, 300},
		Behind: &event.Place{Segment: 1, Offset: 72, Item: 3, CRC: 300},
	}, "09 01 00 aa 8020  06 00 00 00 00 " + id16("00") + id16("00") + " 00 00  02 01 00 02 03 " + keyHex +
		" 02 04 ac02  01 48 03 ac02", nil},
	{"numbers", askCodec, Ask{ID: 9, Kind: AskNumbers, AtEnd: true, Sources: []event.Source{{Partition: 1}}},
		"09 04 00 04 00  00 00 00 00 00 " + id16("00") + id16("00") + " 00 00  01 01 00  00", nil},
	{"fetch", askCodec, Ask{ID: 10, Kind: AskFetch, Subscriber: 9, AtOnce: true, FetchLimit: 64}, "0a 02 09 10 40", nil},
	{"fetch small", askCodec, Ask{ID: 10, Kind: AskFetch, Subscriber: 9, FetchLimit: 64, FetchBytes: 5, PreviewAbove: 6},
		"0a 02 09 00 40 05 06", []int{5, 6}},
	{"preview", replyCodec, Reply{ID: 9, Broken: true, PreviewSource: 1, Preview: &segment.Preview{
		Place: event.Place{Segment: 1, Offset: 72, Item: 3}, Partition: 2, Sequence: 7, Rank: -1,
	}}, "09 02 00  00 00 00  00000000 00000000  00 00 00  0000  01 01480300 01 02 07 ffffffffffffffffff01", []int{19}},
	{"filter", askCodec, Ask{ID: 9, Kind: AskLookup, Filter: &event.Filter{Prefix: "p", Tags: []string{"t"}}},
		"09 01 00 00 00  00 00 00 00 00 " + id16("00") + id16("00") + " 00 00  00 00  00 00 00  01 0170 01 00 01 0174",
		[]int{46, 47, 48, 49}},
	{"resume", askCodec, Ask{ID: 9, Kind: AskLookup, Resume: true},
		"09 01 00 00 00  00 00 00 00 00 " + id16("00") + id16("00") + " 00 00  00 00  00 00 00  00 01",
		[]int{46, 47, 48, 49, 50}},
	{"resume after a restore", askCodec, Ask{ID: 9, Kind: AskLookup, Resume: true, BeforeRestore: true},
		"09 01 00 00 00  00 00 00 00 00 " + id16("00") + id16("00") + " 00 00  00 00  00 00 00  00 02",
		[]int{46, 47, 48, 49, 50}},
	{"resume with a filter", askCodec, Ask{ID: 9, Kind: AskLookup, Filter: &event.Filter{Prefix: "p"}, Resume: true},
		"09 01 00 00 00  00 00 00 00 00 " + id16("00") + id16("00") + " 00 00  00 00  00 00 00  01 0170 01 00 00  01",
		[]int{46, 47, 48, 49, 55}},
	{"read index", askCodec, Ask{ID: 9, Kind: AskLookup, ReadIndex: logpoint.Point{Term: 2, Leader: 11, Index: 300}},
		"09 01 00 00 00  00 00 00 00 00 " + id16("00") + id16("00") + " 00 00  00 00  00 00 00  00  03 02 0b ac02",
		[]int{46, 47, 48, 49, 50}},
	{"fetched", replyCodec, Reply{ID: 9, Fetched: logpoint.Point{Term: 2, Leader: 11, Index: 300}, MayOutlastPage: true},
		"09 00 00  00 00 00  00000000 00000000  00 00 00  0000  09 02 0b ac02 01", []int{19}},
	{"applied", replyCodec, Reply{ID: 9, Applied: 300},
		"09 00 00  00 00 00  00000000 00000000  00 00 00  0000  08 ac02", []int{19}},
	{"erased", replyCodec, Reply{ID: 9, Erased: 300},
		"09 00 00  00 00 00  00000000 00000000  00 00 00  0000  07 ac02", []int{19}},
	{"purged", replyCodec, Reply{ID: 9, Purged: 300},
		"09 00 00  00 00 00  00000000 00000000  00 00 00  0000  05 ac02", []int{19}},
	{"resumed", replyCodec, Reply{ID: 9, Lost: []uint64{300, 0}},
		"09 00 00  00 00 00  00000000 00000000  00 00 00  0000  04 02 ac02 00", []int{19}},
	{"skips", replyCodec, Reply{ID: 9, Events: []Located{{Segment: 2, Offset: 80}}, Skips: []Skip{{300, 4}}},
		"09 00 00  00 00 00  00000000 00000000  00 00  02 50 00 00 00  00  0000  02 01 ac02 04", []int{24}},
	{"forget", askCodec, Ask{ID: 11, Kind: AskDrop, Subscriber: 9}, "0b 03 09 00 00", nil},
	{"reply", replyCodec, Reply{
		First: 41, Rules: []event.Rule{{Prefix: "p", MaxAge: 1000, MaxLength: 5}},
		ID: 9, Found: true, Last: 300, Behind: event.Place{Segment: 1, Offset: 72, Item: 3, CRC: 4},
		FetchBehind: event.Place{Segment: 2, Offset: 80, Item: 5, CRC: 6}, Next: []uint64{7},
		Streams: []event.StreamEnd{{Stream: key, Partition: 2, Last: 3}},
		Events: []Located{
			{Segment: 2, Offset: 80, Item: 4, Source: 1, Frame: []byte("frame")}, {Segment: 2, Offset: 80, Item: 5},
		},
	}, "09 01 ac02  00 00 00  01 48 03 04  02 50 05 06  01 07  01 " + keyHex + " 02 03" +
		"  02 50 04 01 056672616d65  02 50 05 00 00  00  29 01 0170 e807 05", nil},
	{"errors", replyCodec, Reply{
		ID: 9, Broken: true, Err: &Error{Text: "a", Cause: event.ErrWrongPosition},
		EndLost:  &Error{Text: "b", Cause: vfs.ErrIO},
		FetchErr: &event.LostError{What: "c", Next: "7", Why: &Error{Text: "d", Cause: event.ErrCorrupt}},
	}, "09 02 00  0f 0161  10 0162  ff 0163 0137 0b 0164  00000000 00000000  00 00 00  0000", nil},
	{"lost without a cause", replyCodec, Reply{ID: 9, Err: &event.LostError{What: "c", Next: "7"}},
		"09 00 00  ff 0163 0137 00  00 00  00000000 00000000  00 00 00  0000", nil},
}

func TestPlacing_Golden(t *testing.T) {
	for _, m := range placing {
		if got := hex.EncodeToString(m.encode(m.message)); got != strings.ReplaceAll(m.golden, " ", "") {
			t.Errorf("%s: %s, want %s", m.name, got, m.golden)
		}
	}
	kinds := []byte{KindAskLeader, KindAskFates, KindAnswers, KindFates, KindReplies, PlanMap}
	if want := []byte{13, 15, 16, 17, 20, 1}; !bytes.Equal(kinds, want) {
		t.Errorf("the other kinds are %d, want %d", kinds, want)
	}
}

// TestPlacing_Cut: what a message says is read whole or not at all, and what a later version adds is passed over.
func TestPlacing_Cut(t *testing.T) {
	for _, m := range placing {
		b := m.encode(m.message)
		for _, later := range []string{"", "\x00\x00\x00\x00later"} {
			if got, err := m.decode(append(slices.Clone(b), later...)); err != nil || !reflect.DeepEqual(got, m.message) {
				t.Errorf("%s with %q at its end is read as %+v, %v", m.name, later, got, err)
			}
		}
		for n := range b {
			if _, err := m.decode(b[:n]); errors.Is(err, ErrMalformed) == slices.Contains(m.ends, n) {
				t.Errorf("%s: %d of %d bytes: %v", m.name, n, len(b), err)
			}
		}
	}
}

// TestAnswers_LaterField: each answer of a list may grow, too.
func TestAnswers_LaterField(t *testing.T) {
	want := Answer{Stream: relayed, Number: 6, Assigned: []event.Assigned{}, Place: event.Place{Segment: 1, Offset: 72}}
	one := append(AppendListed(nil, want), "later"...)
	one[0] += byte(len("later"))
	got, err := DecodeAnswers(append(AppendAnswers(nil, relayed), one...))
	if err != nil || !reflect.DeepEqual(got, []Answer{want}) {
		t.Errorf("%+v, %v", got, err)
	}
}

// TestPlacing_Refuses: nothing arrives with which its receiver would leave its lists, or be made to allocate.
func TestPlacing_Refuses(t *testing.T) {
	subscribe := event.Selection{Kind: event.Subscribe}
	for what, c := range map[string]struct {
		coding
		message any
	}{
		"a leader that no index names": {leaderCodec, Leader{Node: placement.NodesMax}},
		"a node that no index names":   {forceCodec, Force{Absent: []int{placement.NodesMax}}},
		"more nodes than indexes":      {forceCodec, Force{Absent: make([]int, placement.NodesMax+1)}},
		"a wish for nothing":           {changeRequestCodec, ChangeRequest{}},
		"an unknown wish": {changeRequestCodec,
			ChangeRequest{Change: placement.Change{Kind: placement.Undemote + 1}}},
		"too long a scan":           {askCodec, Ask{Selection: event.Selection{Limit: LocatedMax + 1}}},
		"too large a fetch":         {askCodec, Ask{Kind: AskFetch, FetchLimit: LocatedMax + 1}},
		"a home without a stream":   {askCodec, Ask{Sources: []event.Source{{Home: true}}}},
		"a source without a number": {askCodec, Ask{Selection: subscribe, Sources: make([]event.Source, 1)}},
		"a place before its file":   {askCodec, Ask{Behind: &event.Place{Offset: -8}}},
		"an event before its file":  {replyCodec, Reply{Events: []Located{{Segment: 1, Offset: -8}}}},
		"an event of no source":     {replyCodec, Reply{Events: []Located{{Segment: 1, Source: -1}}}},
		"too many events":           {replyCodec, Reply{Events: slices.Repeat([]Located{{Segment: 1}}, LocatedMax+1)}},
	} {
		if _, err := c.decode(c.encode(c.message)); !errors.Is(err, ErrMalformed) {
			t.Errorf("%s: %v, want ErrMalformed", what, err)
		}
	}
	if items, err := Items(make([]byte, 1<<20)); len(items) > 0 || err != nil {
		t.Errorf("zeros are %d items, %v", len(items), err)
	}
}

// TestReads_OwnTheirMemory: asks and replies outlive their packet, but for frames.
func TestReads_OwnTheirMemory(t *testing.T) {
	for _, m := range placing {
		_, isAsk := m.message.(Ask)
		if r, isReply := m.message.(Reply); isReply {
			r.Events = nil
			m.message = r
		} else if !isAsk {
			continue
		}
		b := m.encode(m.message)
		got, err := m.decode(b)
		clear(b)
		if err != nil || !reflect.DeepEqual(got, m.message) {
			t.Errorf("%s has become %+v, %v", m.name, got, err)
		}
	}
}

func TestDecodeReply_DropsTheLastOne(t *testing.T) {
	m := Reply{Found: true, Next: []uint64{1}, Streams: make([]event.StreamEnd, 1), Events: make([]Located, 2)}
	lost := &event.LostError{What: "version 3 is lost", Next: "4", Why: &event.CorruptionError{File: "f", Reason: "r"}}
	if err := DecodeReply(encodeReply(Reply{ID: 2, Err: fmt.Errorf("%w", lost)}), &m); err != nil {
		t.Fatal(err)
	}
	if m.Found || len(m.Next)+len(m.Streams)+len(m.Events) > 0 {
		t.Errorf("%+v has something of the reply before", m)
	}
	if !errors.As(m.Err, new(*event.LostError)) || !errors.Is(m.Err, event.ErrCorrupt) || m.Err.Error() != lost.Error() {
		t.Errorf("%v arrives as %v", lost, m.Err)
	}
}

func TestRelayID(t *testing.T) {
	for _, random := range []uint64{0, 1<<64 - 1} {
		s, err := DecodeStream(AppendForward(nil, Stream{Replica: RelayID(1023, random)}, 1))
		if node, ok := s.Relay(); err != nil || !ok || node != 1023 {
			t.Errorf("the relay of node 1023 is taken for that of %d, %t, %v", node, ok, err)
		}
	}
	if _, ok := (Stream{Replica: 1<<63 - 1}).Relay(); ok {
		t.Error("the highest Raft id is taken for a relay")
	}
}

func FuzzDecodePlacing(f *testing.F) {
	for i, m := range placing {
		f.Add(uint8(i), m.encode(m.message))
	}
	f.Fuzz(func(t *testing.T, which uint8, b []byte) {
		c := placing[int(which)%len(placing)]
		m, err := c.decode(b)
		if err != nil {
			return
		}
		// Bytes are compared, since an unknown code of an error is read as none of the known ones.
		encoded := c.encode(m)
		if again, err := c.decode(encoded); err != nil || !bytes.Equal(c.encode(again), encoded) {
			t.Errorf("%+v is encoded as %+v, %v", m, again, err)
		}
	})
}

// Exact retention policies come last, where a node before version 7 does not look.
func TestReply_ExactRules(t *testing.T) {
	prefix, exact := event.Rule{Prefix: "p", MaxAge: 1000}, event.Rule{Prefix: "p", MaxLength: 1, Exact: true}
	older := AppendReply(nil, &Reply{Rules: []event.Rule{prefix}}, nil)
	encoded := AppendReply(nil, &Reply{Rules: []event.Rule{exact, prefix}, Format: segment.Format7}, nil)
	if want := string(older) + "\x03\x01\x01p\x00\x01\x06\x07"; string(encoded) != want {
		t.Errorf("the reply is %x, want %x", encoded, want)
	}
	var got Reply
	err := DecodeReply(encoded, &got)
	if err != nil || got.Format != segment.Format7 || !slices.Equal(got.Rules, []event.Rule{prefix, exact}) {
		t.Errorf("the reply is decoded as %+v: %v", got, err)
	}
}

// The fields come last, where a node of version 12 does not look.
func TestReads_WithTrimmed(t *testing.T) {
	for _, scope := range []event.TrimmedScope{{IsAsked: true}, {IsAsked: true, HasKey: true, Key: [16]byte{1}}} {
		a := Ask{Kind: AskLookup, Filter: &event.Filter{Prefix: "p"}}
		older := AppendAsk(nil, &a)
		a.WithTrimmed = scope
		if !bytes.HasPrefix(AppendAsk(nil, &a), older) {
			t.Errorf("%+v changes the earlier fields", scope)
		}
		a.Filter = nil
		if got, err := DecodeAsk(AppendAsk(nil, &a)); got.WithTrimmed != scope || err != nil {
			t.Errorf("%+v is decoded as %+v: %v", scope, got.WithTrimmed, err)
		}
	}
	events := AppendLocated(nil, Located{Segment: 1})
	for index, isValid := range []bool{true, false} {
		var got Reply
		sent := Reply{OnlyTrimmed: []uint64{uint64(index)}}
		err := DecodeReply(AppendReply(nil, &sent, events), &got)
		if isValid != (err == nil) || isValid && !slices.Equal(got.OnlyTrimmed, sent.OnlyTrimmed) {
			t.Errorf("the index %d of one event is decoded as %v: %v", index, got.OnlyTrimmed, err)
		}
	}
}
