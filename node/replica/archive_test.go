package replica

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/bucket"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/segment"
	"sierradb/internal/base/ticks"
	"sierradb/vfs"
)

// A cut is asked for some time after its tick. Whichever transactions of clients and of the own partition have come
// before and after that tick, the cut ends where the log ended then (contract D15).
func TestCut_EndsWhereTheLogEndedAtItsTick(t *testing.T) {
	const length = 5
	for kinds := range 1 << length { // a bit for each transaction, which is set for one of the own partition
		b := &clockBench{bench: bench{t: t}, fs: vfs.NewMem(vfs.MemOptions{})}
		b.must(b.fs.MkdirAll("b"))
		log, err := bucket.Open(b.fs, "b", bucket.Options{Partitions: 4, SegmentSize: 1 << 20, Format: segment.Format6})
		b.must(err)
		b.r, err = New(log, Options{Buckets: 1, Partitions: 4, QueueBytes: 1 << 20, Timeout: actor.Second, Archived: true})
		b.must(err)
		b.env = &actor.Env{Self: ID(0), Rand: actor.NewRand(1), Hooks: actor.NoHooks{}, Wall: today, Clock: ticks.New(today)}
		early := b.env.NextTick()
		b.turn(actor.Event{Kind: actor.Start})
		b.syncAll()

		var roundTicks []int64
		var ends []uint64
		for i := range length {
			roundTicks = append(roundTicks, b.env.NextTick())
			ends = append(ends, log.Applied())
			a := appendTo("s", event.Expected{})
			if kinds>>i&1 == 1 {
				a = &event.Append{Transaction: (&deletion.Record{Kind: deletion.Hurry}).Transaction(4)}
				a.Transaction.Events[0].ID = event.NewTransactionID(b.env.Rand)
			}
			b.turn(appending(a))
			b.syncAll()
			if a.Err != nil || log.Applied() == ends[i] {
				t.Fatalf("kinds %05b: transaction %d is not stored: %v", kinds, i, a.Err)
			}
		}
		leader := Leader{b.r}
		for i, tick := range roundTicks {
			if end, isTooLate, err := leader.Cut(tick); end.Index != ends[i] || isTooLate || err != nil {
				t.Errorf("kinds %05b: the cut before transaction %d ends at entry %d, want %d; too late: %t; %v", kinds, i,
					end.Index, ends[i], isTooLate, err)
			}
		}
		if _, isTooLate, _ := leader.Cut(early); !isTooLate {
			t.Errorf("kinds %05b: the leader claims to know a cut from before its term", kinds)
		}
		b.must(log.Close())
	}
}

func TestBeginShipping_IsFirstOnlyOnceInANewLog(t *testing.T) {
	b := &clockBench{bench: bench{t: t}, fs: vfs.NewMem(vfs.MemOptions{})}
	b.must(b.fs.MkdirAll("b"))
	log, err := bucket.Open(b.fs, "b", bucket.Options{Partitions: 4, SegmentSize: 1 << 20, Format: segment.Format6})
	b.must(err)
	defer func() { b.must(log.Close()) }()
	options := Options{Buckets: 1, Partitions: 4, QueueBytes: 1 << 20, Timeout: actor.Second, Archived: true}
	b.r, err = New(log, options)
	b.must(err)
	b.env = &actor.Env{Self: ID(0), Rand: actor.NewRand(1), Hooks: actor.NoHooks{}, Wall: today, Clock: ticks.New(today)}
	b.turn(actor.Event{Kind: actor.Start})
	b.syncAll()

	successor := *b.r
	successor.term++
	if (Leader{&successor}).BeginShipping() {
		t.Error("the leader of a later term claims the first shipper")
	}
	if !(Leader{b.r}).BeginShipping() {
		t.Error("the first leader denies the first shipper")
	}
	if (Leader{b.r}).BeginShipping() {
		t.Error("the second shipper of a term counts as the first")
	}
	restarted, err := New(log, options) // with a failed disk, it would ship in its old term
	b.must(err)
	if (Leader{restarted}).BeginShipping() {
		t.Error("a restarted replica claims the first shipper")
	}
}
