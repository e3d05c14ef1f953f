package e2e

import (
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"sierradb/internal/testkit/slowtest"
)

// A cluster is three servers, of which each has the same events.
type cluster struct {
	args      []string // of all nodes
	nodes     [3]*server
	addresses [3]string // for the other nodes
}

func newCluster(t *testing.T) *cluster {
	c := new(cluster)
	for i := range c.addresses {
		c.addresses[i] = freeAddr(t)
	}
	return c
}

// launch starts a node, with more arguments if there are any, and does not wait for it.
func (c *cluster) launch(t *testing.T, node int, dir string, args ...string) {
	t.Helper()
	c.launchBy(t, nil, node, freeAddr(t), dir, args...)
}

// launchBy starts a node through another command: see launchIn.
func (c *cluster) launchBy(t *testing.T, wrapper []string, node int, addr, dir string, args ...string) {
	t.Helper()
	c.nodes[node] = launchIn(t, wrapper, addr, dir,
		slices.Concat([]string{"--node-index", strconv.Itoa(node), "--node-count", "3",
			"--cluster-address", c.addresses[node], "--join", strings.Join(c.addresses[:], ",")}, c.args, args)...)
}

// relaunch starts a node again that has ended, on its directory.
func (c *cluster) relaunch(t *testing.T, node int) {
	t.Helper()
	c.launch(t, node, c.nodes[node].dir)
}

// awaitWell waits until status says that all nodes are up and have what was appended.
func (c *cluster) awaitWell(t *testing.T) {
	t.Helper()
	for _, n := range c.nodes {
		n.await(t)
	}
	wantTool(t, 0, "nodes up: 3 of 3", "status", "--address", c.nodes[0].addr, "--wait", "60s")
}

// wantEvents asks each node for the number of events of a stream, after one more was appended there.
func (c *cluster) wantEvents(t *testing.T, count int) int {
	t.Helper()
	for _, n := range c.nodes {
		tellNext(t, n, count)
		count++
	}
	return count
}

// tellNext appends an event to the stream, which has count events.
func tellNext(t *testing.T, s *server, count int) {
	t.Helper()
	c := dial(t, s.addr)
	defer c.Close()
	expected := "empty"
	if count > 0 {
		expected = strconv.Itoa(count - 1)
	}
	if v, err := c.Do("EAPPEND", "story", "Told", "EXPECTED_VERSION", expected); err != nil || v.IsError() {
		t.Fatalf("event %d at %s: %s, %v", count, s.addr, v.Text(), err)
	}
}

// TestCluster_Life follows docs/operating/cluster.md: a node alone becomes one of three, each is stopped and started,
// one is replaced, all die at once, and when nothing is left, the backup of any node makes a database that can grow
// again.
func TestCluster_Life(t *testing.T) {
	slowtest.Skip(t)
	skipUnderRace(t)
	alone := start(t, "")
	for i := range 3 {
		tellNext(t, alone, i)
	}
	alone.stop(t)

	grow := func(first string) *cluster {
		c := newCluster(t)
		c.launch(t, 0, first)
		for i := 1; i < 3; i++ {
			c.launch(t, i, filepath.Join(t.TempDir(), "data"))
		}
		c.awaitWell(t)
		return c
	}
	c := grow(alone.dir)
	count := c.wantEvents(t, 3)
	for i := range c.nodes {
		c.nodes[i].stop(t)
		c.relaunch(t, i)
		c.awaitWell(t)
	}
	count = c.wantEvents(t, count)

	c.nodes[2].Kill()
	c.launch(t, 2, filepath.Join(t.TempDir(), "new"), "replace-node")
	c.awaitWell(t)
	for _, n := range c.nodes {
		n.Kill()
	}
	for i := range c.nodes {
		c.relaunch(t, i)
	}
	c.awaitWell(t)
	count = c.wantEvents(t, count)
	for _, n := range c.nodes {
		n.stop(t)
	}

	for _, n := range c.nodes {
		backup, restored := filepath.Join(t.TempDir(), "backup"), filepath.Join(t.TempDir(), "restored")
		wantTool(t, 0, "copied", "backup", "--dir", n.dir, backup)
		wantTool(t, 0, "copied", "restore", backup, restored)
		s := start(t, restored)
		tellNext(t, s, count)
		s.stop(t)
		if n == c.nodes[2] {
			c = grow(restored)
			count = c.wantEvents(t, count+1)
		}
	}
	c.nodes[1].stop(t)
	c.relaunch(t, 1)
	c.awaitWell(t)
	c.wantEvents(t, count)
}
