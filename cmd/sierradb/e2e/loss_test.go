package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestLoss_Accepted: an event that no backup has is corrupt. Its partition takes no appends, until the operator
// gives the event up.
func TestLoss_Accepted(t *testing.T) {
	s := start(t, "")
	fillStore(t, s, 2000)
	s.stop(t)
	file := filepath.Join(s.dir, "buckets", "00001", "0000000001.seg")
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	copy(b[50_000:], "damaged!")
	if err := os.WriteFile(file, b, 0o600); err != nil {
		t.Fatal(err)
	}
	removeIndex(t, s.dir)
	const unknown = "01a203e9-c6ed-7062-b05f-faeff8de93e2"
	refused := func() (codes []string) {
		c := dial(t, s.addr)
		defer c.Close()
		for i := range 500 {
			c.Add("EAPPEND", fmt.Sprintf("new-%d", i), "Happened")
		}
		c.Add("EGET", unknown)
		if err := c.Flush(); err != nil {
			t.Fatal(err)
		}
		for range 501 {
			v, err := c.Next()
			if err != nil {
				t.Fatal(err)
			}
			if v.IsError() {
				code, _, _ := strings.Cut(v.Text(), " ")
				codes = append(codes, code)
			}
		}
		return codes
	}
	out := filepath.Join(t.TempDir(), "out")
	wantTool(t, 3, "copied unchanged", "backup", "--dir", s.dir, out)
	s = s.restart(t)
	if codes := refused(); len(codes) < 2 || codes[0] != "READONLY" || codes[len(codes)-1] != "READERR" {
		t.Errorf("with a lost event, the server refuses with %v", codes)
	}
	s.stop(t)
	wantTool(t, 3, "--accept-loss gives it up", "repair", "--dir", s.dir, "--yes")
	wantTool(t, 0, "without what is lost (1 entry)", "repair", "--dir", s.dir, "--accept-loss", "--yes")
	wantTool(t, 0, "no corruption", "verify", "--dir", s.dir)
	s = s.restart(t)
	if codes := refused(); len(codes) > 0 {
		t.Errorf("after the loss was accepted, the server refuses with %v", codes)
	}
	s.stop(t)
	wantTool(t, 3, "back up to a new directory", "backup", "--dir", s.dir, out)
	out = filepath.Join(t.TempDir(), "out")
	wantTool(t, 0, "copied", "backup", "--dir", s.dir, out)
	wantTool(t, 0, "no corruption", "verify", "--dir", out)
}
