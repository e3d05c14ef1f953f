package commands

import (
	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/internal/guard"
)

// A module that forgets the partition key names a stream under the key of all zeros. That is a valid key, and modules
// of earlier releases may keep their streams under it. So the session refuses only what is surely a mistake.

// missingKey refuses an append whose partition key is not set, since no other command would find its events. Only
// Sequential commands are checked, which could never append under that key.
func missingKey(c *Call) error {
	if a := c.req.append; a != nil && c.req.sequential && a.Transaction.Key == uuid.Nil {
		return guard.Invalidf("the transaction has no partition key: set Transaction.Key, for example with route.HomeOf")
	}
	return nil
}

// streamWithoutKey returns the id of the stream that a query names under the key of all zeros, or "".
func streamWithoutKey(q *event.Query) string {
	var stream *event.StreamKey
	switch {
	case q == nil:
	case q.Kind == event.ScanStream, q.Kind == event.LastVersion, q.Kind == event.Forget && trims(q.Deletion):
		stream = &q.Stream
	case q.Kind == event.PullEvents:
		stream = q.Pull.Sources[0].Stream
	}
	if stream == nil || stream.Key != uuid.Nil {
		return ""
	}
	return stream.ID
}

func trims(d *event.Deletion) bool {
	return d.Kind == event.TrimToLength || d.Kind == event.TrimToVersion
}

// checkKey takes the answer to a module's query, or to a lookup of its own, and reports whether it has started another
// lookup. It fails a query without a key whose stream exists under its default key, and not under that of all zeros.
func (s *Session) checkKey(c *Call) (started bool) {
	q, lookup := c.req.query, c.req.keyLookup
	c.req.keyLookup = nil
	stream := streamWithoutKey(q)
	switch {
	case stream == "" || q.Err != nil || q.Found:
	case lookup == nil:
		s.lookUpKey(c, event.StreamKey{ID: stream, Key: route.HomeOf(stream)})
	case lookup.Err != nil: // nothing is known against the answer
	case lookup.Stream.Key != uuid.Nil && lookup.Found:
		s.lookUpKey(c, event.StreamKey{ID: stream}) // not every kind of query sets Found
	case lookup.Stream.Key == uuid.Nil && !lookup.Found:
		q.Err = guard.Invalidf("the query has no partition key, and stream %q exists under its default key: "+
			"set StreamKey.Key with route.HomeOf", stream)
	}
	return c.req.keyLookup != nil
}

func (s *Session) lookUpKey(c *Call, stream event.StreamKey) {
	c.req.keyLookup = &event.Query{Token: c.seq, Selection: event.Selection{
		Kind: event.LastVersion, Stream: stream, Partition: route.PartitionOf(stream.Key, s.partitions),
	}}
	s.store.Query(s.env, c.req.keyLookup)
}
