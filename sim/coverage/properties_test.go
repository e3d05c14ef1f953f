package coverage

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestProperties compares the list with the checkers: each property must be checked
// somewhere, and each that can be violated must be in the list.
func TestProperties(t *testing.T) {
	phases, _ := filepath.Glob("../*.go")
	parts, _ := filepath.Glob("../internal/*/*.go")
	files := slices.Concat(phases, parts)
	var source strings.Builder
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		source.Write(text)
	}
	found := func(pattern string) (names []string) {
		for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(source.String(), -1) {
			names = append(names, m[1])
		}
		return names
	}
	broken := found(`(?:Violated|w\.demand)\("([^"]+)"`)
	judged := found(`(?:[cC]hecked(?:Times|AfterRun)?|w\.demand)\("([^"]+)"`)
	var listed []string
	for _, p := range Properties() {
		listed = append(listed, p.Name)
		if !strings.HasSuffix(p.Meaning, ".") || len(p.Meaning) < 30 {
			t.Errorf("the meaning of %s is no sentence: %q", p.Name, p.Meaning)
		}
		if !slices.Contains(judged, p.Name) || !slices.Contains(broken, p.Name) {
			t.Errorf("nobody judges %s: counted %v, can be violated %v",
				p.Name, slices.Contains(judged, p.Name), slices.Contains(broken, p.Name))
		}
	}
	for _, name := range broken {
		if !slices.Contains(listed, name) {
			t.Errorf("%s can be violated and is not in the list of properties", name)
		}
	}
	if !slices.IsSorted(listed) || len(slices.Compact(listed)) != len(Properties()) {
		t.Errorf("the list is not in order, or names a property twice: %v", listed)
	}
}
