package commands

import (
	"strings"

	"sierradb/core/event"
)

// What EPREAD, EPSUB and EPSCAN have in common to choose events by stream, name and tag, and what the reads and
// subscriptions share to begin at a time.

const (
	usageEvents = "[EVENTS <event_name>[,<event_name> ...]]"
	usageItems  = usageEvents + " [TAG <tag> ...] [OR ...]"
	usageFilter = "[PREFIX <prefix> ...] " + usageItems
)

var (
	argEvents = Arg{
		Name: "event_name", Token: "EVENTS", Type: "string", Optional: true,
		About: "only events with one of these names, separated by commas; a comma in a name is written twice",
	}
	argPrefixes = Arg{
		Name: "prefix", Token: "PREFIX", Type: "string", Optional: true, Multiple: true,
		About: "only events of streams whose ids begin with this, or with any of these if PREFIX is repeated; " +
			"* is not a wildcard",
	}
	argFilterTags = Arg{
		Name: "tag", Token: "TAG", Type: "string", Optional: true, Multiple: true,
		About: "only events with this tag, or with all of these if TAG is repeated",
	}
	argOr = Arg{
		Name: "or", Token: "OR", Type: "pure-token", Optional: true, Multiple: true,
		About: "also the events that match the EVENTS and TAG after it",
	}
)

var notesFilter = []string{
	"A filter has the form `[PREFIX <prefix> ...] <item> [OR <item> ...]`, where an item is `[EVENTS <event_name>,...] " +
		"[TAG <tag> ...]`. An event matches if its stream id has one of the prefixes, and the event matches at least one " +
		"item. To match an item, it needs one of the item's names and all of the item's tags. A filter may have 64 " +
		"prefixes and 64 items. If it uses TAG or OR, it may have 256 names and tags in all.",
	"The position that a filtered read returns lies past the events that the filter has skipped. So it is valid only " +
		"with the same filter, whose parts may come in any order. A read with that position and another filter fails " +
		"with INVALIDARG. The position of an unfiltered read is valid with any filter.",
	"To use a stored position with a new filter, send it to EPREAD with REFILTER, the new filter and COUNT 0. Then " +
		"keep the position in the reply. Reads from there don't go back for the events that the old filter has skipped.",
	"The node has an index of names, tags and categories. A category is a stream id up to and including its first `-` " +
		"or `}`, such as `order-`. Events that the index can't rule out have to be read and skipped, which is slower. So " +
		"write the whole category, as in `PREFIX order-`, and not `PREFIX order`. The index does not help with the name " +
		"`$erased`, nor with more than 256 names.",
	"EPREAD limits how far it searches for one page. So a page may be empty and have has_more true although no further " +
		"event matches. EPREAD ends the page after skipping about 30 MB of events. Toward these 30 MB, a trimmed event " +
		"counts as 256 bytes, and a lookup in the index as 2 KB. With BLOCK, EPREAD also ends the page after 5 seconds " +
		"of skipping.",
	"An EPSUB with a filter differs from other [subscriptions](#subscriptions) in two ways. The cursor, by which you " +
		"acknowledge an event, is a count of the delivered events, and never a sequence. And each event comes with its " +
		"position, even with FROM 0 or FROM LATEST.",
	"When such a subscription has skipped events that don't match, the node pushes `[passed, id, cursor of the next " +
		"event, position]`, so that the subscriber can store its progress. That push needs no EACK. While the " +
		"subscription's WINDOW is full of unacknowledged events, the node skips no events.",
	"The node limits how often it pushes `passed`. If up to 8 readers with filters wait for new events of one bucket, " +
		"each gets the push within a tenth of a second. If more wait, the node serves 160 of them a second, so the last " +
		"of 1,000 waits about 6 seconds. Matching events are never delayed.",
	"The user needs the right to read each prefix of the filter. A filter without a prefix needs `read=*`.",
}

const noteTime = "FROM TIME starts at the first event that was stored at or after the given time, in milliseconds " +
	"since 1970. What counts is the event's [commit time](../guides/deletion-and-retention.md#commit-times), and not " +
	"its timestamp. If there is no such event yet, the read starts at the end, as with LATEST. A time of ten digits is " +
	"refused, because it is probably in seconds.\n\n" +
	"A bucket may begin with events that have no commit time, such as those that were [imported into an empty " +
	"store](../guides/import-export.md#file-format). If the given time is not after the bucket's first commit time, " +
	"the node looks for the start among these events by their timestamps. These may be out of order by a minute, but " +
	"at most by 1,000 events or 4 MiB of the bucket. If they are further out of order, the read may miss some of these " +
	"events."

