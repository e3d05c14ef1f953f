package main

import (
	"encoding/json"
	"os/exec"
	"strings"
	"testing"
	"time"

	"sierradb/internal/testkit/slowtest"
	"sierradb/internal/testkit/testenv"
)

func TestOrderOf(t *testing.T) {
	for size := 20; size < 300; size++ {
		var order struct{ Cents int }
		text := orderOf(size)
		if err := json.Unmarshal([]byte(text), &order); err != nil || len(text) != size || order.Cents != orderCents {
			t.Fatalf("orderOf(%d) = %s, %v", size, text, err)
		}
	}
}

func TestFeature_Summary(t *testing.T) {
	o := options{callers: defaultCallers, eventBytes: defaultEventBytes}
	ours := series{{count: 100, elapsed: 500 * time.Millisecond, clientCPU: 300 * time.Millisecond}}
	theirs := series{{count: 200, elapsed: 250 * time.Millisecond, clientCPU: 100 * time.Millisecond}}
	for name, want := range map[string]string{"append": "0.25 (6.00)", "model-wait": "5.00", "burst-100": "1.25"} {
		o.features = []string{name}
		f := o.selectedFeatures()[0]
		if got := f.summary(ours, theirs); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
		if got := f.summary(nil, theirs); got != absent {
			t.Errorf("%s: got %q for a client that lacks it", name, got)
		}
	}
}

// needPrograms returns a directory for the servers, and skips the test unless the harnesses can run.
func needPrograms(t *testing.T, programs ...string) string {
	t.Helper()
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			testenv.Missing(t, "%v", err)
		}
	}
	return dirForPostgres(t)
}

// The rows check the results of the harnesses. Without Redis or PostgreSQL, the cells that need them stay empty.
func TestRun_Clients(t *testing.T) {
	slowtest.Long(t)
	dir := needPrograms(t, "flock", "python3", "npm", "mvn")
	status, stdout, stderr := runBench(t, "--rows", "clients,services", "--dir", dir, "--callers", "3",
		"--event-bytes", "20", "--seconds", "0.01", "--warmup", "0", "--rounds", "1")
	if status != 0 {
		t.Fatalf("status %d:\n%s", status, stderr)
	}
	for _, f := range new(options).allFeatures() {
		if f.needsPostgres() && strings.Contains(stderr, "no initdb") {
			continue
		}
		for _, client := range clientNames {
			wantRows(t, stdout, f.name+" | "+client+" | N")
		}
	}
	theirs := "N"
	if strings.Contains(stderr, "no initdb") {
		theirs = absent
	}
	wantRows(t, stdout, "Emmett | 8 | "+theirs+" | N", "eventsourcing | 1 | "+theirs+" | N")
}
