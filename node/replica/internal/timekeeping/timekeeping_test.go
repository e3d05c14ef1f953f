package timekeeping

import (
	"testing"

	"sierradb/core/actor"
	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/status"
	"sierradb/node/internal/timing"
)

const (
	today   = 1_760_000_000_000
	day     = 24 * 3600 * 1000
	year    = 365 * day
	unheard = 0
)

// bucket is the log and the replica of a keeper. That replica is member 0, and member n is on node n.
type bucket struct{ voters []uint64 }

func (b bucket) IsWhole() bool                       { return true }
func (b bucket) Stored() int64                       { return today - 40*day }
func (b bucket) Timeline() deletion.Timeline         { return nil }
func (b bucket) Rules() []event.Rule                 { return nil }
func (b bucket) Group() Group                        { return Group{Voters: b.voters} }
func (b bucket) NodeOf(member uint64) (uint32, bool) { return uint32(member), true }
func (b bucket) LastCommitTime() int64               { return b.Stored() }

// newKeeper returns a keeper that has heard the other voters once. Their clocks show some times two seconds after the
// start.
func newKeeper(others ...int64) *Keeper {
	b, clocks := bucket{voters: []uint64{0}}, new(Clocks)
	for i, wall := range others {
		b.voters = append(b.voters, uint64(i+1))
		clocks.Note(i+1, max(wall-1000, unheard), actor.Second)
	}
	return NewKeeper(b, b, Options{Jump: day, Clocks: clocks})
}

func TestTime_OfSeveralVoters(t *testing.T) {
	f := func(earliest, latest int64, doubt status.ClockDoubt, own int64, others ...int64) {
		t.Helper()
		k := newKeeper(others...)
		got := k.Time(&actor.Env{Now: 2 * actor.Second, Wall: own})
		if got.Earliest != earliest || got.Latest != latest || got.Doubt != doubt {
			t.Errorf("own clock %d, others %v: %+v, want %d to %d, %s", own, others, got, earliest, latest, doubt)
		}
		later := &actor.Env{Now: 2*actor.Second + clockHeardMax, Wall: own + millis(clockHeardMax)}
		if got := k.Time(later); got.Doubt != status.ClocksDisagree {
			t.Errorf("without further reports: %+v", got)
		}
	}
	f(today-1, today, status.ClockTrusted, today, today-1, today-2)
	f(today-1, today, status.ClockTrusted, today+year, today, today-1)
	f(today-1, today, status.ClockTrusted, today-year, today, today-1)
	f(today-4000, today, status.ClockTrusted, today-4000, today, unheard)
	f(today, today, status.ClockTrusted, today+year, today+year, today, today, today)
	f(0, today+year, status.ClocksDisagree, today+year, unheard, unheard)
	f(today, today+year, status.ClocksDisagree, today+year, today, unheard)
	f(today-year, today, status.ClocksDisagree, today, today-year)
	f(today, today+year, status.ClocksDisagree, today+year, today+year, today, today)
	f(today-year, today-year, status.ClockBehind, today-year, today-year, today)
}

// A leader that was paused has only old reports, until the next ones arrive.
func TestTick_PauseIsNoDisagreement(t *testing.T) {
	k := newKeeper(today, today)
	env := &actor.Env{Now: 2 * actor.Second, Wall: today, Hooks: actor.NoHooks{}}
	tickAfter := func(d actor.Instant) status.ClockDoubt {
		env.Now += d
		env.Wall += millis(d)
		k.Tick(env, true, false)
		shown, _ := k.Shown()
		return shown
	}
	tickAfter(timing.TickEvery)
	if shown := tickAfter(12 * actor.Second); shown != status.ClockTrusted {
		t.Errorf("after the pause, the operator is told %s", shown)
	}
	for range disagreeTicksMax {
		tickAfter(timing.TickEvery)
	}
	if shown := tickAfter(timing.TickEvery); shown != status.ClocksDisagree {
		t.Errorf("without further reports, the operator is told %s", shown)
	}
}

// The monotonic clock stands still while a machine is suspended, so the reports seem fresh, and are a day old.
func TestTime_AfterASuspendNeedsNewReports(t *testing.T) {
	k := newKeeper(today, today)
	env := &actor.Env{Now: 2 * actor.Second, Wall: today}
	k.Time(env)
	env.Wall += day
	if got := k.Time(env); got.Doubt != status.ClocksDisagree {
		t.Errorf("with the reports from before the suspend: %+v", got)
	}
	env.Now += 2 * timing.RoundTripMax
	env.Wall += millis(2 * timing.RoundTripMax)
	k.o.Clocks.Note(1, env.Wall, env.Now)
	if got := k.Time(env); got.Doubt != status.ClockTrusted || got.Earliest != env.Wall {
		t.Errorf("with a new report: %+v, want the time %d", got, env.Wall)
	}
}
