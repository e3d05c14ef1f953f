package sim

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"sierradb/core/event"
	"sierradb/sim/plan"
)

// filter is what PREFIX, EVENTS, TAG and OR ask for. A nil filter wants all events.
type filter struct {
	prefixes []string     // nil: any
	items    []filterItem // at least one
	opts     [][2]string  // that it was written as; OR has an empty value
}

type filterItem struct {
	names []string // nil: any
	tags  []string
}

func (f *filter) lastItem() *filterItem { return &f.items[len(f.items)-1] }

// takes says whether an event passes the filter.
func (f *filter) takes(r *Record) bool {
	if f == nil {
		return true
	}
	begins := func(prefix string) bool { return strings.HasPrefix(r.Stream, prefix) }
	lacks := func(tag string) bool { return !slices.Contains(r.Tags.List(), tag) }
	fits := func(item filterItem) bool {
		return (item.names == nil || slices.Contains(item.names, r.Name)) && !slices.ContainsFunc(item.tags, lacks)
	}
	return (f.prefixes == nil || slices.ContainsFunc(f.prefixes, begins)) && slices.ContainsFunc(f.items, fits)
}

// wants says whether a reader has to get a record, whichever of the deletions so far it has seen.
func (f *filter) wants(r *Record) bool {
	return !r.trimmed.happened() && f.takes(r) && (!r.erased.happened() || f.takes(r.shell()))
}

// of returns the records that are wanted.
func (f *filter) of(records []*Record) []*Record {
	if f == nil && countTrimmed(records) == 0 {
		return records
	}
	return slices.DeleteFunc(slices.Clone(records), func(r *Record) bool { return !f.wants(r) })
}

// with returns the filter with an option, and false if that is none of a filter.
func (f *filter) with(option, value []byte) (*filter, bool) {
	more := filter{items: make([]filterItem, 1)}
	if f != nil {
		more = filter{slices.Clip(f.prefixes), slices.Clone(f.items), f.opts}
	}
	switch last := more.lastItem(); {
	case isOption(option, "PREFIX"):
		more.prefixes = append(more.prefixes, string(value))
	case isOption(option, "EVENTS"):
		last.names = strings.Split(string(value), ",")
	case isOption(option, "TAG"):
		last.tags = append(slices.Clip(last.tags), string(value))
	case isOption(option, "OR"):
		more.items, value = append(more.items, filterItem{}), nil
	default:
		return f, false
	}
	more.opts = append(slices.Clip(more.opts), [2]string{string(option), string(value)})
	return &more, true
}

// options returns what asks for the filter again.
func (f *filter) options() [][2]string {
	if f == nil {
		return nil
	}
	return f.opts
}

func (f *filter) words() (words [][]byte) {
	for _, o := range f.options() {
		if words = append(words, []byte(o[0])); !isOption([]byte(o[0]), "OR") {
			words = append(words, []byte(o[1]))
		}
	}
	return words
}

// filter draws one for a third of all readers: the beginning of a stream id, names of events that are there or about
// to come, or both; or a query.
func (g *Gen) filter() (f *filter) {
	if !g.Chance(1, 3) {
		return nil
	}
	if g.Chance(1, 2) && (g.knobs.Tags > 0 || g.Chance(1, 3)) {
		return g.query()
	}
	which := g.Intn(3)
	if id := g.stream(); which != 0 {
		f, _ = f.with([]byte("PREFIX"), []byte(id[:min(len(id), choose(g.Rand, 0, 1, 1, 2, 3, len(id)))]))
	}
	if which != 1 {
		var names []string
		for range choose(g.Rand, 1, 5, 40) {
			names = append(names, plan.EventName(g.Intn(len(g.w.model.appends)+30), choose(g.Rand, 0, 0, 0, 1, 2)))
		}
		if g.knobs.Deletes() && g.Chance(1, 2) {
			names = append(names, erasedName)
		}
		f, _ = f.with([]byte("EVENTS"), []byte(strings.Join(names, ",")))
	}
	return f
}

// withFilter returns the words of some options in any order, with those of a filter before or behind them.
func (g *Gen) withFilter(opts [][2]string, f *filter) [][]byte {
	if f != nil && len(f.items) == 1 {
		return g.shuffled(append(opts, f.opts...))
	}
	if g.Chance(1, 2) {
		return append(f.words(), g.shuffled(opts)...)
	}
	return append(g.shuffled(opts), f.words()...)
}

// badFilters are options that EPREAD and EPSUB refuse.
var badFilters = [][]string{
	{"PREFIX"}, {"EVENTS"}, {"EVENTS", ""}, {"EVENTS", "a,"}, {"EVENTS", "a, b"}, {"EVENTS", "a", "EVENTS", "b"},
	{"PREFIX", strings.Repeat("p", 256)}, {"TAG"}, {"TAG", ""}, {"OR", "TAG", "a"}, {"TAG", "a", "OR"},
	{"TAG", "a", "OR", "PREFIX", "p", "TAG", "b"},
}

// since draws what FROM TIME takes: about the time of some event. It is not 0.
func (g *Gen) since() int64 {
	at := int64(wallStart)
	if records := choose(g.Rand, g.w.model.partitions...).records; len(records) > 0 {
		r := choose(g.Rand, records...)
		at = cmp.Or(r.Stored, r.Timestamp)
	}
	return min(max(1, at+choose[int64](g.Rand, 0, 0, 1, -1, 1000)), event.TimestampMax)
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
		if isOption(args[i-1], "FROM") && isOption(args[i], "TIME") {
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
		if isOption(args[i], "OR") {
			args = slices.Insert(slices.Clone(args), i+1, nil)
		}
	}
	return args
}
