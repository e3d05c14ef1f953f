package commands

import (
	"sierradb/core/access"
	"sierradb/core/event"
)

// An event id names no stream, so the store applies the user's rights while it searches. An event of a foreign stream
// gets the same answer as one that does not exist.

// reachOf returns the [event.Query.MayReach] of a user's query. A request without a user is refused anyway.
func reachOf(u *access.User, q *event.Query) func(stream string) bool {
	var streams access.Streams
	switch {
	case u == nil:
		return nil
	case q.Kind == event.Delete && q.Deletion.Kind == event.EraseEvent:
		streams = u.Deletable()
	default:
		return nil
	}
	if streams.Cover(access.AllStreams) {
		return nil
	}
	return within(streams)
}

func within(streams access.Streams) func(stream string) bool {
	return func(stream string) bool { return streams.Cover(access.Pattern{Text: stream}) }
}
