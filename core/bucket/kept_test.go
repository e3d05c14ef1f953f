package bucket_test

import (
	"maps"
	"strings"
	"testing"

	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/index"
	"sierradb/core/segment"
	"sierradb/vfs"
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

// indexReads notes the reads of index files.
type indexReads map[vfs.Op]bool

func (indexReads) Before(vfs.Op) vfs.Verdict { return vfs.Verdict{} }

func (r indexReads) After(op vfs.Op) {
	if op.Kind == vfs.OpRead && strings.Contains(op.Name, index.Ext) { // a new file was opened under a temporary name
		r[op] = true
	}
}

func TestFirstSequence_ReadsTheSameBlocksWhileTheLogGrows(t *testing.T) {
	f, reads := newDeletingLog(t), make(indexReads)
	must(t, f.Close())
	o := options
	o.TableEvents = 1 << 17
	var err error
	f.Bucket, err = bucket.Open(vfs.Inject(f.fs, reads), dir, o)
	must(t, err)
	grow := func(transactions int) {
		events := []event.NewEvent{{Stream: "a", Name: "n"}}
		for range transactions {
			f.commit(event.Transaction{Key: keyOf("a").Key, Partition: 1, Events: events}, segment.CommitTime{})
		}
	}
	through := deletion.MarkOf(f.End())
	grow(8000)
	must(t, f.Finish()) // writes the index file
	search := func() {
		// Each expiry discards the result of the previous search.
		f.record(deletion.Record{Kind: deletion.Expire, Expiry: deletion.Expiry{Through: through}})
		clear(reads)
		if got, err := f.FirstSequence(1, nil); got != 2*eachStream || err != nil {
			t.Fatalf("the partition begins with %d: %v", got, err)
		}
	}
	search()
	first := maps.Clone(reads)
	if len(first) < 3 {
		t.Fatalf("the search reads only %d blocks", len(first))
	}
	for range 4 {
		grow(600)
		search()
		for op := range reads {
			if !first[op] {
				t.Fatalf("with %d events, the search reads another block: %v", f.NextSequence(1), op)
			}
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
