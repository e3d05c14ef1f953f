package archiver

import (
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/segment"
	"sierradb/core/status"
	"sierradb/internal/recovery/archive"
	"sierradb/node/internal/idle"
)

// fixedClock gives one tick.
type fixedClock struct{ actor.Clock }

func (fixedClock) Next(actor.Instant) int64 { return 1 }
func (fixedClock) Pass(int64)               {}

// TestFinish_ReportsWhyItDoesNotWait lets the point writer fall silent between two reports of the archiver.
func TestFinish_ReportsWhyItDoesNotWait(t *testing.T) {
	a := New(Options{
		Options: archive.Options{Buckets: 1, Interval: actor.Second},
		Format:  func() segment.StoreFormat { return segment.Format6 },
		Table:   idle.NewTable(1),
	})
	env := actor.Env{Now: 2*actor.Second + archive.SilenceMax, Hooks: actor.NoHooks{}, Clock: fixedClock{}}
	isDone := false
	a.Step(&env, &actor.Event{Kind: FinishRequest, Body: func() { isDone = true }})
	a.Flush(&env)
	reported := ""
	for _, told := range env.Out.Tells {
		if state, ok := told.Ev.Body.(*status.ArchiveState); ok {
			reported = state.Err
		}
	}
	if !isDone || reported == "" {
		t.Errorf("the stop goes on: %t, and the reported error is %q", isDone, reported)
	}
}

func TestReceive_RemembersALostPoint(t *testing.T) {
	a := New(Options{
		Options: archive.Options{Buckets: 1, Interval: actor.Second},
		Format:  func() segment.StoreFormat { return segment.Format6 },
		Table:   idle.NewTable(1),
	})
	env := actor.Env{Hooks: actor.NoHooks{}, Clock: fixedClock{}}
	early, late := []archive.End{{Index: 3}}, []archive.End{{Index: 9}}
	for i, step := range []struct {
		history     uint64
		saved, want []archive.End
	}{
		{saved: early}, {saved: late}, {saved: early, want: late}, {want: late}, {saved: late}, {history: 1},
	} {
		a.receive(&env, 1, &archive.Ask{Term: uint64(i + 1), History: step.history, Saved: step.saved})
		if !slices.Equal(a.ask.Lost, step.want) || !slices.Equal(a.ask.Saved, step.saved) {
			t.Errorf("%+v: the shippers get %+v", step, a.ask)
		}
	}
}
