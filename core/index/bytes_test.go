package index

import (
	"fmt"
	"testing"

	"sierradb/core/event"
	"sierradb/core/route"
)

// A new stream takes several times the memory of a further event, so the number of events does not bound a table.
func TestTableIsFullByItsBytes(t *testing.T) {
	const most = 1 << 20
	x := New(Options{Partitions: 1, TableEvents: 1 << 17, TableBytes: most})
	for n := 0; !x.IsFull(false); n++ {
		ev := event.Event{Stream: fmt.Sprint("stream-", n), Sequence: event.Sequence(n)}
		ev.Key = route.HomeOf(ev.Stream)
		ev.ID = ev.Key
		if x.Add(&ev, Location{}) != nil {
			t.Fatal("an event is refused")
		}
	}
	if n := x.Bytes(); n < most || n > most+most/4 {
		t.Errorf("the table is full with %d bytes, want about %d", n, most)
	}
}
