package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sierradb/internal/heavy"
)

func TestSampleOfLog(t *testing.T) {
	const log = "0 1 900 0 100 0\n0 2 2000 0 100 600000\n1 1 2000 0 101 400000\n0 3 900 0 101 500000\n"
	s, err := sampleOfLog(log, 500*time.Millisecond, time.Second)
	if err != nil || s.rate(false) != 2 || s.latency.quantile(0) < 2*time.Millisecond {
		t.Errorf("got %+v, %v, want the two transactions in the middle", s, err)
	}
	if _, err := sampleOfLog(log, time.Second, time.Second); err == nil {
		t.Error("a log that ends within the window is taken")
	}
	if _, err := sampleOfLog("0 1 failed 0 100 0\n"+log, 0, time.Second); err == nil {
		t.Error("a failed transaction is taken")
	}
}

// The rows check their own results. Where PostgreSQL is missing, only those of SierraDB run.
func TestRun_BesidePostgres(t *testing.T) {
	heavy.Skip(t)
	dir := t.TempDir()
	for _, d := range []string{dir, filepath.Dir(dir)} { // PostgreSQL may run as another user
		if err := os.Chmod(d, 0o711); err != nil {
			t.Fatal(err)
		}
	}
	binary, err := buildSierra(t.Context(), t.TempDir(), false)
	if err != nil {
		t.Fatal(err)
	}
	status, stdout, stderr := runBench(t, "--rows", "append,filter,condition,release,rebuild,pack,backup",
		"--pack-streams", "50",
		"--filter-sizes", "20000", "--rebuild-events", "3000", "--clients=", "--connections", "2", "--dir", dir,
		"--sierradb", binary, "--before", binary, "--redis", "none", "--pipeline", "2", "--seconds", "0.1",
		"--warmup", "0", "--rounds", "1")
	if status != 0 {
		t.Fatalf("status %d:\n%s", status, stderr)
	}
	want := []string{
		"| SierraDB, by name, 1 in a transaction |", "| SierraDB, by tag, 100 in a transaction |",
		"| SierraDB, conditional |", "| now / before |",
		"| SierraDB, older release |", "| Go, `Pages` | 32 |", " µs | plain: ",
		"| the second, after 64 small events |",
	}
	if !strings.Contains(stdout, "no PostgreSQL") {
		want = append(want, "| PostgreSQL, by tag |", "| PostgreSQL, conditional |", "| PostgreSQL, `COPY` |",
			" bytes | PostgreSQL: ")
		if strings.Count(stdout, "not measured") != 1 { // by Redis
			t.Errorf("PostgreSQL has not appended:\n%s", stdout)
		}
	}
	for _, row := range want {
		if !strings.Contains(stdout, row) {
			t.Errorf("no %q in\n%s", row, stdout)
		}
	}
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("%v is left", left)
	}
}
