package server

import (
	"os"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

// An example is a command of the product document and what redis-cli shows for
// it.
type example struct {
	line    int
	server  string // which server answers: "default", or the configuration it has
	command string
	want    string // may hold the placeholders below
}

// TestProductExamples types every example of the product document into
// redis-cli, in the document's order and with its quoting.
func TestProductExamples(t *testing.T) {
	cli := e2e.RedisCLI(t)
	examples := readExamples(t, "../testdata/product.txt")
	servers := make(map[string]*e2e.Server)
	for _, e := range examples {
		s := servers[e.server]
		if s == nil {
			var args []string
			if e.server != "default" {
				section, setting, ok := strings.Cut(e.server, ".")
				if !ok {
					t.Fatalf("line %d: server %q: want default or section.key = value", e.line, e.server)
				}
				args = []string{"--config", e2e.WriteConfig(t, "["+section+"]\n"+setting+"\n")}
			}
			s = e2e.Start(t, "", args...)
			servers[e.server] = s
		}
		got := typeInto(t, cli, s, e.command)
		if !e2e.Matches(e.want, got) {
			t.Errorf("line %d: %s\ngot:\n%s\nwant:\n%s", e.line, e.command, got, e.want)
		}
	}
	if len(examples) < 35 {
		t.Errorf("%d examples were read, want all 35", len(examples))
	}
}

// typeInto gives redis-cli one line, as typed at its prompt, and returns what it
// shows.
func typeInto(t *testing.T, cli string, s *e2e.Server, line string) string {
	t.Helper()
	return e2e.TypeWith(t, cli, s, line, "--no-raw")
}

// readExamples reads a script: "server NAME" says who answers from here on, a
// line after "> " is typed, the lines up to the next empty one are its output,
// and # begins a comment.
func readExamples(t *testing.T, path string) []example {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var examples []example
	server, inOutput := "", false
	for i, line := range strings.Split(string(text), "\n") {
		last := len(examples) - 1
		switch {
		case strings.HasPrefix(line, "> "):
			if server == "" {
				t.Fatalf("%s:%d: no server is named yet", path, i+1)
			}
			examples = append(examples, example{line: i + 1, server: server, command: line[2:]})
			inOutput = true
		case line == "":
			inOutput = false
		case inOutput && examples[last].want == "":
			examples[last].want = line
		case inOutput:
			examples[last].want += "\n" + line
		case strings.HasPrefix(line, "server "):
			server = strings.TrimPrefix(line, "server ")
		case !strings.HasPrefix(line, "#"):
			t.Fatalf("%s:%d: %q belongs to no command", path, i+1, line)
		}
	}
	return examples
}

func TestMatches(t *testing.T) {
	f := func(want, got string, ok bool) {
		t.Helper()
		if e2e.Matches(want, got) != ok {
			t.Errorf("matches(%q, %q) = %v", want, got, !ok)
		}
	}
	f("(integer) 1", "(integer) 1", true)
	f("(integer) 1", "(integer) 10", false)
	f("a.c", "abc", false)
	f("id <uuid> at <ms>", "id 550e8400-e29b-41d4-a716-446655440000 at 1760745600000", true)
	f("id <uuid>", "id 550e8400-e29b-41d4-a716-44665544000", false)
	f("a\nb", "a\nb\nc", false)
}
