package main

import (
	"strings"
	"testing"
)

func TestHashes_AreThoseOfSingleRuns(t *testing.T) {
	status, out := call("--seeds", "3..4", "--nodes", "1", "--hashes")
	lines := strings.Split(strings.TrimSpace(out), "\n")
	if status != exitClean || len(lines) != 2 {
		t.Fatalf("status %d:\n%s", status, out)
	}
	for i, seed := range []string{"3", "4"} {
		fields := strings.Fields(lines[i])
		_, single := call("--seed", seed, "--nodes", "1")
		if len(fields) != 3 || fields[0] != seed || !strings.Contains(single, "trace hash "+fields[1]) {
			t.Errorf("the line of seed %s is %q, but the seed alone prints:\n%s", seed, lines[i], single)
		}
	}
}
