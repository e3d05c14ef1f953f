package commands

import (
	"slices"
	"strings"

	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/internal/base/guard"
	"sierradb/internal/base/varint"
)

// EMAppend is the EMAPPEND module: it appends events to streams of one partition, all or none.
var EMAppend = Module{
	Spec: Spec{
		Name: "EMAPPEND",
		Usage: "[AFTER_TICK <tick>] [WITHPOSITION] <partition_key> <stream_id> <event_name> [EVENT_ID <event_id>] " +
			"[EXPECTED_VERSION <version>] [TIMESTAMP <timestamp>] [PAYLOAD <payload>] [METADATA <metadata>] " +
			"[DUE <timestamp>] [<stream_id> <event_name> ...]",
		Summary: "Append events to streams of one partition in one transaction.",
		Group:   "event",
		Flags:   Write,
		Right:   NeedsWrite,
		Args: []Arg{
			argAfterTick, argWithPosition, argSharedKey,
			{Name: "event", Type: "block", Multiple: true, About: "one event", Args: []Arg{
				argStream, argName, argEventID, argExpected, argTimestamp, argPayload, argMetadata, argDue,
			}},
		},
		Notes: []string{
			"Either all events are appended, with consecutive sequences, or none is. An event's EXPECTED_VERSION takes the " +
				"earlier events of the same command into account. So to append two events to a new stream, give the first " +
				"one `empty`, and the second one 0.",
			"If you give the partition key in braces, such as `{7}`, each stream id must contain the same key in braces, " +
				"as `order-{7}` does, or be just the key, here `7`. You can read such streams without a PARTITION_KEY.",
			"No separator stands between two events, so the node reads a word such as PAYLOAD as an option, and not as the " +
				"next stream id. Therefore only the first event can go to a stream whose id is the name of an option. The " +
				"word DUE counts as an option only if a number follows it.",
			"For tags and conditions, use ETAPPEND. EMAPPEND would read `TAG x` as a further event, with the stream id TAG " +
				"and the name x. To catch such mistakes, the node refuses the stream ids TAG, TAGS, UNLESS, DUE, AFTER_TICK " +
				"and WITHPOSITION, unless the partition key is the one derived from that id. A store that still has [format " +
				"7](../operating/upgrading.md#ecluster-upgrade) accepts these ids.",
			noteDue,
			notePackedAppend,
			noteRetry,
			noteAppended,
			noteAfterTick,
		},
		Returns: "A map with partition_key, partition_id, first_partition_sequence, last_partition_sequence and events: " +
			"for each event, in order, a map with event_id, stream_id, stream_version and timestamp.",
		Examples: []string{
			`EMAPPEND {7} order-{7} OrderPlaced invoice-{7} InvoiceIssued EXPECTED_VERSION empty`,
			`EMAPPEND 550e8400-e29b-41d4-a716-446655440000 stream1 EventA PAYLOAD '{"data":"value1"}' stream2 EventB PAYLOAD '{"data":"value2"}'`,
		},
		Errors:  inTableOrder([]Code{Syntax, InvalidArg}, appendErrors),
		History: []Change{addedPacked, addedDue},
	},
	New: func() Command { return new(emappend) },
}

var argSharedKey = Arg{
	Name: "partition_key", Type: "string",
	About: "selects the partition of all events: a UUID, or a key or a stream id in braces, such as {7}",
}

// emappend is also the command of ETAPPEND.
type emappend struct {
	tagged      bool // it is ETAPPEND
	req         event.Append
	events      []event.NewEvent
	count       int // of the events in the input
	eventsMax   int // for how many the session has memory; 0: it sets no limit
	unversioned int // index of the first event without EXPECTED_VERSION, -1 if all have one
	wants       replyFields
	strict      bool // the condition has STRICT
	packed      bool // see emappend_packed.go
	hasDue      bool // some event has a due time
}

var emappendOptions = Keywords{"EVENT_ID", "EXPECTED_VERSION", "TIMESTAMP", "PAYLOAD", "METADATA", "PARTITION_KEY"}

