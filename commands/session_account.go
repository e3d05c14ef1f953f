package commands

import (
	"errors"

	"sierradb/core/access"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/load"
)

// account is what a session needs to count its work, and to keep its user's limit of connections.
type account struct {
	meter *load.Meter
	// admitted says that the connection counts for the user of its login. A client that needs no password is admitted
	// by its first command, and not on arrival, since it may yet log in as another user.
	admitted bool
	slowAt   actor.Instant // the batch in which a command was last added to the slow log
}

// meterOf returns the meter that a node has given to a store. Programs implement Store without one.
func meterOf(store Store, address string) *load.Meter {
	if metered, ok := store.(interface{ Meter() *load.Meter }); ok && metered.Meter() != nil {
		return metered.Meter()
	}
	return load.NewLedger(nil).Open(0, address)
}

// tooManyClients are the words of Redis, which client libraries know.
const tooManyClients = "max number of clients reached"

var (
	errNodeFull = Errorf(Err, tooManyClients)
	// errOnlyForOperators has a code after which clients connect again, since this one has got past its login.
	errOnlyForOperators = Errorf(Unavailable, tooManyClients+": this spare connection only serves commands such as "+
		"CLIENT and INFO. Close other connections with CLIENT KILL, and connect again")
)

// admit counts the connection for a user, or returns why it may not be one of that user's.
func (s *Session) admit(u *access.User) *Error {
	if s.o.Spare && !u.Admin {
		return s.turnAway(errNodeFull)
	}
	if !s.meter.Admit(u, s.env.Now) {
		s.env.Hooks.Sometimes("commands/too-many-connections")
		return s.turnAway(Errorf(Err, "%s: user %s has connections=%d on each node. Close some, or raise the limit in "+
			"the users file", tooManyClients, u.Name, u.Connections))
	}
	s.admitted = true
	s.env.Out.LoggedIn = true
	return nil
}

// turnAway closes the connection after the present command, whose reply is why. A client that ignored the error would
// keep a place of the node.
func (s *Session) turnAway(why *Error) *Error {
	s.closing, s.closeReason = true, why
	return why
}

// admissionRefusal returns the error for a command on a connection that is one too many, or nil.
func (s *Session) admissionRefusal(spec *Spec) *Error {
	switch {
	case s.admitted && s.o.Spare && spec.Flags&Connection == 0:
		return s.turnAway(errOnlyForOperators)
	case s.admitted || spec.Right == NeedsNothing && spec.Flags&Connection != 0:
		return nil
	case s.o.Spare && (s.login.User == nil || !isOfOperators(spec)):
		return s.turnAway(errNodeFull)
	case s.login.User == nil:
		return nil
	}
	return s.admit(s.login.User)
}

// Where the default user is an admin without a password, only the first command tells an operator from an application.
// The application has to be refused while it connects, so that it tries another node.

func isOfOperators(spec *Spec) bool { return spec.Group == "server" || spec.Name == "CLIENT" }

// statusName is what `sierradb status` calls its connection.
const statusName = "sierradb-status"

// admitGreeter admits a client that has a login, and whose HELLO gives the connection a name, or "".
func (s *Session) admitGreeter(name string) *Error {
	switch {
	case s.admitted:
		return nil
	case s.o.Spare && name != statusName:
		return s.turnAway(errNodeFull)
	}
	return s.admit(s.login.User)
}

// conditionLookupsMax is after how many lookups a leader gives up a condition. It does not tell what others have cost.
const conditionLookupsMax = 1024

// countAppend counts an append that the store has answered. Its command counts as the first unit of its work.
func (s *Session) countAppend(a *event.Append) {
	s.meter.Pending.Work += load.WorkOf(&a.Transaction) - 1
	if a.Err == nil && !a.Repeated {
		s.meter.Pending.Appended += uint64(len(a.Transaction.Events))
	}
	if a.Transaction.Unless != nil && errors.Is(a.Err, event.ErrTooLarge) {
		s.meter.Searched(conditionLookupsMax)
	}
}
