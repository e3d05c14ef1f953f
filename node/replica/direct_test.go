package replica

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/google/uuid"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/placement"
	"sierradb/vfs"
)

// appendThroughTrouble appends batches of several sizes, while a sync is in flight, after a sync has found no space,
// and while the applying takes several turns.
func appendThroughTrouble(t *testing.T, isClosed bool) *bench {
	b := newBench(t, 1<<20)
	b.r.o.Closed = isClosed
	var all []*event.Append
	send := func(sizes ...int) {
		var events []actor.Event
		for _, size := range sizes {
			n := byte(len(all))
			a := appendTo("s", event.Expected{}, uuid.UUID{1, n})
			a.Transaction.Events[0].Payload = bytes.Repeat([]byte{n}, size)
			all = append(all, a)
			events = append(events, appending(a))
		}
		b.turn(events...)
		if broken := b.r.Broken(); broken != "" {
			t.Fatal(broken)
		}
	}
	send(1)
	send(sharedBytes/2, sharedBytes/3, sharedBytes/2, 1)
	send(sharedBytes+1, 2)
	b.sync(vfs.ErrNoSpace)
	if applied := b.log.Applied(); applied != 1 {
		t.Fatalf("%d entries are applied after a failed sync, want 1", applied)
	}
	b.turn(actor.Event{Kind: actor.Tick, Token: tickToken})
	b.syncAll()
	b.log.applyReads = turnApplyReads / 2
	for range 3 {
		send(3, 4, 5)
		send(6)
		b.sync(nil)
	}
	for len(b.barrier) > 0 || b.log.Applied() < b.log.LastIndex() {
		b.syncAll()
		b.turn(actor.Event{Kind: resume})
	}
	for i, a := range all {
		if a.Err != nil || a.First != event.Sequence(i) {
			t.Fatalf("append %d has the sequence %d and the error %v", i, a.First, a.Err)
		}
	}
	b.turn(actor.Event{Kind: actor.Stop})
	return b
}

func TestDirect_StoresWhatRaftStores(t *testing.T) {
	single, joinable := appendThroughTrouble(t, true), appendThroughTrouble(t, false)
	if !single.r.direct.isOn || joinable.r.direct.isOn {
		t.Fatalf("direct without a network: %t, with one: %t", single.r.direct.isOn, joinable.r.direct.isOn)
	}
	if !reflect.DeepEqual(single.log.entries, joinable.log.entries) {
		t.Error("the logs differ")
	}
	if got, want := single.log.state, joinable.log.state; got != want || got.Commit != single.log.LastIndex() {
		t.Errorf("raft.state is %+v, and %+v with Raft, for %d entries", got, want, single.log.LastIndex())
	}
}

// A node that has crashed before it stored its first map starts without one, and then proposes the next.
func TestDirect_NotAfterALoggedMap(t *testing.T) {
	b := newBench(t, 1<<20)
	b.r.o.Buckets = 1
	for number := uint64(1); number <= 2; number++ {
		m := placement.Everywhere(1, 1, 1)
		m.Number = number
		b.turn(actor.Event{Kind: ProposeMap, Body: m})
		b.syncAll()
		b.turn(appending(appendTo("s", event.Expected{}, uuid.UUID{1, byte(number)})))
		b.syncAll()
		if logged := b.r.LoggedMap(); logged == nil || logged.Number != number {
			t.Fatalf("the log has the map %+v, want number %d", logged, number)
		}
		if applied := b.log.Applied(); applied != 1+2*number {
			t.Fatalf("%d entries are applied after %d maps and appends", applied, number)
		}
	}
}

func TestDirect_BeginsWithARead(t *testing.T) {
	b := newBench(t, 1<<20)
	b.r.o.Closed = true
	l := &Lookup{Selection: event.Selection{Kind: event.LastSequence}}
	b.turn(actor.Event{From: actor.ID{Role: actor.Session}, Kind: LookupRequest, Body: l})
	if !b.r.direct.isOn || l.By != b.r || l.Err != nil {
		t.Errorf("without Raft: %t; answered: %t, with the error %v", b.r.direct.isOn, l.By == b.r, l.Err)
	}
}
