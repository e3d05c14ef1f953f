package replica

import (
	"errors"
	"strings"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/vfs"
)

// TestAppend_FullDisks: while a majority has space, clients of a node that has none are sent to the others. Else all
// hear whose disks are full.
func TestAppend_FullDisks(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	for _, n := range c.nodes[1:] {
		n.log.appendErr, n.log.reserveErr = vfs.ErrNoSpace, vfs.ErrNoSpace
	}
	c.append(0, "taken", event.Expected{}, false)
	c.settle(-1)
	hear := func(node int, d Disks) { c.turn(node, actor.Event{Kind: DisksHeard, Body: &d}) }
	f := func(node int, want error, text string) {
		t.Helper()
		c.steps++
		c.append(node, "s", event.Expected{}, false)
		c.settle(-1)
		o := c.ops[len(c.ops)-1]
		if !o.done || !errors.Is(o.err, want) || want != nil && !strings.Contains(o.err.Error(), text) {
			t.Errorf("at node %d: done: %v, error: %v; expected %v with %q", node, o.done, o.err, want, text)
		}
	}
	f(1, event.ErrUnavailable, "go on at another one") // nobody has said yet how the others are
	hear(1, Disks{Full: []uint32{2}})
	if c.nodes[1].log.backlogs > 0 {
		t.Error("events were offered the reserve while the bucket could go on")
	}
	c.tick(1, 1)
	if c.nodes[1].log.backlogs == 0 {
		t.Error("the events that the leader has taken are not offered the reserve")
	}
	f(1, event.ErrDiskFull, "on node 1, 2: ")
	hear(0, Disks{Full: []uint32{1, 2}})
	f(0, event.ErrDiskFull, "on node 1, 2: ")
	hear(0, Disks{Full: []uint32{1}, Gone: []uint32{2}})
	f(0, event.ErrDiskFull, "on node 1, and node 2 can't be reached")
	hear(1, Disks{Gone: []uint32{2}}) // the others may go on together
	f(1, event.ErrUnavailable, "go on at another one")

	for i, n := range c.nodes {
		n.log.appendErr, n.log.reserveErr = nil, nil
		c.tick(i, 1)
		hear(i, Disks{})
	}
	c.settle(-1)
	for i := range c.nodes {
		f(i, nil, "")
	}
	c.finish()
}
