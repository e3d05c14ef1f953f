package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReport_GroupsTheFindingsOfSweeps(t *testing.T) {
	name := filepath.Join(t.TempDir(), "findings")
	add := func(f flags, complete bool, failed ...report) {
		t.Helper()
		f.journal = true
		if err := appendFindings(name, f.findingsOf(failed, complete, true)); err != nil {
			t.Fatal(err)
		}
	}
	wantReport := func(wantStatus int, want string) {
		t.Helper()
		if status, out := call("--report", name); status != wantStatus || !strings.Contains(out, want) {
			t.Fatalf("status %d, want %d and %q in:\n%s", status, wantStatus, want, out)
		}
	}
	wantReport(exitUsage, "no such file")
	if status, out := call("--seeds", "1..1", "--nodes", "1", "--findings", name); status != exitClean {
		t.Fatalf("status %d:\n%s", status, out)
	}
	wantReport(exitClean, "PASS")
	add(flags{nodes: 1}, true, report{Seed: 4, Property: "D8 liveness", Violation: "late"})
	wantReport(exitLiveness, "FAIL")
	add(flags{nodes: 3, seeds: "1..9"}, false,
		report{Seed: 7, Property: "D8 liveness", Violation: "later\nstack"},
		report{Seed: 9, Property: "S6 durable before sent", Violation: "early"})
	wantReport(exitViolation, `
violations of S6 durable before sent: 1
  seed 9: early
  replay: go run ./cmd/simrun --seed 9 --nodes 3

violations of coverage: 1
  the coverage is not what --require-all demands
  replay: go run ./cmd/simrun --seeds 1..9 --nodes 3 --require-all

violations of D8 liveness: 2
  seed 4: late
  replay: go run ./cmd/simrun --seed 4 --nodes 1
  seed 7: later
  replay: go run ./cmd/simrun --seed 7 --nodes 3
FAIL: findings of the sweeps: 4
`)
	if err := os.WriteFile(name, []byte("PASS\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	wantReport(exitUsage, "line 1 of")
}

func TestSweep_KeepsItsFindings(t *testing.T) {
	name := filepath.Join(t.TempDir(), "findings")
	status, out := call("--seeds", "1..1", "--nodes", "1", "--require-all", "--findings", name)
	if status != exitViolation {
		t.Fatalf("one seed has seen everything, status %d:\n%s", status, out)
	}
	if status, out := call("--report", name); status != exitViolation || !strings.Contains(out, "1..1 --nodes 1") {
		t.Errorf("status %d:\n%s", status, out)
	}
}
