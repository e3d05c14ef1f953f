package commands

import (
	"sierradb/commands/internal/encode"
	"sierradb/core/event"
	"sierradb/core/route"
)

// EGet is the EGET module: it returns an event by its id.
//
// An id that the node generated names the event's partition. For any other id all partitions
// are searched, which may be slower.
var EGet = Module{
	Spec: Spec{
		Name:    "EGET",
		Usage:   "<event_id> [PARTITION_KEY <partition_key>]",
		Summary: "Get an event by its id.",
		Group:   "event",
		Flags:   Read,
		Right:   NeedsRead,
		Args: []Arg{
			{Name: "event_id", Type: "string", About: "UUID of the event"},
			{Name: "partition_key", Token: "PARTITION_KEY", Type: "string", Optional: true,
				About: "search only the partition of this key: a UUID, or a stream id in braces"},
		},
		Notes: []string{
			"Without PARTITION_KEY, the node searches all partitions. If a node has generated the id, the id encodes its " +
				"partition, which is searched first.",
			"If the event is not found while any partition has corrupt events, the reply is READERR and not null, because " +
				"the id may belong to one of the corrupt events.",
			"A user who may read only some streams gets the event if it is in one of these streams. Otherwise that user gets " +
				"NOPERM, even if no event has the id.",
		},
		Returns:  "The event, or null if it doesn't exist. " + returnsEvent,
		Examples: []string{"EGET 550e8400-e29b-41d4-a716-446655440000"},
		Errors:   inTableOrder([]Code{Syntax, InvalidArg}, readErrors),
	},
	New: func() Command { return new(eget) },
}

const returnsEvent = "An event is a map with event_id, partition_key, partition_id, " +
	"transaction_id, partition_sequence, " +
	"stream_version, timestamp, stream_id, event_name, metadata and payload. An event that has tags also has the field " +
	"tags: an array of strings, in the order in which they were given. After [CLIENT COMMIT-TIMES ON](#client), an " +
	"event that has a commit time also has the field commit_time."

type eget struct {
	req  event.Query
	call *Call
}

func (c *eget) Parse(a *Args) error {
	c.req = event.Query{Selection: event.Selection{Kind: event.GetEvent, ID: a.UUID("event id"), Limit: 1}, Sink: c}
	for a.Option(esverOptions) {
		c.req.Partition = route.PartitionOf(a.PartitionKey(), a.partitions)
		c.req.InPartition = true
	}
	return a.End()
}

func (c *eget) Run(call *Call) {
	c.call = call
	call.Query(&c.req)
}

// Event implements [event.Sink].
func (c *eget) Event(ev *event.Event) bool {
	if call := c.call; !call.state.IsDisconnected && !call.session.Reserve(encode.EventSize(ev)) {
		return false
	}
	c.call.Event(ev)
	return true
}

func (c *eget) Done(call *Call) {
	c.call = nil
	if call.Failed(c.req.Err) {
		return
	}
	if !c.req.Found {
		call.Null()
	}
}
