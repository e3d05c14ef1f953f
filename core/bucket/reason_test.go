package bucket_test

import (
	"testing"

	"sierradb/core/event"
	"sierradb/core/forget"
	"sierradb/core/segment"
	"sierradb/sim/mutants"
)

// giveReason commits a reason for an event. Its text is the content of version 0 of a stream "why" + id.
func (f *deletingLog) giveReason(sequence uint64, id string) {
	at, err := f.PartitionPositions(nil, 1, sequence, sequence, 1, false)
	must(f.t, err)
	s := forget.Subject{
		Numbered: forget.Numbered{Partition: 1, Sequence: event.Sequence(sequence)}, Stream: keyOf(id),
		Version: event.Version(sequence / 2), At: forget.MarkOf(at[0].Place(0)),
	}
	stream := forget.ReasonStream(s.At.Segment())
	f.commit(event.Transaction{Key: stream.Key, Partition: partitions, Events: []event.NewEvent{
		{Stream: stream.ID, Name: "reason", Metadata: s.Append(nil), Payload: contentOf("why"+id, 0)},
	}}, segment.CommitTime{Stored: 1000, Format: segment.FormatUpgraded})
}

// keepsReason deletes the first event of "a", and says whether its reason, in a later segment, outlasts the
// compactions.
func keepsReason(t *testing.T, deletion forget.Record, restart bool) bool {
	f := newDeletingLog(t)
	f.record(seal)
	f.giveReason(0, "a")
	f.giveReason(1, "b")
	f.record(seal, deletion, hurry, seal)
	if restart {
		f.reopen()
	}
	_, err := f.work(1000)
	if through, why := f.Compacted(); err != nil || through != forget.MarkOf(f.End()) || !f.inFiles("whyb", 0) {
		t.Fatalf("%v, %q; the other reason is in the files: %v", err, why, f.inFiles("whyb", 0))
	}
	return f.inFiles("whya", 0)
}

func TestCompaction_Reasons(t *testing.T) {
	for _, deletion := range []forget.Record{
		trim("a", 1), {Kind: forget.Erase, Event: forget.Numbered{Partition: 1}},
		{Kind: forget.Expire, Expiry: forget.Expiry{Prefix: "a", Through: forget.MarkOf(event.Place{Segment: 2})}},
	} {
		if keepsReason(t, deletion, false) || keepsReason(t, deletion, true) {
			t.Errorf("a reason stays in the files after the record %q has deleted its event", deletion.Kind)
		}
	}
}

func TestCompaction_ReasonsPlantedBug(t *testing.T) {
	if mutants.Plant(t, "reason-is-not-swept"); !keepsReason(t, trim("a", 1), false) {
		t.Error("the bug is not found")
	}
}
