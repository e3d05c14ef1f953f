package bucket_test

import (
	"testing"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/sim/mutants"
)

// giveReason commits a reason for an event. Its text is the content of version 0 of a stream "why" + id.
func (f *deletingLog) giveReason(sequence uint64, id string) {
	at, err := f.PartitionPositions(nil, 1, sequence, sequence, 1, false)
	must(f.t, err)
	s := deletion.Subject{
		Numbered: deletion.Numbered{Partition: 1, Sequence: event.Sequence(sequence)}, Stream: keyOf(id),
		Version: event.Version(sequence / 2), At: deletion.MarkOf(at[0].Place(0)),
	}
	stream := deletion.ReasonStream(s.At.Segment())
	f.commit(event.Transaction{Key: stream.Key, Partition: partitions, Events: []event.NewEvent{
		{Stream: stream.ID, Name: "reason", Metadata: s.Append(nil), Payload: contentOf("why"+id, 0)},
	}}, segment.CommitTime{Stored: 1000, Format: segment.FormatUpgraded})
}

// keepsReason deletes the first event of "a", and says whether its reason, in a later segment, outlasts the
// compactions.
func keepsReason(t *testing.T, record deletion.Record, restart bool) bool {
	f := newDeletingLog(t)
	f.record(seal)
	f.giveReason(0, "a")
	f.giveReason(1, "b")
	f.record(seal, record, hurry, seal)
	if restart {
		f.reopen()
	}
	_, err := f.work(1000)
	if through, why := f.Compacted(); err != nil || through != deletion.MarkOf(f.End()) || !f.inFiles("whyb", 0) {
		t.Fatalf("%v, %q; the other reason is in the files: %v", err, why, f.inFiles("whyb", 0))
	}
	return f.inFiles("whya", 0)
}

func TestCompaction_Reasons(t *testing.T) {
	for _, record := range []deletion.Record{
		trim("a", 1), {Kind: deletion.Erase, Event: deletion.Numbered{Partition: 1}},
		{Kind: deletion.Expire, Expiry: deletion.Expiry{Prefix: "a", Through: deletion.MarkOf(event.Place{Segment: 2})}},
	} {
		if keepsReason(t, record, false) || keepsReason(t, record, true) {
			t.Errorf("a reason stays in the files after the record %q has deleted its event", record.Kind)
		}
	}
}

func TestCompaction_ReasonBehindAnEarlierDeletion(t *testing.T) {
	f := newDeletingLog(t)
	f.record(trim("b", 1), seal)
	f.giveReason(0, "a")
	f.record(seal, trim("a", 1), hurry, seal)
	if _, err := f.work(1000); err != nil || f.inFiles("whya", 0) {
		t.Errorf("the reason stays in the files: %v", err)
	}
}

func TestCompaction_ReasonsPlantedBug(t *testing.T) {
	mutants.Plant(t, "reason-is-not-swept")
	if !keepsReason(t, trim("a", 1), false) {
		t.Error("the bug is not found")
	}
}
