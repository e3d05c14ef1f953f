package bucket_test

import (
	"testing"

	"sierradb/core/deletion"
	"sierradb/core/event"
)

func TestFirstSequence_SkipsOnlyWhatAllPrefixesHaveLost(t *testing.T) {
	f := newDeletingLog(t)
	all := deletion.MarkOf(f.End())
	f.record(deletion.Record{Kind: deletion.Expire, Expiry: deletion.Expiry{Prefix: "a", Through: all}})
	for filter, want := range map[*event.Filter]event.Sequence{
		{Prefix: "a"}: 2 * eachStream,
		{Prefix: "a", OtherPrefixes: []string{"b"}}: 0,
		{Prefix: "b", OtherPrefixes: []string{"a"}}: 0,
	} {
		if got, err := f.FirstSequence(1, filter); got != want || err != nil {
			t.Errorf("a reader with %+v begins at %d, want %d; %v", *filter, got, want, err)
		}
	}
}

// The proof of deletion for the position of a new retention policy has to cover what that policy deletes at first.
func TestEndOfRound_WaitsUntilANewPolicyIsApplied(t *testing.T) {
	f := newDeletingLog(t)
	f.record(deletion.Record{Kind: deletion.Keep, Rule: event.Rule{Prefix: "a", MaxLength: 1}})
	policy := deletion.MarkOf(f.End())
	if got := f.EndOfRound(policy); got != deletion.Never {
		t.Errorf("the round ends at %d before the policy is applied", got)
	}
	f.record(trim("a", eachStream-1), deletion.Record{Kind: deletion.Applied})
	if got, want := f.EndOfRound(policy), deletion.MarkOf(f.End()); got != want {
		t.Errorf("the round ends at %d, want %d", got, want)
	}
}
