package commands_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	. "sierradb/commands"
	"sierradb/commands/internal/sessiontest"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/internal/base/guard"
)

type warningHooks struct {
	actor.NoHooks
	count int
}

func (h *warningHooks) Observe(fact any) {
	if _, is := fact.(*guard.Warning); is {
		h.count++
	}
}

// These mistakes are refused from format 8 on. Before, they are carried out with a warning.
func TestAppends_MistakesAreRefusedAfterTheUpgrade(t *testing.T) {
	const key = "550e8400-e29b-41d4-a716-446655440000"
	f := func(command, old, upgraded string) {
		t.Helper()
		for i, format := range []event.StoreFormat{event.Format8 - 1, event.Format8} {
			store := sessiontest.NewStore()
			store.StoreFormat = format
			h, hooks := newHarness(t, Builtin(), store, Options{}), new(warningHooks)
			h.Env.Hooks = hooks
			reply := h.Do(strings.Fields(command)...)
			want := []string{old, upgraded}[i]
			if strings.HasPrefix(reply, "-") != (want != "") || !strings.Contains(reply, want) {
				t.Errorf("%s in format %d: got %q, want the refusal %q", command, format, reply, want)
			}
			if isTolerated := want == "" && upgraded != ""; (hooks.count > 0) != isTolerated {
				t.Errorf("%s in format %d: the log gets %d warnings", command, format, hooks.count)
			}
		}
	}
	f("EMAPPEND "+key+" order-1 Placed TAG 7", "", "TAG stands in the place of a stream id: use ETAPPEND")
	f("EMAPPEND "+key+" order-1 Placed Unless 7", "", "with UNLESS before the partition key")
	f("ETAPPEND "+key+" after_tick 7 order-1 Placed", "", "put it before the partition key")
	f("EMAPPEND "+key+" order-1 Placed tag-1 Made", "", "")
	f("EMAPPEND {tag} tag Made tag Renamed", "", "")
	f("EMAPPEND "+route.HomeOf("tag").String()+" tag Made tag Renamed", "", "")

	const due, needsFormat, noMillis = " DUE 4000000000000", "need store format 8", "must be milliseconds since 1970"
	f("EAPPEND job-1 Run"+due, needsFormat, "")
	f("EMAPPEND "+key+" job-1 Run"+due+" PAYLOAD p job-2 Run", needsFormat, "")
	f("ETAPPEND {7} job-{7} Run job-{7} Run TAG a"+due+" TAG b", needsFormat, "")
	f("EMAPPEND {7} job-{7} Run"+due+due, "already specified", "already specified")
	f("EAPPEND job-1 Run DUE 4000000000", "looks like seconds", "looks like seconds")
	f("EMAPPEND "+key+" job-1 Run DUE 0", noMillis, noMillis)
	f("EMAPPEND {7} job-{7} Run DUE tomorrow", noMillis, noMillis)
	f("EMAPPEND "+key+" job-1 Run DUE", "missing timestamp after DUE", "missing timestamp after DUE")
	f("EMAPPEND "+key+" job-1 Run due tomorrow", "", "DUE stands in the place of a stream id")
	f("EMAPPEND {due} due Made due Renamed", "", "")

	const ship, blind = " PREFIX {7} EVENTS Cancelled {7} {7}order Shipped", "STRICT: no new event has a name"
	f("ETAPPEND UNLESS"+ship, "", blind)
	f("ETAPPEND UNLESS STRICT"+ship, blind, blind)
	f("ETAPPEND UNLESS UNCHECKED"+ship, "", "")
	f("ETAPPEND UNLESS STRICT UNCHECKED"+ship, "exclude each other", "exclude each other")
	f("ETAPPEND UNLESS TAG a {7} {7}order Made TAG a", "", "STRICT: the condition has no PREFIX")
	f("ETAPPEND UNLESS PREFIX {7} TAG a {7} {7}order Made TAG a", "", "")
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
