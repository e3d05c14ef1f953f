package session

import (
	"sierradb/commands"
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
	case q.Kind == event.GetEvent:
		streams = u.Read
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

// eventRefusal is for GetEvent, which needs the right to read any stream.
func eventRefusal(u *access.User, _ *event.Query) *commands.Error {
	if len(u.Read) == 0 {
		return readRefusal(u, access.AllStreams)
	}
	return nil
}

// refuseUnreached fails a GetEvent that has found nothing in the streams of its user. "Not found" would be untrue if
// another stream has the event, and a program with too few rights would take the event for missing.
func (c *call) refuseUnreached() {
	if q := c.req.query; q.MayReach != nil && q.Err == nil && !q.Found {
		q.Err = commands.Errorf(commands.NoPerm,
			"no stream that user %s may read has the event %s, or it is trimmed: a search of all "+
				"streams needs read=*, and the user has read=%s", c.User.Name, q.ID, c.User.Read)
	}
}
