package coordinator

import (
	"testing"

	"sierradb/core/actor"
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
	r := newRig6(t)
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
