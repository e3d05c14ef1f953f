package session

import (
	"sierradb/core/actor"
	"sierradb/core/fact"
	"sierradb/core/status"
)

// description is what a session keeps only to say what its client is and does, for CLIENT LIST and the metrics.
type description struct {
	began actor.Instant
	// hasNews says that the reporter is told after this batch, without having asked: the session of a client that has
	// stopped reading can't answer, and it is that client which an operator looks for.
	hasNews bool
	served  fact.Served // reused, so that counting a command allocates nothing

	pages    pageProgress
	reported reportedProgress
}

// describe returns what the client is now.
func (s *Session) describe() *status.Client {
	c := &status.Client{
		ID: s.conn.ID, Address: s.o.Address, Name: s.conn.Name, LibName: s.conn.LibName, LibVersion: s.conn.LibVersion,
		Proto: int(s.conn.Proto), ReadOnly: s.conn.ReadOnly, Began: s.began, LastInput: max(s.began, s.lastInput),
	}
	if s.login.User != nil {
		c.User = s.login.User.Name
	}
	for _, l := range s.earlier {
		if l.User != nil {
			c.EarlierUsers = append(c.EarlierUsers, l.User.Name)
		}
	}
	s.describeProgress(c)
	return c
}

// count tells the metrics of a command whose reply is complete.
func (s *Session) count(c *call) {
	s.served = fact.Served{Code: c.Code, Took: s.env.Now - c.began}
	if c.Module != noModule {
		s.served.Command = s.set.All()[c.Module].Spec.Name
	}
	if s.served.Command != "PING" {
		s.pages.activeAt = c.began
	}
	s.env.Hooks.Observe(&s.served)
}
