package commands

import (
	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/internal/base/guard"
)

// EAppend is the EAPPEND module: it appends one event to one stream.
//
// Without a PARTITION_KEY the partition is derived from the stream's id, so that all events of
// a stream are in one partition and in order.
var EAppend = Module{
	Spec: Spec{
		Name: "EAPPEND",
		Usage: "<stream_id> <event_name> [EVENT_ID <event_id>] [PARTITION_KEY <partition_key>] " +
			"[EXPECTED_VERSION <version>] [TIMESTAMP <timestamp>] [PAYLOAD <payload>] [METADATA <metadata>] " +
			"[TAG <tag> ...] [DUE <timestamp>] [WITHPOSITION] [AFTER_TICK <tick>]",
		Summary: "Append an event to a stream.",
		Group:   "event",
		Flags:   Write,
		Right:   NeedsWrite,
		Args: []Arg{
			argStream, argName,
			argEventID,
			{Name: "partition_key", Token: "PARTITION_KEY", Type: "string", Optional: true,
				About: "selects the partition: a UUID, or a stream id in braces. By default the key is derived from the " +
					"stream id"},
			argExpected, argTimestamp, argPayload, argMetadata, argTags, argDue, argWithPosition, argAfterTick,
		},
		Notes: []string{
			noteTags,
			noteDue,
			noteRetry,
			noteAppended,
			noteAfterTick,
			"If the stream id has a key in braces, such as the 7 in `order-{7}`, only that key selects the partition. The " +
				"key is the text between the first { and the next }.",
			"If you append with a PARTITION_KEY, give each read the same one, because the same stream id under another " +
				"partition key is another stream.",
		},
		Returns: "A map with event_id, partition_key, partition_id, partition_sequence, stream_version and timestamp.",
		Examples: []string{
			`EAPPEND my-stream UserCreated PAYLOAD '{"name":"john"}' METADATA '{"source":"api"}'`,
			`EAPPEND orders OrderPlaced EVENT_ID 550e8400-e29b-41d4-a716-446655440000 EXPECTED_VERSION empty`,
		},
		Errors:  inTableOrder([]Code{Syntax, InvalidArg, WrongKey}, appendErrors),
		History: []Change{addedDue},
	},
	New: func() Command { return new(eappend) },
}

// Arguments that the commands for appends share.
var (
	argName    = Arg{Name: "event_name", Type: "string", About: "name of the event, 1 to 255 bytes of UTF-8 without NUL"}
	argEventID = Arg{
		Name: "event_id", Token: "EVENT_ID", Type: "string", Optional: true,
		About: "UUID of the event; by default the node generates one",
	}
	argExpected = Arg{
		Name: "version", Token: "EXPECTED_VERSION", Type: "string", Optional: true,
		About: "the required state of the stream: the version of its last event, any (the default), exists or empty",
	}
	argTimestamp = Arg{
		Name: "timestamp", Token: "TIMESTAMP", Type: "unix-time", Optional: true,
		About: "milliseconds since 1970, 0 to 281474976710655; by default the node's current time",
	}
	argPayload = Arg{
		Name: "payload", Token: "PAYLOAD", Type: "string", Optional: true, About: "any bytes; none by default",
	}
	argMetadata = Arg{
		Name: "metadata", Token: "METADATA", Type: "string", Optional: true, About: "any bytes; none by default",
	}
	argWithPosition = Arg{
		Name: "with_position", Token: "WITHPOSITION", Type: "pure-token", Optional: true,
		About: "adds the position after the appended events to the reply",
	}
)

const noteAppended = "With WITHPOSITION, the reply has the field `position`, an opaque string that you can pass to a " +
	"read as FROM. A read of the same partition or stream then gets the events that were stored after this append."

const noteRetry = "The node replies once the events are on disk on a majority of the replicas. **Give each event an " +
	"EVENT_ID.** If you then [retry the append](../guides/redis-libraries.md#idempotent-appends) in the same " +
	"partition, the node stores nothing, and sends the original reply again."

