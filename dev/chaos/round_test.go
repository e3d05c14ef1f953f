package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestRound_DataRace shows that a report of an earlier life is a violation, whatever the server has logged since.
func TestRound_DataRace(t *testing.T) {
	const report = "==================\nWARNING: DATA RACE\nWrite at 0x00c000012345 by goroutine 7:\n==================\n"
	r := &round{history: newHistory(1), cluster: new(cluster)}
	for i, log := range []string{"ready\n", "ready\n" + report + "ready\n"} {
		s := &server{index: i, log: filepath.Join(t.TempDir(), "node.log")}
		s.lives.Store(2)
		if err := os.WriteFile(s.log, []byte(log), 0o600); err != nil {
			t.Fatal(err)
		}
		r.cluster.servers = append(r.cluster.servers, s)
	}
	r.cluster.servers = append(r.cluster.servers, &server{index: 2}) // it has never run, and has no log
	r.end()
	const want = "node 1 reported a data race:\nWrite at 0x00c000012345 by goroutine 7:"
	if got := strings.Join(r.violations, "; "); got != want {
		t.Errorf("violations = %q, want %q", got, want)
	}
}
