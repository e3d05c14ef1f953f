package client

import (
	"crypto/md5"

	"github.com/google/uuid"
)

// IDFrom returns an event id that is the same each time a cause is handled, so that the event is stored once. The cause
// is the id of the event or request that leads to the new event, and purpose is a text that differs for each event of
// one cause. The clients in all languages return the same id.
//
// Ids are unique only within a partition, so a repeat that picks another one is stored again. [Once] sets such ids
// itself, and also knows which conflicts mean that the work is done.
func IDFrom(cause uuid.UUID, purpose string) uuid.UUID {
	id := uuid.UUID(md5.Sum([]byte(purpose + " " + cause.String())))
	id[6] = id[6]&0x0f | 0x30 // version 3
	id[8] = id[8]&0x3f | 0x80 // the variant of RFC 9562
	return id
}
