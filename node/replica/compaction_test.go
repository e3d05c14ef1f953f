package replica

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/vfs"
)

type fakeWork struct {
	deletion.Work
	purpose deletion.Purpose
}

func (w *fakeWork) Purpose() deletion.Purpose { return w.purpose }

// fakeWorks is the part of a fakeLog that hands out each work that a test has set, once and one at a time.
type fakeWorks struct{ compaction, packing, unpacking, running deletion.Work }

func (l *fakeWorks) take(w *deletion.Work) deletion.Work {
	if l.running != nil {
		return nil
	}
	l.running = *w
	*w = nil
	return l.running
}

func (l *fakeWorks) NextWork(int64, int64) deletion.Work { return l.take(&l.compaction) }
func (l *fakeWorks) NextPacking() deletion.Work          { return l.take(&l.packing) }
func (l *fakeWorks) NextUnpacking() deletion.Work        { return l.take(&l.unpacking) }

func (l *fakeWorks) WorkDone(_ deletion.Work, failed error) (deletion.Work, error) {
	l.running = nil
	return nil, failed
}

func TestPacking_ComesLastAndDelaysNoCompaction(t *testing.T) {
	c := newTestCluster(t)
	n := c.nodes[0]
	compaction, packing := &fakeWork{}, &fakeWork{purpose: deletion.ForPacking}
	run := func(want deletion.Work, ticks int, failed error) {
		t.Helper()
		for i := 0; i < ticks && n.log.running == nil; i++ {
			c.turn(0, actor.Event{Kind: actor.Tick, Token: tickToken})
		}
		if n.log.running != want {
			t.Fatalf("after %d ticks the work is %+v, want %+v", ticks, n.log.running, want)
		}
		if want != nil {
			c.turn(0, actor.Event{Kind: workReply, Body: want, Err: failed})
		}
	}
	n.log.compaction, n.log.packing = compaction, packing
	run(compaction, compactionTicks, nil)
	run(packing, 1, vfs.ErrIO)
	n.log.compaction, n.log.packing = compaction, packing
	run(compaction, 1, nil)
	run(nil, compactionRetryTicks/2, nil)
	run(packing, compactionRetryTicks, nil)
}
