package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
)

// A finding is one reason why a sweep has failed. The file of --findings has one on each line, in JSON.
type finding struct {
	Property string
	Text     string
	Replay   string
}

// The properties of a sweep as a whole.
const (
	withinBudgets  = "budgets of excuses"
	everythingSeen = "coverage"
)

// findingsOf returns all reasons why a sweep has failed.
func (f *flags) findingsOf(failed []report, complete, inBudget bool) (list []finding) {
	for _, r := range failed {
		text, _, _ := strings.Cut(r.Violation, "\n")
		list = append(list, finding{r.Property, fmt.Sprintf("seed %d: %.400s", r.Seed, text), f.replay(r)})
	}
	again := "go run ./cmd/simrun --seeds " + f.seeds + f.planFlags()
	if !inBudget {
		list = append(list, finding{withinBudgets, "an excuse is above its budget", again})
	}
	if !complete {
		again += " --require-all"
		list = append(list, finding{everythingSeen, "the coverage is not what --require-all demands", again})
	}
	return list
}

// appendFindings adds to a file. It creates the file even for no findings, so that a report can tell clean sweeps from
// a wrong name.
func appendFindings(name string, list []finding) error {
	var lines bytes.Buffer
	for _, found := range list {
		if err := json.NewEncoder(&lines).Encode(found); err != nil {
			return err
		}
	}
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o666)
	if err != nil {
		return err
	}
	_, err = file.Write(lines.Bytes())
	return errors.Join(err, file.Close())
}

func readFindings(name string) (list []finding, _ error) {
	data, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	for line := range bytes.Lines(data) {
		var found finding
		if json.Unmarshal(line, &found) != nil || found.Property == "" {
			return nil, fmt.Errorf("line %d of %s was not written by --findings", len(list)+1, name)
		}
		list = append(list, found)
	}
	return list, nil
}

// reportFindings prints what the sweeps with --findings have left in a file.
func reportFindings(name string, stdout, stderr io.Writer) int {
	list, err := readFindings(name)
	if err != nil {
		fmt.Fprintln(stderr, "simrun:", err)
		return exitUsage
	}
	if len(list) == 0 {
		fmt.Fprintln(stdout, "PASS: the sweeps have found nothing")
		return exitClean
	}
	printFindings(stdout, list)
	fmt.Fprintf(stdout, "FAIL: findings of the sweeps: %d\n", len(list))
	return statusOf(list)
}

// statusOf is the exit status for findings.
func statusOf(list []finding) int {
	var failed []report
	for _, found := range list {
		failed = append(failed, report{Property: found.Property})
	}
	return worst(failed)
}

// printFindings prints findings by property, the most severe property first.
func printFindings(out io.Writer, list []finding) {
	byProperty := make(map[string][]finding)
	for _, found := range list {
		byProperty[found.Property] = append(byProperty[found.Property], found)
	}
	properties := slices.SortedFunc(maps.Keys(byProperty), func(a, b string) int {
		return cmp.Or(slices.Index(bySeverity, classOf(a))-slices.Index(bySeverity, classOf(b)), cmp.Compare(a, b))
	})
	for _, property := range properties {
		fmt.Fprintf(out, "\nviolations of %s: %d\n", property, len(byProperty[property]))
		for _, found := range byProperty[property] {
			fmt.Fprintf(out, "  %s\n  replay: %s\n", found.Text, found.Replay)
		}
	}
}
