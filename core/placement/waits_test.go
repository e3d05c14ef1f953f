package placement

import "testing"

func TestPlan_SaysWhatMovesWaitFor(t *testing.T) {
	f := func(want string, fault func(c *cluster)) {
		t.Helper()
		c := newCluster(t, 3, 8, 3)
		fault(c)
		c.plan()
		if len(c.held) > 0 {
			t.Errorf("nothing has to move, and this waits: %q", c.held)
		}
		c.join(1)
		if begun, _ := c.plan(); len(begun) > 0 {
			t.Errorf("%v begin, and should wait with %q", begun, want)
		}
		c.wantHeld(want)
	}
	f("node 3 gets its share when node 1 is back", func(c *cluster) { c.v.Nodes[1].Up = false })
	f("node 3 gets its share when all voters of bucket 5 work", func(c *cluster) { c.v.Buckets[5].Weak = true })
	f("node 3 gets its share when bucket 5 has a leader", func(c *cluster) { c.v.Buckets[5].Members = nil })
	f("replicas move when bucket 0 has a leader", func(c *cluster) { c.v.Buckets[0].Members = nil })

	c := newCluster(t, 3, 8, 3)
	c.join(2)
	c.v.Nodes[4].Up = false
	c.plan()
	c.wantHeld("node 3 gets its share when node 4 has joined")

	c = spread(t, 4)
	if err := c.change(Change{Kind: DrainNode, Nodes: c.m.Buckets[5].Homes[:1]}); err != nil {
		t.Fatal(err)
	}
	c.v.Buckets[5].Members = nil
	c.plan()
	c.wantHeld("replicas move when bucket 5 has a leader")
}

func TestHasRoom_LeavesAPartOfTheWholeDisk(t *testing.T) {
	for _, c := range []struct{ free, disk, most int64 }{
		{1000, 0, 800}, {1000, 1000, 800}, {1000, 10_000, 500}, {3 << 30, 1 << 50, 2 << 30},
	} {
		if n := (NodeView{Free: c.free, Disk: c.disk}); !n.hasRoom(c.most) || n.hasRoom(c.most+1) {
			t.Errorf("%+v does not take exactly %d bytes", n, c.most)
		}
	}
}
