package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestProfile_WarnsOfFlagsThatEmptyIt(t *testing.T) {
	f := func(warns bool, profile, flag string) {
		t.Helper()
		status, out := call("--seed", "1", "--show-plan", "--profile", profile, flag)
		if status != exitClean || strings.Contains(out, "is meant to test") != warns {
			t.Errorf("--profile %s %s: status %d\n%s", profile, flag, status, out)
		}
	}
	f(true, "workers", "--without=groups")
	f(true, "corruption", "--journal=false")
	f(true, "archive", "--without=chunks,archive")
	f(true, "memory", "--without=slow-readers")
	f(false, "memory", "--without=groups")
	f(false, "workers", "--journal=false")
}

// TestLoadPlan_ReplayHasNoFlagsOfSeeds goes from a seed to a file, as --shrink does.
func TestLoadPlan_ReplayHasNoFlagsOfSeeds(t *testing.T) {
	f, err := parse(strings.Fields("--seed 1 --nodes 1 --profile memory --without pause"), io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	f.plan = filepath.Join(t.TempDir(), "small.plan")
	if err := os.WriteFile(f.plan, f.draw(1).Text(), 0o600); err != nil {
		t.Fatal(err)
	}
	_, again, err := f.loadPlan()
	if want := "go run ./cmd/simrun --plan " + shellWord(f.plan) + " --without pause"; err != nil || again != want {
		t.Errorf("got %q, %v; want %q", again, err, want)
	}
}
