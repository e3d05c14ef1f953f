package commands

import (
	"slices"
	"strings"

	"sierradb/commands/internal/clienttext"
	"sierradb/core/event"
	"sierradb/core/route"
)

// ETAppend is the ETAPPEND module: EMAPPEND with tags and a condition. It needs a name of its own, since EMAPPEND reads
// any further keyword as the id of the next stream.
var ETAppend = Module{
	Spec: Spec{
		Name: "ETAPPEND",
		Usage: "[AFTER_TICK <tick>] [WITHPOSITION] [UNLESS [UNCHECKED|STRICT] " + usageFilter +
			" [FROM <sequence>]] <partition_key> <stream_id> <event_name> [TAG <tag> ...] [EVENT_ID <event_id>] " +
			"[EXPECTED_VERSION <version>] [TIMESTAMP <timestamp>] [PAYLOAD <payload>] [METADATA <metadata>] " +
			"[DUE <timestamp>] [<stream_id> <event_name> ...]",
		Summary: "Append events with tags in one transaction, unless an event of the partition matches a condition.",
		Group:   "event",
		Since:   "0.2.0",
		Flags:   Write,
		Right:   NeedsWrite,
		Args: []Arg{
			argAfterTick, argWithPosition,
			{Name: "condition", Token: "UNLESS", Type: "block", Optional: true,
				About: "append only if no event of the partition matches this [filter](#filters)", Args: []Arg{
					{Name: "unchecked", Token: "UNCHECKED", Type: "pure-token", Optional: true,
						About: "accept a condition that looks like a mistake, such as one that no new event matches"},
					{Name: "strict", Token: "STRICT", Type: "pure-token", Optional: true,
						About: "check the condition even in a store that still has format 7"},
					argPrefixes, argEvents, argFilterTags, argOr,
					{Name: "sequence", Token: "FROM", Type: "integer", Optional: true,
						About: "only events from this partition_sequence on; 0 by default"},
				}},
			argSharedKey,
			{Name: "event", Type: "block", Multiple: true, About: "one event", Args: []Arg{
				argStream, argName, argTags, argEventID, argExpected, argTimestamp, argPayload, argMetadata, argDue,
			}},
		},
		Notes: []string{
			"**A condition sees only the events of one partition**, the one that the append's partition key selects. " +
				"[tags.md](../guides/tags.md) explains conditions and their pitfalls.",
			"A condition with a wrong key, prefix, tag or name would never match, and so would let every append pass. The " +
				"node therefore refuses a condition with INVALIDARG unless all of these hold:\n\n" +
				"- The partition key is the key in braces of each new event's stream.\n" +
				"- The filter has a PREFIX, and each PREFIX contains that key in braces. A store with one partition needs no " +
				"PREFIX.\n" +
				"- At least one of the new events matches the filter.",
			"UNCHECKED turns these checks off. Use it for a rule whose filter matches none of the new events, such as " +
				"\"ship unless cancelled\".",
			"To append only if nothing has changed since your read, first read the partition with EPREAD and a filter. " +
				"Start at a sequence, such as 0, and read until has_more is false. Then append with the same filter after " +
				"UNLESS, and with the last page's next_sequence as FROM. If a matching event was stored after your read, the " +
				"append fails with MATCHED, and you read and decide again. A FROM above the partition's next sequence fails " +
				"with WRONGPOS.",
			"UNLESS without a filter matches every event of the partition. A condition does not see the new events of its own " +
				"command. A retry with the same event ids succeeds, because the node checks the ids before the condition.",
			"**A condition does not see deleted events.** So once you delete the event that has registered an e-mail address, " +
				"that address can be registered again.",
			"A condition may have 256 names and tags, and its search fails with TOOLARGE if it needs [too many " +
				"reads](limits.md). To keep the search short, give the filter a tag or an event name. A long prefix alone " +
				"does not help, because the node's index has only the part of a stream id up to its first `-` or `}`.",
			"With UNLESS, the user also needs the rights that EPREAD would need for the same filter.",
			"The rules of [EMAPPEND](#emappend) apply. TAG and UNLESS are options here, too, so only the first event can " +
				"go to a stream with the id TAG or UNLESS.",
			"Write TAG before each tag, because there is no option TAGS. The node refuses the word TAGS where it would " +
				"otherwise take it for the stream id of a further event.",
			noteTags,
			noteDue,
			noteRetry,
			noteAppended,
			noteAfterTick,
		},
		Returns: "The reply of EMAPPEND.",
		Examples: []string{
			`ETAPPEND {school} {school}log CourseDefined TAG course:1 PAYLOAD '{"seats":20}'`,
			`ETAPPEND UNLESS PREFIX {app} TAG number:1001 {app} {app}orders Placed TAG number:1001`,
			`ETAPPEND UNLESS PREFIX {school} TAG course:1 OR TAG student:7 FROM 1 {school} {school}log Joined TAG course:1 TAG student:7`,
			`ETAPPEND UNLESS UNCHECKED PREFIX {7} EVENTS Cancelled {7} {7}order Shipped`,
		},
		Errors:  inTableOrder([]Code{Syntax, InvalidArg, WrongPos, Matched}, appendErrors),
		History: []Change{addedPacked, {"0.12.0", "Added UNCHECKED."}, addedDue},
	},
	New: func() Command { return &emappend{tagged: true} },
}

