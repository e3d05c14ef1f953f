package index

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"unsafe"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/internal/base/sorted"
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

// heap counts memory by following references. It has the addresses that were counted.
type heap map[unsafe.Pointer]bool

func (h heap) isNew(p unsafe.Pointer) bool {
	isNew := p != nil && !h[p]
	h[p] = true
	return isNew
}

// behind returns the bytes that a value refers to. It follows no interface, and takes maps to be half full.
func (h heap) behind(v reflect.Value) (n int) {
	switch kind := v.Kind(); {
	case kind == reflect.String && h.isNew(unsafe.Pointer(unsafe.StringData(v.String()))):
		return v.Len()
	case kind == reflect.Pointer && h.isNew(v.UnsafePointer()):
		return int(v.Type().Elem().Size()) + h.behind(v.Elem())
	case kind == reflect.Slice && h.isNew(v.UnsafePointer()):
		n = v.Cap() * int(v.Type().Elem().Size())
		fallthrough
	case kind == reflect.Array:
		for i := range v.Len() {
			n += h.behind(v.Index(i))
		}
	case kind == reflect.Map:
		n = 2 * v.Len() * int(v.Type().Key().Size()+v.Type().Elem().Size()+1)
		for it := v.MapRange(); it.Next(); {
			n += h.behind(it.Key()) + h.behind(it.Value())
		}
	case kind == reflect.Struct:
		for i := range v.NumField() {
			n += h.behind(v.Field(i))
		}
	}
	return n
}

// Whatever dominates the memory of an index, the estimate is close to what it holds beside its cache.
func TestBytes_IsWhatIsHeld(t *testing.T) {
	const n = 4000
	fill := func(x *aged, change func(ev *event.Event, i int)) {
		for i := range n {
			ev := event.Event{ID: keyOfStream(i), Sequence: event.Sequence(i), Stream: fmt.Sprintf("s%019d", i*7919%n)}
			ev.Key = route.HomeOf(ev.Stream)
			change(&ev, i)
			x.must(x.Add(&ev, Location{}))
		}
	}
	asItIs := func(*event.Event, int) {}
	inOneStream := func(ev *event.Event, i int) {
		ev.Stream, ev.Key, ev.Version = "s", uuid.UUID{}, event.Version(i)
	}
	withOwnKey := func(ev *event.Event, _ int) { ev.Key = ev.ID }
	flush := func(x *aged) {
		x.Seal(Checkpoint{Entry: 1})
		x.catchUp()
	}
	for _, c := range []struct {
		name    string
		percent int
		prepare func(x *aged)
	}{
		{"events", 2, func(x *aged) { fill(x, inOneStream) }},
		{"streams", 2, func(x *aged) { fill(x, asItIs) }},
		{"streams with a key", 4, func(x *aged) { fill(x, withOwnKey) }},
		{"terms", 2, func(x *aged) {
			fill(x, func(ev *event.Event, i int) {
				inOneStream(ev, i)
				ev.Name = fmt.Sprint(i)
			})
		}},
		{"the order of streams", 10, func(x *aged) {
			x.SortStreams(1)
			fill(x, asItIs)
			x.SortStreams(n)
		}},
		{"entries without events", 2, func(x *aged) {
			for i := range n {
				x.Note(uint64(i), Location{Segment: i})
			}
		}},
		{"a sealed table", 2, func(x *aged) {
			fill(x, inOneStream)
			x.Seal(Checkpoint{Entry: 1})
		}},
		{"segments and terms of the log", 2, func(x *aged) {
			x.Sealed().extend(Checkpoint{Segments: make([]Segment, n), Terms: make([]Term, n)})
		}},
		{"partitions", 2, func(x *aged) {
			x.o.Partitions = n
			x.Index = New(x.o)
			flush(x)
		}},
		{"a file of format 2", 5, func(x *aged) {
			x.format = 2
			fill(x, withOwnKey)
			flush(x)
		}},
		{"a lookup ahead", 15, func(x *aged) {
			x.add(0, "s", "A")
			flush(x)
			for tx := newTransaction(n); !x.LookAhead(tx, true); {
			}
		}},
	} {
		x := newAged(t, 0, false)
		x.o.Names = new(Names)
		held := func() int { return heap{unsafe.Pointer(x.o.Cache): true}.behind(reflect.ValueOf(x.Index)) }
		fixed := held() - int(x.Bytes())
		c.prepare(x)
		if got, want := int(x.Bytes()), held()-fixed; 100*max(got-want, want-got) > c.percent*want {
			t.Errorf("%s: the estimate is %d bytes, but %d are held", c.name, got, want)
		}
	}
}

// A file of format 2 has its filters in memory, which must not outlive it because a lookup has read it last.
func TestUpgrade_FreesTheOldFiles(t *testing.T) {
	x, _ := onFailingDisk(t, 2)
	x.fill(2)
	x.finish(x.NextFlush())
	x.finish(x.NextFlush())
	x.checkLookups(false)
	x.wantCandidates(&event.Filter{Tags: []string{"secret"}}, func(i int) bool { return i == 0 })
	inputs := slices.Clone(x.files)
	x.format = sorted.Format
	x.catchUp()
	healthy(x.NextVersion(0, event.StreamKey{ID: "a-0"}))
	held := heap{}
	held.behind(reflect.ValueOf(x.Index))
	for _, f := range inputs {
		if held[unsafe.Pointer(f.records)] {
			t.Errorf("%s stays in memory", f.name)
		}
	}
}
