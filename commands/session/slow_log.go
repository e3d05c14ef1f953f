package session

import (
	"strconv"
	"strings"

	"sierradb/core/event"
	"sierradb/internal/base/load"
)

// slowEntry returns the entry for a command whose request has just been answered, or nil if it needs none. It goes by
// the request and not by the arguments, so that no command can bring a secret into the log.
func (s *Session) slowEntry(c *call) *load.SlowCommand {
	now, q := s.env.Now, c.req.query
	if c.req.heavy() { // the session has read the events in this batch, perhaps from a slow disk
		now = s.meter.Ledger().Now(now)
	}
	if now-c.began < s.o.Slow || q != nil && q.Wait || s.slowAt == s.env.Now {
		return nil
	}
	e := &load.SlowCommand{
		Wall: s.env.Wall, Took: now - c.began, Command: c.spec().Name, User: c.User.Name, Address: s.o.Address,
		Name: s.conn.Name,
	}
	if q != nil {
		e.Subject = strings.Clone(subjectOf(q))
	} else if events := c.req.append.Transaction.Events; len(events) > 0 {
		e.Subject, e.Events = strings.Clone(events[0].Stream), len(events)
	}
	return e
}

// logSlow adds an entry, unless it is nil or its command goes on with another request.
func (s *Session) logSlow(c *call, e *load.SlowCommand) {
	if e != nil && c.state == callDone {
		s.slowAt = s.env.Now
		s.meter.Ledger().AddSlow(*e)
	}
}

func subjectOf(q *event.Query) string {
	switch kind := kindOf(q); {
	case q.Kind == event.UseGroup:
		return q.Group.Group.Name
	case kind.hasStream:
		return q.Stream.ID
	case q.Kind == event.ScanPartition || q.Kind == event.LastSequence:
		return strconv.Itoa(int(q.Partition))
	case q.Kind == event.PullEvents && len(q.Pull.Sources) > 0 && q.Pull.Sources[0].Stream != nil:
		return q.Pull.Sources[0].Stream.ID
	}
	return ""
}
