// Detlint checks that the deterministic packages are deterministic.
//
// A simulation is only useful if a seed always gives the same run: the same effects in the same
// order in every process, with any number of threads. So the packages that run in the simulator
// (core, commands, node, netsim, sim) may depend on the outside only through actor.Env. Detlint
// reports everything else that would make runs differ: clocks, random numbers, goroutines,
// channels, locks, files, sockets, the order of a map, the value of a pointer.
//
// Usage:
//
//	go run ./dev/detlint ./...
//
// Packages that the simulator does not import are ignored, and so are test files. If the order of
// a range over a map makes no difference, say so and why on its line or the line above:
//
//	for id := range open { //det:ok each is closed, in any order
//
// The only other exceptions are whole files and packages. They are listed in scope.go, each with the
// reason why the simulator does not need it.
//
// The exit status is 0 if nothing was found, 1 if something was, and 2 if the packages could
// not be loaded.
package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
)

func main() { os.Exit(run(os.Args[1:], os.Stdout, os.Stderr)) }

// run checks the packages that match the patterns, prints a line for each finding and returns
// the exit status.
func run(patterns []string, stdout, stderr io.Writer) int {
	if len(patterns) == 0 {
		patterns = []string{"./..."}
	}
	packages, loadErr := load(patterns)
	scope, scopeErr := loadScope()
	if err := cmp.Or(loadErr, scopeErr); err != nil {
		fmt.Fprintf(stderr, "detlint: %v\n", err)
		return 2
	}
	checked, found := 0, 0
	for _, p := range packages {
		if !scope[p.rel] {
			continue
		}
		checked++
		findings, err := p.check()
		if err != nil {
			fmt.Fprintf(stderr, "detlint: %v\n", err)
			return 2
		}
		for _, f := range findings {
			fmt.Fprintln(stdout, f)
		}
		found += len(findings)
	}
	if found > 0 {
		fmt.Fprintf(stderr, "detlint: %d findings in %d packages\n", found, checked)
		return 1
	}
	return 0
}
