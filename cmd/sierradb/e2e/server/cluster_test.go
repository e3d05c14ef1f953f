package server

import (
	"path/filepath"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

// TestCluster_Life follows docs/operating/cluster.md: a node alone becomes one of three, each is stopped and started,
// one is replaced, all die at once, and when nothing is left, the backup of any node makes a database that can grow
// again.
func TestCluster_Life(t *testing.T) {
	slowtest.Skip(t)
	e2e.SkipUnderRace(t)
	alone := e2e.Start(t, "")
	for i := range 3 {
		e2e.TellNext(t, alone, i)
	}
	alone.Stop(t)

	grow := func(first string) *e2e.Cluster {
		c := e2e.NewCluster(t)
		c.Launch(t, 0, first)
		for i := 1; i < 3; i++ {
			c.Launch(t, i, filepath.Join(t.TempDir(), "data"))
		}
		c.AwaitWell(t)
		return c
	}
	c := grow(alone.Dir)
	count := c.WantEvents(t, 3)
	for i := range c.Nodes {
		c.Nodes[i].Stop(t)
		c.Relaunch(t, i)
		c.AwaitWell(t)
	}
	count = c.WantEvents(t, count)

	c.Nodes[2].Kill()
	c.Launch(t, 2, filepath.Join(t.TempDir(), "new"), "replace-node")
	c.AwaitWell(t)
	for _, n := range c.Nodes {
		n.Kill()
	}
	for i := range c.Nodes {
		c.Relaunch(t, i)
	}
	c.AwaitWell(t)
	count = c.WantEvents(t, count)
	for _, n := range c.Nodes {
		n.Stop(t)
	}

	for _, n := range c.Nodes {
		backup, restored := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "restored")
		e2e.WantTool(t, 0, "copied", "backup", "--dir", n.Dir, backup)
		e2e.WantTool(t, 0, "copied", "restore", backup, restored)
		s := e2e.Start(t, restored)
		e2e.TellNext(t, s, count)
		s.Stop(t)
		if n == c.Nodes[2] {
			c = grow(restored)
			count = c.WantEvents(t, count+1)
		}
	}
	c.Nodes[1].Stop(t)
	c.Relaunch(t, 1)
	c.AwaitWell(t)
	c.WantEvents(t, count)
}
