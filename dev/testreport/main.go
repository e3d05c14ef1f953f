// Testreport runs go test with its arguments. It prints the result of each package and the output of failed tests, and
// then the skipped tests that the reader could make run, which go test shows only among all the output of -v.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"

	"sierradb/sim/mutants"
)

func main() {
	if err := run(os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "go test:", err)
		os.Exit(1)
	}
}

func run(args []string, out io.Writer) error {
	cmd := exec.Command("go", append([]string{"test", "-json"}, args...)...)
	cmd.Stderr = os.Stderr
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	r := report{out: out, held: make(map[string][]event), skipped: make(map[string][]string)}
	for lines := bufio.NewReader(pipe); err == nil; {
		var line []byte
		line, err = lines.ReadBytes('\n')
		var e event
		if json.Unmarshal(line, &e) != nil {
			e = event{Output: string(line)}
		}
		r.add(e)
	}
	r.printSkipped()
	return cmd.Wait()
}

// An event is a line of go test -json.
type event struct{ Action, Package, Test, Output string }

type report struct {
	out     io.Writer
	held    map[string][]event  // by package: its output, except that of tests that have passed or were skipped
	skipped map[string][]string // the names of tests, by reason
}

func (r *report) add(e event) {
	held := r.held[e.Package]
	switch {
	case e.Package == "": // the compiler's output
		fmt.Fprint(r.out, e.Output)
	case e.Action == "output":
		if e.Output != "PASS\n" && !strings.HasPrefix(e.Output, "=== ") {
			r.held[e.Package] = append(held, e)
		}
	case e.Test == "": // the start or the end of a package
		for _, h := range held {
			fmt.Fprint(r.out, h.Output)
		}
		delete(r.held, e.Package)
	case e.Action == "skip":
		if reason := lastMessage(held, e.Test); isWorthListing(e.Test, reason) {
			r.skipped[reason] = append(r.skipped[reason], e.Test)
		}
		fallthrough
	case e.Action == "pass":
		r.held[e.Package] = slices.DeleteFunc(held, func(h event) bool { return h.Test == e.Test })
	}
}

// isWorthListing says whether the reader could act on a skip. An input of a fuzz target counts as skipped when it has
// run to its end, and the tests of planted bugs belong to a build of their own.
func isWorthListing(test, reason string) bool {
	isFuzzInput := strings.HasPrefix(test, "Fuzz") && strings.Contains(test, "/")
	return !isFuzzInput && !strings.Contains(reason, mutants.BuildFlag)
}

// message matches the first line of what a test logs.
var message = regexp.MustCompile(`^\s+\S+\.go:\d+: (.+)`)

func lastMessage(output []event, test string) string {
	for _, e := range slices.Backward(output) {
		if m := message.FindStringSubmatch(e.Output); m != nil && e.Test == test {
			return m[1]
		}
	}
	return "no reason is given"
}

// namesMax is how many tests are named for each reason.
const namesMax = 3

func (r *report) printSkipped() {
	if len(r.skipped) > 0 {
		fmt.Fprintln(r.out, "\nSkipped tests:")
	}
	for _, reason := range slices.Sorted(maps.Keys(r.skipped)) {
		names := slices.Sorted(slices.Values(r.skipped[reason]))
		if len(names) > namesMax {
			names = append(names[:namesMax], "...")
		}
		fmt.Fprintf(r.out, "%4d  %s\n      %s\n", len(r.skipped[reason]), reason, strings.Join(names, ", "))
	}
}
