package coordinator

import (
	"fmt"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/feed"
	"sierradb/node/internal/idle"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// TestCost_CatalogChecks: the leader reads the catalog for the first ask and then once in checkEvery. A coordinator
// that only forwards asks never reads the catalog.
func TestCost_CatalogChecks(t *testing.T) {
	r := newRig(t)
	r.startFollower()
	r.network = func(from actor.ID, s actor.Send) { r.mail = append(r.mail, arrival(from, s)) }
	r.pass(checkEvery / 2)
	var reads []actor.Instant
	r.intercept = func(m actor.Tell) bool {
		if m.Ev.Kind == feed.Unsubscribe {
			t.Error("the subscription ends, although the filter is the same")
		}
		if l, ok := m.Ev.Body.(*replica.Lookup); ok && m.To == replica.ID(0) && isCatalogRead(l) {
			reads = append(reads, r.env.Now)
		}
		return false
	}
	r.askAt(ID(1), dealing(1))
	r.pass(2 * checkEvery)
	r.wantPace(reads, 3, checkEvery)
}

// TestCost_CatalogReadWakesNoReplica: in a cluster whose replicas may sleep, the checker sees each read of the catalog
// before the replica does, and sees no other lookup.
func TestCost_CatalogReadWakesNoReplica(t *testing.T) {
	for _, table := range []*idle.Table{nil, idle.NewTable(1)} {
		for nodes := range 3 {
			r := newRig(t)
			r.leader().opts.Table = table
			r.env.Peers = slices.Repeat(actor.Versions{255}, nodes)
			var got []actor.ID
			checker := actor.ID{Role: actor.Checker}
			r.intercept = func(m actor.Tell) bool {
				if m.Ev.Kind == replica.LookupRequest && (m.To == checker || isCatalogRead(m.Ev.Body.(*replica.Lookup))) {
					got = append(got, m.To)
				}
				if m.To == checker {
					m.To, m.Ev.Kind = ID(0), replica.LookupReply
					r.mail = append(r.mail, m)
				}
				return false
			}
			r.deal(0, 1, 2)
			want := []actor.ID{replica.ID(0)}
			if table != nil && nodes > 1 {
				want = slices.Insert(want, 0, checker)
			}
			if !slices.Equal(got, want) {
				t.Errorf("%d nodes that may sleep (%t): the lookups go to %v, want %v", nodes, table != nil, got, want)
			}
		}
	}
}

// TestCost_Surveys: a coordinator takes a survey when it wakes, and one in each tick. Only a group with AFTER needs
// another survey, for each fetch that has events. No survey is sent while one is under way.
func TestCost_Surveys(t *testing.T) {
	for perEvent := range uint64(2) {
		r := newRig(t)
		delay := actor.Instant(perEvent) * after
		c := &Catalog{Create: &event.Group{
			Name: "new", Filter: event.Filter{Prefix: "t"}, Timeout: idleMax, Tries: 1, After: delay,
			Start: []event.Place{r.appendTo("s")},
		}}
		r.tell(ID(0), CatalogRequest, c)
		r.group, _ = Find(c.Groups, "new")
		f := func(what string, want uint64, do func()) {
			t.Helper()
			before := r.leader().surveys
			do()
			if got := r.leader().surveys - before; got != want {
				t.Errorf("with AFTER %v, %s takes %d surveys, want %d", delay, what, got, want)
			}
		}
		f("the first ask", 1, func() { r.deal() })
		f("waiting", 5, func() { r.pass(5 * tickEvery) })
		f("an event", perEvent, func() { r.appendTo("t") })
		f("a slow gateway", 1, func() {
			release := r.hold(func(m actor.Tell) bool { return m.Ev.Kind == replica.SurveyReply })
			r.pass(5 * tickEvery)
			release()
		})
	}
}

// readCounter counts the reads of the disk.
type readCounter struct{ reads int }

func (c *readCounter) Use(int, int) { c.reads++ }

func (c *readCounter) Wait(_, _ int, read func()) { read() }

// TestCost_NeighboursShareARead: however a coordinator has found some adjacent events, it reads them together, and
// counts that read in its turn.
func TestCost_NeighboursShareARead(t *testing.T) {
	const events = 300
	r := newEmptyRig(t, 1<<20)
	r.appendTo("t")
	fail := about(wire.OpFail, r.deal(3)[0])
	fail.Time = idleMax
	r.ask(fail)
	r.pass(2 * saveEvery)
	turn := new(readCounter)
	f := func(what string, ask wire.GroupAsk) {
		t.Helper()
		r.env.Turn = turn
		turn.reads = 0
		r.ask(ask)
		dealt := r.ask(dealing(event.DealMax)).Answer.Dealt
		if len(dealt) < events/2 || turn.reads == 0 || turn.reads > 8 {
			t.Errorf("%s: %d events take %d reads", what, len(dealt), turn.reads)
		}
		r.pass(2 * saveEvery)
	}
	restart := func() { r.start(ID(0), New(r.leader().opts)) }
	restart()
	for range events / 2 {
		r.appendTo("t")
		r.appendTo("u")
	}
	f("fetch", dealing(0))
	restart()
	f("open events", dealing(0))
	f("refill", wire.GroupAsk{Op: wire.OpAck, Receipts: fail.Receipts})
}

// TestCost_FeedSkipsUnwantedEvents: the coordinator does not read the events that the index can rule out.
func TestCost_FeedSkipsUnwantedEvents(t *testing.T) {
	const events = 50
	r := newRig(t)
	r.setNames("wanted")
	for i := range events {
		r.appendTo(fmt.Sprint("t", i))
	}
	fetched := 0
	r.intercept = func(m actor.Tell) bool {
		if f, ok := m.Ev.Body.(*feed.Fetch); ok && m.To == ID(0) {
			fetched += len(f.Events)
		}
		return false
	}
	r.deal()
	if fetched > events/10 {
		t.Errorf("%d of %d unwanted events are fetched", fetched, events)
	}
}

// TestCost_RestsEndWithATick: the coordinators of a node wake together, whenever their rests have begun.
func TestCost_RestsEndWithATick(t *testing.T) {
	r, c := newSleepingRig(t)
	r.ask(about(wire.OpAck, r.deal(0, 1, 2)[2]))
	r.env.Now += tickEvery / 3
	r.pass(2*saveEvery + restMax)
	wait := c.restsUntil - r.env.Now
	if c.hasTimer || c.restsUntil%tickEvery != 0 || wait <= 0 || wait >= restMax+tickEvery {
		t.Errorf("at %v, the coordinator rests until %v", r.env.Now, c.restsUntil)
	}
}

// TestCost_Load: a load reads the catalog once, and no records unless events are parked.
func TestCost_Load(t *testing.T) {
	r := newEmptyRig(t, 60<<10)
	r.pass(2 * saveEvery)
	r.startCoordinator(ID(0))
	reads := r.noteLookups(func(l *replica.Lookup) bool { return isCatalogRead(l) || isRecordsRead(l) })
	r.deal()
	if len(*reads) != 1 {
		t.Errorf("the load reads %+v", *reads)
	}
}

// TestCost_PageOfParkedEvents: a page reads only its own records.
func TestCost_PageOfParkedEvents(t *testing.T) {
	r := newEmptyRig(t, 60<<10)
	r.failAll(6, true, func(int) string { return "" })
	reads := r.noteLookups(isRecordsRead)
	r.ask(wire.GroupAsk{Op: wire.OpParked, Skip: 2, Count: 3})
	if got := *reads; len(got) != 1 || got[0].From != 2 || got[0].Limit != 3 {
		t.Errorf("the page reads %+v", got)
	}
}

// TestCost_IdleCoordinator: the tick that finds nothing left to do takes no survey, and frees the buffer for reads.
func TestCost_IdleCoordinator(t *testing.T) {
	r := newRig(t)
	r.deal(0, 1, 2)
	r.ask(wire.GroupAsk{Op: wire.OpDropped})
	c := r.leader()
	before := c.surveys
	r.pass(tickEvery)
	if kept := cap(c.cursor.Buffer()); c.surveys != before || kept > 0 {
		t.Errorf("the coordinator takes %d surveys, and keeps %d bytes", c.surveys-before, kept)
	}
}

// TestCost_RestHasOneTimer: the events that arrive during a rest set no further timers.
func TestCost_RestHasOneTimer(t *testing.T) {
	r, _ := newSleepingRig(t)
	r.ask(about(wire.OpAck, r.deal(0, 1, 2)[2]))
	r.pass(2 * saveEvery)
	r.ask(longWatch)
	r.pass(WatchMax - 2*tickEvery)
	before := len(r.timers)
	for range 3 {
		r.ask(longWatch)
	}
	if len(r.timers) != before {
		t.Errorf("%d timers have become %d", before, len(r.timers))
	}
}
