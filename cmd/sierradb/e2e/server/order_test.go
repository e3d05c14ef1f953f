package server

import (
	"path/filepath"
	"testing"

	"sierradb/cmd/sierradb/e2e"
	"sierradb/internal/testkit/slowtest"
)

func TestOrder_OneNode(t *testing.T) {
	t.Parallel()
	alone := []*e2e.Server{e2e.Start(t, "")}
	e2e.WantChainInOrder(t, 40, alone, alone)
}

// The chain goes through one node, since only that order is exact on a machine that may suspend a node at any time.
// dev/chaos writes chains through all nodes.
func TestOrder_ThreeNodes(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	c := e2e.NewCluster(t)
	for i := range c.Nodes {
		c.Launch(t, i, filepath.Join(t.TempDir(), "data"))
	}
	c.AwaitWell(t)
	e2e.WantChainInOrder(t, 100, c.Nodes[1:2], c.Nodes[:])
}
