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
