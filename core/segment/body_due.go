package segment

import (
	"math"

	"sierradb/core/event"
)

// The flags of a body have no bit left, so a due time stands at the beginning of an event's list of tags: a zero byte,
// and then a u48. No earlier format has such a list, because there that byte is the length of a tag, which is never 0.

const dueSize = 1 + 6

// splitTagList returns the due time of a valid list, or 0, and its tags.
func splitTagList(list []byte) (due int64, tags event.Tags) {
	if len(list) > 0 && list[0] == 0 {
		return int64(get48(list[1:])), event.Tags(text(list[dueSize:]))
	}
	return 0, event.Tags(text(list))
}

// appendDue appends what stands for a due time in a list of tags.
func appendDue(dst []byte, due int64) []byte {
	var field [dueSize]byte
	put48(field[1:], uint64(due))
	return append(dst, field[:]...)
}

// needsTagLists reports whether some event of a transaction has tags or a due time.
func needsTagLists(txn *event.Transaction) bool {
	for i := range txn.Events {
		if ev := &txn.Events[i]; ev.Tags != "" || ev.Due != 0 {
			return true
		}
	}
	return false
}

// hasDue reports whether some event of a body with lists of tags has a due time.
func hasDue(data []byte) bool {
	var b Body
	err := b.decodeHead(math.MaxUint64, data)
	for h := (eventHead{end: b.eventsStart}); err == nil && h.end < len(data); {
		if h, err = b.eventAt(h.end); err == nil && h.tags > 0 && data[h.tagsStart] == 0 {
			return true
		}
	}
	return false
}
