package replica

import (
	"errors"
	"testing"

	"sierradb/core/event"
)

// TestFate_Misread: the disk returns another frame than that of an append. To call the append missing would have it
// sent again, and stored twice.
func TestFate_Misread(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	for ; c.steps < 2; c.steps++ {
		c.append(0, "a", event.Expected{}, false)
	}
	c.settle(-1)
	n := c.nodes[1]
	for ref, pos := range n.log.ids {
		a := &event.Append{Transaction: event.Transaction{Partition: ref.partition, Events: []event.NewEvent{{ID: ref.id}}}}
		pos.Offset = 2*int64(n.log.LastIndex()) - 1 - pos.Offset // the other of the last two
		n.log.ids[ref] = pos
		if _, err := n.replica.outcomeOf(a, 1); !errors.Is(err, event.ErrCorrupt) {
			t.Errorf("the fate of %s is told: %v", ref.id, err)
		}
	}
	if len(n.log.ids) != 2 {
		t.Errorf("the log has %d events", len(n.log.ids))
	}
}
