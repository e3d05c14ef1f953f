// Package progress encodes the batches in which a bucket of format 7 stores the progress of its consumer groups. It
// knows nothing of the content of a progress, so that the store can trim and restore batches.
package progress

import (
	"encoding/binary"
	"errors"
	"math"

	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/internal/base/varint"
)

// Stream is the stream of each own partition that has the batches, and EventName is the name of its events.
const (
	Stream    = event.LatestPrefix + "progress"
	EventName = "batch"
)

// Key is Stream with its partition key.
var Key = event.StreamKey{Key: route.HomeOf(Stream), ID: Stream}

// Batch has the progress of some groups. A group goes on from the newest batch that has it.
type Batch struct {
	// From is the version of the oldest batch that has the newest progress of some group. Earlier ones may be trimmed.
	From uint64
	// LostBefore is 0 unless a batch was lost. Then a group that was created before this time, in milliseconds since
	// 1970, and that no batch has, must not begin anew: the lost batch may have had its progress.
	LostBefore int64
	Entries    []Entry
}

// Entry is the encoded progress of the group with an ID.
type Entry struct {
	Group    uint32
	Progress []byte
}

// Size is how many bytes the entry takes in a batch at most.
func (e Entry) Size() int { return 2*binary.MaxVarintLen32 + len(e.Progress) }

// ErrMalformed is returned for bytes that are no batch.
var ErrMalformed = errors.New("a batch with the progress of groups can't be decoded")

// Encode returns the batch as it is stored.
func (b *Batch) Encode() []byte {
	out := varint.Append(nil, b.From, uint64(b.LostBefore), uint64(len(b.Entries)))
	for _, e := range b.Entries {
		out = varint.AppendBytes(varint.Append(out, uint64(e.Group)), e.Progress)
	}
	return out
}

// Decode returns the batch of an event of Stream. The entries share the memory of its payload.
func Decode(ev *event.Event) (Batch, error) {
	r := varint.Reader{Rest: ev.Payload}
	b := Batch{From: r.AtMost(uint64(ev.Version)), LostBefore: int64(r.AtMost(math.MaxInt64))}
	for range r.Count(2) {
		b.Entries = append(b.Entries, Entry{Group: uint32(r.AtMost(math.MaxUint32)), Progress: r.Bytes()})
	}
	if r.Bad {
		return Batch{}, ErrMalformed
	}
	return b, nil
}
