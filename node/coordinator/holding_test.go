package coordinator

import (
	"errors"
	"fmt"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// startUpgraded starts a coordinator on a store of format 8.
func (r *rig) startUpgraded(memory int64) {
	r.start(ID(0), New(Options{
		Buckets: 1, Partitions: 1, DataMax: 60 << 10, Timeout: timeout, Memory: memory,
		Format: func() event.StoreFormat { return event.Format8 },
	}))
}

func (r *rig) parkNow(d event.Dealt) {
	fail := about(wire.OpFail, d)
	fail.Park = true
	r.ask(fail)
}

// newHoldingRig returns a rig whose first event is parked and recorded, and holds the two others.
func newHoldingRig(t *testing.T) (*rig, event.Dealt) {
	r := newRig(t)
	r.startUpgraded(0)
	first := r.deal(0, 1, 2)[0]
	r.parkNow(first)
	r.pass(2 * saveEvery)
	return r, first
}

func TestHold_EndsInEachWay(t *testing.T) {
	for name, c := range map[string]struct {
		op         wire.GroupOp // 0: the event is trimmed
		namesEvent bool
		next       event.Sequence
	}{
		"replay": {wire.OpRevive, true, 0}, "replay all": {wire.OpReplay, false, 0}, "late ack": {wire.OpAck, true, 1},
		"discard": {wire.OpDiscard, true, 1}, "discard all": {wire.OpDiscard, false, 1}, "trim": {next: 1},
	} {
		t.Run(name, func(t *testing.T) {
			r, first := newHoldingRig(t)
			r.startUpgraded(0)
			r.appendTo("s")
			r.deal()
			if s := r.state(); s.Held != 1 || s.Lag != 0 {
				t.Errorf("a new leader has the state %+v", s)
			}
			missed := uint64(0)
			switch {
			case c.op == 0:
				r.trim("s", 1)
				missed = 1
			case c.namesEvent:
				r.ask(about(c.op, first))
			default:
				r.ask(wire.GroupAsk{Op: c.op})
			}
			r.pass(2 * saveEvery)
			r.startUpgraded(0)
			for sequence := c.next; sequence <= 3; sequence++ {
				dealt := r.ask(dealing(1)).Answer.Dealt
				if len(dealt) != 1 || dealt[0].Sequence != sequence {
					t.Fatalf("dealt %+v, want the sequence %d", dealt, sequence)
				}
				r.ask(about(wire.OpAck, dealt[0]))
			}
			if s := r.state(); s.Lag+s.Held+s.Parked != 0 || s.Missed != missed {
				t.Errorf("in the end, the state is %+v", s)
			}
			r.checkAccounts()
		})
	}
}

// Reads would keep the bucket awake.
func TestHold_IsCheckedOnlyAfterADeletion(t *testing.T) {
	r, _ := newHoldingRig(t)
	reads := 0
	r.intercept = func(m actor.Tell) bool {
		if l, ok := m.Ev.Body.(*replica.Lookup); ok && m.Ev.Kind == replica.LookupRequest && l.Kind == event.RecallEvents {
			reads++
		}
		return false
	}
	r.pass(2 * actor.Second)
	before := reads
	r.appendTo("other")
	r.trim("other", 1)
	r.pass(5 * actor.Second)
	after := reads
	r.pass(5 * actor.Second)
	if before != 0 || after == 0 || reads != after {
		t.Errorf("the parked event is read %d times before a deletion, %d after it, and %d in all", before, after, reads)
	}
}

func TestHold_TooManyMakeTheGroupFull(t *testing.T) {
	r := newRig(t)
	r.startUpgraded(holdsSizeMin * eventBytes)
	const streams = 2000
	for i := range streams {
		r.appendTo(fmt.Sprint("job-", i))
	}
	parkAll := func() {
		for range streams {
			dealt := r.ask(dealing(event.DealMax)).Answer.Dealt
			if len(dealt) == 0 {
				return
			}
			for _, d := range dealt {
				r.parkNow(d)
			}
			r.pass(2 * tickEvery)
		}
	}
	parkAll()
	if s := r.state(); s.Full != 1 || s.Held >= streams {
		t.Fatalf("the state is %+v", s)
	}
	r.ask(wire.GroupAsk{Op: wire.OpDiscard})
	parkAll()
	if s := r.state(); s.Full != 0 || s.Held == 0 {
		t.Errorf("after the discard, the state is %+v", s)
	}
}

func TestCatalog_OnPark(t *testing.T) {
	r := newRig(t)
	create := func(g event.Group) error {
		c := &Catalog{Create: &g}
		r.tell(ID(0), CatalogRequest, c)
		return c.Err
	}
	with := func(onPark event.OnPark) event.Group {
		g := *r.group
		g.OnPark = onPark
		return g
	}
	if err := create(with(event.Overtake)); !errors.Is(err, event.ErrInvalid) || create(with(event.Hold)) != nil {
		t.Errorf("the group does not hold by default: %v", err)
	}
	update := &Catalog{Update: &event.Group{ID: r.group.ID, OnPark: event.Overtake}}
	r.tell(ID(0), CatalogRequest, update)
	if err := errors.Join(create(with(0)), create(with(event.Overtake))); err != nil || !update.Changed {
		t.Errorf("after the update: %v", err)
	}
	if err := create(event.Group{Name: "due", AfterDue: true, OnPark: event.Hold}); !errors.Is(err, event.ErrInvalid) {
		t.Errorf("a group with due times that holds: %v", err)
	}
}
