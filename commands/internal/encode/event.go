// Package encode writes events in RESP, for the replies of commands and the pushes of subscriptions.
package encode

import (
	"slices"
	"strconv"

	"sierradb/commands/resp3"
	"sierradb/core/event"
)

// Form says how a connection wants the maps of events.
type Form struct {
	Proto       resp3.Proto
	CommitTimes bool // CLIENT COMMIT-TIMES ON
}

// AppendEvent appends an event, with the position behind it unless that is nil.
func AppendEvent(b []byte, f Form, ev *event.Event, behind []byte) []byte {
	pairs := EventPairs(f, ev)
	if behind != nil {
		pairs++
	}
	b = resp3.AppendMap(b, f.Proto, pairs)
	if behind != nil {
		b = resp3.AppendBulk(append(b, "+position\r\n"...), behind)
	}
	return AppendEventPairs(b, f, ev)
}

// EventPairs returns the number of an event's fields. Programs may count them, so only an event with tags or a due
// time has the field for these, and only a connection that has asked for commit times gets them.
func EventPairs(f Form, ev *event.Event) int {
	pairs := 11
	if f.showsCommitTime(ev) {
		pairs++
	}
	if ev.Tags != "" {
		pairs++
	}
	if ev.Due != 0 {
		pairs++
	}
	return pairs
}

func (f Form) showsCommitTime(ev *event.Event) bool { return f.CommitTimes && ev.CommitTime != 0 }

// AppendEventPairs makes room once, and then stores at offsets. A store may reach beyond its text, since the next one
// overwrites that.
func AppendEventPairs(b []byte, f Form, ev *event.Event) []byte {
	start := len(b)
	b = slices.Grow(b, pairsOverhead+len(ev.Stream)+len(ev.Name)+len(ev.Metadata)+len(ev.Payload))
	w := b[start:cap(b)]
	const id, key = len("+event_id\r\n+"), len("+event_id\r\n+") + UUIDLen + len("\r\n+partition_key\r\n+")
	head := (*[pairsOverhead]byte)(w)
	copy(head[:], "+event_id\r\n+")
	putUUID((*[UUIDLen]byte)(head[id:]), &ev.ID)
	copy(head[id+UUIDLen:], "\r\n+partition_key\r\n+")
	putUUID((*[UUIDLen]byte)(head[key:]), &ev.Key)
	n := putNumber(w, putLabel(w, key+UUIDLen, &labelPartition), uint64(ev.Partition))
	n = putLabel(w, n, &labelTransaction)
	if ev.Transaction == ev.ID {
		*(*[UUIDLen]byte)(w[n:]) = [UUIDLen]byte(head[id:])
	} else {
		putUUID((*[UUIDLen]byte)(w[n:]), &ev.Transaction)
	}
	n = putNumber(w, putLabel(w, n+UUIDLen, &labelSequence), uint64(ev.Sequence))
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
	if f.showsCommitTime(ev) {
		n = putNumber(w, putLabel(w, n, &labelCommitTime), uint64(ev.CommitTime))
	}
	b = b[:start+putEnd(w, n)]
	if ev.Tags != "" {
		b = AppendTags(b, ev.Tags)
	}
	if ev.Due != 0 {
		b = resp3.AppendInt(append(b, "+due\r\n"...), ev.Due)
	}
	return b
}

// pairsOverhead is more than the pairs of an event take beside its texts and data, with the longest numbers and the
// reach of the last store.
const pairsOverhead = 480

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
	labelCommitTime  = newLabel("\r\n+commit_time\r\n:")
)

func AppendTags(b []byte, tags event.Tags) []byte {
	b = resp3.AppendArray(append(b, "+tags\r\n"...), tags.Len())
	for tag := range tags.All() {
		b = resp3.AppendBulkString(b, tag)
	}
	return b
}

// EventOverhead is more than an event takes in a reply in addition to its data and its stream.
const EventOverhead = 512

// EventSize returns an upper bound of the size of an event in a reply.
func EventSize(ev *event.Event) int {
	size := EventOverhead + len(ev.Stream) + len(ev.Name) + len(ev.Metadata) + len(ev.Payload)
	if ev.Tags != "" {
		size += len("+tags\r\n*32\r\n") + len(ev.Tags) + ev.Tags.Len()*len("$255\r\n\r\n")
	}
	if ev.Due != 0 {
		size += len("+due\r\n:281474976710655\r\n")
	}
	return size
}
