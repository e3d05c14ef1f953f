package coordinator

import (
	"errors"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
	"sierradb/node/replica"
	"sierradb/node/wire"
)

// storePause changes the catalog, and tells no table.
func (r *rig) storePause(p Pause) *Catalog {
	r.Helper()
	p.Group = r.group.ID
	c := &Catalog{Pause: &p}
	r.tell(ID(0), CatalogRequest, c)
	if c.Err != nil {
		r.Fatal(c.Err)
	}
	return c
}

// pause does what EGROUP PAUSE does, or with 0 what EGROUP RESUME does.
func (r *rig) pause(until int64) {
	r.Helper()
	r.storePause(Pause{Until: until})
	if req := r.ask(wire.GroupAsk{Op: wire.OpRefresh}); !req.answered || req.Answer.Err != nil {
		r.Fatalf("the leader has not taken the pause: %v", req.Answer.Err)
	}
}

func (r *rig) doubtClocks() {
	r.gateway.editTime = func(t *replica.Time) {
		*t = replica.Time{At: t.At, Latest: event.TimestampMax, Doubt: status.ClocksDisagree}
	}
}

func TestPause_LastsUntilResumed(t *testing.T) {
	r := newRig(t)
	running := r.deal(0, 1, 2)
	r.pause(event.UntilResumed)
	if n := r.ask(about(wire.OpAck, running[0])).Answer.Count; n != 1 {
		t.Errorf("the acknowledgement of a running job counts %d", n)
	}
	r.ask(about(wire.OpReturn, running[1]))
	r.deal()
	r.pass(2 * saveEvery)
	r.startCoordinator(ID(0))
	r.deal()
	watch := r.ask(longWatch)
	if s := r.state(); s.Paused != 1 || s.Lag != 2 || watch.answered {
		t.Errorf("a new leader has the state %+v, and wakes a consumer: %t", s, watch.answered)
	}
	r.pause(0)
	if dealt := r.deal(1, 2); watch.Answer.Count != 2 || dealt[0].Tries != 1 {
		t.Errorf("the consumer is told of %d events, and gets %+v", watch.Answer.Count, dealt)
	}
	r.checkAccounts()
}

func TestPause_TheLaterEndWins(t *testing.T) {
	r := newRig(t)
	for i, step := range []struct {
		Pause
		want int64
	}{
		{Pause{Until: 500, Now: 100, Slack: 40}, 500}, {Pause{Until: 300}, 500},
		{Pause{Until: 501, Now: 101, Slack: 40}, 541}, {Pause{Until: 502, Now: 102, Slack: 40}, 541},
		{Pause{Until: 1000, Now: 600, Slack: 40}, 1000}, {Pause{Until: event.UntilResumed}, event.UntilResumed},
		{Pause{Until: 2000, Now: 1600, Slack: 40}, event.UntilResumed}, {Pause{}, 0}, {Pause{}, 0},
	} {
		c := r.storePause(step.Pause)
		if got := c.Groups[0].PausedUntil; got != step.want || c.Changed != (got != r.group.PausedUntil) {
			t.Errorf("step %d: the pause ends at %d, want %d; the catalog has changed: %t", i, got, step.want, c.Changed)
		}
		r.group = c.Groups[0]
	}
}

func TestPause_EndsInTime(t *testing.T) {
	for _, doubts := range []bool{false, true} {
		r, _ := newSleepingRig(t)
		r.pass(actor.Second)
		r.pause(r.env.Wall + 3500)
		if doubts {
			r.doubtClocks()
		}
		r.pass(3 * actor.Second)
		watch := r.ask(longWatch)
		r.pass(4 * tickEvery)
		early := watch.answered
		r.pass(tickEvery)
		if early || watch.Answer.Count != 3 {
			t.Errorf("with doubts %t, the consumer is woken early: %t, or in time: %t", doubts, early, watch.answered)
		}
	}
}

func TestPause_DoesNotBeginAgainWithDoubts(t *testing.T) {
	r := newRig(t)
	r.pass(actor.Second)
	r.pause(r.env.Wall + 500)
	r.pass(checkEvery + tickEvery)
	r.doubtClocks()
	r.startCoordinator(ID(0))
	r.deal(0, 1, 2)
	if err := r.ask(wire.GroupAsk{Op: wire.OpTime}).Answer.Err; !errors.Is(err, event.ErrUnavailable) {
		t.Errorf("a leader with doubts tells the time: %v", err)
	}
}

func TestPause_IsFoundWithoutItsAnnouncement(t *testing.T) {
	r := newRig(t)
	r.state()
	version := r.storePause(Pause{Until: event.UntilResumed}).Version
	r.ask(wire.GroupAsk{Op: wire.OpUpdate, Time: actor.Second, Count: 5, Skip: version + 1})
	r.pass(checkEvery)
	r.deal()
}

func TestPause_AfterTheLossOfTheEndOfTheCatalog(t *testing.T) {
	r := newRig(t)
	r.state()
	r.leader().tables[0].latestVersion += 5
	r.pause(event.UntilResumed)
	r.deal()
}
