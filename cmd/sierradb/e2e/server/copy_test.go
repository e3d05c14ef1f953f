package server

import (
	"path/filepath"
	"strings"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// TestCluster_CopyOfANode follows "A copy of a node" in docs/operating/failures.md.
func TestCluster_CopyOfANode(t *testing.T) {
	slowtest.Skip(t)
	c := e2e.NewCluster(t)
	for i := range c.Nodes {
		c.Launch(t, i, filepath.Join(t.TempDir(), "data"))
	}
	c.AwaitWell(t)
	count := c.WantEvents(t, 0)
	c.Nodes[2].Stop(t)
	snapshot := copyDir(t, c.Nodes[2].Dir)
	c.Relaunch(t, 2)
	c.AwaitWell(t)

	wantRefused := func() {
		t.Helper()
		s := e2e.Launch(t, snapshot, "--node-index", "2", "--node-count", "3")
		if code := s.ExitCode(t); code != 1 || !strings.Contains(s.Log.String(), "this directory is a copy") {
			t.Fatalf("the copy exits with %d:\n%s", code, s.Log.String())
		}
	}
	wantRefused()
	c.WantEvents(t, count)
	c.Nodes[2].Kill()
	wantRefused()

	staging := filepath.Join(t.TempDir(), "staging")
	e2e.WantTool(t, 0, "copied", "restore", snapshot, staging)
	e2e.TellNext(t, e2e.Start(t, staging, "--cluster-address", e2e.FreeAddr(t)), count)
}
