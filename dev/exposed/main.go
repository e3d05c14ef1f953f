// Command exposed lists the types of this module's other packages that a program can reach through the signatures of
// some packages, and the constants of those types. Each line has a folder and a name. .ci/compat compares them.
//
//	exposed client node
package main

import (
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"log"
	"os"
	"os/exec"
	"slices"
	"strings"
)

const module = "sierradb/"

// engine is listed, but the search ends there: its methods lead to all of the storage, which only actors may use.
const engine = "core Store"

func main() {
	log.SetFlags(0)
	public, err := load(os.Args[1:])
	if err != nil {
		log.Fatal(err)
	}
	for _, name := range exposed(public) {
		fmt.Println(name)
	}
}

// load returns the packages in some folders. It also imports their dependencies, whose constants would be missing.
func load(folders []string) (public []*types.Package, err error) {
	list := exec.Command("go", "list", "-export", "-deps", "-f", "{{.ImportPath}} {{.Export}}")
	for _, folder := range folders {
		list.Args = append(list.Args, module+folder)
	}
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	files := make(map[string]string)
	imports := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(files[path])
	})
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[path] = file
		folder, ours := strings.CutPrefix(path, module)
		if !ours {
			continue
		}
		p, err := imports.Import(path)
		if err != nil {
			return nil, err
		}
		if slices.Contains(folders, folder) {
			public = append(public, p)
		}
	}
	return public, nil
}

// exposed returns the lines of the output, sorted.
func exposed(public []*types.Package) (names []string) {
	found := make(reached)
	for _, p := range public {
		for _, name := range p.Scope().Names() {
			found.object(p.Scope().Lookup(name))
		}
	}
	for o := range found {
		if !slices.Contains(public, o.Pkg()) {
			names = append(names, nameOf(o))
		}
	}
	slices.Sort(names)
	return names
}

func nameOf(o types.Object) string {
	return strings.TrimPrefix(o.Pkg().Path(), module) + " " + o.Name()
}

// reached has the types and constants that a search has found.
type reached map[types.Object]bool

func (r reached) object(o types.Object) {
	if field, ok := o.(*types.Var); o.Exported() || ok && field.Embedded() {
		r.follow(o.Type())
	}
}

func (r reached) follow(t types.Type) {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		for argument := range t.TypeArgs().Types() {
			r.follow(argument)
		}
		r.named(t.Origin())
	case *types.Map:
		r.follow(t.Key())
		r.follow(t.Elem())
	case interface{ Elem() types.Type }:
		r.follow(t.Elem())
	case *types.Signature:
		r.follow(t.Params())
		r.follow(t.Results())
	case *types.Tuple:
		for v := range t.Variables() {
			r.follow(v.Type())
		}
	case *types.Struct:
		for field := range t.Fields() {
			r.object(field)
		}
	case *types.Interface:
		for method := range t.Methods() {
			r.object(method)
		}
	}
}

func (r reached) named(t *types.Named) {
	o := t.Obj()
	if r[o] || o.Pkg() == nil || !strings.HasPrefix(o.Pkg().Path(), module) {
		return
	}
	r[o] = true
	if nameOf(o) == engine {
		return
	}
	r.follow(t.Underlying())
	for method := range t.Methods() {
		r.object(method)
	}
	scope := o.Pkg().Scope()
	for _, name := range scope.Names() {
		if c, ok := scope.Lookup(name).(*types.Const); ok && c.Exported() && types.Identical(c.Type(), t) {
			r[c] = true
		}
	}
}
