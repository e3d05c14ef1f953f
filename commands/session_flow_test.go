package commands

import (
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/flow"
)

// newCreditStore returns a store that owes credits until a test returns them. Two events use up those that a session
// has at first.
func newCreditStore() *fakeStore {
	store := newFakeStore()
	store.scale, store.holdsCredits = 128, true
	store.queue = flow.NewQueue(1, store.scale, actor.Second)
	return store
}

func TestSession_AppendsWaitForCredits(t *testing.T) {
	set := Builtin()
	set.Add(scripted("MINE", Write, func(c *Call) {
		events := []event.NewEvent{{Stream: "orders", Name: "Made"}}
		c.Append(&event.Append{Transaction: event.Transaction{Home: true, Events: events}})
	}, func(c *Call) { c.Simple("OK") }))
	f := func(first, command string) {
		t.Helper()
		h := newHarness(t, set, newCreditStore(), Options{})
		h.input(lines(first) + strings.Repeat(lines(command), 10))
		if first != "PING" {
			h.answer(0)
		}
		before := len(h.store.pending)
		h.returnCredits()
		if after := len(h.store.pending); before != 2 || after != 10 {
			t.Errorf("%s behind %s: %d are sent, and %d after the credits; want 2 and 10", command, first, before, after)
		}
	}
	f("PING", "EAPPEND orders Made")
	f("ESVER orders", "EAPPEND orders Made")
	f("PING", "MINE")
}

func TestSession_OldestAppendNeedsNoCredits(t *testing.T) {
	h := newHarness(t, Builtin(), newCreditStore(), Options{})
	toOtherBucket := lines("EAPPEND users Made")
	h.input(lines("ESVER orders") + lines("EAPPEND orders Made") + toOtherBucket + toOtherBucket)
	before := len(h.store.pending)
	h.answer(0)
	if after := len(h.store.pending); before != 3 || after != 3 {
		t.Errorf("%d requests are in flight with the read, and %d after it; want 3 and 3", before, after)
	}
}

func TestSession_CountsParsedEvents(t *testing.T) {
	h := newHarness(t, Builtin(), newFakeStore(), Options{})
	command := lines("EMAPPEND {k}" + strings.Repeat(" k E", 100))
	h.input(command)
	if held := h.s.held(); held < 10*len(command) {
		t.Errorf("100 events in %d bytes count as %d", len(command), held)
	}
	h.settle()
	if h.s.eventBytes != 0 {
		t.Errorf("after the reply, the events count as %d bytes", h.s.eventBytes)
	}
}

func TestSession_HasFewConditionsOpen(t *testing.T) {
	h := newHarness(t, Builtin(), newCreditStore(), Options{})
	h.input(strings.Repeat(lines("ETAPPEND UNLESS TAG seat {k} seats-{k} Taken"), 100))
	for range 100 {
		h.returnCredits()
	}
	before := len(h.store.pending)
	h.answer(0)
	if after := len(h.store.pending); before != 64 || after != 64 {
		t.Errorf("%d are open, and %d after an answer; want 64", before, after)
	}
}
