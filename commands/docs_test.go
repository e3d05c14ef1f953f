package commands_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	. "sierradb/commands"
	"sierradb/commands/internal/sessiontest"
)

// The test reads the source, because no single reply has all fields.
func TestDocs_ClusterState(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	page := read("../docs/reference/cluster-state.md")
	source := read("ecluster_state.go") + read("ecluster_archive.go")
	fields := regexp.MustCompile(`call\.Simple\("(\w+)"\)`).FindAllStringSubmatch(source, -1)
	if len(fields) < 60 {
		t.Errorf("only %d fields were found", len(fields))
	}
	for _, field := range fields {
		if !strings.Contains(page, "`"+field[1]+"`") {
			t.Errorf("cluster-state.md lacks the field %s", field[1])
		}
	}
}

// A listing is a file that a page shows. A test file has names that a reader of the page doesn't give away again.
type listing struct {
	source  string
	renamed *strings.Replacer
}

func TestDocs_WriteACommand(t *testing.T) {
	wantListings(t, "../docs/guides/write-a-command.md", []listing{
		{"../examples/bank/main.go", strings.NewReplacer()},
		{"../examples/bank/withdraw.go", strings.NewReplacer()},
		{"../examples/bank/withdraw_test.go", strings.NewReplacer()},
		{"../examples/bank/simulation_test.go", strings.NewReplacer()},
	})
}

func TestDocs_Embedding(t *testing.T) {
	wantListings(t, "../docs/guides/embedding.md", []listing{
		{"../examples/embedded/main.go", strings.NewReplacer()},
	})
}

func TestDocs_AddACommand(t *testing.T) {
	wantListings(t, "../docs/internals/add-a-command.md", []listing{
		{"example_module_test.go", strings.NewReplacer("XLast", "ELast", "xlast", "elast", "XLAST", "ELAST")},
		{"../sim/internal/workload/example_workload_test.go", strings.NewReplacer("xlast", "elast", "XLAST", "ELAST")},
	})
}

// wantListings compares the Go code of a page with what the tests compile and run.
func wantListings(t *testing.T, path string, listings []listing) {
	t.Helper()
	const fence = "```go\n"
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	parts := strings.Split(string(page), fence)
	if len(parts) != len(listings)+1 {
		t.Fatalf("%s has %d pieces of Go code, want %d", path, len(parts)-1, len(listings))
	}
	for i, listing := range listings {
		code, err := os.ReadFile(listing.source)
		if err != nil {
			t.Fatal(err)
		}
		_, after, closed := strings.Cut(parts[i+1], "```\n")
		if !closed {
			t.Fatalf("%s: the code of %s has no end", path, listing.source)
		}
		parts[i+1] = listing.renamed.Replace(string(code)) + "```\n" + after
	}
	want := strings.Join(parts, fence)
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	diffLines(t, path, want, string(page))
}

// render writes arguments as a usage line does. ok is false where such a line
// can't be derived: alternatives and repeated groups.
func render(args []Arg) (line string, ok bool) {
	var words []string
	for i := range args {
		a := &args[i]
		if a.Multiple || a.Type == "oneof" {
			return "", false
		}
		word := "<" + a.Name + ">"
		if a.Type == "pure-token" {
			word = ""
		}
		if len(a.Args) > 0 {
			if word, ok = render(a.Args); !ok {
				return "", false
			}
		}
		word = strings.TrimSpace(a.Token + " " + word)
		if a.Optional {
			word = "[" + word + "]"
		}
		words = append(words, word)
	}
	return strings.Join(words, " "), true
}

func TestSpecs(t *testing.T) {
	types := Keywords{"string", "integer", "unix-time", "oneof", "block", "pure-token"}
	group, groups := "", map[string]bool{}
	for _, m := range Builtin().All() {
		s := &m.Spec
		if s.Summary == "" || !strings.HasSuffix(s.Summary, ".") || s.Returns == "" || len(s.Examples) == 0 || s.Flags == 0 {
			t.Errorf("%s: summary, returns, examples and flags must be there", s.Name)
		}
		if s.Group != group && groups[s.Group] {
			t.Errorf("%s: commands of group %s don't stand together", s.Name, s.Group)
		}
		group, groups[s.Group] = s.Group, true
		line, ok := render(s.Args)
		if ok && line != s.Usage && s.Name != "HELLO" && s.Name != "EPSUB" && s.Name != "EPREAD" && s.Name != "EREAD" &&
			s.Name != "ECLUSTER" && s.Name != "ETRIM" && s.Name != "EKEEP" && s.Name != "SLOWLOG" && s.Group != "group" {
			t.Errorf("%s: usage is %q, its Args say %q", s.Name, s.Usage, line)
		}
		for _, a := range s.Args {
			if (a.Type == "oneof" || a.Type == "block") != (len(a.Args) > 0) {
				t.Errorf("%s: argument %s is of type %q and has %d arguments: redis-cli dies of that",
					s.Name, a.Name, a.Type, len(a.Args))
			}
			if strings.Count(strings.Join(types, " ")+" ", a.Type+" ") != 1 || a.About == "" {
				t.Errorf("%s: argument %s is of type %q, about %q", s.Name, a.Name, a.Type, a.About)
			}
		}
		if got := InTableOrder(s.Errors); len(got) != len(s.Errors) {
			t.Errorf("%s: errors %v must be of the table", s.Name, s.Errors)
		} else {
			for i := range got {
				if got[i] != s.Errors[i] {
					t.Errorf("%s: errors %v must be in the order of the table", s.Name, s.Errors)
					break
				}
			}
		}
		checkExamples(t, Builtin(), s)
	}
}

// checkExamples says whether a command's examples are answered without error,
// those of a command that is refused with one.
func checkExamples(t *testing.T, set *Set, s *Spec) {
	t.Helper()
	h := newHarness(t, set, sessiontest.NewStore(), Options{})
	for _, line := range s.Examples {
		w := words(t, line)
		if w[0] != s.Name {
			t.Errorf("%s: example %q is of another command", s.Name, line)
		}
		switch s.Name {
		case "DISCARD":
			h.Do("MULTI")
		case "ETRIM":
			h.Do("EAPPEND", w[1], "Made")
		case "EERASE":
			h.Do("EAPPEND", "my-stream", "Made", "EVENT_ID", w[1])
		case "EACK", "EUNSUB":
			// The id of an example is nobody's: take that of a subscription.
			w[1], _, _ = strings.Cut(h.Do("ESUB", "my-stream")[1:], "\r\n")
		}
		if reply := h.Do(w...); strings.HasPrefix(reply, "-") != (s.Flags&Refused != 0) {
			t.Errorf("%s: example %q is answered with %q", s.Name, line, reply)
		}
	}
}
