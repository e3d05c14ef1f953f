package wire

import (
	"bytes"
	"encoding/hex"
	"reflect"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
)

var sentReceipt = event.Receipt{Ref: event.Ref{Partition: 3, Sequence: 300}, Group: 7, CRC: 8, Lease: 9}

var talks = []struct {
	Talk
	bytes string
}{
	{Talk{Conversation: 5, Floor: 2, Numbers: []uint64{4}, Asks: []GroupAsk{{
		Op: OpFail, Group: 7, Holder: 1, Call: 2, Consumer: "w", Count: 10, Bytes: 11, Park: true, Time: actor.Microsecond,
		Skip: 12, Receipts: []event.Receipt{sentReceipt},
	}}}, "000502011404050201770701020a0be8070c0103ac02070809"},
	{Talk{Conversation: 5, IsAnswer: true, Numbers: []uint64{4}, Answers: []GroupAnswer{{
		Alone: true, Count: 1, Dealt: []event.Dealt{{Receipt: sentReceipt, Tries: 2}},
		State: event.GroupState{
			Lag: 1, Oldest: 2, Pending: 3, Delayed: 4, Parked: 5, Consumers: []event.Consumer{{Name: "w", Pending: 3}},
		},
	}}}, "0105000115040200010103ac0207080902010203040501017703"},
	{Talk{Conversation: 5, IsAnswer: true, Numbers: []uint64{4}, Answers: []GroupAnswer{{
		State: event.GroupState{Lag: 1, Oldest: 2, Age: 9},
	}}}, "010500010c040000000001020000000009"},
	{Talk{Conversation: 5, IsAnswer: true, Numbers: []uint64{4}, Answers: []GroupAnswer{{
		Through: &event.Place{Segment: 1, Offset: 8, Item: 2, CRC: 3}, State: event.GroupState{Missed: 4},
	}}}, "01050001110400000000000000000000000108020304"},
	{Talk{Conversation: 5, IsAnswer: true, Numbers: []uint64{4}, Answers: []GroupAnswer{{
		Through: &event.Place{Segment: 1, Offset: 8, Item: 2, CRC: 3}, State: event.GroupState{Missed: 4, Due: 5, Full: 1},
	}}}, "010500011304000000000000000000000001080203040501"},
	{Talk{Conversation: 5, IsAnswer: true, Numbers: []uint64{4}, Answers: []GroupAnswer{{
		Through: &event.Place{Segment: 1, Offset: 8, Item: 2, CRC: 3},
		State:   event.GroupState{Missed: 4, Paused: 1, Held: 6, DelayedAge: 7},
	}}}, "010500011604000000000000000000000001080203040000010607"},
	{Talk{Conversation: 5, IsAnswer: true, Numbers: []uint64{4}, Answers: []GroupAnswer{{
		Dealt: []event.Dealt{{Tries: 2, Number: 7, Cause: event.Failed, Reason: "no"}, {Tries: 1, Number: 9}},
	}}}, "010500011f04000000020000000000020000000000010000000000000701026e6f090000"},
	{Talk{Conversation: 5, Floor: 2, Numbers: []uint64{4}, Asks: []GroupAsk{{Op: OpFail, Reason: "no"}}},
		"000502010f040500000000000000000000026e6f"},
	{Talk{Conversation: 5, Floor: 2, Numbers: []uint64{4}, Asks: []GroupAsk{{Op: OpLeave, Orderly: true}}},
		"000502010c040704000000000000000000"},
	{Talk{Conversation: 5, IsAnswer: true, Numbers: []uint64{4}, Answers: []GroupAnswer{{
		HasDetails: true, Dealt: []event.Dealt{{Cause: event.Failed, Reason: "no", Pending: true, Consumer: "w", Due: 9}},
		State: event.GroupState{Consumers: []event.Consumer{{Name: "w", Pending: 3, Idle: 7}}},
	}}}, "010500011c040800000100000000000000000000000101770301026e6f01770907"},
	{Talk{Conversation: 5, Floor: 2, Term: 3}, "0005020003"},
}

func TestTalk(t *testing.T) {
	for _, c := range talks {
		b := Encode(c.Talk)
		if got := hex.EncodeToString(b); got != c.bytes {
			t.Errorf("%+v is encoded as %s", c.Talk, got)
		}
		for n := range len(b) + 1 {
			if got, err := Decode[Talk](b[:n]); (err == nil && reflect.DeepEqual(got, c.Talk)) != (n == len(b)) {
				t.Errorf("%d of %d bytes: %+v, %v", n, len(b), got, err)
			}
		}
	}
}

func FuzzDecodeTalk(f *testing.F) {
	for _, c := range talks {
		f.Add(Encode(c.Talk))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := Decode[Talk](b)
		if err != nil {
			return
		}
		if again, err := Decode[Talk](Encode(m)); err != nil || !bytes.Equal(Encode(again), Encode(m)) {
			t.Errorf("%+v is encoded as %+v, %v", m, again, err)
		}
	})
}
