package bulk

import (
	"encoding/binary"
	"strconv"

	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"

	"github.com/google/uuid"
)

const (
	// EventName is the name of every event.
	EventName = "OrderPlaced"
	// PayloadBytes is the size of every payload. Payloads don't compress.
	PayloadBytes = 256
)

// firstTime is the time of the first event, in milliseconds since 1970: the beginning of 2026.
// One event follows each millisecond.
const firstTime = 1_767_225_600_000

// An Event is an event of [Contents].
type Event struct {
	ID       uuid.UUID
	Stream   int       // its number
	StreamID string    // and its id
	Key      uuid.UUID // partition key, derived from that id
	Time     int64     // milliseconds since 1970
	Tag      string    // "" if it has none
	Payload  [PayloadBytes]byte
}

// OwnID says whether the id of event i is of version 4, as clients make them. The other half has
// ids that a server made.
func OwnID(i int) bool { return i%2 == 1 }

// Event sets ev to event i.
func (c *Contents) Event(i int, ev *Event) {
	var chance actor.Rand
	chance.Seed(actor.Mix(c.o.Seed) + uint64(i))
	ev.Stream, ev.Time = c.StreamOf(i), firstTime+int64(i)
	ev.StreamID = c.Stream(ev.Stream)
	ev.Key = route.KeyOf(ev.StreamID)
	ev.Tag = ""
	if c.o.TagEach > 0 && i%c.o.TagEach == 0 {
		ev.Tag = "customer:" + strconv.Itoa(i)
	}
	if OwnID(i) {
		ev.ID = event.NewTransactionID(&chance)
	} else {
		ev.ID = event.NewID(&chance, ev.Time, ev.Key)
	}
	for at := 0; at < PayloadBytes; at += 8 {
		binary.LittleEndian.PutUint64(ev.Payload[at:], chance.Uint64())
	}
}