// withPositionWord comes before the key, since behind it any word may be the id of a stream.
var withPositionWord = Keywords{"WITHPOSITION"}

// readWanted reads WITHPOSITION and AFTER_TICK, in either order.
func (c *emappend) readWanted(a *Args) {
	if !c.wants.tick {
		c.wants.read(a, a.Word(afterTickWord))
	}
	c.wants.read(a, a.Word(withPositionWord))
	if !c.wants.tick {
		c.wants.read(a, a.Word(afterTickWord))
	}
}

func (c *emappend) Parse(a *Args) error {
	c.wants = replyFields{}
	c.readWanted(a)
	c.events, c.count = c.events[:0], 0
	c.unversioned = -1
	c.hasDue = false
	var unless *event.AppendCondition
	if c.tagged {
		unless, c.strict = a.condition()
		c.readWanted(a)
	}
	c.packed = a.Word(packedAppendWord) != ""
	if c.tagged {
		a.NextGroup()
		a.expectKey(unless != nil)
	}
	c.req.Transaction = event.Transaction{Key: a.PartitionKey(), Unless: unless}
	var rest varint.Reader
	if c.packed {
		rest, c.count = a.packedEvents(c.tagged)
		if a.err != nil {
			return a.err
		} else if c.lacksMemory() {
			return nil
		}
		c.events = slices.Grow(c.events, c.count)
		c.count = 0
	}
	for first := true; first || a.More(); first = false {
		if c.count == event.EventsMax {
			return Errorf(TooLarge, "a transaction has at most %d events", event.EventsMax)
		}
		a.unpackNext(&rest)
		a.NextGroup()
		c.refuseKeyword(a, first)
		ev := c.beginEvent(a)
		hasExpected := false
		for c.option(a, &ev) {
			if a.Keyword == "PARTITION_KEY" {
				a.badUsage("unexpected PARTITION_KEY, the first argument is the partition key of all events")
				break
			}
			hasExpected = hasExpected || a.Keyword == "EXPECTED_VERSION"
			parseEventOption(a, &ev)
		}
		c.count++
		if c.lacksMemory() {
			continue
		}
		if !hasExpected && c.unversioned < 0 {
			c.unversioned = len(c.events)
		}
		c.events = append(c.events, ev)
	}
	if id, found := event.DuplicateID(c.events); found {
		a.Fail(Errorf(InvalidArg, "event id %s is given to two events, expected different ids", id))
	}
	c.req.Transaction.Events = c.events
	return a.End()
}

// beginEvent reads the stream and the name of an event. Most transactions have one stream, which is checked only once.
func (c *emappend) beginEvent(a *Args) event.NewEvent {
	if n := len(c.events); n > 0 && a.More() && string(a.words[a.next]) == c.events[n-1].Stream {
		a.next++
		return event.NewEvent{Stream: c.events[n-1].Stream, Name: a.Name()}
	}
	ev := event.NewEvent{Stream: a.Stream(), Name: a.Name()}
	a.LivesThere(ev.Stream)
	return ev
}

// lacksMemory reports that Parse has only counted some events. The session then borrows for all, and parses again.
func (c *emappend) lacksMemory() bool { return c.eventsMax > 0 && c.count > c.eventsMax }

// option moves to the next option of an event, and reads the tags and the due time before it.
func (c *emappend) option(a *Args, ev *event.NewEvent) bool {
	if c.tagged {
		a.eventTags(ev)
		if a.Word(unlessWord) != "" {
			a.badUsage("unexpected UNLESS, the condition comes before the partition key")
		}
	}
	if a.Accept(emappendOptions) {
		return true
	}
	if !a.isAtDue() {
		return false
	}
	a.eventDue(ev)
	c.hasDue = true
	return c.option(a, ev)
}

