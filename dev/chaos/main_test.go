package main

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"sierradb/internal/testkit/slowtest"
	"sierradb/sim/mutants"
)

// TestChaos lets faults strike a cluster for as long as SIERRADB_CHAOS says, ten seconds by default.
func TestChaos(t *testing.T) {
	slowtest.Skip(t)
	lasts := "10s"
	if s := os.Getenv("SIERRADB_CHAOS"); s != "" {
		lasts = s
	}
	if _, err := time.ParseDuration(lasts); err != nil {
		t.Fatalf("SIERRADB_CHAOS: %v", err)
	}
	var out strings.Builder
	code := run(t.Context(), []string{"--for", lasts, "--rate", "60"}, &out, &out)
	t.Log(out.String())
	if code != exitClean {
		t.Errorf("exit status %d", code)
	}
	if !strings.Contains(out.String(), "appends done") {
		t.Error("no append was done")
	}
	if !strings.Contains(out.String(), "jobs delivered") {
		t.Error("no job was delivered")
	}
}

// TestBugs shows that a planted bug is found.
func TestBugs(t *testing.T) {
	if os.Getenv("SIERRADB_CHAOS") == "" {
		t.Skip("how many rounds a bug takes depends on the machine: set SIERRADB_CHAOS to look for it")
	}
	var out strings.Builder
	if code := run(t.Context(), []string{"--bugs", "no-dedup", "--round", "10s"}, &out, &out); code != exitClean {
		t.Errorf("exit status %d\n%s", code, &out)
	}
	t.Log(out.String())
}

func TestClusterBugs_Exist(t *testing.T) {
	for _, bug := range clusterBugs {
		if !mutants.Known(bug) {
			t.Errorf("no planted bug is called %q", bug)
		}
	}
}

func TestRun_BadUsage(t *testing.T) {
	f := func(want string, args ...string) {
		t.Helper()
		var out, errors strings.Builder
		code := run(context.Background(), args, &out, &errors)
		if code != exitError || !strings.Contains(errors.String(), want) {
			t.Errorf("%q: exit status %d, %q", args, code, &errors)
		}
	}
	f("--nodes must be 3 or 5, got 4", "--nodes", "4")
	f("--scale takes the place of --nodes", "--scale", "1,3", "--nodes", "5")
	f("each other than the one before, got [3 3]", "--scale", "3,3")
	f("--zones must be at least 3, got 2", "--zones", "2", "--scale", "2,4")
	f("--zones needs a --scale", "--zones", "3")
	f("--zones needs a --scale", "--zones", "3", "--scale", "3,9,6")
	f("the faults are [kill isolate], got [pause]", "--zones", "3", "--scale", "3,6", "--faults", "pause")
	f("--slow-disk takes the place of", "--slow-disk", "1m", "--scale", "1,3")
	f("--slow-disk must be at least 1s", "--slow-disk", "5ms")
	f("raise --buckets to 5", "--slow-disk", "1m", "--nodes", "5")
	f("--nodes must be 3 or 5, got 1", "--nodes", "1")
	f("--nodes must be 1, 3 or 5, got 2", "--power-cuts", "2", "--nodes", "2")
	f("no such file or directory; name a server", "--binary", "./no-such-server")
	f("--power-cuts must be at least 1, got 0", "--power-cuts", "0")
	f("--power-cuts takes the place of --scale, --faults", "--power-cuts", "5", "--faults", "kill")
	f("--race builds a server", "--race", "--binary", "sierradb")
	f(`no fault "none"`, "--faults", "kill,none")
	f(`no fault "fire"`, "--faults", "fire")
	f(`unexpected argument "now"`, "now")
	f("unknown flag", "--fast")
}
