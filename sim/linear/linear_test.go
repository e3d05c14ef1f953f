package linear

import (
	"fmt"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"sierradb/core/event"
)

// TestNarrow asks porcupine itself about histories that were not narrowed: it must come
// to the same verdict. Each has an append of one event in steps 1 to 3 and one of three
// events in steps 4 to 8.
func TestNarrow(t *testing.T) {
	f := func(what string, want porcupine.CheckResult, ops ...*operation) {
		t.Helper()
		p := &Partition{seen: newSeen(0, nil, false)}
		p.ops = append([]*operation{{client: 1, call: 1, ret: 3, events: 1},
			{client: 2, call: 4, ret: 8, first: 1, events: 3}}, ops...)
		for _, op := range p.ops {
			p.length += op.events
		}
		raw := porcupine.CheckOperationsTimeout(model, p.operations(), 10*time.Second)
		narrowed := p.narrow()
		if raw != want || (narrowed == nil) != (want == porcupine.Ok) {
			t.Errorf("%s: porcupine says %s, the narrowed history %v, expected %s", what, raw, narrowed, want)
		}
	}
	answer := func(call, ret uint64, lo, hi int) *operation {
		return &operation{client: 3, call: call, ret: ret, holds: []lengths{{lo, hi}}}
	}
	f("no answer", porcupine.Ok)
	f("an answer between the appends", porcupine.Ok, answer(5, 7, 1, 1))
	f("an answer while the first lands", porcupine.Ok, answer(2, 9, 0, 0))
	f("the first append is seen too early", porcupine.Illegal, answer(0, 0, 1, 1))
	f("the second append is missing after its return", porcupine.Illegal, answer(9, 10, 1, 1))
	f("a length inside a transaction", porcupine.Illegal, answer(2, 9, 2, 3))
	f("an answer that no length explains", porcupine.Illegal, &operation{
		client: 3, call: 2, ret: 9, holds: []lengths{noLength},
	})
	f("two answers against their order", porcupine.Illegal, answer(5, 5, 4, 4), answer(6, 6, 1, 1))
	f("an append that began after a later one was seen", porcupine.Illegal,
		&operation{client: 4, call: 9, ret: 9, first: 4, events: 1}, answer(5, 6, 5, 5))
}

// TestSplit_Disagreement: two answers that place one event differently need no search.
func TestSplit_Disagreement(t *testing.T) {
	a := &Append{Events: []event.NewEvent{{Stream: "s", Name: "e0.0"}}}
	ack := &Request{Outcome: Done, Call: 1, Return: 2, Count: 1, Events: []Event{{Name: "e0.0", ID: "x"}}}
	a.Attempts = []*Request{ack}
	scan := &Request{
		Outcome: Done, Call: 3, Return: 4, Selection: event.Selection{
			Kind: event.ScanPartition, To: event.NoVersion, Limit: 9,
		},
	}
	h := &History{Partitions: 1, Lost: []bool{false}, Appends: []*Append{a}, Landed: []*Append{a}, Reads: []*Request{scan}}
	for sequence, good := range []bool{true, false} {
		scan.Events = []Event{{Name: "e0.0", ID: "x", Sequence: uint64(sequence)}}
		parts, err := Split(h)
		if err == nil {
			err = parts[0].Check(time.Second)
		}
		if (err == nil) != good {
			t.Errorf("an event acknowledged at sequence 0 and read at %d: %v", sequence, err)
		}
	}
}

// TestSplit_Backwards: a page that is read backwards begins at the end of its range, or at the last event that there
// was.
func TestSplit_Backwards(t *testing.T) {
	h := &History{Partitions: 1, Lost: []bool{false}}
	for i := range uint64(3) {
		name := fmt.Sprintf("e%d.0", i)
		ack := &Request{
			Outcome: Done, Call: 2*i + 1, Return: 2*i + 2, Count: 1,
			Events: []Event{{Name: name, ID: name, Sequence: i, Version: i}},
		}
		h.Appends = append(h.Appends, &Append{
			Number: int(i), Events: []event.NewEvent{{Stream: "s", Name: name}}, Attempts: []*Request{ack},
		})
	}
	h.Landed = h.Appends
	f := func(good bool, from, to uint64, limit int, more bool, numbers ...uint64) {
		t.Helper()
		scan := &Request{
			Outcome: Done, Call: 9, Return: 10, More: more, Selection: event.Selection{
				Kind: event.ScanPartition, From: from, To: to, Limit: limit, Reverse: true,
			},
		}
		for _, n := range numbers {
			scan.Events = append(scan.Events, Event{
				Name: fmt.Sprintf("e%d.0", n), ID: fmt.Sprintf("e%d.0", n), Sequence: n, Version: n,
			})
		}
		h.Reads = []*Request{scan}
		parts, err := Split(h)
		if err == nil {
			err = parts[0].Check(time.Second)
		}
		if (err == nil) != good {
			t.Errorf("%d down to %d, at most %d: %v, more %v: %v", to, from, limit, numbers, more, err)
		}
	}
	f(true, 0, event.NoVersion, 9, false, 2, 1, 0)
	f(true, 0, event.NoVersion, 1, true, 2)
	f(true, 0, 1, 9, false, 1, 0)
	f(true, 1, event.NoVersion, 9, false, 2, 1)
	f(true, 3, event.NoVersion, 9, false)
	f(true, 0, event.NoVersion, 0, true)
	f(false, 0, event.NoVersion, 9, false, 1, 0) // the last one is missing
	f(false, 0, event.NoVersion, 9, false, 2, 1) // the first one is missing
	f(false, 0, event.NoVersion, 9, true, 2, 1, 0)
	f(false, 0, event.NoVersion, 9, false, 0, 1, 2) // upwards
	f(false, 0, 1, 9, false, 2, 1, 0)
	f(false, 0, event.NoVersion, 1, true, 2, 1)
	f(false, 0, event.NoVersion, 9, false)
}
