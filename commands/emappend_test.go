package commands_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	. "sierradb/commands"
	"sierradb/commands/internal/sessiontest"
	"sierradb/core/actor"
	"sierradb/internal/base/guard"
)

type causeHooks struct {
	actor.NoHooks
	causes string
}

func (h *causeHooks) Observe(fact any) {
	if w, is := fact.(*guard.Warning); is {
		h.causes += w.Cause
	}
}

func TestEMAppend_WarnsOfKeywordsAsStreams(t *testing.T) {
	f := func(command, stream, want string) {
		t.Helper()
		h, hooks := newHarness(t, Builtin(), sessiontest.NewStore(), Options{}), new(causeHooks)
		h.Env.Hooks = hooks
		reply := h.Do(command, "550e8400-e29b-41d4-a716-446655440000", "order-1", "Placed", stream, "7")
		if strings.HasPrefix(reply, "-") || !strings.Contains(reply, stream) {
			t.Errorf("%s stores no event in %s: %q", command, stream, reply)
		}
		if !strings.Contains(hooks.causes, want) || want == "" && hooks.causes != "" {
			t.Errorf("%s with %s: the warning is %q, want %q", command, stream, hooks.causes, want)
		}
	}
	f("EMAPPEND", "TAG", "use ETAPPEND")
	f("EMAPPEND", "unless", "use ETAPPEND")
	f("ETAPPEND", "AFTER_TICK", "put it before the partition key")
	f("EMAPPEND", "tag-1", "")
}

// Many sessions may parse at once, so none may allocate the events of a transaction before it has their memory.
func TestEMAppend_AllocatesNoEventsBeforeTheirLoan(t *testing.T) {
	const events = 10_000
	var packed []byte
	for n := range events {
		packed = fmt.Appendf(packed, "\x01a\x01E%016d\x00\x00\x00\x00\x00", n)
	}
	for name, words := range map[string][]string{
		"plain":  slices.Concat([]string{"EMAPPEND", "{a}"}, slices.Repeat([]string{"a", "E"}, events)),
		"packed": {"EMAPPEND", "PACKED", "{a}", string(packed)},
	} {
		var parsed []Command
		set := Builtin()
		module, _ := set.Lookup([]byte("EMAPPEND"))
		module.New = func() Command {
			parsed = append(parsed, EMAppend.New())
			return parsed[len(parsed)-1]
		}
		h := newHarness(t, set, sessiontest.NewStore(), Options{Budget: true})
		h.Input(sessiontest.OnWire(words...))
		for answered := 0; answered < len(h.Loans); answered++ {
			h.Lend(h.Loans[answered].Least, false)
		}
		if len(parsed) != 2 || len(h.Store.Pending) != 1 || len(ParsedEvents(parsed[1])) != events {
			t.Fatalf("%s: it is parsed %d times, and %d appends are under way", name, len(parsed), len(h.Store.Pending))
		}
		if early := cap(ParsedEvents(parsed[0])); early > events/10 {
			t.Errorf("%s: %d events are allocated before their loan", name, early)
		}
	}
}
