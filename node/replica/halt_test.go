package replica

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/vfs"
)

// unsavable is a log whose raft.state can't be written.
type unsavable struct {
	Log
	err error
}

func (l unsavable) SaveState(segment.State, bool) error { return l.err }

func TestStop_HaltsForAFailureAndNotForAShortage(t *testing.T) {
	for err, halts := range map[error]bool{vfs.ErrIO: true, vfs.ErrNoSpace: false} {
		b := newBench(t, 1<<20)
		b.turn(appending(appendTo("s", event.Expected{})))
		b.syncAll()
		b.r.log = unsavable{b.log, err}
		b.turn(actor.Event{Kind: actor.Stop})
		if b.r.Halted() != halts {
			t.Errorf("%v: halted %t, want %t", err, b.r.Halted(), halts)
		}
	}
}

// A tick goes on after one of its steps has halted the replica, and the record of a policy would then wait for ever.
func TestHalt_EndsTheRecordsOfRetention(t *testing.T) {
	b := newClockBench(t)
	b.must(b.record(deletion.Record{Kind: deletion.Upgrade}))
	b.storeIn("cart-1")
	b.must(b.record(*deletion.RuleRecord(event.Rule{Prefix: "cart-", MaxAge: day})))
	b.env.Wall += 2 * day
	b.env.Now += 2 * day * actor.Millisecond
	b.r.halt(b.env, vfs.ErrIO)
	b.r.tickWork(b.env)
	if broken := b.r.Broken(); broken != "" {
		t.Error(broken)
	}
}
