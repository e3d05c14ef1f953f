package session

import (
	"slices"

	"github.com/google/uuid"

	"sierradb/core/event"
)

// An extent is the part of a bucket that a request writes or can show. Rule S15 orders a read and an append only if
// their extents overlap.
//
// The smallest extent is a partition key, and not a stream, because a transaction may have all streams of its key. If
// the reply to an append has shown one part of another client's transaction, the next read must show the other part.
//
// The session makes the extent before it sends the request, since it must not look at an append that a replica has.
type extent struct {
	width     extentWidth
	partition event.PartitionID
	key       uuid.UUID

	// A request that names a stream without a key gets WRONGKEY if another key has a stream with that id.
	isHome       bool
	stream       string
	otherStreams []string // of a transaction
}

type extentWidth uint8

const (
	wholeBuckets extentWidth = iota // a position, for example, stands for all that is before it in the log
	wholePartition
	oneKey
)

func extentOfAppend(t *event.Transaction) extent {
	e := extent{width: oneKey, partition: t.Partition, key: t.Key, isHome: t.Home}
	if t.Unless != nil { // a condition is a read of the partition
		e.width = wholePartition
	}
	for i := range t.Events {
		if stream := t.Events[i].Stream; i == 0 {
			e.stream = stream
		} else if stream != t.Events[i-1].Stream {
			e.otherStreams = append(e.otherStreams, stream)
		}
	}
	return e
}

func extentOfQuery(q *event.Query) extent {
	e := extent{width: kindOf(q).width, partition: q.Partition}
	switch {
	case e.width == oneKey:
		e.key, e.isHome, e.stream = q.Stream.Key, q.Home, q.Stream.ID
	case isSearchOfPartition(q):
		e.width = wholePartition
	}
	return e
}

func isSearchOfPartition(q *event.Query) bool { return q.Kind == event.GetEvent && q.InPartition }

// affects reports whether an append with the extent e can change the reply to a read of its bucket.
func (e *extent) affects(read *extent) bool {
	switch {
	case read.width == wholeBuckets:
		return true
	case e.causesWrongKey(read):
		return true
	case e.width == wholePartition || read.width == wholePartition:
		return e.partition == read.partition
	}
	return e.key == read.key
}

// causesWrongKey reports whether an append with the extent e can make another request fail with WRONGKEY.
func (e *extent) causesWrongKey(other *extent) bool {
	return other.isHome && !e.isHome && e.key != other.key &&
		(e.stream == other.stream || slices.Contains(e.otherStreams, other.stream))
}

// follows reports whether the request of c has to wait for that of an earlier command, because one of them is an append
// that affects the other. An append also follows one that is held back, so that a bucket gets its appends in order.
func (c *call) follows(earlier *call) bool {
	r, e := &c.req, &earlier.req
	switch {
	case earlier.state == callDone, r.bucket != e.bucket && r.bucket != allBuckets && e.bucket != allBuckets:
		return false
	case r.append != nil && e.append != nil:
		if earlier.extent.causesWrongKey(&c.extent) { // the leader looks for other keys only among committed events
			return true
		}
		return earlier.state == callWaiting
	case r.append != nil:
		return c.extent.affects(&earlier.extent)
	}
	return e.append != nil && earlier.extent.affects(&c.extent)
}

// followsAny reports whether c follows one of the earlier commands, none of which goes alone. So none of them makes a
// further request, and the search continues where it has stopped the last time.
func (s *Session) followsAny(c *call) bool {
	for ; c.seq-c.unrelated > s.head; c.unrelated++ {
		if c.follows(s.at(c.seq - c.unrelated - 1)) {
			return true
		}
	}
	s.env.Hooks.Sometimes("commands/request-passes-unrelated")
	return false
}
