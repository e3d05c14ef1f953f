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
		About: "only events of streams whose ids begin with this; * is not a wildcard",
	}
	argEvents = Arg{
		Name: "event_name", Token: "EVENTS", Type: "string", Optional: true,
		About: "only events with one of these names, separated by commas; a comma in a name is written twice",
	}
)

var notesFilter = []string{
	"With PREFIX or EVENTS, the node skips the events that do not match, and the position advances past them. Such " +
		"a position is valid only with the same PREFIX and EVENTS; a read with another filter fails with INVALIDARG. A " +
		"position from an unfiltered read is valid with any filter.",
	"A page of EPREAD ends after skipping about 30 MB, where a trimmed event counts as 256 bytes. With any BLOCK " +
		"time, a page also ends after 5 seconds of skipping. So a page may be empty although has_more is true, and " +
		"has_more may be true although no further event matches: continue until it is false. A read that starts at a " +
		"sequence returns next_sequence instead of a position.",
	"With a filter, the cursor of EPSUB is always a counter, and FROM 0 and FROM LATEST count as positions. When " +
		"the position advances without a matching event, the node sends a passed push within a tenth of a second, with " +
		"the id, the cursor of the next event, and the position. That push needs no EACK. While the WINDOW is full, " +
		"the node skips nothing.",
	"A user who may read only the streams with a certain prefix can read partitions by giving that PREFIX.",
}

const noteTime = "FROM TIME starts at the first event whose commit time is at or after the given time, in " +
	"milliseconds since 1970. If there is no such event yet, it is the same as LATEST. Events without a " +
	"[commit time](../guides/deletion-and-retention.md#commit-times), as in a new store, go by their timestamps. " +
	"If clients set those timestamps out of order, the read starts at any one of the points where they cross the " +
	"given time, and may skip newer events that were stored earlier."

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
