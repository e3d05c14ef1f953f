package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"sierradb/internal/testkit/slowtest"
)

func TestSampleOfLog(t *testing.T) {
	const log = "0 1 900 0 100 0\n0 2 2000 0 100 600000\n1 1 2000 0 101 400000\n0 3 900 0 101 500000\n"
	s, err := sampleOfLog(log, 500*time.Millisecond, time.Second)
	if err != nil || s.rate() != 2 {
		t.Errorf("got %v, %v, want the two transactions in the middle", s, err)
	}
	if _, err := sampleOfLog(log, time.Second, time.Second); err == nil {
		t.Error("a log that ends within the window is taken")
	}
	if _, err := sampleOfLog("0 1 failed 0 100 0\n"+log, 0, time.Second); err == nil {
		t.Error("a failed transaction is taken")
	}
}

// dirForPostgres returns a directory that PostgreSQL can enter, which may run as another user.
func dirForPostgres(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	for _, d := range []string{dir, filepath.Dir(dir)} {
		if err := os.Chmod(d, 0o711); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// The rows check their own results. Where PostgreSQL is missing, only those of SierraDB run.
func TestRun_BesidePostgres(t *testing.T) {
	slowtest.Long(t)
	dir := dirForPostgres(t)
	status, stdout, stderr := runBench(t, "--rows", "append,postgres,pack", "--pack-streams", "50", "--events", "20000",
		"--setups", "default,checklist",
		"--loads", "2x2", "--dir", dir, "--redis", "none", "--seconds", "0.05", "--warmup", "0", "--rounds", "1")
	if status != 0 {
		t.Fatalf("status %d:\n%s", status, stderr)
	}
	theirs := "N"
	if strings.Contains(stderr, "no initdb") {
		theirs = absent
	}
	wantRows(t, stdout, "2 connections, pipeline 2 | default | N | – | "+theirs,
		"2 connections, pipeline 2 | production | N | – | –",
		"50 events by name, 1 in a transaction | "+theirs+" | N", "50 events by tag, 100 in a transaction | "+theirs+" | N",
		"conditional appends, 64 connections | "+theirs+" | N",
		"processor time to read a stream of 20 events | N µs | plain: N µs")
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("%v is left", left)
	}
}
