package conventions_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"testing"
)

// checkGoFiles reports the faults of all Go files of the repository.
func checkGoFiles(t *testing.T, faultsOf func(name, text string) []string) {
	t.Helper()
	files := 0
	for _, f := range textFiles(t) {
		if path.Ext(f.name) != ".go" {
			continue
		}
		files++
		for _, fault := range faultsOf(f.name, f.text) {
			t.Error(fault)
		}
	}
	if files < 100 {
		t.Errorf("%d Go files were read", files)
	}
}

// mayStandInHead reports whether a statement may stand before the semicolon of an if or a switch: a declaration, or a
// single call whose last result goes to err or ok. A reader does not expect any other effect there.
func mayStandInHead(s ast.Stmt) bool {
	assignment, ok := s.(*ast.AssignStmt)
	if !ok {
		return false
	}
	if assignment.Tok == token.DEFINE {
		return true
	}
	last, ok := assignment.Lhs[len(assignment.Lhs)-1].(*ast.Ident)
	return ok && len(assignment.Rhs) == 1 && (last.Name == "err" || last.Name == "ok")
}

// headFaults reports the side effects that a Go file has in the head of an if or a switch.
func headFaults(name, text string) (faults []string) {
	fset := token.NewFileSet()
	f, err := parser.ParseFile(fset, name, text, parser.SkipObjectResolution)
	if err != nil {
		return []string{err.Error()}
	}
	ast.Inspect(f, func(n ast.Node) bool {
		var head ast.Stmt
		switch n := n.(type) {
		case *ast.IfStmt:
			head = n.Init
		case *ast.SwitchStmt:
			head = n.Init
		}
		if head != nil && !mayStandInHead(head) {
			faults = append(faults, fmt.Sprintf("%s:%d: the statement before the semicolon belongs on a line of its own",
				name, fset.Position(head.Pos()).Line))
		}
		return true
	})
	return faults
}

func TestConventions_OneStatementALine(t *testing.T) {
	checkGoFiles(t, headFaults)
}

func TestHeadFaults(t *testing.T) {
	f := func(statement string, parts ...string) {
		t.Helper()
		wantFault(t, statement, headFaults("x.go", "package p\nfunc f() {\n"+statement+"\n}"), parts...)
	}
	f("if n := count(); n > 0 {}")
	f("if n, err = read(); err != nil {}")
	f("if v, ok = m[k]; ok {}")
	f("if refill(); probed {}", "x.go:3", "a line of its own")
	f("if n++; n > 3 {}", "x.go:3")
	f("if s.err = read(); s.err != nil {}", "x.go:3")
	f("if n, err = 0, read(); err != nil {}", "x.go:3")
	f("if a {} else if n = 1; b {}", "x.go:3")
	f("switch n = count(); {}", "x.go:3")
}
