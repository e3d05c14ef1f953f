package deletion

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"sierradb/core/event"
)

const partitions = 2

var (
	anyID        = rapid.StringMatching(`[ab]{1,2}`)
	anyPrefix    = rapid.StringMatching(`[ab]{0,2}`)
	anyPartition = rapid.Map(rapid.IntRange(0, partitions), func(p int) event.PartitionID { return event.PartitionID(p) })
	anyNumber    = rapid.Uint64Range(0, 4)
)

func drawRecord(t *rapid.T) (r Record) {
	r.Kind = rapid.SampledFrom([]Kind{Trim, Erase, Expire, Keep, Seal}).Draw(t, "kind")
	switch r.Kind {
	case Trim:
		for range rapid.IntRange(1, 2).Draw(t, "streams") {
			r.Firsts = append(r.Firsts, First{anyPartition.Draw(t, "partition"), event.StreamKey{ID: anyID.Draw(t, "id")},
				event.Version(anyNumber.Draw(t, "version"))})
		}
	case Erase:
		r.Event = Numbered{anyPartition.Draw(t, "partition"), event.Sequence(anyNumber.Draw(t, "sequence"))}
	case Expire:
		r.Expiry = Expiry{anyPrefix.Draw(t, "prefix"), MarkOf(event.Place{Segment: anyNumber.Draw(t, "segment")})}
	case Keep:
		r.Rule = event.Rule{Prefix: anyPrefix.Draw(t, "prefix"), MaxLength: anyNumber.Draw(t, "length")}
	}
	return r
}

// fateBy asks each record in turn.
func fateBy(records []Record, ev *event.Event, at event.Place) (fate event.Fate) {
	for _, r := range records {
		for _, f := range r.Firsts {
			if f.Partition == ev.Partition && f.Stream.ID == ev.Stream && ev.Version < f.Version {
				return event.Trimmed
			}
		}
		if r.Kind == Expire && ev.Partition < partitions && strings.HasPrefix(ev.Stream, r.Expiry.Prefix) &&
			at.Segment <= r.Expiry.Through.Segment() {
			return event.Trimmed
		}
		if r.Kind == Erase && r.Event == (Numbered{ev.Partition, ev.Sequence}) {
			fate = event.Erased
		}
	}
	return fate
}

// A snapshot says what its records say, whatever comes after them, and so does its encoding.
func TestState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, snapshots := NewState(partitions), []*State{}
		records := rapid.SliceOfN(rapid.Custom(drawRecord), 1, 12).Draw(t, "records")
		for _, r := range records {
			stored := r.Transaction(partitions).Events[0]
			got := Decode(&event.Event{Name: stored.Name, Payload: stored.Payload})
			if !reflect.DeepEqual(got, r) {
				t.Fatalf("decoded %+v from %+v", got, r)
			}
			s.Apply(&got)
			snapshots = append(snapshots, s.Snapshot())
		}
		ev := event.Event{Stream: anyID.Draw(t, "id"), Partition: anyPartition.Draw(t, "partition"),
			Version: event.Version(anyNumber.Draw(t, "version")), Sequence: event.Sequence(anyNumber.Draw(t, "sequence"))}
		at := event.Place{Segment: 1 + anyNumber.Draw(t, "segment")}
		for i, snapshot := range snapshots {
			encoded := snapshot.Append(nil)
			decoded, want := DecodeState(encoded, partitions), fateBy(records[:i+1], &ev, at)
			if snapshot.Fate(&ev, at) != want || decoded.Fate(&ev, at) != want || len(decoded.Rules()) != len(snapshot.Rules()) {
				t.Fatalf("after %d records: fates %d and %d, want %d", i+1, snapshot.Fate(&ev, at), decoded.Fate(&ev, at), want)
			}
			if DecodeState(encoded[:len(encoded)-1], partitions) != nil {
				t.Fatal("a state that is cut short was decoded")
			}
		}
	})
}

// Older releases have stored expiries in the order of their records.
func TestDecodeState_UnsortedExpiries(t *testing.T) {
	old := NewState(partitions)
	old.expiries = []Expiry{{"b", 3}, {"ab", 9}, {"abd", 11}, {"", 1}, {"a", 5}}
	s := DecodeState(old.Append(nil), partitions)
	for id, want := range map[string]Mark{"": 1, "a": 5, "abc": 9, "abe": 9, "abdd": 11, "ac": 5, "b": 3, "c": 1} {
		if got := s.Expired(id); got != want {
			t.Errorf("stream %q has expired through %d, want %d", id, got, want)
		}
	}
}

func TestDecodeState_ExactRules(t *testing.T) {
	s := NewState(4)
	want := []event.Rule{{Prefix: "a", MaxLength: 1}, {Prefix: "a", MaxAge: 2, Exact: true}, {Prefix: "b", MaxAge: 3}}
	for _, rule := range slices.Backward(want) {
		s.Apply(RuleRecord(rule))
	}
	if got := DecodeState(s.Append(nil), 4).Rules(); !slices.Equal(got, want) {
		t.Errorf("the rules are %+v, want %+v", got, want)
	}
}
