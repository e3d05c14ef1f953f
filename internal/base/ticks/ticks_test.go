package ticks

import (
	"math"
	"testing"

	"sierradb/core/actor"
)

func TestClock_AscendsWhileTimeStandsStill(t *testing.T) {
	c := New(1000)
	if first, second := c.Next(5), c.Next(5); first <= 0 || second <= first || c.Read(5) < second {
		t.Errorf("the ticks are %d and %d, and the clock shows %d", first, second, c.Read(5))
	}
}

func TestClock_RunsOnFromWhatItHears(t *testing.T) {
	ahead, behind := New(1<<40), New(1)
	behind.Hear(10, 1, ahead.Read(0))
	if got, want := behind.Next(10+actor.Second), ahead.Read(actor.Second); got != want || !behind.HasHeard() {
		t.Errorf("a second later the clock gives %d, and the one that it has heard shows %d", got, want)
	}
}

// Two clocks that hear each other again and again must not gain on the time.
func TestClock_DoesNotGain(t *testing.T) {
	a, b := New(1000), New(1000)
	for now := range actor.Instant(1000) {
		b.Hear(now, 1, a.Read(now))
		a.Hear(now, 1, b.Read(now))
	}
	if got, want := a.Read(1000), New(1000).Read(1000); got != want {
		t.Errorf("the clock shows %d, want %d", got, want)
	}
}

func TestClock_PassLeavesItsPace(t *testing.T) {
	c := New(1000)
	stored := c.Read(actor.Second)
	c.Pass(stored)
	if soon, later := c.Next(0), c.Next(2*actor.Second); soon != stored+1 || later != stored+int64(actor.Second) {
		t.Errorf("behind the stored tick %d come %d and %d", stored, soon, later)
	}
}

func TestClock_BearsAnyInput(t *testing.T) {
	const decades = 50 * 365 * 24 * 3600 * actor.Second
	for _, wall := range []int64{math.MinInt64, 0, math.MaxInt64} {
		c := New(wall)
		first := c.Next(0)
		c.Hear(0, 1, math.MaxInt64)
		if last := c.Next(decades); first <= 0 || last <= Max {
			t.Errorf("with the wall clock at %d, the ticks are %d and %d", wall, first, last)
		}
	}
}

// An actor keeps the time at which its turn began, while another goroutine sends a frame.
func TestClock_GivesOnlyTicksAboveThoseThatItHasTold(t *testing.T) {
	sender, receiver := New(1000), New(1)
	receiver.Hear(0, 7, sender.Tell(actor.Second))
	if passed, next := receiver.PassedBy(7), sender.Next(0); passed != sender.Read(0)-1 || next <= passed {
		t.Errorf("the receiver takes %d for passed, and the sender then gives %d", passed, next)
	}
	if other := receiver.PassedBy(6); other != 0 {
		t.Errorf("a node that has sent nothing has passed %d", other)
	}
}
