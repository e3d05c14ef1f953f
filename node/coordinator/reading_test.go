package coordinator

import (
	"errors"
	"fmt"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/shares"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

func (r *rig) appendTo(stream string) event.Place { return r.appendMany(stream, 1) }

// appendMany appends one transaction with n events.
func (r *rig) appendMany(stream string, n int) event.Place {
	a := &event.Append{Transaction: event.Transaction{ID: event.NewTransactionID(r.env.Rand)}}
	for range n {
		ev := event.NewEvent{ID: event.NewTransactionID(r.env.Rand), Stream: stream, Name: "e"}
		a.Transaction.Events = append(a.Transaction.Events, ev)
	}
	r.tell(replica.ID(0), event.AppendRequest, a)
	if a.Err != nil {
		r.Fatal(a.Err)
	}
	return a.Place
}

// TestRead_OneStreamStopsNoOtherWithoutMemory: the stream has a long backlog, and is with a consumer or delayed.
// The coordinator has no memory at all, or the backlog fills the memory exactly.
func TestRead_OneStreamStopsNoOtherWithoutMemory(t *testing.T) {
	for i, memory := range []int64{1, 1, aheadMin * eventBytes, aheadMin * eventBytes} {
		r, delayed := newRig(t), i%2 == 1
		d := New(Options{Buckets: 1, Partitions: 1, DataMax: 60 << 10, Timeout: timeout, Memory: memory})
		r.start(ID(0), d)
		for range 4 * aheadMin {
			r.appendTo("s")
		}
		r.appendTo("other")
		first := r.ask(dealing(1)).Answer.Dealt
		if len(first) != 1 {
			t.Fatalf("dealt %+v", first)
		}
		if fail := about(wire.OpFail, first[0]); delayed {
			fail.Time = 1000 * timeout
			r.ask(fail)
		}
		r.deal(3 + 4*aheadMin)
		d.countMemory()
		if d.eventsInMemory > max(aheadMin, int(2*memory/eventBytes)) {
			t.Errorf("with %d bytes of memory, the group keeps %d events", memory, d.eventsInMemory)
		}
	}
}

// TestRead_GroupsShareTheMemory: groups that are behind read ahead within the coordinator's memory, those that only an
// operator asks about leave half of it to the others, and each group gets all its events.
func TestRead_GroupsShareTheMemory(t *testing.T) {
	const events, most, groups = 600, 200, 8
	r := newRig(t)
	d := New(Options{Buckets: 1, Partitions: 1, DataMax: 60 << 10, Timeout: timeout, Memory: most * eventBytes})
	r.start(ID(0), d)
	for i := 3; i < events; i++ {
		r.appendTo(fmt.Sprint("s", i))
	}
	var all []*event.Group
	for i := range groups {
		all = r.create(fmt.Sprint("g", i), 5).Groups
	}
	all = all[:groups]
	for _, r.group = range all {
		if a := r.ask(wire.GroupAsk{Op: wire.OpState}).Answer; a.Err != nil || a.State.Lag < aheadMin {
			t.Fatalf("group %s has a lag of %d, %v", r.group.Name, a.State.Lag, a.Err)
		}
	}
	d.countMemory()
	if d.eventsInMemory > most/2+groups*aheadMin {
		t.Errorf("groups without consumers have %d events in memory", d.eventsInMemory)
	}
	for _, r.group = range all {
		for done := 0; done < events; {
			a := r.ask(dealing(50)).Answer
			d.countMemory()
			if a.Err != nil || len(a.Dealt) == 0 || d.eventsInMemory > most+groups*aheadMin+len(a.Dealt) {
				t.Fatalf("after %d events, group %s gets %d, %v; %d are in memory", done, r.group.Name, len(a.Dealt), a.Err,
					d.eventsInMemory)
			}
			for _, dealt := range a.Dealt {
				done += int(r.ask(about(wire.OpAck, dealt)).Answer.Count)
			}
		}
	}
}

// TestRead_EndOfAStreamIsLost: a delayed stream has left events in the log, and corruption hides the last of them from
// the next leader. The group must wait for the repair.
func TestRead_EndOfAStreamIsLost(t *testing.T) {
	r := newRig(t)
	fail := about(wire.OpFail, r.deal(0, 1, 2)[0])
	fail.Time = 2 * saveEvery
	r.ask(fail)
	r.appendTo("s")
	r.appendTo("s")
	r.appendTo("other")
	r.ask(about(wire.OpAck, r.deal(5)[0]))
	r.pass(3 * saveEvery)
	r.gateway.lostFrom = 4
	r.startCoordinator(ID(0))
	r.pass(3 * saveEvery)
	var got []event.Sequence
	for range 8 {
		for _, dealt := range r.ask(dealing(10)).Answer.Dealt {
			got = append(got, dealt.Sequence)
			r.ask(about(wire.OpAck, dealt))
		}
		r.pass(saveEvery)
		if len(got) == 4 {
			r.gateway.lostFrom = 0
		}
	}
	if fmt.Sprint(got) != "[0 1 2 3 4]" {
		t.Errorf("the group has handed out the sequences %v of the stream", got)
	}
}

// TestRead_PlaceOfTheProgressIsLost: EGREAD names no position, so it must not be told that its position is wrong.
func TestRead_PlaceOfTheProgressIsLost(t *testing.T) {
	r := newRig(t)
	r.ask(about(wire.OpAck, r.deal(0, 1, 2)[2]))
	r.pass(2 * saveEvery)
	r.gateway.lostPlaces = true
	r.startCoordinator(ID(0))
	if err := r.ask(dealing(1)).Answer.Err; !errors.Is(err, event.ErrCorrupt) || errors.Is(err, event.ErrWrongPosition) {
		t.Errorf("the consumer is told: %v", err)
	}
}

// TestReading_KeepsToThePool: a group counts in the pool, and reads ahead only into what the others leave of that.
func TestReading_KeepsToThePool(t *testing.T) {
	const size = 1000 * eventBytes
	f := func(others, readAhead int64, want int) {
		t.Helper()
		r, pool := newRig(t), shares.NewPool(size, func(int64) {})
		pool.Part(shares.Lasting, 0).Set(others)
		part := pool.Part(shares.Lasting, 0)
		d := New(Options{
			Buckets: 1, Partitions: 1, DataMax: 60 << 10, Timeout: timeout, Memory: size, Part: part, ReadAhead: readAhead,
		})
		r.start(ID(0), d)
		for i := range 300 {
			r.appendTo(fmt.Sprint("s", i))
		}
		r.group = r.create("g0", 5).Groups[0]
		r.ask(wire.GroupAsk{Op: wire.OpState})
		if got := int(part.Taken() / eventBytes); got < want-1 || got > want {
			t.Errorf("others have %d bytes, and %d may be read ahead: the group has %d events, want %d",
				others, readAhead, got, want)
		}
	}
	f(size, size, aheadMin)
	f(size-200*eventBytes, size, 100) // a group without consumers leaves half
	f(0, 100*eventBytes, 50)
}

// The reply to an append can reach its client, and the client's ask the coordinator, before the event does.
func TestTable_DealsWhatWasAppendedBeforeTheAsk(t *testing.T) {
	r := newRig(t)
	r.deal(0, 1, 2)
	a := &event.Append{Transaction: event.Transaction{ID: event.NewTransactionID(r.env.Rand)}}
	a.Transaction.Events = []event.NewEvent{{ID: event.NewTransactionID(r.env.Rand), Stream: "other", Name: "e"}}
	r.slow = true
	r.tell(replica.ID(0), event.AppendRequest, a)
	e := &Request{Owner: r, GroupAsk: dealing(10)}
	e.Group = r.group.ID
	r.run(append(r.unsynced, actor.Tell{To: ID(0), Ev: actor.Event{From: session, Kind: AskRequest, Body: e}})...)
	if dealt := e.Answer.Dealt; a.Err != nil || len(dealt) != 1 || dealt[0].Sequence != 3 {
		t.Fatalf("the append ends with %v, and %+v is dealt", a.Err, dealt)
	}
}

// TestRead_OnlyConsumersGetTheWholeLimit: each ask for events lets a group read ahead fully, and no other ask does.
func TestRead_OnlyConsumersGetTheWholeLimit(t *testing.T) {
	const most = 4 * aheadMin
	for op, want := range map[wire.GroupOp]int{
		wire.OpDeal: most, wire.OpPeek: most, wire.OpWatch: most,
		wire.OpState: most / 2, wire.OpAck: most / 2, wire.OpParked: most / 2,
	} {
		r := newRig(t)
		r.leader().opts.Memory = most * eventBytes
		for range most {
			r.appendTo("s")
		}
		r.ask(wire.GroupAsk{Op: op, Count: 1})
		if got := r.leader().tables[0].group.Len(); got != want {
			t.Errorf("after operation %d, the group has %d events, want %d", op, got, want)
		}
		r.checkAccounts()
		r.ask(dealing(1))
		if got := r.leader().tables[0].group.Len(); got < want {
			t.Errorf("below the hard limit, a leased stream keeps only %d events", got)
		}
	}
}

// TestRead_BeginsByTimeIfTheStartIsLost: bucket 0 was restored to a later state than the group's bucket.
func TestRead_BeginsByTimeIfTheStartIsLost(t *testing.T) {
	r := newRig(t)
	r.appendTo("earlier")
	r.pass(actor.Second)
	start := []event.Place{{Segment: 1, Offset: 1 << 15, CRC: 1}}
	c := &Catalog{Create: &event.Group{Name: "new", Timeout: idleMax, Tries: 1, Start: start}}
	r.tell(ID(0), CatalogRequest, c)
	r.group, _ = Find(c.Groups, "new")
	r.pass(actor.Second)
	r.appendTo("later")
	r.deal(4)
}
