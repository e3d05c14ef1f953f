package main

import (
	"strings"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/sim/linear"
)

// handmade is a round without servers: one client has appended three events to one stream.
type handmade struct {
	*round
	appends []*operation
	final   contents
}

func newHandmade() *handmade {
	h := &handmade{
		round: &round{options: &options{said: make(map[string]bool)}, history: newHistory(partitionsMin)},
		final: make(contents, partitionsMin),
	}
	for i := range 3 {
		op := attempt(h.history.newAppend(uuid.Nil, []event.NewEvent{{Stream: "orders"}}))
		op.conn = 1
		h.history.begin(op)
		e := linear.Event{Name: op.append.Events[0].Name, ID: uuid.NewString(), Sequence: uint64(i), Version: uint64(i)}
		op.Events, op.Count, op.Outcome = []linear.Event{e}, 1, linear.Done
		h.history.end(op)
		h.appends = append(h.appends, op)
		h.final[0] = append(h.final[0], e)
	}
	return h
}

// read adds a read of the whole partition at the end.
func (h *handmade) read() {
	op := scanPartition(0, 0, 10)
	h.history.begin(op)
	op.Events, op.Outcome = h.final[0], linear.Done
	h.history.end(op)
}

func TestJudge(t *testing.T) {
	f := func(name string, change func(h *handmade), want string) {
		t.Helper()
		h := newHandmade()
		change(h)
		h.read()
		h.judge(h.final)
		if got := strings.Join(h.violations, "\n"); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
	f("as it should be", func(*handmade) {}, "")
	f("the last event is lost", func(h *handmade) { h.final[0] = h.final[0][:2] }, "acknowledged and lost")
	f("an event is there twice", func(h *handmade) { h.final[0] = append(h.final[0], h.final[0][0]) }, "there twice")
	f("two events have changed places", func(h *handmade) {
		h.final[0][0].Sequence, h.final[0][1].Sequence = 1, 0
	}, "acknowledged as")
	f("a refused append is there", func(h *handmade) {
		h.appends[2].Outcome, h.appends[2].Events = linear.Refused, nil
	}, "answered as not done")
	f("an append whose answer is lost is there", func(h *handmade) {
		h.appends[2].Outcome, h.appends[2].Events = linear.Unknown, nil
	}, "")
	f("a connection's order", func(h *handmade) {
		h.history.operations[0], h.history.operations[1] = h.history.operations[1], h.history.operations[0]
	}, "changed their order")
	f("a read that is too old", func(h *handmade) {
		op := lastSequence(0)
		h.history.begin(op)
		op.Count, op.Outcome = 2, linear.Done
		h.history.end(op)
	}, "no order explains")
}

func TestJudge_Conditions(t *testing.T) {
	f := func(name string, unless claim, answer, want string) {
		t.Helper()
		h := newHandmade()
		h.appends[1].append.Events[0].Tags, _ = event.NewTags("seat")
		if op := unless.attempt(h.history.newAppend(uuid.Nil, []event.NewEvent{{Stream: "orders"}})); answer == "" {
			h.appends[2].Unless = op.Unless
		} else {
			h.history.begin(op)
			op.Error, op.Outcome = answer, linear.Refused
			h.history.end(op)
		}
		h.read()
		h.judge(h.final)
		if got := strings.Join(h.violations, "\n"); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
	matched := func(n string) string { return "MATCHED the event with sequence " + n + " matches the condition" }
	f("stored behind FROM", claim{"seat", 2}, "", "")
	f("stored beside another tag", claim{"other", 0}, "", "")
	f("stored behind a match", claim{"seat", 1}, "", "its condition does not hold")
	f("stored below FROM", claim{"other", 3}, "", "its condition does not hold")
	f("refused for a match", claim{"seat", 0}, matched("1"), "")
	f("refused for an unrelated event", claim{"other", 0}, matched("1"), "no order explains")
	f("refused for an event before FROM", claim{"seat", 2}, matched("1"), "no order explains")
	f("refused for an event that is not there", claim{"seat", 0}, matched("3"), "no order explains")
	f("FROM is beyond the end", claim{"seat", 4}, "WRONGPOS", "")
	f("FROM is the end", claim{"seat", 3}, "WRONGPOS", "no order explains")
}

func TestSubscriber_Judge(t *testing.T) {
	h := newHandmade()
	s := &subscriber{r: h.round, sources: make([]string, partitionsMin), seen: make([][]linear.Event, partitionsMin)}
	s.seen[0] = h.final[0]
	if err := s.judge(h.final); err != nil {
		t.Error(err)
	}
	s.seen[0] = h.final[0][:2]
	if err := s.judge(h.final); err == nil {
		t.Error("an event that never came is not missed")
	}
	s.seen[0] = append(h.final[0][:3:3], h.final[0][0])
	if err := s.judge(h.final); err == nil {
		t.Error("an event that is not there is not noticed")
	}
}
