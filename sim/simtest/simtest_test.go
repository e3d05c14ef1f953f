package simtest

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"sierradb/commands"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/internal/testkit/slowtest"
	"sierradb/sim"
	"sierradb/sim/mutants"
)

// ticket is TICKET <stream> <name>: it appends an event whose payload is the version that the event will have.
type ticket struct {
	flaw  string
	read  event.Query
	write event.Append
	event [1]event.NewEvent
	steps int // even while it reads
}

func (c *ticket) Parse(a *commands.Args) error {
	*c = ticket{flaw: c.flaw}
	c.read.Kind = event.LastVersion
	a.StreamKey(&c.read.Selection)
	c.event[0] = event.NewEvent{Stream: c.read.Stream.ID, Name: a.Name()}
	c.write.Transaction = event.Transaction{Key: route.HomeOf(c.read.Stream.ID), Events: c.event[:]}
	return a.End()
}

func (c *ticket) Run(call *commands.Call) { call.Query(&c.read) }

func (c *ticket) Done(call *commands.Call) {
	c.steps++
	switch {
	case c.flaw == "panics":
		panic("out of tickets")
	case c.flaw == "refuses":
		call.Fail(commands.Errorf(commands.InvalidArg, "no such queue"))
	case c.flaw == "undeclared":
		call.Fail(commands.Errorf("SOLDOUT", "no tickets"))
	case c.steps%2 == 1 && !call.Failed(c.read.Err):
		ev := &c.event[0]
		ev.Payload, ev.Expected = []byte("0"), event.Expected{Kind: event.Empty}
		if c.read.Found {
			ev.Payload, ev.Expected = strconv.AppendUint(nil, c.read.Last+1, 10), event.At(event.Version(c.read.Last))
		}
		if c.flaw == "races" {
			ev.Expected = event.Expected{}
		}
		if c.flaw == "warned" {
			ev.Timestamp = 1
		}
		call.Append(&c.write)
	case c.steps%2 == 1:
	case errors.Is(c.write.Err, event.ErrWrongVersion) && c.steps < 8:
		call.Query(&c.read)
	case !call.Failed(c.write.Err):
		call.OK()
	}
}

// tickets mixes TICKET with plain appends to the same streams. Each event has a name of its own.
func tickets(flaw string, outcomes map[sim.Outcome]int) *sim.Scenario {
	set := commands.Builtin()
	set.Add(commands.Module{
		Spec: commands.Spec{Name: "TICKET", Flags: commands.Write | commands.Sequential, Errors: commands.StoreErrors()},
		New:  func() commands.Command { return &ticket{flaw: flaw} },
	})
	return &sim.Scenario{
		Commands:       set,
		Retries:        flaw == "retried",
		FailOnWarnings: flaw == "warned",
		Next: func(r *actor.Rand) []string {
			name := []string{"TICKET", "TICKET", "EAPPEND"}[r.Intn(3)]
			return []string{name, fmt.Sprint("queue-", r.Intn(2)), fmt.Sprint("t", r.Uint64())}
		},
		Check: func(h *sim.History) error {
			for _, c := range h.Calls {
				outcomes[c.Outcome]++
			}
			return checkTickets(h)
		},
	}
}

func checkTickets(h *sim.History) error {
	stored := map[string]event.Version{}
	for _, ev := range h.Events {
		if _, twice := stored[ev.Name]; twice || len(ev.Payload) > 0 && string(ev.Payload) != fmt.Sprint(ev.Version) {
			return fmt.Errorf("ticket %s is at version %d; stored twice: %v", ev.Payload, ev.Version, twice)
		}
		stored[ev.Name] = ev.Version
	}
	last := map[string]event.Version{} // by connection and stream
	for _, c := range h.Calls {
		version, is := stored[c.Words[2]]
		if c.Outcome != sim.Unknown && is != (c.Outcome == sim.Done) {
			return fmt.Errorf("%v is answered %s; stored: %v", c.Words, c.Reply.String(), is)
		}
		if key := fmt.Sprint(c.Conn, c.Words[1]); c.Outcome == sim.Done {
			if version < last[key] {
				return fmt.Errorf("%v has overtaken an earlier command of its connection", c.Words)
			}
			last[key] = version
		}
	}
	return nil
}

func TestRun(t *testing.T) {
	outcomes := map[sim.Outcome]int{}
	Run(t, *tickets("", outcomes), slowtest.Size(20, 4))
	if outcomes[sim.Done] == 0 || outcomes[sim.Unknown] == 0 {
		t.Errorf("outcomes: %v, want commands that are done and commands that are cut short", outcomes)
	}
}

// wantViolation demands that one of the first seeds breaks a property in the given way.
func wantViolation(t *testing.T, flaw, want string) *sim.Result {
	t.Helper()
	s := tickets(flaw, map[sim.Outcome]int{})
	for seed := uint64(1); seed <= 10; seed++ {
		if r := play(s, seed); r.Violation != nil {
			if !strings.Contains(r.Violation.Error(), want) {
				t.Fatalf("seed %d: %v, want %q", seed, r.Violation, want)
			}
			return r
		}
	}
	t.Fatalf("no seed finds %q", want)
	return nil
}

func TestRun_FindsFlawsOfModules(t *testing.T) {
	wantViolation(t, "races", "is at version")
	wantViolation(t, "retried", "stored twice: true")
	wantViolation(t, "warned", "TICKET probably has a mistake: an event has a Timestamp without GivenTime")
	wantViolation(t, "undeclared", "a code that it does not declare")
	r := wantViolation(t, "panics", "the module TICKET panicked: out of tickets")
	if !strings.Contains(string(r.Stack), "(*ticket).Done") {
		t.Errorf("the stack does not show the module:\n%s", r.Stack)
	}
}

func TestRun_FindsCommandThatNeverSucceeds(t *testing.T) {
	for _, flaw := range []string{"", "refuses"} {
		s := tickets(flaw, map[sim.Outcome]int{})
		calls := watchCalls(s)
		if r := play(s, 1); r.Violation != nil {
			t.Fatal(r.Violation)
		}
		if err := calls.checkSuccess(); (err != nil) != (flaw == "refuses") {
			t.Errorf("with the flaw %q: got %v", flaw, err)
		}
	}
}

func TestRun_FindsPlantedBug(t *testing.T) {
	mutants.Plant(t, "sequential-overtaken")
	wantViolation(t, "", "has overtaken an earlier command")
}
