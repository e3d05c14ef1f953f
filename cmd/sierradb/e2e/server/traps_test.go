package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// A trap is something that those who built their first service on the store stumbled over. Each is a dialogue: what is
// typed, and what the reply has to contain. SIERRADB_E2E_BINARY shows what an older binary answers.
type trap struct {
	name  string
	steps []trapStep
}

type trapStep struct {
	command string // words between spaces; none: one more reply is awaited
	want    string // part of the reply
}

const someKey = "550e8400-e29b-41d4-a716-446655440000"

var traps = []trap{
	{"a stream that lives under a key looks empty", []trapStep{
		{"EMAPPEND " + someKey + " cart-9 Ordered order-9 Placed", "stream_version"},
		{"ESCAN order-9 - +", "WRONGKEY"},
		{"ESVER order-9", "WRONGKEY"},
	}},
	{"a second stream begins beside the one under a key", []trapStep{
		{"EMAPPEND " + someKey + " cart-9 Ordered order-9 Placed", "stream_version"},
		{"EAPPEND order-9 Placed EXPECTED_VERSION empty", "WRONGKEY"},
	}},
	{"a transaction over two streams needs a key that all readers know", []trapStep{
		{"EMAPPEND {9} order-{9} Placed invoice-{9} Issued", "stream_version"},
		{"ESCAN invoice-{9} - +", "Issued"},
	}},
	{"the last event of a stream takes two commands", []trapStep{
		{"EAPPEND s First", "stream_version"},
		{"EAPPEND s Last", "stream_version"},
		{"ESCAN s + - COUNT 1", "Last"},
	}},
	{"a read model over everything takes a connection for each partition", []trapStep{
		{"EAPPEND a Begun", "stream_version"},
		{"EAPPEND b Ended", "stream_version"},
		{"EPREAD 0-31 FROM 0", "Begun"},
		{"EPREAD * FROM 0 BLOCK 1000", "Ended"},
		{"EPREAD * FROM LATEST", "position"},
	}},
	{"nobody can list what streams there are", []trapStep{
		{"EAPPEND order-1 Placed", "stream_version"},
		{"ESTREAMS PREFIX order-", "order-1"},
	}},
	{"commands of Redis get no advice", []trapStep{
		{"XADD orders * name Placed", "EAPPEND"},
		{"XRANGE orders - +", "ESCAN"},
		{"SUBSCRIBE orders", "ESUB"},
		{"KEYS *", "ESTREAMS"},
	}},
	{"a refused MULTI leaves its commands to be run one by one", []trapStep{
		{"MULTI", "OK"},
		{"EAPPEND s Half", "ERR"},
		{"EXEC", "EXECABORT"},
		{"ESVER s", "$-1"},
	}},
	{"events and replies are taken for each other in RESP2", []trapStep{
		{"ESUB s", ""},
		{"", "subscribe"},
		{"ESVER s", "HELLO 3"},
	}},
	{"an EACK on a connection of a pool says only that there is no such subscription", []trapStep{
		{"EACK " + someKey + " 1", "connection"},
	}},
	{"no client knows how large a command may be", []trapStep{
		{"HELLO 3", "max_command_bytes"},
	}},
}

// TestTraps runs each dialogue against a store of its own.
func TestTraps(t *testing.T) {
	slowtest.Skip(t)
	for _, trap := range traps {
		t.Run(strings.ReplaceAll(trap.name, " ", "_"), func(t *testing.T) {
			s := e2e.Start(t, "")
			c := e2e.Dial(t, s.Addr)
			for _, step := range trap.steps {
				if step.command != "" {
					c.Add(strings.Fields(step.command)...)
				}
				if err := c.Flush(); err != nil {
					t.Fatal(err)
				}
				v, err := c.Next()
				if err != nil {
					t.Fatalf("%s: %v", step.command, err)
				}
				if got := v.String(); !strings.Contains(got, step.want) {
					t.Fatalf("%s\nis answered %s\nwhich lacks %q", step.command, got, step.want)
				}
			}
		})
	}
}

// TestTraps_Restored: a store that was restored from a backup and went on differently tells a projection that has seen
// what is gone, instead of skipping as many new events.
func TestTraps_Restored(t *testing.T) {
	s := e2e.Start(t, "")
	c := e2e.Dial(t, s.Addr)
	c.Must(t, "EAPPEND", "s", "Kept")
	s.Stop(t)
	backup := filepath.Join(t.TempDir(), "data")
	if err := os.CopyFS(backup, os.DirFS(s.Dir)); err != nil {
		t.Fatal(err)
	}
	s = s.Restart(t)
	c = e2e.Dial(t, s.Addr)
	c.Must(t, "EAPPEND", "s", "Lost")
	page := c.Must(t, "EPREAD", "*", "FROM", "0")
	position, ok := page.Get("position")
	if !ok {
		t.Fatalf("a page has no position: %v", page)
	}
	s.Stop(t)
	s = e2e.Start(t, backup)
	c = e2e.Dial(t, s.Addr)
	c.Must(t, "EAPPEND", "s", "Instead")
	v, err := c.Do("EPREAD", "*", "FROM", position.Text())
	if err != nil || !strings.Contains(v.String(), "WRONGPOS") {
		t.Errorf("a position behind an event that is gone is answered %v, %v", v, err)
	}
}
