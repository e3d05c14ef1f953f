package tools

import (
	"testing"

	"sierradb/core/deletion"
	"sierradb/core/event"
)

// TestDump_Reason: whoever searches a dump for deleted content must find it in reasons, too.
func TestDump_Reason(t *testing.T) {
	subject := deletion.Subject{Numbered: deletion.Numbered{Partition: 3, Sequence: 7}}
	ev := event.Event{Stream: deletion.ReasonStream(1).ID, Metadata: subject.Append(nil), Payload: []byte("no Alice")}
	if says := ownOf(&ev).Says; says != "reason for [3:7]: no Alice" {
		t.Errorf("the dump says %q", says)
	}
}

func TestDump_ArchiveRecords(t *testing.T) {
	archival := deletion.Archival{Purged: deletion.MarkOf(event.Place{Segment: 2, Offset: 80}), History: 0xab}
	for kind, want := range map[deletion.Kind]string{
		deletion.Purge:   "purge the archive of the deletions up to segment 2, offset 80",
		deletion.History: "history 00000000000000ab of the archive begins",
	} {
		txn := (&deletion.Record{Kind: kind, Archival: archival}).Transaction(0)
		ev := event.Event{Stream: deletion.Stream.ID, Key: txn.Key, Name: string(kind), Payload: txn.Events[0].Payload}
		if says := ownOf(&ev).Says; says != want {
			t.Errorf("the dump says %q", says)
		}
	}
}
