package commands

import (
	"encoding/binary"
	"strconv"

	"sierradb/core/event"
	"sierradb/internal/base/varint"
)

// With PACKED before the key, all events of a transaction are one argument. docs/internals/packed-pages.md defines the
// format. Each event is turned back into the words of the plain form, so that both forms have the same parser, and
// with it the same checks and errors.
//
// A binary encoding would need checks and errors of its own. The form is an option of the plain commands, so that
// metrics, the slow log and proxies see the same names. A client learns of it from COMMAND DOCS. It can't simply try
// the form and fall back, because the node would have stored the later appends of a pipeline before the refused one is
// sent again.

const notePackedAppend = "With PACKED directly before the partition key, all events are one binary argument, and the " +
	"reply is shorter. Such a [packed append](../internals/packed-pages.md#packed-appends) is meant for " +
	"client libraries."

// addedPacked has to stay in the history: the Go client of 0.11.0 sends PACKED only if COMMAND DOCS has this text.
var addedPacked = Change{"0.10.0", "Added PACKED."}

var (
	packedAppendWord    = Keywords{"PACKED"}
	packedID, packedTag = []byte("EVENT_ID"), []byte("TAG")
	packedDue           = []byte(dueWord)
	packedOptions       = [][]byte{[]byte("EXPECTED_VERSION"), []byte("TIMESTAMP"), []byte("PAYLOAD"), []byte("METADATA")}
)

const (
	packedTagsMax = 255
	// packedHasDue is added to the count of an event's tags if a due time follows them.
	packedHasDue = packedTagsMax + 1
)

// packedEvents reads the last argument of a packed append, and checks its structure. Afterwards, the words of a are
// those of the first event, and rest has the other events.
func (a *Args) packedEvents(takesTags bool) (rest varint.Reader, count int) {
	total := a.next // the plain form has as many words before its events: it lacks PACKED, but its name counts
	rest.Rest = a.Bytes("events")
	if a.End() != nil {
		return varint.Reader{}, 0
	}
	words := make([][]byte, 0, 32) // enough for two events with a few tags
	for r := rest; len(r.Rest) > 0 && a.err == nil; count++ {
		var hasTags bool
		words, hasTags = unpackEvent(words[:0], &r)
		total += len(words)
		if r.Bad {
			a.Fail(Errorf(InvalidArg, "packed event %d is incomplete, or has more than %d tags", count, packedTagsMax))
		} else if hasTags && !takesTags {
			a.Fail(Errorf(InvalidArg, "packed event %d has tags, which need ETAPPEND", count))
		}
	}
	if total > a.wordsMax {
		a.Fail(Errorf(Err, "Protocol error: command of %d arguments exceeds the limit of %d (limits.arguments)",
			total, a.wordsMax))
	}
	a.words, a.next, a.hasBinaryIDs = words[:0], 0, true
	a.unpackNext(&rest)
	return rest, min(count, event.EventsMax)
}

// unpackNext replaces the words that were read by those of the next packed event, if there is one. The parser stays
// one event behind, because it finds the end of an event by the word that follows.
func (a *Args) unpackNext(rest *varint.Reader) {
	if len(rest.Rest) > 0 {
		unread := a.words[:copy(a.words, a.words[a.next:])]
		a.words, _ = unpackEvent(unread, rest)
		a.next = 0
	}
}

// unpackEvent appends the words of the next event. Its id stays binary.
func unpackEvent(words [][]byte, r *varint.Reader) (_ [][]byte, hasTags bool) {
	text := func() []byte {
		if b := r.Bytes(); b != nil {
			return b
		}
		return []byte{} // nil would be a null argument
	}
	words = append(words, text(), text(), packedID, r.Take(16))
	for _, keyword := range packedOptions {
		if value := r.Bytes(); len(value) > 0 {
			words = append(words, keyword, value)
		}
	}
	count := r.AtMost(packedHasDue + packedTagsMax)
	tags := count % packedHasDue
	for range tags {
		words = append(words, packedTag, text())
	}
	if count >= packedHasDue {
		words = append(words, packedDue, strconv.AppendUint(nil, r.Uint(), 10))
	}
	return words, tags > 0
}

// packedResults returns the field events of the reply to a packed append.
func packedResults(assigned []event.Assigned) []byte {
	rows := make([]byte, 0, 16*len(assigned))
	for i := range assigned {
		rows = binary.LittleEndian.AppendUint64(rows, uint64(assigned[i].Version))
		rows = binary.LittleEndian.AppendUint64(rows, uint64(assigned[i].Timestamp))
	}
	return rows
}
