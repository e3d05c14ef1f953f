package status

import (
	"strings"
	"testing"

	"sierradb/core/event"
)

func TestCluster_FullDisks(t *testing.T) {
	c := fourNodes()
	want := func(part string) {
		t.Helper()
		if got := strings.Join(c.Outlook().Waiting, "\n"); !strings.Contains(got, part) || part == "" && got != "" {
			t.Errorf("waiting: %q, want %q", got, part)
		}
	}
	for node := range 3 {
		c.Nodes[node].Buckets[0].Err = event.ErrDiskFull
	}
	if b := c.View(4).Buckets[0]; b.Weak || !b.Full {
		t.Errorf("full disks must be known, and must not keep replicas from moving: %+v", b)
	}
	want("")
	c.Nodes[0].Buckets[0].LastIndex, c.Nodes[1].Buckets[0].LastIndex = 9, 9
	want("")
	c.Nodes[1].Buckets[0].LastIndex = 8
	want("bucket 0 can't store a move")
	c.Nodes[1].MapUnsaved = true
	want("node 1 can't store the new placement map")
	c.Map = nil
	want("node 1 can't store the new placement map")
}