// eappend is one EAPPEND in flight. The session calls Parse, then Run, and Done once the store has answered. It reuses
// the value for later commands.
type eappend struct {
	req         event.Append
	ev          [1]event.NewEvent // the events of the transaction
	unversioned int               // 0 if EXPECTED_VERSION is missing, otherwise -1, as checkStrict takes it
	wants       replyFields
}

var eappendOptions = Keywords{
	"EVENT_ID", "PARTITION_KEY", "EXPECTED_VERSION", "TIMESTAMP", "PAYLOAD", "METADATA", "TAG", "WITHPOSITION",
	"AFTER_TICK", dueWord,
}

// option moves to the next option, and reads the tags that stand before that option.
func (c *eappend) option(a *Args) bool {
	a.eventTags(&c.ev[0])
	if a.Word(unlessWord) != "" {
		a.badUsage("unexpected UNLESS, only ETAPPEND takes a condition")
	}
	return a.Option(eappendOptions)
}

func (c *eappend) Parse(a *Args) error {
	c.unversioned, c.wants = 0, replyFields{}
	c.ev[0] = event.NewEvent{Stream: a.Stream(), Name: a.Name()}
	c.req.Transaction = event.Transaction{Key: a.defaultKeyOf(c.ev[0].Stream), Home: true, Events: c.ev[:]}
	for c.option(a) {
		if a.Keyword == "PARTITION_KEY" {
			c.req.Transaction.Key, c.req.Transaction.Home = a.PartitionKey(), false
			a.LivesThere(c.ev[0].Stream)
			continue
		}
		if a.Keyword == "EXPECTED_VERSION" {
			c.unversioned = -1
		}
		c.wants.read(a, a.Keyword)
		parseEventOption(a, &c.ev[0])
	}
	return a.End()
}

// parseEventOption reads the value of the option a.Keyword into ev.
func parseEventOption(a *Args, ev *event.NewEvent) {
	switch a.Keyword {
	case "EVENT_ID":
		ev.ID, ev.GivenID = a.UUID("event id"), true
		if ev.ID == uuid.Nil {
			a.Fail(Errorf(InvalidArg, "event id must not be the nil UUID"))
		}
	case "EXPECTED_VERSION":
		ev.Expected = a.Expected()
	case "TIMESTAMP":
		ev.Timestamp, ev.GivenTime = a.Millis(), true
	case "PAYLOAD":
		ev.Payload = a.Bytes("payload")
	case "METADATA":
		ev.Metadata = a.Bytes("metadata")
	case dueWord:
		ev.Due = a.due()
	}
}

func (c *eappend) Run(call *Call) {
	if call.Failed(checkStrict(call, c.ev[:], c.unversioned)) {
		return
	}
	if c.ev[0].Due != 0 && !call.isUpgraded() {
		call.Fail(guard.ErrDueNeedsUpgrade)
		return
	}
	call.Append(&c.req)
}

// checkStrict returns an error if append.strict_versioning is on and an event has no exact
// expectation. unversioned is the index of the first event without EXPECTED_VERSION, or
// negative.
func checkStrict(call *Call, events []event.NewEvent, unversioned int) error {
	if !call.Options().Strict {
		return nil
	}
	for i := range events {
		if i == unversioned {
			return Errorf(InvalidArg, "strict versioning needs EXPECTED_VERSION: a number or empty")
		}
		if x := events[i].Expected; x.Kind == event.Any || x.Kind == event.Exists {
			return Errorf(InvalidArg, "strict versioning mode rejects EXPECTED_VERSION %s, expected a number or empty", x)
		}
	}
	return nil
}

func (c *eappend) Done(call *Call) {
	defer c.reset()
	if call.Failed(c.req.Err) {
		return
	}
	call.appendedEvent(&c.req, c.wants)
}

// reset drops references to the client's input.
func (c *eappend) reset() {
	c.ev[0] = event.NewEvent{}
	c.req.Transaction = event.Transaction{}
	c.req.Err = nil
}
