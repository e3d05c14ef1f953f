package conventions_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// An actor tells its events apart by their actor.Kind alone, and many packages declare kinds. If two kinds had the same
// number, an actor would take one event for the other.

// An eventKind is a constant of the type actor.Kind.
type eventKind struct{ file, name, number string }

// eventKinds returns the kinds that a Go file declares.
func eventKinds(t *testing.T, f textFile) []eventKind {
	t.Helper()
	typeName := "actor.Kind"
	if path.Dir(f.name) == "core/actor" {
		typeName = "Kind"
	}
	if !strings.Contains(f.text, typeName) {
		return nil
	}
	file, err := parser.ParseFile(token.NewFileSet(), f.name, f.text, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	var kinds []eventKind
	for node := range ast.Preorder(file) {
		block, ok := node.(*ast.GenDecl)
		if !ok || block.Tok != token.CONST {
			continue
		}
		var last *ast.ValueSpec // a constant without a value repeats the last type and value
		for index, spec := range block.Specs {
			spec := spec.(*ast.ValueSpec)
			if len(spec.Values) > 0 {
				last = spec
			}
			for i, name := range spec.Names {
				value, converted := strings.CutPrefix(types.ExprString(last.Values[i]), typeName+"(")
				if converted {
					value = "(" + value
				} else if last.Type == nil || types.ExprString(last.Type) != typeName {
					continue
				}
				value = strings.ReplaceAll(value, "iota", strconv.Itoa(index))
				result, err := types.Eval(token.NewFileSet(), nil, token.NoPos, value)
				if err != nil {
					t.Fatalf("%s: write the value of %s with numbers and iota only: %v", f.name, name, err)
				}
				if name.Name != "_" {
					kinds = append(kinds, eventKind{f.name, name.Name, result.Value.String()})
				}
			}
		}
	}
	return kinds
}

// kindFaults reports each kind whose number an earlier kind has.
func kindFaults(kinds []eventKind) []string {
	var faults []string
	byNumber := make(map[string]eventKind)
	for _, k := range kinds {
		if first, taken := byNumber[k.number]; taken {
			faults = append(faults, fmt.Sprintf("%s: %s has the number %s, as %s in %s has: choose a free one",
				k.file, k.name, k.number, first.name, first.file))
			continue
		}
		byNumber[k.number] = k
	}
	return faults
}

func TestConventions_EventKindsDiffer(t *testing.T) {
	var kinds []eventKind
	for _, f := range textFiles(t) {
		if path.Ext(f.name) == ".go" && !strings.HasSuffix(f.name, "_test.go") {
			kinds = append(kinds, eventKinds(t, f)...)
		}
	}
	if len(kinds) < 60 {
		t.Fatalf("found %d kinds: this test does not see the tree", len(kinds))
	}
	for _, fault := range kindFaults(kinds) {
		t.Error(fault)
	}
}

func TestConventions_EventKindsDiffer_FindsCollisions(t *testing.T) {
	var kinds []eventKind
	for _, f := range []textFile{
		{"core/actor/a.go", "package actor\nconst (\nStart Kind = iota + 1\nTick\nother = 7\nanother\n)"},
		{"b/b.go", "package b\nconst (\nask actor.Kind = 6 + iota\nanswer\n)\nconst unrelated Kind = 1"},
		{"c/c.go", "package c\nconst done actor.Kind = 7\nconst late = actor.Kind(0x2)"},
	} {
		kinds = append(kinds, eventKinds(t, f)...)
	}
	want := []string{
		"c/c.go: done has the number 7, as answer in b/b.go has: choose a free one",
		"c/c.go: late has the number 2, as Tick in core/actor/a.go has: choose a free one",
	}
	if got := kindFaults(kinds); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
