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

// TestForward_AcknowledgedBeforeTheLeadersSync: the followers alone commit an append, and a survey of the leader says
// that it lacks an entry until its own disk has synced.
func TestForward_AcknowledgedBeforeTheLeadersSync(t *testing.T) {
	c := newCluster(roomy, t.Logf)
	c.elect(0)
	c.settle(-1)
	hasUnapplied := func() bool {
		var s Survey
		c.nodes[0].replica.SurveyProgress(&s)
		return s.Unapplied.IsKnown() && s.Unapplied.Index == c.nodes[0].replica.lastIndex
	}
	c.append(2, "s", event.Expected{}, false)
	for range 4 {
		for _, follower := range []int{1, 2} {
			c.sync(follower, nil)
			c.deliverAll(follower, 0)
			c.deliverAll(0, follower)
		}
	}
	if o := c.ops[len(c.ops)-1]; !o.done || o.err != nil || !hasUnapplied() {
		t.Errorf("the append is done: %t, %v; the leader has unapplied entries: %t", o.done, o.err, hasUnapplied())
	}
	c.settle(-1)
	if hasUnapplied() {
		t.Error("the leader has unapplied entries after its sync")
	}
}
