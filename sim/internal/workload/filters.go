package workload

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"sierradb/core/event"
	"sierradb/sim/internal/model"
	"sierradb/sim/internal/world"
	"sierradb/sim/plan"
)

// drawFilter draws one for a third of all readers: the beginning of a stream id, names of events that are there or
// about to come, or both; or a query.
func drawFilter(g *world.Gen) (f *model.Filter) {
	if !g.Chance(1, 3) {
		return nil
	}
	if g.Chance(1, 2) && (g.Knobs.Tags > 0 || g.Chance(1, 3)) {
		return drawQuery(g)
	}
	which := g.Intn(3)
	if id := g.Stream(); which != 0 {
		f, _ = world.FilterWith(f, []byte("PREFIX"), []byte(id[:min(len(id), world.Choose(g.Rand, 0, 1, 1, 2, 3, len(id)))]))
	}
	if which != 1 {
		var names []string
		for range world.Choose(g.Rand, 1, 5, 40) {
			names = append(names, plan.EventName(g.Intn(len(g.World.Model.Appends)+30), world.Choose(g.Rand, 0, 0, 0, 1, 2)))
		}
		if g.Knobs.Deletes() && g.Chance(1, 2) {
			names = append(names, model.ErasedName)
		}
		f, _ = world.FilterWith(f, []byte("EVENTS"), []byte(strings.Join(names, ",")))
	}
	return f
}

// withFilter returns the words of some options in any order, with those of a filter before or behind them.
func withFilter(g *world.Gen, opts [][2]string, f *model.Filter) [][]byte {
	if f != nil && len(f.Items) == 1 {
		return g.Shuffled(append(opts, f.Opts...))
	}
	if g.Chance(1, 2) {
		return append(world.FilterWords(f), g.Shuffled(opts)...)
	}
	return append(g.Shuffled(opts), world.FilterWords(f)...)
}

// badFilters are options that EPREAD and EPSUB refuse.
var badFilters = [][]string{
	{"PREFIX"}, {"EVENTS"}, {"EVENTS", ""}, {"EVENTS", "a,"}, {"EVENTS", "a, b"}, {"EVENTS", "a", "EVENTS", "b"},
	{"PREFIX", strings.Repeat("p", 256)}, {"TAG"}, {"TAG", ""}, {"OR", "TAG", "a"}, {"TAG", "a", "OR"},
	{"TAG", "a", "OR", "PREFIX", "p", "TAG", "b"},
}

// drawSince draws what FROM TIME takes: about the time of some event. It is not 0.
func drawSince(g *world.Gen) int64 {
	at := int64(world.WallStart)
	if records := world.Choose(g.Rand, g.World.Model.Partitions...).Records; len(records) > 0 {
		r := world.Choose(g.Rand, records...)
		at = cmp.Or(r.Stored, r.Timestamp)
	}
	at += world.Choose[int64](g.Rand, 0, 0, 1, -1, 1000)
	if at >= 1e9 && at < 1e10 { // the node would take it for seconds
		return 1e10
	}
	return min(max(1, at), event.TimestampMax)
}

// withTime returns the words of a request that has FROM TIME, with the time.
func withTime(args [][]byte, since int64) [][]byte {
	if since == 0 {
		return args
	}
	return slices.Insert(args, indexOfTime(args)+1, []byte(strconv.FormatInt(since, 10)))
}

// indexOfTime returns where the TIME of FROM TIME stands, or -1.
func indexOfTime(args [][]byte) int {
	for i := 3; i < len(args); i++ {
		if world.IsOption(args[i-1], "FROM") && world.IsOption(args[i], "TIME") {
			return i
		}
	}
	return -1
}

// inPairs returns the words of a read without the TIME of FROM TIME and with an empty word behind OR, so that each
// option has one value.
func inPairs(args [][]byte) [][]byte {
	if i := indexOfTime(args); i >= 0 {
		args = slices.Delete(slices.Clone(args), i, i+1)
	}
	for i := 2; i < len(args); i += 2 {
		if world.IsOption(args[i], "OR") {
			args = slices.Insert(slices.Clone(args), i+1, nil)
		}
	}
	return args
}
