package fact

import (
	"sierradb/core/actor"
	"sierradb/core/status"
)

// Served is the fact that a command was answered. It is valid during Observe only.
type Served struct {
	Command string // as its module calls it; "" if there is no such command
	Code    string // of the error, "" without one
	Took    actor.Instant
}

// LoginRefused is the fact that a client gave a wrong name or password.
type LoginRefused struct {
	User    string // "" if there is no such user: the name might be a password
	Address string
}

// ClientKilled is the fact that one client has closed the connection of another.
type ClientKilled struct{ Client, By *status.Client }

// ClientsDenied is the fact that a node serves no clients because of Err, or does so again if that is nil.
type ClientsDenied struct{ Err error }

// ModuleFault is the fact that a module has panicked or misused the API. The session reports it to
// [actor.Hooks.Observe] while the module's code is still on the stack, if it has run at all.
type ModuleFault struct {
	Command  string // the name in the Spec
	Cause    string // completes a sentence that begins with the name
	Panicked bool   // the session closes the connection
}

func (f *ModuleFault) String() string { return "the module " + f.Command + " " + f.Cause }
