package replica

import (
	"errors"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
)

// TestRequests_CutOff isolates a node: what it has sent to nobody is refused before clients give up, what it has sent
// may be done.
func TestRequests_CutOff(t *testing.T) {
	c := newTestCluster(t)
	c.elect(0)
	c.cut[1][0], c.cut[1][2], c.cut[0][1], c.cut[2][1] = true, true, true, true
	c.append(1, "sent", event.Expected{}, false)
	for range 2 * electTicks { // it asks for votes, and hears of no leader
		c.tick(1, 1)
	}
	if c.nodes[1].replica.leader != 0 {
		t.Fatal("the node still knows a leader")
	}
	c.append(1, "unsent", event.Expected{}, false)
	c.read(1)
	sent, unsent, read := c.ops[0], c.ops[1], c.ops[2]
	f := func(ticks int, wantSent, wantUnsent error) {
		t.Helper()
		c.tick(1, ticks)
		if !errors.Is(sent.err, wantSent) || !errors.Is(unsent.err, wantUnsent) || !errors.Is(read.err, wantUnsent) {
			t.Errorf("sent: %v, unsent: %v, read: %v; expected %v and %v", sent.err, unsent.err, read.err, wantSent, wantUnsent)
		}
	}
	f(1, nil, nil)
	f(int(leaderlessMax/tickEvery), nil, event.ErrUnavailable)
	c.append(1, "late", event.Expected{}, false)
	if late := c.ops[3]; !errors.Is(late.err, event.ErrUnavailable) {
		t.Errorf("an append behind them waits: %v", late.err)
	}
	f(int(c.limits.timeout/tickEvery), event.ErrTimeout, event.ErrUnavailable)
}

// A single node may stand still between its start and the sync of its own vote.
func TestRequests_AloneIsNeverCutOff(t *testing.T) {
	b := &bench{t: t, log: newFakeLog(), env: &actor.Env{Rand: actor.NewRand(1), Hooks: actor.NoHooks{}}}
	var err error
	b.r, err = New(b.log, Options{Partitions: 4, QueueBytes: 1 << 20, Timeout: 10 * actor.Second})
	if err != nil {
		t.Fatal(err)
	}
	b.r.Step(b.env, &actor.Event{Kind: actor.Start})
	b.env.Now += 2 * leaderlessMax
	a := appendTo("s", event.Expected{})
	b.turn(appending(a), actor.Event{Kind: actor.Tick, Token: tickToken})
	b.syncAll()
	if answers := b.taken(); len(answers) == 0 || a.Err != nil {
		t.Errorf("%d answers, and the append has the error %v", len(answers), a.Err)
	}
}