func (c *emappend) Run(call *Call) {
	if c.req.Transaction.Unless == nil && call.Failed(checkStrict(call, c.events, c.unversioned)) {
		return
	}
	if call.Failed(c.checkStreams(call)) || call.Failed(c.checkCondition(call)) {
		return
	}
	if c.hasDue && !call.isUpgraded() {
		call.Fail(guard.ErrDueNeedsUpgrade)
		return
	}
	call.Append(&c.req)
}

func (c *emappend) checkCondition(call *Call) error {
	t := &c.req.Transaction
	if t.Unless == nil {
		return nil
	}
	if c.strict {
		return call.CheckCondition(t)
	}
	return CheckConditionByDefault(t, call.Partitions(), call.link.node.Format(), call.Env().Hooks, call.spec().Name)
}

// misplacedKeywords are the words that the parser takes for the id of a stream, with the remedy for each.
var misplacedKeywords = []struct{ word, remedy string }{
	{"TAG", "use ETAPPEND, with TAG after an event's name"},
	{"TAGS", "use ETAPPEND, with TAG before each tag"},
	{"UNLESS", "use ETAPPEND, with UNLESS before the partition key"},
	{dueWord, "put it after an event's name, and follow it with milliseconds since 1970"},
	{"AFTER_TICK", "put it before the partition key"},
	{"WITHPOSITION", "put it before the partition key"},
}

// checkStreams refuses a stream id that was meant as a keyword. Under the stream's own key, it is meant as an id.
func (c *emappend) checkStreams(call *Call) error {
	for i := range c.events {
		stream := c.events[i].Stream
		if i > 0 && stream == c.events[i-1].Stream {
			continue
		}
		for _, k := range misplacedKeywords {
			isKeyword := len(stream) == len(k.word) && strings.EqualFold(stream, k.word)
			if !isKeyword || route.HomeOf(stream) == c.req.Transaction.Key {
				continue
			}
			if call.isUpgraded() {
				return Errorf(InvalidArg, "%s stands in the place of a stream id: %s; a stream with that id needs EAPPEND, "+
					"or its own partition key", k.word, k.remedy)
			}
			call.Env().Hooks.Observe(&guard.Warning{Caller: call.spec().Name, Cause: k.word + " is stored as the id of " +
				"a stream, and will be refused after ECLUSTER UPGRADE: " + k.remedy})
		}
	}
	return nil
}

func (c *emappend) Done(call *Call) {
	defer c.reset()
	if call.Failed(c.req.Err) {
		return
	}
	t := &c.req.Transaction
	call.appendedMap(5, c.wants)
	call.Simple("partition_key")
	call.UUID(t.Key)
	call.Simple("partition_id")
	call.Int(int64(t.Partition))
	call.Simple("first_partition_sequence")
	call.Uint(uint64(c.req.First))
	call.Simple("last_partition_sequence")
	call.Uint(uint64(c.req.First) + uint64(len(t.Events)) - 1)
	call.Simple("events")
	if c.packed {
		call.Bulk(packedResults(c.req.Assigned[:len(t.Events)]))
	} else {
		c.listResults(call)
	}
	call.endAppended(&c.req, c.wants)
}

func (c *emappend) listResults(call *Call) {
	const resultSize = 160 // about what an event with a short stream id takes in the reply
	t := &c.req.Transaction
	call.state.Buf = slices.Grow(call.state.Buf, len(t.Events)*resultSize)
	call.Array(len(t.Events))
	for i := range t.Events {
		assigned := &c.req.Assigned[i]
		call.Map(4)
		call.Simple("event_id")
		call.UUID(assigned.ID)
		call.Simple("stream_id")
		call.BulkString(t.Events[i].Stream)
		call.Simple("stream_version")
		call.Uint(uint64(assigned.Version))
		call.Simple("timestamp")
		call.Int(assigned.Timestamp)
	}
}

// keepEvents is the largest transaction whose memory is kept for reuse.
const keepEvents = 64

// reset drops references to the client's input.
func (c *emappend) reset() {
	clear(c.events)
	if cap(c.events) > keepEvents {
		c.events = nil
		c.req = event.Append{}
	}
	c.req.Transaction = event.Transaction{}
	c.req.Err = nil
}
