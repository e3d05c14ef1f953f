package coordinator

import (
	"fmt"
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/internal/base/progress"
	"sierradb/node/wire"
)

// passOver appends an event a second that the group does not want, and returns how many own events that has caused.
func (r *rig) passOver(d actor.Instant, asks bool) uint64 {
	before := r.log.NextSequence(1)
	for range d / actor.Second {
		r.appendTo("s")
		if asks {
			r.deal()
		}
		r.pass(actor.Second)
	}
	return uint64(r.log.NextSequence(1) - before)
}

func newPassingRig(t *testing.T) *rig {
	r := newRig(t)
	r.ask(r.setNames("never"))
	r.pass(2 * saveEvery)
	return r
}

func TestSave_PassIsSavedSeldom(t *testing.T) {
	r := newPassingRig(t)
	if n := r.passOver(passEvery-10*saveEvery, true); n != 0 {
		t.Errorf("%d own events before the time is over", n)
	}
	if n := r.passOver(20*saveEvery, true); n != 2 {
		t.Errorf("%d own events, want a progress and the trim of the one before", n)
	}
}

func TestSave_PassIsSavedBeforeTheTableCloses(t *testing.T) {
	r := newPassingRig(t)
	n := r.passOver(idleMax+2*saveEvery, false)
	if open := len(r.actors[ID(0)].(*Coordinator).tables); n != 2 || open > 0 {
		t.Errorf("%d own events and %d tables, want a progress, a trim and no table", n, open)
	}
}

func TestSave_PassIsSavedBeforeAStop(t *testing.T) {
	r := newPassingRig(t)
	r.passOver(2*saveEvery, true)
	before := r.log.NextSequence(1)
	stop := &Request{Owner: r}
	r.tell(ID(0), SaveRequest, stop)
	if n := r.log.NextSequence(1) - before; n != 1 || !stop.answered {
		t.Errorf("%d own events, and the stop is answered %t; want a progress", n, stop.answered)
	}
}

// TestSave_FirstPassAfterAQuietTimeIsSaved: the time between two saves of passes does not run while nothing is passed.
func TestSave_FirstPassAfterAQuietTimeIsSaved(t *testing.T) {
	r := newPassingRig(t)
	for range passEvery / checkEvery {
		r.deal()
		r.pass(checkEvery)
	}
	if n := r.passOver(2*saveEvery, true); n == 0 {
		t.Error("the pass is not saved")
	}
}

// parkEachTick parks two events in each of 15 ticks. If these have a reason, each append takes a tick. The results are
// the names of the appended reasons and progresses in order, and the times of the progresses.
func (r *rig) parkEachTick(reason string, isStopping bool) (names []string, saves []actor.Instant) {
	const events = 30
	r.ask(about(wire.OpAck, r.deal(0, 1, 2)[2]))
	for i := range events {
		r.appendTo(fmt.Sprint("t", i))
	}
	dealt := r.ask(dealing(events)).Answer.Dealt
	r.pass(3 * saveEvery)
	if isStopping {
		r.tell(ID(0), SaveRequest, new(Request))
	}
	var held []actor.Tell
	r.intercept = func(m actor.Tell) bool {
		name := appendedName(m)
		isProgress := name == progress.EventName
		if isProgress {
			saves = append(saves, r.env.Now)
		}
		if isProgress || name == "reason" {
			names = append(names, name)
		}
		isHeld := name != "" && reason != ""
		if isHeld {
			held = append(held, m)
		}
		return isHeld
	}
	for pair := range slices.Chunk(dealt, 2) {
		arrived := held
		held = nil
		for _, d := range pair {
			fail := about(wire.OpFail, d)
			fail.Park, fail.Reason = true, reason
			r.ask(fail)
		}
		r.run(arrived...)
		r.pass(tickEvery)
	}
	return names, saves
}

// TestSave_WhileEventsKeepBeingParked: without reasons, a progress is saved once in parkEvery. Reasons go before a
// progress, but hold it up only for saveEvery, and only for one append if the node stops.
func TestSave_WhileEventsKeepBeingParked(t *testing.T) {
	r := newRig(t)
	_, saves := r.parkEachTick("", false)
	r.wantPace(saves, 16, parkEvery)
	names, saves := newRig(t).parkEachTick("why", false)
	r.wantPace(saves, 2, saveEvery)
	if names[0] != "reason" {
		t.Errorf("the appends are %v", names)
	}
	names, _ = newRig(t).parkEachTick("why", true)
	if len(names) < 6 || names[0] != "reason" || len(slices.Compact(slices.Clone(names))) != len(names) {
		t.Errorf("before a stop, the appends are %v", names)
	}
}
