package commands

import (
	"strconv"

	"sierradb/commands/internal/encode"
	"sierradb/core/event"
)

// Event adds a stored event as a map. Most of the time for a scan is spent here, so keys are
// written together with the type bytes of their values. Keys are simple strings, which
// SierraDB's clients look for. Names, ids of streams and data are bulk strings, since text from
// clients may contain line breaks.
func (c *Call) Event(ev *event.Event) {
	c.state.Buf = encode.AppendEvent(c.state.Buf, c.state.Form, ev, nil)
}

// appendedEvent adds the reply to the append of one event. An added module gets the same bytes from [Call.Map],
// [Call.Simple], [Call.UUID] and [Call.Uint]. This is the most frequent reply, so its keys are written as in
// [Call.Event].
func (c *Call) appendedEvent(a *event.Append, optional replyFields) {
	t, assigned := &a.Transaction, &a.Assigned[0]
	c.appendedMap(6, optional)
	b := encode.AppendUUID(append(c.state.Buf, "+event_id\r\n+"...), assigned.ID)
	b = encode.AppendUUID(append(b, "\r\n+partition_key\r\n+"...), t.Key)
	b = strconv.AppendUint(append(b, "\r\n+partition_id\r\n:"...), uint64(t.Partition), 10)
	b = strconv.AppendUint(append(b, "\r\n+partition_sequence\r\n:"...), uint64(a.First), 10)
	b = strconv.AppendUint(append(b, "\r\n+stream_version\r\n:"...), uint64(assigned.Version), 10)
	b = strconv.AppendInt(append(b, "\r\n+timestamp\r\n:"...), assigned.Timestamp, 10)
	c.state.Buf = append(b, "\r\n"...)
	c.endAppended(a, optional)
}
