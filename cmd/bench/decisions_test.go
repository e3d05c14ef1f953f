package main

import (
	"strings"
	"testing"

	"sierradb/internal/heavy"
)

func TestRun_Decisions(t *testing.T) {
	heavy.Skip(t)
	status, stdout, stderr := runBench(t, "--rows", "decision", "--events", "2000", "--clients=", "--redis", "none")
	if status != 0 || !strings.Contains(stdout, "| 100 | 2,000 |") || !strings.Contains(stdout, "with a cache |") {
		t.Errorf("status %d, output\n%s\nerrors\n%s", status, stdout, stderr)
	}
}
