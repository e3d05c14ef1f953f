package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"sierradb/internal/testkit/slowtest"
)

// TestCluster_CopyOfANode follows "A copy of a node" in docs/operating/failures.md.
func TestCluster_CopyOfANode(t *testing.T) {
	slowtest.Skip(t)
	c := newCluster(t)
	for i := range c.nodes {
		c.launch(t, i, filepath.Join(t.TempDir(), "data"))
	}
	c.awaitWell(t)
	count := c.wantEvents(t, 0)
	c.nodes[2].stop(t)
	snapshot := copyDir(t, c.nodes[2].dir)
	c.relaunch(t, 2)
	c.awaitWell(t)

	wantRefused := func() {
		t.Helper()
		s := launch(t, snapshot, "--node-index", "2", "--node-count", "3")
		if code := s.exitCode(t); code != 1 || !strings.Contains(s.log.String(), "this directory is a copy") {
			t.Fatalf("the copy exits with %d:\n%s", code, s.log.String())
		}
	}
	wantRefused()
	c.wantEvents(t, count)
	c.nodes[2].Kill()
	wantRefused()

	staging := filepath.Join(t.TempDir(), "staging")
	wantTool(t, 0, "copied", "restore", snapshot, staging)
	tellNext(t, start(t, staging, "--cluster-address", freeAddr(t)), count)
}
