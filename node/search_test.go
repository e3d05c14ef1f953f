package node

import (
	"fmt"
	"testing"

	"github.com/google/uuid"

	"sierradb/commands"
	"sierradb/core/event"
)

// With so many buckets, a new connection has to borrow for a search, and repeats the query when it has the memory.
func TestSearch_KeepsTheReplyThatAModuleHasBegun(t *testing.T) {
	set := commands.Builtin()
	spec := commands.Spec{Name: "X", Flags: commands.Read, Errors: commands.StoreErrors()}
	set.Add(commands.Func(spec, func(a *commands.Args) func(*commands.Steps) error {
		q := &event.Query{Selection: event.Selection{Kind: event.GetEvent, ID: a.UUID("id"), Limit: 1}}
		return func(s *commands.Steps) error {
			s.Array(2)
			s.Simple("found")
			err := s.Query(q, func(*event.Event) bool { return true })
			s.Simple(fmt.Sprint(q.Found))
			return err
		}
	}))
	db, err := OpenMemory(Options{Buckets: 64, Partitions: 64, Memory: 1 << 30, Commands: set})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	stored, unknown := uuid.UUID{15: 1}.String(), uuid.UUID{15: 2}.String()
	connect(t, db).do("EAPPEND", "a", "E", "EVENT_ID", stored)
	for id, want := range map[string]string{stored: "true", unknown: "false"} {
		if v := connect(t, db).do("X", id); len(v.Elems) != 2 || v.Elems[1].Text() != want {
			t.Errorf("X %s: got %s, want [found %s]", id, v, want)
		}
	}
}

// An erasure makes a query of its own, which no session could repeat after a loan.
func TestSearch_OfAnErasureNeedsNoLoan(t *testing.T) {
	db, err := OpenMemory(Options{Buckets: 64, Partitions: 64, Memory: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	id := uuid.UUID{15: 1}.String()
	connect(t, db).do("EAPPEND", "a", "E", "EVENT_ID", id)
	if stream, _ := connect(t, db).do("EERASE", id).Get("stream_id"); stream.Text() != "a" {
		t.Errorf("EERASE has erased an event of the stream %q", stream.Text())
	}
}

// A module may add an event of its own to a page before its first query. That event stays if the query is repeated.
func TestSearch_KeepsThePageThatAModuleHasBegun(t *testing.T) {
	set := commands.Builtin()
	spec := commands.Spec{Name: "X", Flags: commands.Read, Errors: commands.StoreErrors()}
	set.Add(commands.Func(spec, func(a *commands.Args) func(*commands.Steps) error {
		page := new(commands.Page)
		q := &event.Query{Selection: event.Selection{Kind: event.GetEvent, ID: a.UUID("id"), Limit: 1}, Sink: page}
		return func(s *commands.Steps) error {
			page.Begin(s.Call)
			page.Event(&event.Event{Stream: "own", Name: "E"})
			err := s.Query(q, nil)
			page.End(q)
			return err
		}
	}))
	db, err := OpenMemory(Options{Buckets: 64, Partitions: 64, Memory: 1 << 30, Commands: set})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	id := uuid.UUID{15: 1}.String()
	connect(t, db).do("EAPPEND", "a", "E", "EVENT_ID", id)
	if events, _ := connect(t, db).do("X", id).Get("events"); len(events.Elems) != 2 {
		t.Errorf("the page has %s, want the module's event and the stored one", events)
	}
}
