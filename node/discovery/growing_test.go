package discovery

import "testing"

// TestDirectory_Grows: a node finds the others where it has reached one before. They find it, too, though its index is
// beyond the nodes that they knew of.
func TestDirectory_Grows(t *testing.T) {
	a := startNode(t, 0, 1, nil)
	late := startNode(t, 7, 1, func(o *Options) {
		o.Nodes = 8
		o.Known = func() []string { return []string{a.address} }
	})
	awaitMessage(t, late, a, "here I am")
	awaitMessage(t, a, late, "welcome")
}
