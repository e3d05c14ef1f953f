package main

import (
	"regexp"
	"testing"

	"sierradb/internal/heavy"
)

func TestRun_Fairness(t *testing.T) {
	heavy.Skip(t)
	status, stdout, stderr := runBench(t, "--redis", "none", "--rows", "fairness", "--dir", t.TempDir(),
		"--idle", "20", "--seconds", "0.02", "--warmup", "0.01", "--rounds", "1")
	if status != 0 {
		t.Fatalf("status %d, errors\n%s", status, stderr)
	}
	for _, n := range neighbours {
		row := regexp.MustCompile(regexp.QuoteMeta("| "+n.name) + `( \| [0-9.]+ / [0-9.]+){2} \|`)
		if !row.MatchString(stdout) {
			t.Errorf("the output lacks %s:\n%s", row, stdout)
		}
	}
}
