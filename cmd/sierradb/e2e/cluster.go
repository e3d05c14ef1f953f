package e2e

import (
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"sierradb/internal/testkit/servertest"
	"sierradb/internal/testkit/slowtest"
)

// StartCluster starts three new nodes, and waits until they are well.
func StartCluster(t *testing.T, args ...string) *Cluster {
	slowtest.Skip(t)
	SkipUnderRace(t)
	c := NewCluster(t)
	for i := range c.Nodes {
		c.Launch(t, i, filepath.Join(t.TempDir(), "data"), args...)
	}
	c.AwaitWell(t)
	return c
}

// AwaitService waits until a node takes appends to each bucket.
func AwaitService(t *testing.T, s *Server, buckets int) {
	t.Helper()
	err := s.Await(t.Context(), func() error {
		for i := range 8 * buckets {
			if _, err := servertest.Ask(s.Addr, "EAPPEND", "probe-"+strconv.Itoa(i), "Tried"); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatalf("%s does not serve: %v", s.Addr, err)
	}
}

// A Cluster is three servers, of which each has the same events.
type Cluster struct {
	Args      []string // of all nodes
	Nodes     [3]*Server
	Addresses [3]string // for the other nodes
}

func NewCluster(t *testing.T) *Cluster {
	c := new(Cluster)
	for i := range c.Addresses {
		c.Addresses[i] = FreeAddr(t)
	}
	return c
}

// Launch starts a node, with more arguments if there are any, and does not wait for it.
func (c *Cluster) Launch(t *testing.T, node int, dir string, args ...string) {
	t.Helper()
	c.LaunchBy(t, nil, node, FreeAddr(t), dir, args...)
}

// LaunchBy starts a node through another command: see launchIn.
func (c *Cluster) LaunchBy(t *testing.T, wrapper []string, node int, addr, dir string, args ...string) {
	t.Helper()
	c.Nodes[node] = LaunchIn(t, wrapper, addr, dir,
		slices.Concat([]string{"--node-index", strconv.Itoa(node), "--node-count", "3",
			"--cluster-address", c.Addresses[node], "--join", strings.Join(c.Addresses[:], ",")}, c.Args, args)...)
}

// Relaunch starts a node again that has ended, on its directory.
func (c *Cluster) Relaunch(t *testing.T, node int) {
	t.Helper()
	c.Launch(t, node, c.Nodes[node].Dir)
}

// AwaitWell waits until status says that all nodes are up and have what was appended.
func (c *Cluster) AwaitWell(t *testing.T) {
	t.Helper()
	for _, n := range c.Nodes {
		n.AwaitPing(t)
	}
	WantTool(t, 0, "nodes up: 3 of 3", "status", "--address", c.Nodes[0].Addr, "--wait", "60s")
}

// WantEvents asks each node for the number of events of a stream, after one more was appended there.
func (c *Cluster) WantEvents(t *testing.T, count int) int {
	t.Helper()
	for _, n := range c.Nodes {
		TellNext(t, n, count)
		count++
	}
	return count
}

// TellNext appends an event to the stream, which has count events.
func TellNext(t *testing.T, s *Server, count int) {
	t.Helper()
	c := Dial(t, s.Addr)
	defer c.Close()
	expected := "empty"
	if count > 0 {
		expected = strconv.Itoa(count - 1)
	}
	if v, err := c.Do("EAPPEND", "story", "Told", "EXPECTED_VERSION", expected); err != nil || v.IsError() {
		t.Fatalf("event %d at %s: %s, %v", count, s.Addr, v.Text(), err)
	}
}
