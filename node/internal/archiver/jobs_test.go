package archiver

import (
	"slices"
	"testing"

	"sierradb/core/actor"
	"sierradb/core/segment"
	"sierradb/internal/recovery/archive"
	"sierradb/internal/recovery/archive/archivetest"
	"sierradb/node/internal/idle"
)

func TestStartJobs(t *testing.T) {
	type list = []archive.Job
	ship := func(n int, mib int64) list { return slices.Repeat(list{{Bytes: mib << 20}}, n) }
	purge := func(n int, mib int64) list { return slices.Repeat(list{{Lane: archive.Upkeep, Bytes: mib << 20}}, n) }
	for name, c := range map[string]struct {
		first, then      list
		after            actor.Instant
		shipping, upkeep int
	}{
		"half of the slots":      {purge(20, 0), ship(20, 0), 0, 8, 8},
		"half of the memory":     {purge(4, 6), ship(4, 6), 0, 2, 2},
		"shipping goes first":    {nil, append(purge(20, 0), ship(20, 0)...), 0, 16, 1},
		"beside a large purge":   {purge(2, 24), ship(2, 3), 0, 1, 1},
		"a large piece is alone": {ship(2, 30), purge(1, 1), 0, 1, 0},
		"a large piece is next":  {ship(1, 1), append(ship(1, 24), purge(1, 1)...), 0, 1, 0},
		"one purge when behind":  {ship(1, 1), purge(3, 1), 2 * actor.Second, 1, 1},
		"one join at first":      {nil, slices.Repeat(list{{Lane: archive.Upkeep, MayBeSlow: true}}, 3), 0, 0, 1},
		"no join when behind":    {ship(1, 1), list{{Lane: archive.Upkeep, IsJoin: true}}, 2 * actor.Second, 1, 0},
	} {
		a := New(Options{
			Table:   idle.NewTable(1),
			Format:  func() segment.StoreFormat { return segment.FormatNewest },
			Options: archive.Options{Buckets: 1, Interval: actor.Second, Memory: 32 << 20}, Store: new(archivetest.Memory),
		})
		env := &actor.Env{Hooks: actor.NoHooks{}}
		for _, jobs := range []list{c.first, c.then} {
			for i := range jobs {
				a.jobs.add(job{Job: &jobs[i], bucket: &a.buckets[0], visitedAt: env.Now})
			}
			a.startJobs(env)
			env.Now += c.after
		}
		shipping, _ := a.jobs.load(archive.Shipping)
		upkeep, _ := a.jobs.load(archive.Upkeep)
		if shipping != c.shipping || upkeep != c.upkeep {
			t.Errorf("%s: %d jobs ship, and %d do upkeep", name, shipping, upkeep)
		}
	}
}
