package placement

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/google/uuid"
)

func wantRefused(t *testing.T, c *cluster, change Change, part string) error {
	t.Helper()
	err := c.change(change)
	if err == nil || !strings.Contains(err.Error(), part) {
		t.Errorf("%+v: %v, expected %q", change, err, part)
	}
	return err
}

func TestChange_Refused(t *testing.T) {
	c := spread(t, 3)
	wantRefused(t, c, Change{Kind: DrainNode, Nodes: []int{1}}, "replication factor 3 needs 3 nodes, and 2 would be left")
	wantRefused(t, c, Change{Kind: DrainNode, Nodes: []int{0, 1, 2}}, "the last replica")
	wantRefused(t, c, Change{Kind: DrainNode, Nodes: []int{3}}, "no node 3")
	wantRefused(t, c, Change{Kind: Remove, Nodes: []int{1}}, "ECLUSTER DRAIN 1")
	wantRefused(t, c, Change{Kind: SetFactor, Factor: 2}, "1, 3 or 5")
	wantRefused(t, c, Change{Kind: Join, Nodes: []int{1}, ID: uuid.New()}, "replace-node")
	wantRefused(t, c, Change{Kind: Join, Nodes: []int{NodesMax}, ID: uuid.New()}, "gives none twice")

	c = spread(t, 4)
	for b := range c.v.Buckets {
		c.v.Buckets[b].Bytes = 10 << 20
	}
	for i := range c.v.Nodes {
		c.v.Nodes[i].Used, c.v.Nodes[i].Free = 60<<20, 30<<20
	}
	wantRefused(t, c, Change{Kind: DrainNode, Nodes: []int{1}}, "take 60 MiB")
	for i := range c.v.Nodes { // other programs have filled the disks
		c.v.Nodes[i].Free, c.v.Nodes[i].Disk = 1<<30+10<<20, 100<<30
	}
	wantRefused(t, c, Change{Kind: DrainNode, Nodes: []int{1}}, "take 60 MiB")
}

func TestChange_DrainWaitsOnlyIfJoiningHelps(t *testing.T) {
	f := func(c *cluster, waits bool, reason string, nodes ...int) {
		t.Helper()
		if err := wantRefused(t, c, Change{Kind: DrainNode, Nodes: nodes}, reason); errors.Is(err, ErrNotYet) != waits {
			t.Errorf("%v: want a wait: %v", err, waits)
		}
	}
	c := spread(t, 3)
	c.join(1)
	f(c, true, "without it, replication factor 3 needs 3 nodes, and 2 would be left", 1)
	f(c, false, "even when node 3 has joined, replication factor 3 needs 3 nodes, and 2 would be left", 1, 2)

	c = spread(t, 4)
	c.join(1)
	for b := range c.v.Buckets {
		c.v.Buckets[b].Bytes = 10 << 20
	}
	for i := range 4 {
		c.v.Nodes[i].Used, c.v.Nodes[i].Free = 60<<20, 30<<20
	}
	f(c, true, "take 60 MiB", 1)
	c.v.Nodes[4].Free = 1 << 20
	f(c, false, "would fill the disks", 1)
	c.v.Nodes[4] = NodeView{} // it has not said how much room it has
	f(c, true, "take 60 MiB", 1)
}

// TestChange_DrainWaitsForJoining: nodes serve clients before the map counts them.
func TestChange_DrainWaitsForJoining(t *testing.T) {
	drain := Change{Kind: DrainNode, Nodes: []int{1}}
	c := spread(t, 3)
	c.join(2)
	c.v.Nodes = append(c.v.Nodes, NodeView{Up: true, Free: roomy}) // it has joined with a fixed index
	if err := wantRefused(t, c, drain, "node 3, 4, 5 is still joining"); !errors.Is(err, ErrNotYet) {
		t.Errorf("%v is final", err)
	}
	c.plan()
	if err := c.change(drain); err != nil {
		t.Errorf("when they have joined: %v", err)
	}

	c = spread(t, 3)
	c.join(1)
	c.v.Nodes[3] = NodeView{Away: true}
	if err := wantRefused(t, c, drain, "2 would be left"); errors.Is(err, ErrNotYet) {
		t.Errorf("%v waits for a node that is away", err)
	}
}

// TestChange_RemovedByTheLogs: a node that the map has drained stays until each leader has said that it does without.
func TestChange_RemovedByTheLogs(t *testing.T) {
	c := spread(t, 4)
	remove := Change{Kind: Remove, Nodes: []int{3}}
	if err := c.change(Change{Kind: DrainNode, Nodes: []int{3}}); err != nil {
		t.Fatal(err)
	}
	wantRefused(t, c, remove, "still has replicas")
	c.settle()
	moved := c.moves[0][0]
	for name, spoil := range map[string]func(*BucketView){
		"it still votes":       func(b *BucketView) { b.Members[0].Node = 3 },
		"there is no leader":   func(b *BucketView) { b.Members = nil },
		"the leader is behind": func(b *BucketView) { b.Placed = 1 },
	} {
		c.follow()
		spoil(&c.v.Buckets[moved])
		if err := wantRefused(t, c, remove, "no leader of bucket"); !errors.Is(err, ErrNotYet) {
			t.Errorf("%s: %v is final", name, err)
		}
	}
	c.follow()
	if err := c.change(remove); err != nil {
		t.Fatal(err)
	}
	wantRefused(t, c, Change{Kind: Join, Nodes: []int{3}, ID: uuid.New()}, "no index is given twice")
	c.join(1)
	if c.m.State(4) != Joining {
		t.Errorf("the next node is not number 4: %+v", c.m.Nodes)
	}
}

func FuzzDecode(f *testing.F) {
	c := newCluster(f, 3, 4, 3)
	c.join(2)
	f.Add(c.m.Append(nil))
	c.settle()
	f.Add(c.m.Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := Decode(b)
		if err != nil {
			return
		}
		if again, err := Decode(m.Append(nil)); err != nil || !reflect.DeepEqual(m, again) {
			t.Fatalf("%+v comes back as %+v, %v", m, again, err)
		}
		c := &cluster{t: t, m: m, v: View{Nodes: make([]NodeView, len(m.Nodes)), Buckets: make([]BucketView, len(m.Buckets))}}
		c.follow()
		Plan(m, &c.v)
	})
}
