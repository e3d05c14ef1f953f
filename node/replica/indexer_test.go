package replica

import (
	"testing"

	"sierradb/core/event"
)

// TestIndexed_Commit: when an index file is written, raft.state gets a commit index. Raft may know of a higher one by
// then, whose entry waits to replace an older one on the disk: a start would take that for committed.
func TestIndexed_Commit(t *testing.T) {
	b := newBench(t, 1<<20)
	b.turn(appending(appendTo("s", event.Expected{})))
	d := &b.r.disk
	d.commit, d.synced = b.log.LastIndex(), b.log.LastIndex()
	b.r.stepIndexed(b.env, nil, nil)
	if applied := b.log.Applied(); applied >= b.log.LastIndex() || b.log.state.Commit != applied {
		t.Errorf("of %d entries %d are applied, and raft.state says that %d are committed",
			b.log.LastIndex(), applied, b.log.state.Commit)
	}
}
