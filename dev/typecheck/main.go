// Typecheck checks the types of all packages below the working directory, and of their tests, for other systems:
//
//	go run ./dev/typecheck darwin/arm64 windows/amd64
//
// It compiles nothing, whereas go vet would compile every dependency for each system. The exit status is 1 if it finds
// an error.
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

func main() { os.Exit(run(os.Args[1:], os.Stderr)) }

func run(targets []string, out io.Writer) (status int) {
	if len(targets) == 0 {
		fmt.Fprintln(out, "usage: typecheck GOOS/GOARCH...")
		return 2
	}
	s := sources{positions: token.NewFileSet(), files: make(map[string]*ast.File)}
	for _, target := range targets {
		findings, err := s.check(target)
		if err != nil {
			findings = []string{err.Error()}
		}
		for _, finding := range findings {
			fmt.Fprintf(out, "%s (%s)\n", finding, target)
			status = 1
		}
	}
	return status
}

// listed is the output of go list for a package. The ImportPath of a variant for tests is "path [tested.test]".
type listed struct {
	ImportPath, Dir string
	GoFiles         []string
	ImportMap       map[string]string
	DepOnly         bool
}

// imports resolves the imports of one package.
type imports struct {
	variants map[string]string
	checked  map[string]*types.Package
}

func (i imports) Import(path string) (*types.Package, error) {
	if variant, ok := i.variants[path]; ok {
		path = variant
	}
	return i.checked[path], nil
}

// sources parses each file once for all targets.
type sources struct {
	positions *token.FileSet
	files     map[string]*ast.File
}

func (s sources) parse(p listed) (files []*ast.File, err error) {
	for _, name := range p.GoFiles {
		name = filepath.Join(p.Dir, name)
		if s.files[name] == nil {
			file, err := parser.ParseFile(s.positions, name, nil, parser.SkipObjectResolution)
			if err != nil {
				return nil, err
			}
			s.files[name] = file
		}
		files = append(files, s.files[name])
	}
	return files, nil
}

// check returns the type errors for a target. Of dependencies it reads only the declarations.
func (s sources) check(target string) (findings []string, err error) {
	system, arch, _ := strings.Cut(target, "/")
	list := exec.Command("go", "list", "-deps", "-test", "-json=ImportPath,Dir,GoFiles,ImportMap,DepOnly", "./...")
	list.Env = append(os.Environ(), "GOOS="+system, "GOARCH="+arch, "CGO_ENABLED=0")
	list.Stderr = os.Stderr
	output, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	checked := map[string]*types.Package{"unsafe": types.Unsafe}
	for packages := json.NewDecoder(bytes.NewReader(output)); packages.More(); { // each comes after its dependencies
		var p listed
		if err := packages.Decode(&p); err != nil {
			return nil, err
		}
		if p.ImportPath == "unsafe" || strings.HasSuffix(p.ImportPath, ".test") {
			continue
		}
		files, err := s.parse(p)
		if err != nil {
			return nil, err
		}
		config := types.Config{
			Importer:         imports{p.ImportMap, checked},
			Sizes:            types.SizesFor("gc", arch),
			IgnoreFuncBodies: p.DepOnly,
			Error:            func(err error) { findings = append(findings, err.Error()) },
		}
		path, _, _ := strings.Cut(p.ImportPath, " ")
		checked[p.ImportPath], _ = config.Check(path, s.positions, files, nil) // Error has got them all
	}
	slices.Sort(findings)
	return slices.Compact(findings), nil
}
