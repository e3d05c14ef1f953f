package upkeep

import (
	"errors"
	"testing"

	"sierradb/core/actor"
	"sierradb/internal/base/job"
)

// endlessTransfer copies in one of its steps, and checks that in the next nine, as with a compacted segment.
func endlessTransfer(t *testing.T, steps *int) *job.Job {
	j := &job.Job{Purpose: job.Transfer, Bytes: func() int64 { return 0 }}
	j.Run = func(p *job.Pace) error {
		for {
			*steps++
			if *steps%10 == 1 {
				p.Count(transferLane.stepBytes)
			}
			p.Pause()
		}
	}
	t.Cleanup(j.Task().Stop)
	return j
}

func TestTransfers_OnlyCopiedBytesCount(t *testing.T) {
	pacer, env := &Pacer{Rate: transferLane.stepBytes, Most: 1}, &actor.Env{Hooks: actor.NoHooks{}}
	w, steps, reports := new(Worker), 0, 0
	w.Step(env, &actor.Event{Kind: JobRequest, Body: endlessTransfer(t, &steps)})
	for env.Now < 5*actor.Second-creditMax {
		told := env.Out.Tells[0]
		env.Out.Tells = env.Out.Tells[1:]
		if told.To == TransferPacerID {
			pacer.Step(env, &told.Ev)
		} else if told.Ev.Kind == turnReply {
			env.Now += actor.Instant(told.Ev.Token)
			w.Step(env, &actor.Event{Kind: actor.Tick, Token: w.lastToken})
		} else if told.Ev.Kind == Progress {
			reports++
		}
	}
	if reports != 1 {
		t.Errorf("%d reports of progress wait for a home that takes none", reports)
	}
	if steps != 42 {
		t.Errorf("%d steps, expected five that copy, one a second, with their checks, and one more", steps)
	}
}

// A transfer that is canceled while it waits, and one that runs, both make room for the next.
func TestTransfers_TakeTurns(t *testing.T) {
	pacer, env := &Pacer{Rate: transferLane.stepBytes, Most: 1}, &actor.Env{Hooks: actor.NoHooks{}}
	workers, turns, canceled := make([]Worker, 3), []uint32(nil), 0
	send := func(i uint32, ev actor.Event) {
		workers[i].Step(env, &ev)
		for len(env.Out.Tells) > 0 {
			told := env.Out.Tells[0]
			env.Out.Tells, told.Ev.From = env.Out.Tells[1:], (actor.ID{Role: actor.Indexer, N: i})
			switch {
			case told.To == TransferPacerID:
				pacer.Step(env, &told.Ev)
			case told.Ev.Kind == turnReply:
				turns = append(turns, told.To.N)
			case errors.Is(told.Ev.Err, ErrCanceled):
				canceled++
			}
		}
	}
	for i := range uint32(3) {
		send(i, actor.Event{Kind: JobRequest, Body: endlessTransfer(t, new(int))})
	}
	for _, i := range []uint32{1, 0, 0} {
		send(i, actor.Event{Kind: CancelTransfer})
	}
	if len(turns) != 2 || turns[0] != 0 || turns[1] != 2 || canceled != 2 {
		t.Errorf("the buckets %d get turns, and %d transfers are canceled", turns, canceled)
	}
}
