package commands

import (
	"fmt"

	"sierradb/core/event"
)

// EErase is the EERASE module: it takes the content from one event.
var EErase = Module{
	Spec: Spec{
		Name:    "EERASE",
		Usage:   "<event_id>",
		Summary: "Permanently erase the content of an event.",
		Group:   "deletion",
		Since:   "0.2.0",
		Flags:   Write,
		Right:   NeedsDelete,
		Args:    []Arg{{Name: "event_id", Type: "string", About: "UUID of the event"}},
		Notes: []string{
			"The event keeps its ids, stream, version and sequence. Reads return it with the name $erased, the timestamp 0, " +
				"and empty metadata and payload. If several partitions have an event with this id, only the one that EGET " +
				"returns is erased.",
			"The command also erases an event that is trimmed, so that no restore brings its content back. If the user may " +
				"not delete in the event's stream, the reply is NOTFOUND, and nothing is erased.",
			"The command also erases " + noteSnapshots,
			noteDeleted,
		},
		Returns:  "A map with stream_id, stream_version and position.",
		Examples: []string{"EERASE 550e8400-e29b-41d4-a716-446655440000"},
		Errors:   inTableOrder([]Code{Syntax, InvalidArg, NotFound}, recordErrors),
	},
	New: func() Command { return new(eerase) },
}

type eerase struct{ deleting }

func (c *eerase) Parse(a *Args) error {
	c.init(event.EraseEvent)
	c.req.ID = a.UUID("event id")
	return a.End()
}

func (c *eerase) Done(call *Call) {
	switch {
	case call.Failed(c.req.Err):
	case !c.req.Found && c.req.MayReach != nil:
		call.Fail(Errorf(NotFound, "there is no event %s in the streams of delete=%s", c.req.ID, call.User().Delete))
	case !c.req.Found:
		call.Fail(Errorf(NotFound, "there is no event %s", c.req.ID))
	default:
		tell(call, &c.deletion, "EERASE", c.deletion.Stream, fmt.Sprintf("version %d", c.deletion.Version))
		call.Map(3)
		call.Simple("stream_id")
		call.BulkString(c.deletion.Stream)
		call.Simple("stream_version")
		call.Uint(uint64(c.deletion.Version))
		c.replyPosition(call)
	}
	c.deleting = deleting{}
}
