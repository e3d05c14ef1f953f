package node

import (
	"slices"
	"strings"
	"testing"

	"sierradb/commands"
)

func TestPage_EndsAfterASecondOfTheRate(t *testing.T) {
	set := commands.Builtin()
	builtin, _ := set.Lookup([]byte("EPREAD"))
	module := *builtin
	module.Spec.Name = "APP.READ"
	set.Add(module)
	f := func(command string, wantEvents int, wantMore bool) {
		t.Helper()
		admin, users := openWithCommands(t, set, "app read=* rate=30")
		threeUnits := []string{"order-{a}-1", "Paid", "PAYLOAD", strings.Repeat("x", 2<<10)}
		admin.do(append([]string{"EMAPPEND", "{a}"}, slices.Repeat(threeUnits, 50)...)...)
		page := users[0].do(strings.Fields(command)...)
		events, _ := page.Get("events")
		more, _ := page.Get("has_more")
		if hasMore, _ := more.Bool(); len(events.Elems) != wantEvents || hasMore != wantMore {
			t.Errorf("%s: %d events and has_more %t, want %d and %t", command, len(events.Elems), hasMore, wantEvents, wantMore)
		}
	}
	f("EPREAD * FROM 0", 10, true)
	f("EPREAD {a} FROM 0", 10, true)
	f("EPREAD {a} FROM 0 BLOCK 1000", 10, true)
	f("EPREAD * FROM 0 PREFIX order-{a}-2", 0, true) // the index knows only the category, so the events are read
	f("EPREAD {a} FROM 40", 10, false)
	f("EPSCAN {a} - +", 50, false)
	f("EREAD order-{a}-1 FROM 0", 50, false)
	f("APP.READ {a} FROM 0", 50, false) // the same query, from a program's module
}
