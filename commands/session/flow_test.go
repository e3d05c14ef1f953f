package session

import (
	"strings"
	"testing"

	"sierradb/commands"
	"sierradb/commands/internal/sessiontest"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/flow"
)

// newCreditStore returns a store that owes credits until a test returns them. Two events use up those that a session
// has at first.
func newCreditStore() *sessiontest.Store {
	store := sessiontest.NewStore()
	store.WorkScale, store.HoldsCredits = 128, true
	store.Queue = flow.NewQueue(1, store.WorkScale, actor.Second)
	return store
}

func TestSession_AppendsWaitForCredits(t *testing.T) {
	set := commands.Builtin()
	set.Add(sessiontest.Scripted("MINE", commands.Write, func(c *commands.Call) {
		events := []event.NewEvent{{Stream: "orders", Name: "Made"}}
		c.Append(&event.Append{Transaction: event.Transaction{Home: true, Events: events}})
	}, func(c *commands.Call) { c.Simple("OK") }))
	f := func(first, command string) {
		t.Helper()
		h := newHarness(t, set, newCreditStore(), commands.Options{})
		h.Input(sessiontest.Lines(first) + strings.Repeat(sessiontest.Lines(command), 10))
		if first != "PING" {
			h.Answer(0)
		}
		before := len(h.Store.Pending)
		h.ReturnCredits()
		if after := len(h.Store.Pending); before != 2 || after != 10 {
			t.Errorf("%s behind %s: %d are sent, and %d after the credits; want 2 and 10", command, first, before, after)
		}
	}
	f("PING", "EAPPEND orders Made")
	f("ESVER orders", "EAPPEND orders Made")
	f("PING", "MINE")
}

func TestSession_OldestAppendNeedsNoCredits(t *testing.T) {
	h := newHarness(t, commands.Builtin(), newCreditStore(), commands.Options{})
	toOtherBucket := sessiontest.Lines("EAPPEND users Made")
	h.Input(sessiontest.Lines("ESVER orders") + sessiontest.Lines("EAPPEND orders Made") + toOtherBucket + toOtherBucket)
	before := len(h.Store.Pending)
	h.Answer(0)
	if after := len(h.Store.Pending); before != 3 || after != 3 {
		t.Errorf("%d requests are in flight with the read, and %d after it; want 3 and 3", before, after)
	}
}

func TestSession_CountsParsedEvents(t *testing.T) {
	h := newHarness(t, commands.Builtin(), sessiontest.NewStore(), commands.Options{})
	command := sessiontest.Lines("EMAPPEND {k}" + strings.Repeat(" k E", 100))
	h.Input(command)
	if held := h.s.held(); held < 10*len(command) {
		t.Errorf("100 events in %d bytes count as %d", len(command), held)
	}
	h.Settle()
	if h.s.eventBytes != 0 {
		t.Errorf("after the reply, the events count as %d bytes", h.s.eventBytes)
	}
}

func TestSession_HasFewConditionsOpen(t *testing.T) {
	h := newHarness(t, commands.Builtin(), newCreditStore(), commands.Options{})
	h.Input(strings.Repeat(sessiontest.Lines("ETAPPEND UNLESS UNCHECKED TAG seat {k} seats-{k} Taken"), 100))
	for range 100 {
		h.ReturnCredits()
	}
	before := len(h.Store.Pending)
	h.Answer(0)
	if after := len(h.Store.Pending); before != 64 || after != 64 {
		t.Errorf("%d are open, and %d after an answer; want 64", before, after)
	}
}
