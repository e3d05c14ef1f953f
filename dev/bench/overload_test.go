package main

import (
	"math"
	"strings"
	"testing"

	"sierradb/internal/testkit/slowtest"
)

// The other loads need root, or replies within seconds.
func TestRun_Overload(t *testing.T) {
	slowtest.Long(t)
	status, stdout, stderr := runBench(t, "--rows", "overload", "--overloads", "pipelines,handshakes,rates",
		"--nodes", "1", "--overload-scale", "0.01", "--seconds", "0.01", "--warmup", "0", "--rounds", "1",
		"--set", "limits.memory=2GiB", "--set", "append.timeout_ms=60000", "--dir", t.TempDir())
	if status != 0 || !strings.Contains(stdout, " / 2,048 |") {
		t.Fatalf("status %d, want 0 and the memory limit in\n%s\n%s", status, stdout, stderr)
	}
	wantRows(t, stdout, "48 pipelines, with users | 1", "10 handshakes with RSA | 1 | the last after N ms",
		"1 pipeline | 1 | N events/s")
}

func TestRecovery(t *testing.T) {
	f := func(want string, shares ...float64) {
		t.Helper()
		if got := recovery(shares); got != want {
			t.Errorf("recovery(%v) = %q, want %q", shares, got, want)
		}
	}
	f("back after 0 s", 0.5, 0.4, 0.6)
	f("back after 1 s", 0.1, 1, 0.5)
	f("back after 2 s", 0.5, 0, 0.5)
	f("not back after 2 s", 0, 0.4, 0.4)
}

func TestMemoryLimit(t *testing.T) {
	for size, want := range map[string]float64{"256MiB": 256, "4GiB": 4096, "1536KiB": 1.5, "1048576B": 1} {
		if got := memoryLimit(`msg="ready for clients" dir=d memory=` + size + " buckets=4"); got != want {
			t.Errorf("%s is read as %g MiB", size, got)
		}
	}
	if got := memoryLimit("memory=1GiB"); !math.IsNaN(got) {
		t.Errorf("another line is read as %g MiB", got)
	}
}