var filterWords = Keywords{"PREFIX", "EVENTS", "TAG", "OR"}

// filterParts reads parts of a filter for as long as they follow each other, and adds them to *f, which it makes if
// that is nil. Other options may stand between the parts, so it can be called again. Call endFilter after the last
// part. The filter shares no memory with the command.
func (a *Args) filterParts(f **event.Filter) {
	for a.Word(filterWords) != "" {
		if *f == nil {
			*f = new(event.Filter)
		}
		a.filterPart(*f)
	}
}

func (a *Args) filterPart(f *event.Filter) {
	names, tags := &f.Names, &f.Tags
	if n := len(f.OtherItems); n > 0 {
		names, tags = &f.OtherItems[n-1].Names, &f.OtherItems[n-1].Tags
	}
	switch a.Keyword {
	case "PREFIX":
		if len(f.OtherItems) > 0 {
			a.badUsage("PREFIX holds for all items of a filter, so it must come before the first OR")
		} else if prefix := a.prefix(); a.hasPrefix {
			f.OtherPrefixes = append(f.OtherPrefixes, prefix)
		} else {
			f.Prefix, a.hasPrefix = prefix, true
		}
	case "EVENTS":
		if *names != nil {
			a.badUsage("EVENTS already specified")
		}
		*names = a.names()
	case "TAG":
		*tags = append(*tags, strings.Clone(a.checked("tag", event.CheckTag)))
	case "OR":
		if *names == nil && *tags == nil {
			a.badUsage("missing EVENTS or TAG before OR; for several prefixes, repeat PREFIX without OR")
		}
		f.OtherItems = append(f.OtherItems, event.FilterItem{})
	}
	if a.err == nil { // after each part, so that a long command can't make a large filter
		if err := f.Check(); err != nil {
			a.Fail(Coded(err))
		}
	}
}

// endFilter records an error if a filter, which may be nil, ends with OR.
func (a *Args) endFilter(f *event.Filter) {
	if f == nil || len(f.OtherItems) == 0 {
		return
	}
	if last := f.OtherItems[len(f.OtherItems)-1]; last.Names == nil && last.Tags == nil {
		a.badUsage("missing EVENTS or TAG after OR")
	}
}

// filteredOption is [Args.Option] for a command with a filter, whose parts it reads by itself. k includes filterWords,
// so that an error lists them.
func (a *Args) filteredOption(k Keywords, f **event.Filter) bool {
	a.filterParts(f)
	if a.Option(k) {
		return true
	}
	a.endFilter(*f)
	return false
}

// prefix reads the value of PREFIX. It shares no memory with the command.
func (a *Args) prefix() string {
	prefix := a.Bytes("prefix")
	if len(prefix) > event.StreamMax {
		a.invalid("prefix", "no longer than a stream id, 255 bytes", prefix)
		return ""
	}
	return string(prefix)
}

// names reads the value of EVENTS. They share no memory with the command.
func (a *Args) names() []string {
	list, ok := a.nextArg("event name")
	if !ok {
		return nil
	}
	names, err := event.ParseNames(unsafeString(list))
	if err != nil {
		a.Fail(Coded(err))
	}
	return names
}

// wordsOf returns a filter as a command would have it.
func wordsOf(f *event.Filter) (words []string) {
	for i := range f.PrefixCount() {
		if f.PrefixAt(i) != "" || f.PrefixCount() > 1 {
			words = append(words, "PREFIX", f.PrefixAt(i))
		}
	}
	for i := range f.ItemCount() {
		item := f.ItemAt(i)
		if i > 0 {
			words = append(words, "OR")
		}
		if item.Names != nil {
			words = append(words, "EVENTS", event.JoinNames(item.Names))
		}
		for _, tag := range item.Tags {
			words = append(words, "TAG", tag)
		}
	}
	return words
}

var errWildcard = Errorf(InvalidArg, "a * is no wildcard in PREFIX: leave it out")
