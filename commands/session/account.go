package session

import (
	"cmp"
	"errors"

	"sierradb/commands"
	"sierradb/commands/internal/clienttext"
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
	// isSurplus says that the connection exceeds the limit of its user, who is an admin. The server hears of no login,
	// so it closes such a connection soon, and a leak can't fill the node.
	isSurplus bool
	lookups   int           // that the last condition took of which that is known
	slowAt    actor.Instant // the batch in which a command was last added to the slow log
}

// tooManyClients are the words of Redis, which client libraries know.
const tooManyClients = "max number of clients reached"

var (
	errNodeFull = commands.Errorf(commands.Err, tooManyClients)
	// errOnlyForOperators has a code after which clients connect again, since this one has got past its login.
	errOnlyForOperators = commands.Errorf(commands.Unavailable,
		tooManyClients+": this spare connection only serves commands such as "+
			"CLIENT and INFO. Close other connections with CLIENT KILL, and connect again")
)

// admit counts the connection for a user, or returns why it may not be one of that user's. An admin who may be an
// operator gets past both limits of connections, but then has only the commands that concern no events.
func (s *Session) admit(u *access.User, mayBeOperator bool) *commands.Error {
	mayExceed := u.Admin && mayBeOperator
	if s.o.Spare && !mayExceed {
		return s.turnAway(errNodeFull)
	}
	isSurplus := !s.meter.Admit(u, s.env.Now)
	if isSurplus && !mayExceed {
		s.env.Hooks.Sometimes("commands/too-many-connections")
		return s.turnAway(commands.Errorf(commands.Err,
			"%s: user %s has connections=%d on each node. Close some, or raise the limit in "+
				"the users file", tooManyClients, u.Name, u.Connections))
	}
	if s.o.Spare && !s.admitted || !s.o.Spare && !isSurplus {
		s.env.Out.LoggedIn = true
	}
	s.admitted, s.isSurplus = true, isSurplus
	return nil
}

// turnAway closes the connection after the present command, whose reply is why. A client that ignored the error would
// keep a place of the node.
func (s *Session) turnAway(why *commands.Error) *commands.Error {
	s.closing, s.closeReason = true, why
	return why
}

// admissionRefusal returns the error for a command on a connection that is one too many, or nil.
func (s *Session) admissionRefusal(spec *commands.Spec, args [][]byte) *commands.Error {
	switch {
	case s.admitted && !s.o.Spare && !s.isSurplus:
	case s.admitted && spec.Flags&commands.Connection == 0:
		return s.turnAway(errOnlyForOperators)
	case s.admitted:
		s.env.Out.LoggedIn = s.env.Out.LoggedIn || s.o.Spare && isOfOperators(spec, args)
	case mayPrecedeLogin(spec, args):
	case s.login.User != nil:
		return s.admit(s.login.User, isOfOperators(spec, args))
	case s.o.Spare:
		return s.turnAway(errNodeFull)
	}
	return nil
}

// isOfOperators reports whether a command looks at the node or at other clients. Where the default user is an admin
// without a password, only the first command tells an operator from an application. The application has to be refused
// while it connects, so that it tries another node.
func isOfOperators(spec *commands.Spec, args [][]byte) bool {
	if spec.Name == "CLIENT" {
		return len(args) > 0 && (clienttext.IsWord(args[0], "LIST") || clienttext.IsWord(args[0], "KILL"))
	}
	return spec.Group == "server" && spec.Flags&commands.Connection != 0
}

// statusName is what `sierradb status` calls its connection.
const statusName = "sierradb-status"

// admitGreeter admits a client that has a login, and whose HELLO gives the connection a name, or "".
func (s *Session) admitGreeter(name string) *commands.Error {
	if s.admitted {
		return nil
	}
	return s.admit(s.login.User, name == statusName)
}

// countAppend counts an append that the store has answered. Its command counts as the first unit of its work.
func (s *Session) countAppend(a *event.Append) {
	s.meter.Pending.Work += load.WorkOf(&a.Transaction) - 1
	if a.Err == nil && !a.Repeated {
		s.meter.Pending.Appended += uint64(len(a.Transaction.Events))
	}
	if a.Transaction.Unless != nil {
		s.meter.Searched(s.lookupsOf(a))
	}
}

// A leader gives up a condition after lookupsMax. lookupsAssumed stands for a cost that nobody has told.
const lookupsMax, lookupsAssumed = 1024, 128

// lookupsOf returns what the condition of an append has cost. A leader on another node does not tell that, so the
// connection's last condition with a known cost stands in.
func (s *Session) lookupsOf(a *event.Append) int {
	if a.Lookups == 0 && errors.Is(a.Err, event.ErrTooLarge) {
		return lookupsMax
	}
	s.lookups = cmp.Or(a.Lookups, s.lookups, lookupsAssumed)
	return s.lookups
}
