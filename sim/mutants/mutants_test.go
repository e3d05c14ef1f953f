package mutants

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// TestAll shows that every bug is described once, and that its edits and those of
// the others turn on its switch, and no switch that nobody knows.
func TestAll(t *testing.T) {
	var names, switches []string
	name := regexp.MustCompile(`^[a-z]+(-[a-z]+)*$`)
	call := regexp.MustCompile(`mutant\("([^"]*)"\)`)
	for _, b := range All() {
		if !name.MatchString(b.Name) || b.Text == "" || slices.Contains(names, b.Name) {
			t.Errorf("%s %q is described twice, without a text or by another name than lower-case words", b.Group, b.Name)
		}
		names = append(names, b.Name)
		for _, e := range b.edits {
			for _, line := range e.lines {
				for _, found := range call.FindAllStringSubmatch(line, -1) {
					if line[0] != '+' {
						t.Errorf("%s changes code that has a switch already: %s", b.Name, line)
					}
					switches = append(switches, found[1])
				}
			}
		}
	}
	slices.Sort(names)
	slices.Sort(switches)
	switches = slices.Compact(switches)
	if !slices.Equal(names, switches) || len(names) < 90 {
		t.Errorf("%d bugs: %v\n%d switches: %v", len(names), names, len(switches), switches)
	}
}

// TestCIBugs shows that .ci/bugs names only bugs, files and tests that exist, and has one way to find each bug.
func TestCIBugs(t *testing.T) {
	text, err := os.ReadFile("../../.ci/bugs")
	if err != nil {
		t.Fatal(err)
	}
	known := make(map[string]bool)
	for _, b := range All() {
		known[b.Name] = true
		known[b.Group+".diff"] = true
	}
	form := regexp.MustCompile(`^(quick|tests|--[^:]+:|(\./\S+) (Test\w+):) (.+)$`)
	foundBy := make(map[string]string)
	for line := range strings.SplitSeq(string(text), "\n") {
		if line == "" || line[0] == '#' {
			continue
		}
		parts := form.FindStringSubmatch(line)
		if parts == nil {
			t.Errorf("this line does not begin with a kind, with flags or with a test: %s", line)
			continue
		}
		how, pkg, test := parts[1], parts[2], parts[3]
		if test != "" && !hasTest(t, pkg, test) {
			t.Errorf("%s has no %s", pkg, test)
		}
		for name := range strings.FieldsSeq(parts[4]) {
			switch {
			case !known[name]:
				t.Errorf("no planted bug or file is called %s", name)
			case how == "quick": // such a bug may have flags, too
			case foundBy[name] != "":
				t.Errorf("%s stands behind both %q and %q", name, foundBy[name], how)
			default:
				foundBy[name] = how
			}
		}
	}
}

func hasTest(t *testing.T, pkg, test string) bool {
	files, err := filepath.Glob(filepath.Join("../..", pkg, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(files, func(file string) bool {
		text, err := os.ReadFile(file)
		return err == nil && strings.Contains(string(text), "\nfunc "+test+"(")
	})
}

// TestOverlay shows that every edit finds its place in the code of today.
func TestOverlay(t *testing.T) {
	overlay, err := Overlay(os.DirFS("../.."))
	if err != nil {
		t.Fatal(err)
	}
	if text := overlay["core/segment/frame.go"]; !strings.Contains(text, `mutant("skip-crc")`) {
		t.Errorf("core/segment/frame.go has no planted bug:\n%s", text)
	}
	if _, err := Overlay(fstest.MapFS{}); err == nil {
		t.Error("bugs were planted into nothing")
	}
}

func TestApply(t *testing.T) {
	f := func(want string, edits ...string) {
		t.Helper()
		var all []edit
		for _, e := range edits {
			all = append(all, edit{lines: strings.Split(e, "|")})
		}
		got, err := apply("a\nb\nc\nb\nd\n", all)
		if err != nil {
			got = err.Error()
		}
		got = strings.ReplaceAll(got, "\n", " ")
		if strings.TrimSpace(got) != want {
			t.Errorf("%v gives %q, want %q", edits, got, want)
		}
	}
	f("a b x b d", "-c|+x")
	f("a b c x b d", " c|+x")
	f("a b x c b d", "+x| c")
	f("a b c x y d", " c|-b|+x|+y")
	f("a b d", "-c|-b")
	f("a b 1 x 2 b d", " c|+2", "-c|+x", "+1| c") // each at its side of the line that one replaces
	f("a b c 1 2 b d", " c|+1", " c|+2")
	f("these lines must stand there exactly once: b", "-b|+x")
	f("these lines must stand there exactly once: e", " e|+x")
	f("these lines must stand there exactly once:", "+x")
	f(`two edits change the line "c"`, "-c|+x", "-c|+y")
}

func TestParse(t *testing.T) {
	f := func(want, text string) {
		t.Helper()
		if _, err := parse("log", text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
	f("log.diff:2: an edit before the first bug", "# Log\n@@ a.go\n")
	f("log.diff:2: no @@ says which file", "x: y\n-a\n")
	f("log.diff:4: no @@ says which file", "x: y\n@@ a.go\n\n-a\n")
	f("log.diff:1: expected the name of a bug", "x y: z\n")
	bugs, err := parse("log", "# Log\n\nx: y: z\n# more\n\n@@ a.go\n-a\n+b\n@@ b.go\n c\n+d\n\nz: z\n")
	if err != nil || len(bugs) != 2 || bugs[0].Name != "x" || bugs[0].Text != "y: z" || len(bugs[0].edits) != 2 ||
		bugs[1].Group != "log" {
		t.Errorf("%+v, %v", bugs, err)
	}
}
