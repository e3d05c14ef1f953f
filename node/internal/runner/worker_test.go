package runner

import (
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/node/internal/loop"
	"sierradb/sim/mutants"
)

func TestTellAll_KeepsOrderAndWakesOnce(t *testing.T) {
	r := &Runner{workers: make(map[workerKey]*worker)}
	session := func(n uint32) actor.ID { return actor.ID{Role: actor.Session, N: n} }
	for n := range uint32(2) { // nobody runs them, so their mail stays
		r.workers[keyOf(session(n))] = &worker{runner: r, wake: make(chan struct{}, 8)}
	}
	var tells []actor.Tell
	for token, n := range []uint32{0, 0, 0, 1, 2, 2, 0, 1, 1} { // session 2 does not exist
		tells = append(tells, actor.Tell{To: session(n), Ev: actor.Event{Token: uint64(token)}})
	}
	sender := &worker{runner: r, env: actor.Env{Self: actor.ID{Role: actor.Replica}}}
	sender.tellAll(tells)
	for n, tokens := range [][]uint64{{0, 1, 2, 6}, {3, 7, 8}} {
		var want []actor.Event
		for _, token := range tokens {
			want = append(want, actor.Event{From: sender.env.Self, Token: token})
		}
		w := r.workers[keyOf(session(uint32(n)))]
		if !slices.Equal(w.mailbox, want) || len(w.wake) != 1 {
			t.Errorf("session %d was woken %d times for %v, want once for %v", n, len(w.wake), w.mailbox, want)
		}
	}
}

// A pipeline is what a session on a loop tells one replica.
type pipeline struct {
	replicas, requests int
	isLoopBusy         bool
	waiting            int // requests that the replica has already
}

type taskFunc func(loop.Turn)

func (f taskFunc) Run(turn loop.Turn) { f(turn) }

// wakesGoroutine says whether the pipeline makes the replica begin on its own goroutine.
func (p pipeline) wakesGoroutine(t *testing.T) bool {
	r := newRunner(t)
	loops, err := r.Loops(1)
	if err != nil {
		t.Skip(err)
	}
	ignore := stepper(func(*actor.Env, *actor.Event) {})
	for bucket := range p.replicas {
		r.Add(replicaID(uint32(bucket)), ignore)
	}
	appends := slices.Repeat([]actor.Tell{{Ev: actor.Event{Kind: event.AppendRequest}}}, p.requests)
	for {
		replica := &worker{runner: r, actor: ignore, env: actor.Env{Self: replicaID(0)}, wake: make(chan struct{}, 2)}
		replica.mailbox = make([]actor.Event, p.waiting)
		isValid := make(chan bool)
		loops[0].Post(taskFunc(func(turn loop.Turn) {
			if p.isLoopBusy {
				loops[0].Post(taskFunc(func(loop.Turn) {}), loop.Soon)
			}
			isAsWanted := loops[0].Idle() != p.isLoopBusy && !loops[0].Cold()
			session := &worker{runner: r, turn: turn}
			session.tell(replica, appends, max(p.requests, pipelineMin)) // the rest is for other replicas
			isValid <- isAsWanted && turn.Loop() != nil && !loops[0].Cold()
		}), loop.Soon)
		if <-isValid { // on a busy machine, the task may have lost the loop
			return len(replica.wake) > 0
		}
	}
}

func TestTell_PipelinesUseAnotherCore(t *testing.T) {
	for p, want := range map[pipeline]bool{
		{4, 16, true, 0}:                 false,
		{4, pipelinedMax, false, 0}:      true,
		{64, 16, true, 0}:                true,
		{64, 16, false, 0}:               false,
		{64, 8, true, 0}:                 false,
		{64, pipelinedMax, false, 0}:     true,
		{64, 16, true, pipelinedMax - 1}: true,
		{64, 1, true, 11}:                false,
		{64, pipelineMin, true, 11}:      true,
		{64, 1, true, scatteredMin - 1}:  true,
		{1000, 1, true, 0}:               false,
	} {
		if got := p.wakesGoroutine(t); got != want {
			t.Errorf("%+v: the replica's goroutine is woken: %t, want %t", p, got, want)
		}
	}
}

func TestTell_FindsBug(t *testing.T) {
	mutants.Plant(t, "idle-loop-hands-over")
	if !(pipeline{64, 16, false, 0}).wakesGoroutine(t) {
		t.Error("nothing shows it")
	}
}
