package commands

import (
	"slices"
	"strconv"

	"sierradb/commands/resp3"
	"sierradb/core/event"
)

// Event adds a stored event as a map. Most of the time for a scan is spent here, so keys are
// written together with the type bytes of their values. Keys are simple strings, which
// SierraDB's clients look for. Names, ids of streams and data are bulk strings, since text from
// clients may contain line breaks.
func (c *Call) Event(ev *event.Event) { c.buf = appendEvent(c.buf, c.proto, ev, nil) }

// appendedEvent adds the reply to the append of one event. An added module gets the same bytes from [Call.Map],
// [Call.Simple], [Call.UUID] and [Call.Uint]. This is the most frequent reply, so its keys are written as in
// [Call.Event].
func (c *Call) appendedEvent(a *event.Append, optional replyFields) {
	t, assigned := &a.Transaction, &a.Assigned[0]
	c.appendedMap(6, optional)
	b := appendUUID(append(c.buf, "+event_id\r\n+"...), assigned.ID)
	b = appendUUID(append(b, "\r\n+partition_key\r\n+"...), t.Key)
	b = strconv.AppendUint(append(b, "\r\n+partition_id\r\n:"...), uint64(t.Partition), 10)
	b = strconv.AppendUint(append(b, "\r\n+partition_sequence\r\n:"...), uint64(a.First), 10)
	b = strconv.AppendUint(append(b, "\r\n+stream_version\r\n:"...), uint64(assigned.Version), 10)
	b = strconv.AppendInt(append(b, "\r\n+timestamp\r\n:"...), assigned.Timestamp, 10)
	c.buf = append(b, "\r\n"...)
	c.endAppended(a, optional)
}

// appendEvent appends an event, with the position behind it unless that is nil.
func appendEvent(b []byte, p resp3.Proto, ev *event.Event, behind []byte) []byte {
	pairs := eventPairs(ev)
	if behind != nil {
		pairs++
	}
	b = resp3.AppendMap(b, p, pairs)
	if behind != nil {
		b = resp3.AppendBulk(append(b, "+position\r\n"...), behind)
	}
	return appendEventPairs(b, ev)
}

// eventPairs returns the number of an event's fields. Programs may count them, so tags is one only if there are any.
func eventPairs(ev *event.Event) int {
	if ev.Tags != "" {
		return 12
	}
	return 11
}

// appendEventPairs makes room once, and then stores at offsets. A store may reach beyond its text, since the next one
// overwrites that.
func appendEventPairs(b []byte, ev *event.Event) []byte {
	start := len(b)
	b = slices.Grow(b, pairsOverhead+len(ev.Stream)+len(ev.Name)+len(ev.Metadata)+len(ev.Payload))
	w := b[start:cap(b)]
	const id, key = len("+event_id\r\n+"), len("+event_id\r\n+") + uuidLen + len("\r\n+partition_key\r\n+")
	head := (*[pairsOverhead]byte)(w)
	copy(head[:], "+event_id\r\n+")
	putUUID((*[uuidLen]byte)(head[id:]), &ev.ID)
	copy(head[id+uuidLen:], "\r\n+partition_key\r\n+")
	putUUID((*[uuidLen]byte)(head[key:]), &ev.Key)
	n := putNumber(w, putLabel(w, key+uuidLen, &labelPartition), uint64(ev.Partition))
	n = putLabel(w, n, &labelTransaction)
	if ev.Transaction == ev.ID {
		*(*[uuidLen]byte)(w[n:]) = [uuidLen]byte(head[id:])
	} else {
		putUUID((*[uuidLen]byte)(w[n:]), &ev.Transaction)
	}
	n = putNumber(w, putLabel(w, n+uuidLen, &labelSequence), uint64(ev.Sequence))
	n = putNumber(w, putLabel(w, n, &labelVersion), uint64(ev.Version))
	n = putLabel(w, n, &labelTimestamp)
	if ev.Timestamp < 0 { // an event of a module
		n = len(strconv.AppendInt(w[:n], ev.Timestamp, 10))
	} else {
		n = putNumber(w, n, uint64(ev.Timestamp))
	}
	n = putEnd(w, putNumber(w, putLabel(w, n, &labelStream), uint64(len(ev.Stream))))
	n += copy(w[n:], ev.Stream)
	n = putEnd(w, putNumber(w, putLabel(w, n, &labelName), uint64(len(ev.Name))))
	n += copy(w[n:], ev.Name)
	n = putEnd(w, putNumber(w, putLabel(w, n, &labelMetadata), uint64(len(ev.Metadata))))
	n += copy(w[n:], ev.Metadata)
	n = putEnd(w, putNumber(w, putLabel(w, n, &labelPayload), uint64(len(ev.Payload))))
	n += copy(w[n:], ev.Payload)
	b = b[:start+putEnd(w, n)]
	if ev.Tags != "" {
		b = appendTags(b, ev.Tags)
	}
	return b
}

// pairsOverhead is more than the pairs of an event take beside its texts and data, with the longest numbers and the
// reach of the last store.
const pairsOverhead = 448

var (
	labelPartition   = newLabel("\r\n+partition_id\r\n:")
	labelTransaction = newLabel("\r\n+transaction_id\r\n+")
	labelSequence    = newLabel("\r\n+partition_sequence\r\n:")
	labelVersion     = newLabel("\r\n+stream_version\r\n:")
	labelTimestamp   = newLabel("\r\n+timestamp\r\n:")
	labelStream      = newLabel("\r\n+stream_id\r\n$")
	labelName        = newLabel("\r\n+event_name\r\n$")
	labelMetadata    = newLabel("\r\n+metadata\r\n$")
	labelPayload     = newLabel("\r\n+payload\r\n$")
)

func appendTags(b []byte, tags event.Tags) []byte {
	b = resp3.AppendArray(append(b, "+tags\r\n"...), tags.Len())
	for tag := range tags.All() {
		b = resp3.AppendBulkString(b, tag)
	}
	return b
}
