package main

import (
	"slices"
	"testing"
)

// TestZoneFaults shows that a fault strikes all members of a zone, and that a cut zone keeps its inner links.
func TestZoneFaults(t *testing.T) {
	c := new(cluster)
	for i, zone := range []string{"a", "b", "c", "a", "b", "c", "a"} {
		s := &server{index: i, zone: zone}
		s.member.Store(i < 6) // the last one has not joined yet
		c.servers = append(c.servers, s)
	}
	var err error
	if c.network, err = newNetwork(make([]string, len(c.servers))); err != nil {
		t.Fatal(err)
	}
	defer c.close()
	for _, name := range zoneFaults {
		survivors, err := faultNamed(name).strike(&round{cluster: c}, 3)
		if want := []int{1, 2, 4, 5}; err != nil || !slices.Equal(survivors, want) {
			t.Errorf("%s leaves %v, %v, want %v", name, survivors, err, want)
		}
	}
	for _, from := range c.members() {
		for _, to := range c.members() {
			want := (from.zone == "a") != (to.zone == "a")
			if got := c.network.links[from.index][to.index].cut; got != want {
				t.Errorf("the link from node %d to node %d is cut: %v, want %v", from.index, to.index, got, want)
			}
		}
	}
}
