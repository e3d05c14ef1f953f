package main

import (
	"encoding/hex"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/route"
)

// routedAppends is the script of a client that appends at the leaders. As in the Go client, each append has an event
// id, and names the highest tick that any connection of the client has got.
type routedAppends struct {
	streams []routedStream
	tail    []byte        // the payload
	tick    *atomic.Int64 // nil: the nodes are of a release without AFTER_TICK
	chance  *actor.Rand
}

type routedStream struct {
	id  string
	key uuid.UUID
}

func newRoutedAppends(streams []string, tick *atomic.Int64) *routedAppends {
	s := &routedAppends{tick: tick, chance: actor.NewRand(rand.Uint64())} // no id of an earlier sample may come again
	s.tail = resp3.AppendBulk(resp3.AppendBulkString(nil, "PAYLOAD"), newPayload(0))
	for _, id := range streams {
		s.streams = append(s.streams, routedStream{id, route.HomeOf(id)})
	}
	return s
}

func (s *routedAppends) batch(dst []byte, n int) []byte {
	words := 7
	if s.tick != nil {
		words += 2
	}
	var text [36]byte
	for range n {
		stream := &s.streams[s.chance.Intn(len(s.streams))]
		dst = appendWords(resp3.AppendArray(dst, words), "EAPPEND", stream.id, "Bench", "EVENT_ID")
		dst = resp3.AppendBulk(dst, appendUUID(text[:0], event.NewID(s.chance, time.Now().UnixMilli(), stream.key)))
		dst = append(dst, s.tail...)
		if s.tick != nil {
			dst = resp3.AppendBulk(appendWords(dst, "AFTER_TICK"), strconv.AppendInt(text[:0], s.tick.Load(), 10))
		}
	}
	return dst
}

func (s *routedAppends) check(r reply) string {
	if r.failed != "" || s.tick == nil {
		return r.failed
	}
	if r.tick == 0 {
		return "the reply to EAPPEND has no tick"
	}
	for old := s.tick.Load(); old < r.tick && !s.tick.CompareAndSwap(old, r.tick); {
		old = s.tick.Load()
	}
	return ""
}

// appendUUID is UUID.String without an allocation.
func appendUUID(dst []byte, id uuid.UUID) []byte {
	for _, part := range [...][]byte{id[:4], id[4:6], id[6:8], id[8:10]} {
		dst = append(hex.AppendEncode(dst, part), '-')
	}
	return hex.AppendEncode(dst, id[10:])
}
