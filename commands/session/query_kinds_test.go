package session

import (
	"go/ast"
	"go/parser"
	"go/token"
	"testing"

	"sierradb/core/event"
)

// declaredQueryKinds returns the names of the kinds of query, in the order of their numbers. It reads the source of
// core/event, so that a new kind can't be missed.
func declaredQueryKinds(t *testing.T) []string {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), "../../core/event/request.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, decl := range file.Decls {
		block, ok := decl.(*ast.GenDecl)
		if !ok || block.Tok != token.CONST || block.Specs[0].(*ast.ValueSpec).Names[0].Name != "GetEvent" {
			continue
		}
		var names []string
		for _, spec := range block.Specs {
			names = append(names, spec.(*ast.ValueSpec).Names[0].Name)
		}
		return names
	}
	t.Fatal("core/event/request.go has no constants that begin with GetEvent")
	return nil
}

func TestQueryKinds_RowForEachKind(t *testing.T) {
	names := declaredQueryKinds(t)
	for i, name := range names {
		kind := event.GetEvent + event.QueryKind(i)
		if !isValidKind(kind) || queryKinds[kind].refusal == nil || queryKinds[kind].buckets == 0 {
			t.Errorf("event.%s needs a row in queryKinds, with a refusal and buckets", name)
		}
	}
	for _, kind := range []event.QueryKind{0, event.GetEvent + event.QueryKind(len(names))} {
		if isValidKind(kind) {
			t.Errorf("kind %d counts as valid, but core/event does not declare it", kind)
		}
	}
}
