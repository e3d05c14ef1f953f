package coordinator

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/group"
	"sierradb/node/internal/idle"
	"sierradb/node/wire"
	"sierradb/sim/mutants"
)

var longWatch = wire.GroupAsk{Op: wire.OpWatch, Time: WatchMax}

// newSleepingRig returns a rig whose table says that the replica is asleep.
func newSleepingRig(t *testing.T) (*rig, *Coordinator) {
	r := newRig(t)
	c := r.actors[ID(0)].(*Coordinator)
	c.opts.Table = idle.NewTable(1)
	c.opts.Table.Publish(0, idle.Row{State: idle.Asleep})
	return r, c
}

func TestRest_WatchEndsInTime(t *testing.T) {
	r, c := newSleepingRig(t)
	r.ask(about(wire.OpAck, r.deal(0, 1, 2)[2]))
	r.pass(2*saveEvery + 3*tickEvery)
	surveys := c.surveys
	watch := r.ask(longWatch)
	r.pass(WatchMax - tickEvery)
	if watch.answered {
		t.Fatal("the watch has ended early")
	}
	r.pass(tickEvery)
	if !watch.answered || c.surveys-surveys > 3 {
		t.Errorf("the watch has ended: %t, after %d surveys", watch.answered, c.surveys-surveys)
	}
}

func TestRest_EndsWhenTheReplicaWakes(t *testing.T) {
	r, c := newSleepingRig(t)
	r.gateway.Leader = 1
	r.ask(longWatch)
	r.pass(2 * tickEvery)
	if c.hasTimer {
		t.Fatal("the coordinator does not rest")
	}
	r.gateway.Leader = 2
	c.opts.Table.Publish(0, idle.Row{})
	r.tell(ID(0), idle.Nudge, nil)
	r.pass(tickEvery)
	if c.outbound.node != 2 {
		t.Errorf("the watch is with node %d, and not with the new leader", c.outbound.node)
	}
}

func TestRest_NotDuringADelay(t *testing.T) {
	wakesInTime := func(t *testing.T) bool {
		r, _ := newSleepingRig(t)
		fail := about(wire.OpFail, r.deal(0, 1, 2)[0])
		fail.Time = 3*saveEvery + 5*actor.Second/10
		r.ask(fail)
		r.pass(3 * saveEvery)
		watch := r.ask(longWatch)
		r.pass(fail.Time - 3*saveEvery)
		return watch.Answer.Count > 0
	}
	if !wakesInTime(t) {
		t.Error("the consumer does not hear of the end of the delay")
	}
	t.Run("rests-during-delay", func(t *testing.T) {
		mutants.Plant(t, "rests-during-delay")
		if wakesInTime(t) {
			t.Error("the bug is not found")
		}
	})
}

// TestRest_NotWhileAnythingWaits enumerates what only a tick would end or repeat. Each alone prevents a rest.
func TestRest_NotWhileAnythingWaits(t *testing.T) {
	waiting := []*Request{{GroupAsk: dealing(1)}}
	for i, change := range []func(*table){
		nil,
		func(t *table) { t.isStopping = true },
		func(t *table) { t.knowsLead = false },
		func(t *table) { t.unrouted = waiting },
		func(t *table) { t.outbound = &outbound{open: []*Request{nil, waiting[0]}} },
		func(t *table) { t.batches = &batches{failed: true} },
		func(t *table) { t.isServing = false },
		func(t *table) { t.woken = 1 },
		func(t *table) { t.queue = waiting },
		func(t *table) { t.awaitingEvents = waiting },
		func(t *table) { t.awaitingGateway = waiting },
		func(t *table) { t.awaitingNextSave = waiting },
		func(t *table) { t.awaitingThisSave = waiting },
		func(t *table) { t.fetching = nil },
		func(t *table) { t.readErr = event.ErrUnavailable },
		func(t *table) { t.awaited = new(group.Event) },
		func(t *table) { t.writeFailed = true },
		func(t *table) { t.isDue = true },
		func(t *table) { t.isWriting = true },
		func(t *table) { t.progress = new(group.Progress) },
	} {
		r, c := newSleepingRig(t)
		r.ask(about(wire.OpAck, r.deal(0, 1, 2)[2]))
		r.ask(longWatch)
		r.pass(saveEvery + tickEvery)
		if change != nil {
			change(c.tables[0])
			c.tables[0].activate()
		}
		if rests := c.rest(&r.env); rests != (change == nil) {
			t.Errorf("after change %d, the coordinator rests: %t", i, rests)
		}
	}
}
