package commands

import (
	"slices"

	"sierradb/core/event"
)

// ETAppend is the ETAPPEND module: EMAPPEND with tags. It needs a name of its own, since EMAPPEND reads any further
// keyword as the id of the next stream.
var ETAppend = Module{
	Spec: Spec{
		Name: "ETAPPEND",
		Usage: "[WITHPOSITION] <partition_key> <stream_id> <event_name> [TAG <tag> ...] [EVENT_ID <event_id>] " +
			"[EXPECTED_VERSION <version>] [TIMESTAMP <timestamp>] [PAYLOAD <payload>] [METADATA <metadata>] " +
			"[<stream_id> <event_name> ...]",
		Summary: "Append events with tags in one transaction.",
		Group:   "event",
		Since:   "0.2.0",
		Flags:   Write,
		Right:   NeedsWrite,
		Args: []Arg{
			argWithPosition, argSharedKey,
			{Name: "event", Type: "block", Multiple: true, About: "one event", Args: []Arg{
				argStream, argName, argTags, argEventID, argExpected, argTimestamp, argPayload, argMetadata,
			}},
		},
		Notes: []string{
			"The notes of EMAPPEND apply, and TAG is one more option of each event.",
			noteTags,
			noteRetry,
			noteAppended,
		},
		Returns: "The reply of EMAPPEND.",
		Examples: []string{
			`ETAPPEND {school} {school}log CourseDefined TAG course:1 PAYLOAD '{"seats":20}'`,
		},
		Errors: inTableOrder([]Code{Syntax, InvalidArg}, appendErrors),
	},
	New: func() Command { return &emappend{tagged: true} },
}

var argTags = Arg{
	Name: "tag", Token: "TAG", Type: "string", Optional: true, Multiple: true,
	About: "a tag of the event, 1 to 255 bytes of UTF-8 without NUL",
}

const noteTags = "An event may have 32 tags, each with its own keyword: `TAG a TAG b`. A tag that is repeated counts " +
	"once. Tags can't be changed later, and are deleted with their event. They need [store format " +
	"5](../operating/upgrading.md#disk-formats): the first tag moves an older store to that format, and fails with " +
	"UNAVAILABLE until all nodes are known to read it."

var tagWord = Keywords{"TAG"}

// eventTags reads the tags that come next, and adds them to those of an event.
func (a *Args) eventTags(ev *event.NewEvent) {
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
