package server

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
)

// TestLoss_Accepted: an event that no backup has is corrupt. Its partition takes no appends, until the operator
// gives the event up.
func TestLoss_Accepted(t *testing.T) {
	s := e2e.Start(t, "")
	fillStore(t, s, 2000)
	s.Stop(t)
	file := filepath.Join(s.Dir, "buckets", "00001", "0000000001.seg")
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	copy(b[50_000:], "damaged!")
	if err := os.WriteFile(file, b, 0o600); err != nil {
		t.Fatal(err)
	}
	removeIndex(t, s.Dir)
	const unknown = "01a203e9-c6ed-7062-b05f-faeff8de93e2"
	refused := func() (codes []string) {
		c := e2e.Dial(t, s.Addr)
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
	e2e.WantTool(t, 3, "copied unchanged", "backup", "--dir", s.Dir, out)
	s = s.Restart(t)
	if codes := refused(); len(codes) < 2 || codes[0] != "READONLY" || codes[len(codes)-1] != "READERR" {
		t.Errorf("with a lost event, the server refuses with %v", codes)
	}
	s.Stop(t)
	e2e.WantTool(t, 3, "--accept-loss gives it up", "repair", "--dir", s.Dir, "--yes")
	e2e.WantTool(t, 0, "without what is lost (1 entry)", "repair", "--dir", s.Dir, "--accept-loss", "--yes")
	e2e.WantTool(t, 0, "no corruption", "verify", "--dir", s.Dir)
	s = s.Restart(t)
	if codes := refused(); len(codes) > 0 {
		t.Errorf("after the loss was accepted, the server refuses with %v", codes)
	}
	s.Stop(t)
	e2e.WantTool(t, 3, "back up to a new directory", "backup", "--dir", s.Dir, out)
	out = filepath.Join(t.TempDir(), "out")
	e2e.WantTool(t, 0, "copied", "backup", "--dir", s.Dir, out)
	e2e.WantTool(t, 0, "no corruption", "verify", "--dir", out)
}
