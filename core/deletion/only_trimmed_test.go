package deletion

import (
	"slices"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/event"
)

func TestReportedPrefixes(t *testing.T) {
	trimmedKey, otherKey := uuid.UUID{1}, uuid.UUID{2}
	s := NewState(partitions)
	apply := func(kind Kind, p event.PartitionID, key uuid.UUID, id string) {
		s.Apply(&Record{Kind: kind, Firsts: []First{{p, event.StreamKey{Key: key, ID: id}, 1}}})
	}
	check := func(prefix string, key uuid.UUID, want ...string) {
		t.Helper()
		scope := event.TrimmedScope{IsAsked: true, HasKey: key != uuid.Nil, Key: key}
		for _, s := range []*State{s, DecodeState(s.Append(nil), partitions)} {
			var got []string
			if f := s.ReportedPrefixes(&event.Filter{Prefix: prefix}, scope); f != nil {
				got = append([]string{f.Prefix}, f.OtherPrefixes...)
			}
			if !slices.Equal(got, want) {
				t.Errorf("a reader of %q with the key %s has to search %q, want %q", prefix, key, got, want)
			}
		}
	}
	apply(TrimErase, 0, otherKey, "customer-1")
	apply(Trim, 0, otherKey, "snapshot-{customer-2}")
	apply(Trim, partitions, otherKey, "latest/progress")
	s.Apply(&Record{Kind: Expire, Expiry: Expiry{"snapshot-", 1}})
	check("", uuid.Nil)

	before := s.Snapshot()
	apply(Trim, 0, trimmedKey, "sensor-1")
	check("", uuid.Nil, "")
	check("sen", trimmedKey, "sen")
	check("sensor-2", uuid.Nil, "sensor-2")
	check("customer-", uuid.Nil)
	check("", otherKey)
	if before.trimmed != nil {
		t.Error("a trim has changed an earlier snapshot")
	}

	s.Apply(&Record{Kind: Expire, Expiry: Expiry{"log-a", 1}})
	s.Apply(&Record{Kind: Expire, Expiry: Expiry{"log-b", 1}})
	check("", otherKey, "log-a", "log-b")
	check("log-", uuid.Nil, "log-a", "log-b")
	check("log-ab", uuid.Nil, "log-ab")
	check("log-c", uuid.Nil)
}
