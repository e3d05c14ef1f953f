package replica

import (
	"errors"
	"testing"

	"sierradb/core/event"
	"sierradb/vfs"
)

// TestForward_DiskFull: the disk of a follower is full. What becomes of an append is seen in its own log, which gets
// nothing: so its clients are sent to other nodes.
func TestForward_DiskFull(t *testing.T) {
	c := newCluster(roomy, t.Logf)
	c.elect(0)
	c.settle(-1)
	c.nodes[2].replica.disk.full, c.nodes[2].log.appendErr = true, vfs.ErrNoSpace
	c.append(2, "s", event.Expected{}, false)
	c.settle(-1)
	if o := c.ops[len(c.ops)-1]; !o.done || !errors.Is(o.err, event.ErrUnavailable) {
		t.Errorf("the append is done: %v, %v", o.done, o.err)
	}
}
