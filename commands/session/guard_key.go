package session

import (
	"cmp"

	"github.com/google/uuid"

	"sierradb/core/event"
	"sierradb/internal/base/guard"
)

// A module that forgets the partition key names a stream under the key of all zeros. That is a valid key, under which a
// store may have streams. So the session mostly just logs a warning.

// missingKey refuses an append whose partition key is not set, since no other command would find its events. Only
// Sequential commands are checked, which could never append under that key.
func missingKey(c *call) error {
	if a := c.req.append; a != nil && c.req.sequential && a.Transaction.Key == uuid.Nil {
		return cmp.Or(c.Keyless,
			guard.Invalidf("the transaction has no partition key: set Transaction.Key, for example with route.HomeOf"))
	}
	return nil
}

// lacksKey reports whether a query names a stream under the key of all zeros.
func lacksKey(q *event.Query) bool {
	var stream *event.StreamKey
	switch {
	case q.Kind == event.ScanStream, q.Kind == event.LastVersion, q.Kind == event.Delete && trims(q.Deletion):
		stream = &q.Stream
	case q.Kind == event.PullEvents:
		stream = q.Pull.Sources[0].Stream
	}
	return stream != nil && stream.Key == uuid.Nil
}

func trims(d *event.Deletion) bool {
	return d.Kind == event.TrimToLength || d.Kind == event.TrimToVersion
}
