package coordinator

import (
	"fmt"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/core/status"
	"sierradb/node/replica"
	"sierradb/node/wire"
	"sierradb/sim/mutants"
)

const after = 10 * actor.Second

// createDelayed makes a group with AFTER for the streams with a prefix the rig's group.
func (r *rig) createDelayed(prefix string) error {
	c := &Catalog{Create: &event.Group{
		Name: "delayed", Filter: event.Filter{Prefix: prefix}, Timeout: 60 * actor.Second, Tries: 1, After: after,
		Start: []event.Place{{}},
	}}
	r.tell(ID(0), CatalogRequest, c)
	if c.Err == nil {
		r.group, _ = Find(c.Groups, "delayed")
	}
	return c.Err
}

func newDelayedRig(t *testing.T, prefix string) *rig {
	r := newRig(t)
	if err := r.createDelayed(prefix); err != nil {
		t.Fatal(err)
	}
	r.pass(tickEvery)
	r.deal()
	return r
}

func (r *rig) state() event.GroupState { return r.ask(wire.GroupAsk{Op: wire.OpState}).Answer.State }

func TestAfter_DeliversWhenDue(t *testing.T) {
	r := newDelayedRig(t, "t")
	r.appendTo("t1")
	r.pass(after / 2)
	r.appendTo("t2")
	r.startCoordinator(ID(0))
	if s := r.state(); s.Lag != 0 || s.Due != 5001 {
		t.Errorf("halfway: %+v", s)
	}
	r.pass(after / 2)
	r.deal()
	r.pass(2 * tickEvery)
	if s := r.state(); s.Lag != 1 || s.Age != 200 || s.Due != 4801 {
		t.Errorf("when the first event is due: %+v", s)
	}
	r.deal(3)
	r.pass(after / 2)
	r.deal(4)
}

// Commit times are rounded down, so an event is due one millisecond after its delay.
func TestAfter_IsExact(t *testing.T) {
	for late := range 2 {
		r := newDelayedRig(t, "t")
		r.appendTo("t1")
		r.env.Wall += int64(late)
		r.pass(after)
		if dealt := r.ask(dealing(1)).Answer.Dealt; len(dealt) != late {
			t.Errorf("%d ms after the delay, %d events are due", late, len(dealt))
		}
	}
}

// TestAfter_CountsFromTheFirstCommitTime: the rig's events are older than the first group, and have no commit time.
func TestAfter_CountsFromTheFirstCommitTime(t *testing.T) {
	r := newDelayedRig(t, "s")
	r.pass(after - 2*tickEvery)
	r.deal()
	r.pass(3 * tickEvery)
	r.deal(0, 1, 2)
}

// TestAfter_PassesUnwantedEventsWhenDue: they are not announced, and another filter finds them still delayed.
func TestAfter_PassesUnwantedEventsWhenDue(t *testing.T) {
	r := newDelayedRig(t, "t")
	r.pass(after)
	through := func() event.Place { return *r.ask(wire.GroupAsk{Op: wire.OpState}).Answer.Through }
	before := through()
	var last event.Place
	for range 3 {
		last = r.appendTo("other")
	}
	if s := r.state(); s.Due != 0 || s.Lag != 0 || through() != before {
		t.Errorf("before they are due: %+v, through %v", s, through())
	}
	r.pass(after + tickEvery)
	if through().Compare(last) != 0 {
		t.Errorf("the group is at %v, expected %v", through(), last)
	}
}

// TestAfter_HeadFollowsUnwantedEvents: what the head has not passed may expire, and would then count as missed.
func TestAfter_HeadFollowsUnwantedEvents(t *testing.T) {
	const steps = int(after / tickEvery)
	r := newDelayedRig(t, "t")
	var places []event.Place
	for i := range 3 * steps {
		places = append(places, r.appendTo("other"))
		r.pass(tickEvery)
		through := r.ask(wire.GroupAsk{Op: wire.OpState}).Answer.Through
		if old := i - steps - steps/10; old >= 0 && through.Compare(places[old]) < 0 {
			t.Fatalf("after %d events, the group has not passed event %d", i+1, old)
		}
		if n := len(r.leader().tables[0].ignored); n > ignoredMax {
			t.Fatalf("after %d events, the table keeps %d of them", i+1, n)
		}
	}
}

func TestAfter_ReportsLagWhileTheTimeIsInDoubt(t *testing.T) {
	r := newDelayedRig(t, "t")
	r.appendTo("t1")
	r.gateway.editTime = func(t *replica.Time) { t.Doubt = status.ClocksDisagree }
	r.pass(2 * after)
	r.deal()
	if s := r.state(); s.Lag != 1 || s.Due != 0 {
		t.Errorf("while the time is in doubt: %+v", s)
	}
	r.gateway.editTime = nil
	r.pass(tickEvery)
	r.deal(3)
}

const hourMillis = 3600_000

