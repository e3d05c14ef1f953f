package conventions_test

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A replacedWord is a word that the manual does not use, so no identifier may have it.
type replacedWord struct {
	forms  *regexp.Regexp
	use    string   // the manual's word
	except []string // packages in which the word has its ordinary meaning
}

func forms(alternatives string) *regexp.Regexp { return regexp.MustCompile("^(" + alternatives + ")$") }

// replacedWords leaves out "copy" and "home", which have ordinary meanings in most packages.
var replacedWords = []replacedWord{
	{forms: forms("(un)?damag(e|ed|es|ing)|wound(s|ed)?"), use: "corruption or corrupt"},
	{forms: forms("holes?"), use: "corrupt range", except: []string{"vfs"}}, // of sparse files
	{forms: forms("mend(s|ed|er|ing|able)?"), use: "repair"},
	{forms: forms("heal(s|ed|ing)?"), use: "repair", except: []string{"sim/...", "netsim", "dev/chaos"}}, // ends faults
	{forms: forms("sweep(s|er|ing)?|(un)?swept"), use: "compaction", except: []string{"cmd/simrun"}},     // of seeds
	{forms: forms("forget(s|ting|ful)?|forgot(ten)?"), use: "delete, drop or amnesia", except: []string{
		"client/...", "cmd/sierradb/e2e/..."}},
	{forms: forms("dealers?"), use: "coordinator"},
	{forms: forms("errands?"), use: "request"},
	{forms: forms("(un)?stamp(s|ed|ing)?"), use: "commit time"},
	{forms: forms("shells?"), use: "tombstone", except: []string{
		"cmd/sierradb/e2e/...", "cmd/sierradb/internal/datadir", "cmd/simrun"}},
	{forms: forms("guests?"), use: "read server"},
	{forms: forms("wish(es|ed)?"), use: "change request"},
}

// keptNames are, by package, the names with such words that programs or saved plans depend on. Go has no alias for
// a field. Declarations that are marked as deprecated need no entry.
var keptNames = map[string][]string{
	"core/bucket": {"Holes"},
	"core/fact":   {"Mending"},
	"core/status": {"Damaged", "Holes", "Mending", "SweepOverdue", "Swept", "Unswept"},
	"node":        {"Damaged", "Holes", "SweepAfter", "SweepRate"},
	"sim/plan":    {"InSweep", "SweepAfter"}, // saved plans name them
}

var wordOfName = regexp.MustCompile(`[A-Z]?[a-z]+`)

// declaredNames returns the identifiers that a file declares, but for those of deprecated declarations.
func declaredNames(f *ast.File) (names []*ast.Ident) {
	isDeprecated := func(doc *ast.CommentGroup) bool { return strings.Contains(doc.Text(), "\nDeprecated: ") }
	deprecated := make(map[ast.Spec]bool)
	addVariables := func(targets ...ast.Expr) {
		for _, target := range targets {
			if name, ok := target.(*ast.Ident); ok {
				names = append(names, name)
			}
		}
	}
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GenDecl:
			for _, spec := range n.Specs {
				deprecated[spec] = isDeprecated(n.Doc)
			}
		case *ast.FuncDecl:
			if !isDeprecated(n.Doc) {
				names = append(names, n.Name)
			}
		case *ast.TypeSpec:
			if !deprecated[n] {
				names = append(names, n.Name)
			}
		case *ast.ValueSpec:
			if !deprecated[n] {
				names = append(names, n.Names...)
			}
		case *ast.Field:
			names = append(names, n.Names...)
		case *ast.RangeStmt:
			addVariables(n.Key, n.Value)
		case *ast.AssignStmt:
			if n.Tok == token.DEFINE {
				addVariables(n.Lhs...)
			}
		}
		return true
	})
	return names
}

// wordFaults reports the identifiers of a Go file that have a replaced word.
func wordFaults(name, text string) (faults []string) {
	fset := token.NewFileSet()
	f, err := parser.ParseFile(fset, name, text, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return []string{err.Error()}
	}
	dir := path.Dir(name)
	for _, id := range declaredNames(f) {
		if slices.Contains(keptNames[dir], id.Name) {
			continue
		}
		for _, word := range wordOfName.FindAllString(id.Name, -1) {
			for _, r := range replacedWords {
				if !r.forms.MatchString(strings.ToLower(word)) {
					continue
				}
				if !slices.ContainsFunc(r.except, func(p string) bool { return within(dir, p) }) {
					faults = append(faults, fmt.Sprintf("%s:%d: %s: the manual says %s", name, fset.Position(id.Pos()).Line,
						id.Name, r.use))
				}
			}
		}
	}
	return faults
}

func TestConventions_IdentifiersUseTheManualsWords(t *testing.T) {
	checkGoFiles(t, wordFaults)
}

func TestWordFaults(t *testing.T) {
	f := func(name, declaration string, parts ...string) {
		t.Helper()
		wantFault(t, declaration, wordFaults(name, "package p\n"+declaration), parts...)
	}
	f("core/x.go", "func findDamage() {}", "core/x.go:2: findDamage: the manual says corruption")
	f("core/x.go", "type log struct{ isSwept bool }", "isSwept", "compaction")
	f("core/x.go", "func f() { for _, hole := range all {} }", "hole", "corrupt range")
	f("core/x.go", "func f() { lastStamp := 1 }", "lastStamp", "commit time")
	f("core/x.go", "func f(timestamp, whole, health, recommended int) { _ = report.Holes }")
	f("core/x.go", "// Mend is old.\n//\n// Deprecated: use Repair.\nfunc Mend() {}")
	f("core/x.go", "// Old is old.\n//\n// Deprecated: use New.\ntype Old struct{ mended bool }", "mended")
	f("sim/plan/x.go", "func heal() {}")
	f("node/x.go", "func heal() {}", "repair")
	f("node/x.go", "type Options struct{ SweepAfter int }")
	f("core/x.go", "type Options struct{ SweepAfter int }", "SweepAfter")
}