var argTags = Arg{
	Name: "tag", Token: "TAG", Type: "string", Optional: true, Multiple: true,
	About: "a tag of the event, 1 to 255 bytes of UTF-8 without NUL; EMAPPEND takes none",
}

const noteTags = "An event may have 32 tags, each with its own keyword: `TAG a TAG b`. A repeated tag counts once. " +
	"Tags can't change later, and are deleted with their event."

var (
	tagWord        = Keywords{"TAG"}
	unlessWord     = Keywords{"UNLESS"}
	conditionWords = Keywords{"FROM", "STRICT", "UNCHECKED"}
)

// condition reads a condition, or returns nil if none comes next.
func (a *Args) condition() (c *event.AppendCondition, strict bool) {
	if a.Word(unlessWord) == "" {
		return nil, false
	}
	c = new(event.AppendCondition)
	f := &c.Filter
	for a.filterParts(&f); a.Accept(conditionWords); a.filterParts(&f) {
		switch a.Keyword {
		case "STRICT":
			strict = true
		case "UNCHECKED":
			c.Unchecked = true
		default:
			c.From = event.Sequence(a.number("sequence", event.NoVersion))
		}
	}
	if strict && c.Unchecked {
		a.badUsage("STRICT and UNCHECKED exclude each other")
	}
	a.endFilter(f)
	for i := range f.PrefixCount() {
		if strings.HasSuffix(f.PrefixAt(i), "*") { // else the condition would always hold
			a.Fail(errWildcard)
		}
	}
	if err := c.Check(); err != nil {
		a.Fail(Coded(err))
	}
	return c, strict
}

// expectKey explains a word that is neither a part of a condition nor the partition key.
func (a *Args) expectKey(afterCondition bool) {
	if !a.More() || a.err != nil {
		return
	}
	w, expected := a.words[a.next], "UNLESS"
	if afterCondition {
		expected = "PREFIX, EVENTS, TAG, OR, FROM"
	}
	if _, ok := parseKey(w); !ok {
		a.Fail(Errorf(InvalidArg, "expected %s or the partition key, which is a UUID or a stream id in braces as in "+
			"{order-9}, got %s", expected, clienttext.Quote(w)))
	}
}

// refuseKeyword explains a misplaced or mistyped keyword where an event begins. With a UUID as the key, most such
// words are valid ids of streams, which are left to checkStreams.
func (c *emappend) refuseKeyword(a *Args, first bool) {
	if !a.More() || a.err != nil {
		return
	}
	w := a.words[a.next]
	if len(w) > len("UNLESS") { // as most ids are, whose keys in braces then need not be found
		return
	}
	livesElsewhere := a.keyOwner != nil && route.TagOf(unsafeString(w)) != string(route.TagOf(a.keyOwner))
	switch {
	case !c.tagged && livesElsewhere && (clienttext.IsWord(w, "TAG") || clienttext.IsWord(w, "UNLESS")):
		a.Fail(Errorf(InvalidArg, "EMAPPEND has no %s: use ETAPPEND for tags and conditions", clienttext.Quote(w)))
	case c.tagged && (livesElsewhere && clienttext.IsWord(w, "TAGS") || !first && a.keyOwner == nil &&
		string(w) == "TAGS"):
		a.badUsage("unexpected TAGS, each tag has its own keyword, as in TAG a TAG b")
	case c.tagged && livesElsewhere && clienttext.IsWord(w, "UNLESS"):
		a.badUsage("unexpected UNLESS, the condition comes before the partition key")
	}
}

// eventTags reads the tags that come next, and adds them to those of an event.
func (a *Args) eventTags(ev *event.NewEvent) {
	if !a.More() || !clienttext.IsWord(a.words[a.next],
		tagWord[0]) { // this is asked before each option, and room is large
		return
	}
	var room [event.TagsMax]string
	tags := room[:0]
	for a.Word(tagWord) != "" {
		if len(tags) == 0 {
			tags = slices.AppendSeq(tags, ev.Tags.All())
		}
		if tag := a.checked("tag", event.CheckTag); !slices.Contains(tags, tag) {
			tags = append(tags, tag)
		}
		if len(tags) > event.TagsMax {
			break
		}
	}
	if len(tags) > 0 && a.err == nil {
		var err error
		if ev.Tags, err = event.NewTags(tags...); err != nil {
			a.Fail(Coded(err))
		}
	}
}
