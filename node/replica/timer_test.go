package replica

import (
	"testing"

	"sierradb/core/actor"
)

func TestTimer_TicksAreAligned(t *testing.T) {
	const ms = actor.Millisecond
	c := newTestCluster(t)
	n := c.nodes[0]
	for _, test := range []struct{ now, want actor.Instant }{
		{0, 100 * ms}, {103 * ms, 200 * ms}, {299 * ms, 400 * ms},
		{440 * ms, 500 * ms}, {570 * ms, 700 * ms}, {7012 * ms, 7100 * ms},
	} {
		n.env.Now = test.now
		n.replica.Step(n.env, &actor.Event{Kind: actor.Tick, Token: tickToken})
		if got := test.now + n.env.Out.Timers[0].After; got != test.want {
			t.Errorf("the tick after one at %d is at %d, want %d", test.now, got, test.want)
		}
		c.turn(0)
	}
}
