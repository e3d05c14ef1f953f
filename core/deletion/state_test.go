package deletion

import (
	"maps"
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
	r.Kind = rapid.SampledFrom([]Kind{
		Trim, TrimErase, Erase, Expire, Expire, Keep, KeepStream, Seal, Purge, PurgeErased, History,
	}).Draw(t, "kind")
	switch r.Kind {
	case Trim, TrimErase:
		for range rapid.IntRange(1, 2).Draw(t, "streams") {
			r.Firsts = append(r.Firsts, First{anyPartition.Draw(t, "partition"), event.StreamKey{ID: anyID.Draw(t, "id")},
				event.Version(anyNumber.Draw(t, "version"))})
		}
	case Erase:
		r.Event = Numbered{anyPartition.Draw(t, "partition"), event.Sequence(anyNumber.Draw(t, "sequence"))}
	case Expire:
		r.Expiry = Expiry{anyPrefix.Draw(t, "prefix"), MarkOf(event.Place{Segment: anyNumber.Draw(t, "segment")})}
	case Keep, KeepStream:
		r.Rule = event.Rule{Prefix: anyPrefix.Draw(t, "prefix"), MaxLength: anyNumber.Draw(t, "length")}
		r.Rule.Exact = r.Kind == KeepStream
	case Purge:
		r.Archival.Purged = Mark(anyNumber.Draw(t, "mark"))
	case PurgeErased:
		r.Archival.Erased = Mark(anyNumber.Draw(t, "mark"))
	case History:
		r.Archival.History = anyNumber.Draw(t, "history")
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

// isErasedBy asks each erasure in turn.
func isErasedBy(records []Record, ev *event.Event) bool {
	return slices.ContainsFunc(records, func(r Record) bool {
		return r.Kind.Erases() && fateBy([]Record{r}, ev, event.Place{}) != event.Kept
	})
}

// summary is what a state says beside the fates.
type summary struct {
	archival Archival
	rules    []event.Rule
	bytes    int64
	length   int
}

func summaryOf(s *State) summary {
	return summary{s.Archival(), append([]event.Rule{}, s.Rules()...), s.Bytes(), s.Len()}
}

// summaryBy adds up records. An expiry takes memory only while no other one covers it.
func summaryBy(records []Record) summary {
	sum := summary{rules: []event.Rule{}}
	trimmed, erased, expiries := map[First]bool{}, map[Numbered]bool{}, map[Expiry]bool{}
	for _, r := range records {
		for _, f := range r.Firsts {
			if stream := (First{f.Partition, f.Stream, 0}); f.Version > 0 && !trimmed[stream] {
				trimmed[stream] = true
				sum.bytes += TrimBytes + int64(len(f.Stream.ID))
			}
		}
		sum.archival.Purged = max(sum.archival.Purged, r.Archival.Purged)
		sum.archival.Erased = max(sum.archival.Erased, r.Archival.Erased)
		switch r.Kind {
		case Erase:
			erased[r.Event] = true
		case Expire:
			expiries[r.Expiry] = true
		case History:
			sum.archival.History = r.Archival.History
		case Keep, KeepStream:
			sum.rules = slices.DeleteFunc(sum.rules, func(o event.Rule) bool { return o.CompareScope(r.Rule) == 0 })
			if r.Rule.MaxLength > 0 {
				sum.rules = append(sum.rules, r.Rule)
			}
		}
	}
	slices.SortFunc(sum.rules, event.Rule.CompareScope)
	sum.bytes += EraseBytes * int64(len(erased))
	sum.length = len(trimmed) + len(erased)
	for e := range expiries {
		covers := func(o Expiry) bool { return o != e && strings.HasPrefix(e.Prefix, o.Prefix) && o.Through >= e.Through }
		if e.Through > 0 && !slices.ContainsFunc(slices.Collect(maps.Keys(expiries)), covers) {
			sum.length++
		}
	}
	return sum
}

// checkFates asks a state for every event that the drawn records could concern.
func checkFates(t *rapid.T, s *State, records []Record) {
	for _, id := range []string{"a", "b", "aa", "ab", "ba", "bb"} {
		for n := range (partitions + 1) * 5 {
			ev := event.Event{
				Stream: id, Partition: event.PartitionID(n / 5), Version: event.Version(n % 5), Sequence: event.Sequence(n % 5),
			}
			at := event.Place{Segment: uint64(1 + n%5)}
			if got, want := s.Fate(&ev, at), fateBy(records, &ev, at); got != want {
				t.Fatalf("after %d records, %+v has the fate %d, want %d", len(records), ev, got, want)
			}
			if got := s.HasErased(&ev); got != isErasedBy(records, &ev) {
				t.Fatalf("after %d records, %+v is erased: %t", len(records), ev, got)
			}
			trimsAny := s.ReportedPrefixes(&event.Filter{Prefix: id[:1]}, event.TrimmedScope{IsAsked: true})
			isOnlyTrimmed := s.Fate(&ev, at) == event.Trimmed && !s.HasErased(&ev) && ev.Partition < partitions
			if isOnlyTrimmed && (trimsAny == nil || !trimsAny.HasPrefixOf(id)) {
				t.Fatalf("after %d records, a reader would miss %+v with the prefixes %+v", len(records), ev, trimsAny)
			}
		}
	}
}

// A snapshot says what its records say, whatever comes after them, and so does its encoding.
func TestState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, snapshots := NewState(partitions), []*State{}
		var current Current
		records := rapid.SliceOfN(rapid.Custom(drawRecord), 8, 20).Draw(t, "records")
		for _, r := range records {
			stored := r.Transaction(partitions).Events[0]
			got := Decode(&event.Event{Name: stored.Name, Payload: stored.Payload})
			if !reflect.DeepEqual(got, r) {
				t.Fatalf("decoded %+v from %+v", got, r)
			}
			cut := event.Event{Name: stored.Name, Payload: stored.Payload[:max(len(stored.Payload)-1, 0)]}
			if r.Kind != Seal && Decode(&cut).Kind != "" {
				t.Fatalf("%+v is decoded although it is cut short", r)
			}
			before, grows := s.Bytes(), current.Grows(&got)
			s.Apply(&got)
			snapshots = append(snapshots, s.Snapshot())
			current.Set(NewSet(s).Snapshot())
			if r.Kind.SetsRule() && !reflect.DeepEqual(*RuleRecord(r.Rule), r) {
				t.Fatalf("the record of %+v is %+v", r.Rule, RuleRecord(r.Rule))
			}
			if grows != (s.Bytes() > before) || current.Any() != (s.Len() > 0) {
				t.Fatalf("%+v: Grows returns %t for %d more bytes, and Any %t", r, grows, s.Bytes()-before, current.Any())
			}
			if hasAny := len(s.expiries) != 0; s.HasExpiries() != hasAny {
				t.Fatalf("HasExpiries returns %t with the expiries %v", !hasAny, s.expiries)
			}
			if r.Kind.Trims() != (r.Firsts != nil) || r.Kind.SetsRule() != strings.HasPrefix(string(r.Kind), "keep") ||
				r.Kind.Erases() != strings.HasSuffix(string(r.Kind), "erase") {
				t.Fatalf("the kind %s has wrong properties", r.Kind)
			}
		}
		for i, snapshot := range snapshots {
			encoded := snapshot.Append(nil)
			for _, s := range []*State{snapshot, DecodeState(encoded, partitions)} {
				checkFates(t, s, records[:i+1])
				if got, want := summaryOf(s), summaryBy(records[:i+1]); !reflect.DeepEqual(got, want) {
					t.Fatalf("after %d records, the state is %+v, want %+v", i+1, got, want)
				}
			}
			if cut := DecodeState(encoded[:len(encoded)-1], partitions); cut != nil && cut.TellsErasures() {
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
