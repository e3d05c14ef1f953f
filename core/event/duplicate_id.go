package event

import (
	"encoding/binary"
	"slices"

	"github.com/google/uuid"
)

// filteredMax is the most events for which DuplicateID makes no map. Ids that a client has chosen to collide in the
// filter cost a comparison of each pair.
const filteredMax = 256

// DuplicateID returns an id that two of the events have. It passes over events that have no id yet.
func DuplicateID(events []NewEvent) (id uuid.UUID, found bool) {
	if len(events) < 2 {
		return uuid.Nil, false
	}
	var seen map[uuid.UUID]bool
	if len(events) > filteredMax {
		seen = make(map[uuid.UUID]bool, len(events))
	}
	var filter [64]uint64 // 12 bits of a hash select a bit
	for i := range events {
		id = events[i].ID
		switch {
		case !events[i].hasID():
		case seen != nil:
			found = seen[id]
			seen[id] = true
		default:
			bit := (binary.BigEndian.Uint64(id[:]) ^ binary.BigEndian.Uint64(id[8:])) * 0x9e3779b97f4a7c15 >> 52
			found = filter[bit/64]&(1<<(bit%64)) != 0 &&
				slices.ContainsFunc(events[:i], func(e NewEvent) bool { return e.ID == id && e.hasID() })
			filter[bit/64] |= 1 << (bit % 64)
		}
		if found {
			return id, true
		}
	}
	return uuid.Nil, false
}

func (e *NewEvent) hasID() bool { return e.GivenID || e.ID != uuid.Nil }
