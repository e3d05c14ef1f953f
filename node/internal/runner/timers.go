package runner

import (
	"sync"
	"time"

	"sierradb/core/actor"
	"sierradb/node/internal/loop"
)

// timers are those that the actors have set. Timers that end at the same instant share one timer of the runtime, so
// the ticks of all replicas wake the process once, and their heartbeats leave in one write.
type timers struct {
	mu sync.Mutex
	at map[actor.Instant]*timerGroup
}

// timerGroup is the timers that end at one instant. It names actors by their ids, so that it keeps none that is gone.
type timerGroup struct {
	runner *Runner
	at     actor.Instant
	timers []timer
}

type timer struct {
	of    actor.ID
	token uint64
}

// setTimer has a Tick posted to an actor at an instant.
func (r *Runner) setTimer(at actor.Instant, of actor.ID, token uint64) {
	t := &r.timers
	t.mu.Lock()
	defer t.mu.Unlock()
	g := t.at[at]
	if g == nil {
		if t.at == nil {
			t.at = make(map[actor.Instant]*timerGroup)
		}
		g = &timerGroup{runner: r, at: at}
		t.at[at] = g
		time.AfterFunc(time.Duration(at-r.now()), g.fire)
	}
	g.timers = append(g.timers, timer{of, token})
}

// fire leaves the group to a loop of the replicas, which then can't run one of them before the last has its tick.
func (g *timerGroup) fire() {
	t := &g.runner.timers
	t.mu.Lock()
	delete(t.at, g.at)
	t.mu.Unlock()
	if l := g.runner.loops.home(0); l != nil && len(g.timers) > 1 {
		l.Post(g, loop.Soon)
		return
	}
	g.Run(loop.Turn{})
}

// Run implements [loop.Task].
func (g *timerGroup) Run(loop.Turn) {
	for _, t := range g.timers {
		g.runner.Post(t.of, actor.Event{Kind: actor.Tick, Token: t.token})
	}
}
