package commands

import (
	"strings"

	"sierradb/core/event"
)

// What EPREAD and EPSUB have in common to choose events by stream and name, and all four reads to begin at a time.

const usageFilter = "[PREFIX <prefix>] [EVENTS <event_name>[,<event_name> ...]]"

var (
	argPrefix = Arg{
		Name: "prefix", Token: "PREFIX", Type: "string", Optional: true,
		About: "only events of streams whose ids begin with this; a * is no wildcard",
	}
	argEvents = Arg{
		Name: "event_name", Token: "EVENTS", Type: "string", Optional: true,
		About: "only events with one of these names, separated by commas; a comma in a name is written twice",
	}
)

var notesFilter = []string{
	"With PREFIX or EVENTS, the node passes over other events, and the position moves on behind them. " +
		"Such a position goes with the same PREFIX and EVENTS only, since it says nothing of the rest: " +
		"other reads get INVALIDARG. That of a read without them goes with any.",
	"A page of EPREAD ends when it has passed over some 30 MB; a trimmed event counts as 256 bytes. With BLOCK, however " +
		"short, it also ends after 5 seconds of passing over events. So a page may have no event although has_more is " +
		"true, and has_more may be true although no further event is wanted: go on until it is false. " +
		"From a sequence on, the map has next_sequence in place of a position.",
	"The cursor of EPSUB is always a counter then, and FROM 0 and LATEST count as positions. " +
		"When a position has moved without an event, the push passed follows within a tenth of a second, " +
		"with the id, the cursor of the next event, and the position. " +
		"It needs no EACK, but nothing is passed over while the WINDOW is full.",
	"A user who may read the streams of a prefix, and not all, may read partitions with that PREFIX.",
}

const noteTime = "FROM TIME stands for the position before the first event that was stored at that time, " +
	"in milliseconds since 1970, or later; if there is none yet, for LATEST. Events from before format 3 go by " +
	"their timestamps. If clients set some that do not ascend in the order of storing, it is one of the places " +
	"where they pass that time."

// parseFilter reads the value of PREFIX or EVENTS into a filter, which it makes if f is nil. The filter may outlive the
// command.
func (a *Args) parseFilter(f *event.Filter) *event.Filter {
	if f == nil {
		f = new(event.Filter)
	}
	if a.Keyword == "PREFIX" {
		prefix := a.Bytes("prefix")
		if len(prefix) > event.StreamMax {
			a.invalid("prefix", "no longer than a stream id, 255 bytes", prefix)
			return f
		}
		f.Prefix = strings.Clone(unsafeString(prefix))
		return f
	}
	if list, ok := a.nextArg("event name"); ok {
		var err error
		if f.Names, err = event.ParseNames(unsafeString(list)); err != nil {
			a.Fail(Coded(err))
		}
	}
	return f
}

var errWildcard = Errorf(InvalidArg, "a * is no wildcard in PREFIX: leave it out")
