package client

import (
	"encoding/binary"
	"slices"
	"strings"
	"time"
)

// docs/internals/packed-pages.md defines how due times are packed.
const (
	packedHasDue  = packedTagsMax + 1
	packedDueSize = 12
)

// dueMillis returns the due time of an event in milliseconds since 1970. It rounds up, so that no job comes early.
// It is never negative, because a node could read such a number in a transaction as the name of a further event.
func (e *NewEvent) dueMillis() int64 { return max(e.Due.Add(time.Millisecond-1).UnixMilli(), 0) }

// storedDue returns the Due that a reader gets.
func (e *NewEvent) storedDue() time.Time {
	if e.Due.IsZero() {
		return time.Time{}
	}
	return time.UnixMilli(e.dueMillis())
}

// looksLikeDue reports whether a node would read an event's stream and name as the due time of the event before.
func (e *NewEvent) looksLikeDue() bool {
	return strings.EqualFold(e.Stream, "DUE") && strings.Trim(e.Name, "+0123456789") == ""
}

// checkDueTimes refuses a transaction whose due times a node would store as further events.
func (c *command) checkDueTimes(n *Node) error {
	hasDue := func(e NewEvent) bool { return !e.Due.IsZero() }
	if n.isPreviousRelease() && slices.ContainsFunc(c.events, hasDue) {
		return invalidArg("due times need store format 8: upgrade all nodes, and send ECLUSTER UPGRADE")
	}
	return nil
}

// unpackDueTimes gives the events of a packed page the due times in its field dues.
func unpackDueTimes(events []Event, dues Value) error {
	le := binary.LittleEndian
	for record := range slices.Chunk(dues.Str, packedDueSize) {
		if len(record) < packedDueSize || uint64(le.Uint32(record)) >= uint64(len(events)) {
			return unexpected("a packed page whose due times are those of its events", dues)
		}
		events[le.Uint32(record)].Due = time.UnixMilli(int64(le.Uint64(record[4:]))).UTC()
	}
	return nil
}
