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
	"The position of a filtered read also moves past the events that do not match. So that position is valid only with " +
		"the same filter, and gets INVALIDARG with another. The order of the filter's parts does not matter. The position " +
		"of an unfiltered read is valid with any filter. To convert a stored position for a new filter, send it to EPREAD " +
		"with REFILTER, the new filter and COUNT 0, and keep the position in the reply. No read goes back for the events " +
		"that the old filter has skipped.",
	"The node has an index of names, tags and categories. A category is a stream id up to and including its first `-` " +
		"or `}`, such as `order-`. Events that the index can't rule out have to be read and skipped, which is slower. So " +
		"write the whole category, as in `PREFIX order-`, and not `PREFIX order`. The index does not help with the name " +
		"`$erased`, nor with more than 256 names.",
	"EPREAD limits how far it searches for one page. So a page may be empty and have has_more true although no further " +
		"event matches. EPREAD ends the page after skipping about 30 MB of events. In that sum, a trimmed event counts as " +
		"256 bytes, and a lookup in the index as 2 KB. With BLOCK, EPREAD also ends the page after 5 seconds of skipping.",
	"In an EPSUB with a filter, the cursor always counts the delivered events, and is never a sequence. The pushes have " +
		"positions even with FROM 0 or FROM LATEST. When the node has skipped events that don't match, it sends the push " +
		"`[passed, id, cursor of the next event, position]`, so that the reader can store its progress. That push needs no " +
		"EACK. While the WINDOW is full, the node skips nothing.",
	"The push `passed` comes within a tenth of a second if up to 8 readers with filters wait for new events of one " +
		"bucket. If more readers wait, 160 of them get that push each second, so the last of 1,000 waits about 6 seconds. " +
		"Matching events are never delayed.",
	"The user needs the right to read each prefix of the filter. A filter without a prefix needs `read=*`.",
}

const noteTime = "FROM TIME starts at the first event that was stored at or after the given time, in milliseconds " +
	"since 1970. It refuses a number of ten digits, which is probably in seconds. " +
	"If there is no such event yet, it is the same as LATEST. It goes by the event's [commit " +
	"time](../guides/deletion-and-retention.md#commit-times), and not by its timestamp. Events without a commit time, " +
	"such as those that were [imported into an empty store](../guides/import-export.md#file-format), go by " +
	"their timestamps, unless their bucket has an earlier commit time than the given time. If the timestamps don't " +
	"ascend, the read may miss some of these events."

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