// holdWithOldTime appends an event with a stored time of an hour ago, behind a hold record that is newer than the
// coordinator's last survey.
func holdWithOldTime(r *rig) {
	var timeline deletion.Timeline
	r.gateway.editTime = func(t *replica.Time) {
		t.Earliest += hourMillis
		t.Timeline = timeline
	}
	r.pass(tickEvery)
	timeline = timeline.With(deletion.Hold, 0, 0)
	r.appendTo("t1")
}

// TestAfter_WrongTimes: no event is due in these cases, unless the bug of that name is planted.
func TestAfter_WrongTimes(t *testing.T) {
	for bug, arrange := range map[string]func(*rig){
		"after-by-earlier-survey": holdWithOldTime,
		"after-ignores-timeline":  holdWithOldTime,
		"after-by-highest-clock": func(r *rig) {
			r.appendTo("t1")
			r.gateway.editTime = func(t *replica.Time) { t.Latest += hourMillis }
			r.pass(tickEvery)
		},
	} {
		t.Run(bug, func(t *testing.T) {
			r := newDelayedRig(t, "t")
			arrange(r)
			r.deal()
		})
		t.Run(bug+" planted", func(t *testing.T) {
			mutants.Plant(t, bug)
			r := newDelayedRig(t, "t")
			arrange(r)
			r.deal(3)
		})
	}
}

func TestAfter_PendingEventsCostNothing(t *testing.T) {
	r := newDelayedRig(t, "t")
	r.pass(after)
	for i := range 100 {
		r.appendTo(fmt.Sprint("t", i))
	}
	r.pass(2 * saveEvery)
	entries := r.log.LastIndex()
	r.pass(after / 2)
	c := r.actors[ID(0)].(*Coordinator)
	table := c.tableOf(r.group.ID)
	kept := table.group.Len() + len(table.fetched)
	if kept != 0 || table.subscriber != nil || r.log.LastIndex() != entries {
		t.Errorf("%d events are in memory, and %d entries were appended", kept, r.log.LastIndex()-entries)
	}
}

func TestPostpone(t *testing.T) {
	r := newRig(t)
	r.ask(about(wire.OpAck, r.deal(0, 1, 2)[2]))
	r.appendTo("t")
	r.appendTo("t")
	r.ask(about(wire.OpFail, r.deal(3, 4)[0]))
	wait := about(wire.OpPostpone, r.deal(3, 4)[0])
	wait.Time = after
	r.ask(wait)
	for range 2 {
		pending := r.ask(wire.GroupAsk{Op: wire.OpPending, Count: 10}).Answer.Dealt
		if s := r.state(); s.Lag != 0 || s.Delayed != 1 || len(pending) != 1 {
			t.Errorf("during the wait: %+v, pending %+v", s, pending)
		}
		r.pass(2 * saveEvery)
		r.startCoordinator(ID(0))
	}
	r.deal()
	r.pass(after - 4*saveEvery + actor.Second)
	for range 2 {
		if s := r.state(); s.Lag != 2 || s.Age != 1000 {
			t.Errorf("a second after the wait: %+v", s)
		}
		r.startCoordinator(ID(0))
	}
	if d := r.deal(3, 4)[0]; d.Tries != 2 {
		t.Errorf("after one failure, the event is in try %d", d.Tries)
	}
}

func TestFull(t *testing.T) {
	const dataMax = 1024
	r := newRig(t)
	reports := observe[Full](r)
	r.pass(fullMax)
	r.start(ID(0), New(Options{Buckets: 1, Partitions: 1, DataMax: dataMax, Timeout: timeout}))
	for i := range group.WindowFor(dataMax) {
		r.appendTo(fmt.Sprint("t", i))
	}
	for dealt := r.ask(dealing(1)).Answer.Dealt; len(dealt) > 0; dealt = r.ask(dealing(1)).Answer.Dealt {
		if r.state().Full != 0 && r.state().Delayed == 0 {
			t.Fatal("the group is full while it has events to deliver")
		}
		fail := about(wire.OpFail, dealt[0])
		fail.Time = 3 * fullMax
		r.ask(fail)
	}
	for want, wait := range []actor.Instant{fullMax, tickEvery, fullMax} {
		r.pass(wait)
		if r.state().Full != 1 || len(reports.all) != want {
			t.Errorf("%+v, after %d reports, want %d", r.state(), len(reports.all), want)
		}
	}
	r.pass(fullMax)
	if r.state().Full != 0 {
		t.Errorf("after the delays: %+v", r.state())
	}
}

func TestFull_NotOfABacklog(t *testing.T) {
	const dataMax = 1024
	r := newRig(t)
	r.start(ID(0), New(Options{Buckets: 1, Partitions: 1, DataMax: dataMax, Timeout: timeout}))
	for range group.WindowFor(dataMax) {
		r.appendTo("s")
	}
	r.ask(dealing(1))
	if s := r.state(); s.Full != 0 || s.Pending != 1 {
		t.Errorf("while a consumer works through one stream: %+v", s)
	}
}
