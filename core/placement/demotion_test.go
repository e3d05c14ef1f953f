package placement

import (
	"reflect"
	"slices"
	"strings"
	"testing"
)

func demote(nodes ...int) Change { return Change{Kind: Demote, Nodes: nodes} }

func TestDemote_Refused(t *testing.T) {
	wantRefused(t, grown(t, " ", 2), demote(0), "node 0 has the only vote of bucket 0, 1")
	c := grown(t, "  ", 2)
	wantRefused(t, c, demote(1, 0), "node 0 has the only vote")
	for _, change := range []Change{demote(2), {Kind: Undemote, Nodes: []int{2}}} {
		if c.m.Shows(&change) {
			t.Errorf("the map shows %+v", change)
		}
		wantRefused(t, c, change, "no node 2")
	}
	c.mustChange(demote(1))
	c.mustChange(Change{Kind: Abandon, Nodes: []int{1}})
	wantRefused(t, c, demote(1), "node 1 was removed")
	if got := c.m.Demoted(); len(got) > 0 {
		t.Errorf("the removed node %v is still demoted", got)
	}
}

func TestDemote_ChangesOnlyTheLeaders(t *testing.T) {
	c := grown(t, "    ", 8)
	before := c.m
	c.mustChange(demote(1))
	if moves := c.settle(); moves > 0 || !reflect.DeepEqual(c.m.Buckets, before.Buckets) {
		t.Errorf("%d replicas move, and the buckets are %v", moves, c.m.Buckets)
	}
	for b, k := range c.m.Buckets {
		want := k.Homes[0]
		if want == 1 {
			want = k.Homes[1]
		}
		if got := c.m.PreferredLeader(b); got != want {
			t.Errorf("node %d should lead a bucket on the nodes %v", got, k.Homes)
		}
	}
	c.mustChange(demote(0, 2, 3))
	if got := c.m.PreferredLeader(1); got != c.m.Buckets[1].Homes[0] {
		t.Errorf("all are demoted, and node %d should lead a bucket on the nodes %v", got, c.m.Buckets[1].Homes)
	}
	c.mustChange(Change{Kind: Undemote, Nodes: []int{0, 1, 2, 3}})
	if !reflect.DeepEqual(c.m.Nodes, before.Nodes) {
		t.Errorf("the nodes are %+v, and were %+v", c.m.Nodes, before.Nodes)
	}
}

func TestDemote_OutlastsOtherChanges(t *testing.T) {
	c := grown(t, "    ", 8)
	c.join(1)
	c.mustChange(demote(1, 4))
	c.settle()
	c.mustChange(Change{Kind: DrainNode, Nodes: []int{1}})
	c.mustChange(Change{Kind: Undrain, Nodes: []int{1}})
	if got := c.m.Demoted(); !slices.Equal(got, []int{1, 4}) || c.m.State(4) != Active {
		t.Errorf("the nodes %v are demoted, and node 4 is %s", got, c.m.State(4))
	}
}

func TestDemote_Encoding(t *testing.T) {
	for zones, end := range map[string]string{"   ": "\x00\x00\x00", "abc": "\x01a\x01b\x01c"} {
		c := grown(t, zones, 2)
		c.mustChange(demote(2, 0))
		b := c.m.Append(nil)
		if !strings.HasSuffix(string(b), end+"\x02\x00\x02") {
			t.Errorf("the map is % x", b)
		}
		if got, err := Decode(append(b, "later"...)); err != nil || !reflect.DeepEqual(got, c.m) {
			t.Errorf("%+v comes back as %+v, %v", c.m, got, err)
		}
		if _, err := Decode(append(b[:len(b)-1], 3)); err == nil {
			t.Error("a map that demotes an unknown node is accepted")
		}
	}
}
