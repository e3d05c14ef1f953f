package clienttest_test

import (
	"errors"
	"fmt"
	"testing"

	"sierradb/client"
	"sierradb/client/clienttest"
	"sierradb/commands"
	"sierradb/node"
)

// TestNew appends, reads and follows in two databases that know nothing of each other.
func TestNew(t *testing.T) {
	a, b := clienttest.New(t), clienttest.New(t)
	for i := range 100 {
		_, err := a.Append(t.Context(), client.NewEvent{Stream: "s", Name: fmt.Sprint(i), Payload: make([]byte, 10_000)})
		if err != nil {
			t.Fatal(err)
		}
	}
	if _, err := a.Append(t.Context(), client.NewEvent{Stream: "s", Name: "Late", Expected: client.Empty}); !errors.Is(err,
		client.ErrWrongVersion) {
		t.Errorf("an append to a stream that should be empty: %v", err)
	}
	next := uint64(0)
	for e, err := range a.Follow(t.Context(), client.Streams("s"), client.Start) {
		if err != nil || e.Version != next || e.Name != fmt.Sprint(next) {
			t.Fatalf("event %d is %d %q, %v", next, e.Version, e.Name, err)
		}
		next++
		if next == 100 {
			break
		}
	}
	if _, found, err := b.StreamVersion(t.Context(), "s"); found || err != nil {
		t.Errorf("another database has the stream: %v", err)
	}
}

// greet is a command that only a database with these options has.
type greet struct{ name []byte }

func (c *greet) Parse(a *commands.Args) error {
	c.name = a.Bytes("name")
	return a.End()
}

func (c *greet) Run(call *commands.Call) { call.Bulk(append([]byte("hello "), c.name...)) }

func (c *greet) Done(*commands.Call) {}

func TestNewWith(t *testing.T) {
	set := commands.Builtin()
	set.Add(commands.Module{Spec: commands.Spec{Name: "X.GREET"}, New: func() commands.Command { return new(greet) }})
	c := clienttest.NewWith(t, node.Options{Commands: set})
	if got, err := c.Do(t.Context(), "X.GREET", "you"); err != nil || got.Text() != "hello you" {
		t.Errorf("X.GREET = %v, %v", got, err)
	}
	if _, err := clienttest.New(t).Do(t.Context(), "X.GREET", "you"); err == nil {
		t.Error("a database with the default options has X.GREET")
	}
}
