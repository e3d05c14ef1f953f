package mutants

import (
	"fmt"
	"io/fs"
	"path"
	"strings"
)

// edit is a change of one file: its lines as they stand in the diff, marks
// included.
type edit struct {
	file  string
	lines []string
}

// switchFile is added to each package that is edited.
const switchFile = "mutant_switch.go"

// builtFile takes the place of built.go. A server has no flag for bugs, so they are planted by its
// environment.
const builtFile = `package mutants

import "os"

// Built says whether this binary can plant bugs.
const Built = true

func init() {
	if name := os.Getenv(Variable); !Set(name) {
		panic("no planted bug is called " + name)
	}
}
`

// Overlay returns the files that take the place of others, or come to them, when
// all bugs are built in. Names are relative to tree, the root of the module.
func Overlay(tree fs.FS) (map[string]string, error) {
	overlay := map[string]string{
		"sim/mutants/built.go": builtFile,
	}
	var names []string
	edits := make(map[string][]edit)
	for _, b := range All() {
		for _, e := range b.edits {
			if edits[e.file] == nil {
				names = append(names, e.file)
			}
			edits[e.file] = append(edits[e.file], e)
		}
	}
	for _, name := range names {
		source, err := fs.ReadFile(tree, name)
		if err != nil {
			return nil, fmt.Errorf("plant bugs: %w", err)
		}
		if overlay[name], err = apply(string(source), edits[name]); err != nil {
			return nil, fmt.Errorf("plant bugs into %s: %w", name, err)
		}
		dir := path.Dir(name)
		overlay[dir+"/"+switchFile] = fmt.Sprintf("package %s\n\nimport \"sierradb/sim/mutants\"\n\n"+
			"func mutant(name string) bool { return mutants.On(name) }\n", path.Base(dir))
	}
	return overlay, nil
}

// apply makes all edits of a file. Each finds its place in the source as it is,
// whatever the others change.
func apply(source string, edits []edit) (string, error) {
	lines := strings.Split(source, "\n")
	gone := make([]bool, len(lines))
	instead := make([][]string, len(lines)) // of a line that is gone
	before := make([][]string, len(lines)+1)
	for _, e := range edits {
		at, err := e.find(lines)
		if err != nil {
			return "", err
		}
		replaces := false
		for _, line := range e.lines {
			switch mark, text := line[0], line[1:]; {
			case mark == '+' && replaces:
				instead[at-1] = append(instead[at-1], text)
			case mark == '+':
				before[at] = append(before[at], text)
			default:
				replaces = mark == '-'
				if replaces && gone[at] {
					return "", fmt.Errorf("two edits change the line %q", text)
				}
				gone[at] = gone[at] || replaces
				at++
			}
		}
	}
	var out []string
	for i, line := range lines {
		out = append(out, before[i]...)
		if gone[i] {
			out = append(out, instead[i]...)
		} else {
			out = append(out, line)
		}
	}
	return strings.Join(out, "\n"), nil
}

// find returns where the lines stand that an edit names.
func (e *edit) find(lines []string) (int, error) {
	var anchor []string
	for _, line := range e.lines {
		if line[0] != '+' {
			anchor = append(anchor, line[1:])
		}
	}
	// The newlines around it let it match whole lines only.
	text, part := "\n"+strings.Join(lines, "\n")+"\n", "\n"+strings.Join(anchor, "\n")+"\n"
	at := strings.Index(text, part)
	if len(anchor) == 0 || at < 0 || strings.Contains(text[at+1:], part) {
		return 0, fmt.Errorf("these lines must stand there exactly once:%s", part)
	}
	return strings.Count(text[:at+1], "\n") - 1, nil
}
