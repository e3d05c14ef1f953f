package servertest

import "testing"

func TestCluster_Balanced(t *testing.T) {
	for _, c := range []struct {
		name       string
		buckets    [][]int // the nodes of each, the leader first
		isBalanced bool
	}{
		{"equal shares", [][]int{{0, 1}, {1, 2}, {2, 0}}, true},
		{"a replica could take over", [][]int{{0, 1}, {0, 2}, {1, 2}}, false},
		{"only nodes without a common bucket differ by two", [][]int{{0, 1}, {0, 1}, {1, 2}}, true},
	} {
		state := Cluster{Nodes: []Node{{Index: 0, State: "up"}, {Index: 1, State: "up"}, {Index: 2, State: "up"}}}
		for _, nodes := range c.buckets {
			state.Buckets = append(state.Buckets, Bucket{
				Leader: nodes[0], Replicas: []Replica{{nodes[0], "ok"}, {nodes[1], "ok"}},
			})
		}
		if err := state.Balanced(); (err == nil) != c.isBalanced {
			t.Errorf("%s: got %v", c.name, err)
		}
	}
}
