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

// Each thing that takes memory beside the events of the active table adds to the estimate.
func TestBytes_CountsEachPart(t *testing.T) {
	x, _ := onFailingDisk(t, 2)
	x.add(0, "a-0", "A")
	grows := func(what string, change func()) {
		before := x.Bytes()
		change()
		if x.Bytes() <= before {
			t.Errorf("%s takes the estimate from %d to %d bytes", what, before, x.Bytes())
		}
	}
	grows("the order of the streams", func() { x.SortStreams(1) })
	grows("a sealed table", func() { x.fill(2) })
	x.eraseSecret()
	grows("the bitmap of a purge", func() { x.NextFlush() })
	x.finish(x.Jobs()[0])
	f := x.files[0]
	names := f.names
	f.names = nil
	grows("the filter of names", func() { f.names = names })
}
