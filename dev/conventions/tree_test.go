package conventions_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"unicode/utf8"
)

// A goPackage is the output of go list for a package.
type goPackage struct {
	ImportPath, Dir, Doc               string
	GoFiles, TestGoFiles, XTestGoFiles []string
	Imports, TestImports, XTestImports []string
}

// rel returns the folder of the package, relative to the root of the module; "." is the root.
func (p goPackage) rel() string {
	rel, _ := relative(p.ImportPath)
	return rel
}

// relative returns the folder of an import path; ours is false if it is not of this module.
func relative(importPath string) (rel string, ours bool) {
	if importPath == module {
		return ".", true
	}
	return strings.CutPrefix(importPath, module+"/")
}

var listPackages = sync.OnceValues(func() ([]goPackage, error) {
	cmd := exec.Command("go", "list", "-e",
		"-json=ImportPath,Dir,Doc,GoFiles,TestGoFiles,XTestGoFiles,Imports,TestImports,XTestImports", "./...")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w\n%s", err, &stderr)
	}
	var packages []goPackage
	dec := json.NewDecoder(bytes.NewReader(out))
	for {
		var p goPackage
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			return packages, nil
		} else if err != nil {
			return nil, fmt.Errorf("read the output of go list: %w", err)
		}
		packages = append(packages, p)
	}
})

// goPackages returns the packages of this module.
func goPackages(t *testing.T) []goPackage {
	t.Helper()
	packages, err := listPackages()
	if err != nil {
		t.Fatal(err)
	}
	if len(packages) < 8 {
		t.Fatalf("found %d packages: this test does not see the module", len(packages))
	}
	return packages
}

// testDoc returns the package documentation of a package that has only test files.
func testDoc(t *testing.T, p goPackage) string {
	t.Helper()
	for _, name := range append(p.TestGoFiles, p.XTestGoFiles...) {
		f, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, name), nil,
			parser.PackageClauseOnly|parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		if f.Doc != nil {
			return f.Doc.Text()
		}
	}
	return ""
}

// A textFile is a text file of the repository, without generated ones.
type textFile struct{ name, text string }

// generated are folders that tools write to, as in .gitignore.
var generated = map[string]bool{
	".git": true, "bin": true, "data": true, "node_modules": true, "fuzz": true, "rapid": true, "target": true,
}

// textFiles returns the text files in the repository. It leaves out the licenses, whose texts are not
// ours, checksums, and .git, which is a file where git worktree made the folder.
func textFiles(t *testing.T) []textFile {
	t.Helper()
	var files []textFile
	err := filepath.WalkDir(".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() {
			if generated[d.Name()] {
				return filepath.SkipDir
			}
			return nil
		}
		isLicense := name == "LICENSE" || name == thirdPartyFile
		if ext := path.Ext(name); name == ".git" || isLicense || ext == ".sum" || ext == ".test" || ext == ".prof" {
			return nil
		}
		data, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		if utf8.Valid(data) {
			files = append(files, textFile{filepath.ToSlash(name), string(data)})
		}
		return nil
	})
	if err != nil {
		t.Fatalf("read the tree: %v", err)
	}
	return files
}

// The patterns and the tests contain these words in two halves, so that the files pass their
// own check.
var (
	unfinished   = regexp.MustCompile(`\b(TO` + `DO|FIX` + `ME)\b`)
	machinePath  = regexp.MustCompile(`(^|[^\w./-])/(work|root|tmp|home/[a-z]+)(/|\b)`)
	registryHost = regexp.MustCompile(`proxy\.golang` + `\.org|pypi` + `\.org|registry\.npmjs|repo1?\.maven|deb\.debian`)
)

// textFaults reports what no text in this repository may contain.
func textFaults(name, text string) []string {
	var faults []string
	for i, line := range strings.Split(text, "\n") {
		at := fmt.Sprintf("%s:%d", name, i+1)
		if m := unfinished.FindString(line); m != "" {
			faults = append(faults, at+": "+m+": finish it, or file an issue")
		}
		if m := machinePath.FindString(line); m != "" {
			faults = append(faults, fmt.Sprintf("%s: %q is a path of one machine", at, strings.TrimSpace(m)))
		}
		if m := registryHost.FindString(line); m != "" {
			faults = append(faults, fmt.Sprintf("%s: %q names a registry; packages are named by name", at, m))
		}
	}
	return faults
}

// goFaults reports what no Go file may contain.
func goFaults(name, text string) []string {
	var faults []string
	if lines := strings.Count(text, "\n"); lines > linesMax && longFiles[name] == "" {
		faults = append(faults, fmt.Sprintf("%s: %d lines, more than %d: which noun could move out?", name, lines, linesMax))
	}
	fset := token.NewFileSet()
	f, err := parser.ParseFile(fset, name, text, parser.SkipObjectResolution)
	if err != nil {
		return append(faults, fmt.Sprintf("%s: %v", name, err))
	}
	if !strings.HasSuffix(name, "_test.go") || strings.HasPrefix(name, "node/internal/virtual/") { // it has no real clock
		return faults
	}
	ast.Inspect(f, func(n ast.Node) bool {
		selector, ok := n.(*ast.SelectorExpr)
		if !ok || selector.Sel.Name != "Sleep" {
			return true
		}
		if x, ok := selector.X.(*ast.Ident); ok && x.Name == "time" {
			faults = append(faults, fmt.Sprintf("%s:%d: time.Sleep in a test: wait for what is awaited",
				name, fset.Position(n.Pos()).Line))
		}
		return true
	})
	return faults
}
