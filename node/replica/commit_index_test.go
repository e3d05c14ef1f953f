package replica

import (
	"testing"

	"sierradb/core/event"
	"sierradb/core/segment"
)

// Recovery takes the commit index in an entry for proof. If it were too high, a torn write would pass for corruption.
func TestEntry_NamesOnlyCommittedEntries(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	c.isolate(0, true)
	log := c.nodes[0].log
	committed := log.applied
	for range 2 {
		c.steps++
		c.append(0, "s", event.Expected{}, false)
		c.settle(-1)
	}
	last := log.entries[len(log.entries)-1]
	head, err := segment.DecodeHead(last.Index, last.Data)
	if err != nil || last.Index != committed+2 || head.Commit != committed {
		t.Errorf("entry %d names the commit index %d, want %d; %v", last.Index, head.Commit, committed, err)
	}
}
