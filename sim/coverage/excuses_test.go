package coverage_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sierradb/sim/coverage"
)

// losses are the excuses for lost events, which a reader of the task pages must not miss.
var losses = []string{
	"last batches lost", "loss accepted", "damage beyond repair", "numbers reused after a loss",
	"events in a corrupt range", "object lost in the archive", "hole wider than its damage",
}

// TestExcuses_StandInTheManual: an excuse for what the manual does not allow would hide a bug.
func TestExcuses_StandInTheManual(t *testing.T) {
	phases, _ := filepath.Glob("../*.go")
	parts, _ := filepath.Glob("../internal/*/*.go")
	var code []byte
	for _, name := range append(phases, parts...) {
		data, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		code = append(code, data...)
	}
	for _, e := range coverage.Excuses() {
		page, err := os.ReadFile(filepath.Join("../../docs", e.Page))
		text := strings.Join(strings.Fields(string(page)), " ")
		if err != nil || len(e.Sentence) < 40 || !strings.Contains(text, e.Sentence) {
			t.Errorf("%s: %s does not say %q: %v", e.Name, e.Page, e.Sentence, err)
		}
		isLoss := slices.Contains(losses, e.Name)
		isProminent := e.Page == "guarantees.md" || strings.HasPrefix(e.Page, "operating/")
		isRare := e.Page == "internals/faults.md" || e.Page == "reference/exceptions.md"
		if isLoss && !isProminent || !isLoss && !isRare {
			t.Errorf("%s quotes %s: a loss of events belongs in guarantees.md or on a task page, and others in "+
				"internals/faults.md or reference/exceptions.md", e.Name, e.Page)
		}
		if coverage.Meaning(e.Property) == "" {
			t.Errorf("%s: no property is called %q", e.Name, e.Property)
		}
		if !strings.Contains(string(code), `.Excuse("`+e.Name+`")`) {
			t.Errorf("%s: no check asks for it", e.Name)
		}
	}
}

func TestExcuse_Exceeds(t *testing.T) {
	f := func(budget float64, seeds, runs uint64, want bool) {
		t.Helper()
		if got := (&coverage.Excuse{Budget: budget}).Exceeds(seeds, runs); got != want {
			t.Errorf("%d of %d seeds with a budget of %v %%: exceeds is %t", seeds, runs, budget, got)
		}
	}
	f(1, 2, 10, false) // chance, in a short sweep
	f(1, 5, 10, true)
	f(4, 450, 10_000, false)
	f(4, 470, 10_000, true)
}
