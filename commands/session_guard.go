package commands

import (
	"fmt"

	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/internal/base/guard"
)

// The session guards the node against the modules that a program has added to the built-in ones. The store never gets
// such a module's own request, but a checked copy of it. A module that misuses the API fails its command, and one that
// panics also ends its connection. That is safe because a module can change only its own command and connection.
//
// Built-in commands are not guarded. They change the state of the session, so their panics end the process.

// ModuleFault is the fact that a module has panicked or misused the API. The session reports it to
// [sierradb/core/actor.Hooks.Observe] while the module's code is still on the stack, if it has run at all.
type ModuleFault struct {
	Command  string // the name in the Spec
	Cause    string // completes a sentence that begins with the name
	Panicked bool   // the session closes the connection
}

func (f *ModuleFault) String() string { return "the module " + f.Command + " " + f.Cause }

// misuse fails the command, because its module has broken a rule of the API.
func (c *Call) misuse(format string, args ...any) {
	f := &ModuleFault{Command: c.spec().Name, Cause: fmt.Sprintf(format, args...)}
	if !c.guarded {
		panic("commands: " + f.String())
	}
	if c.fault == nil {
		c.noteFault(f)
	}
}

// contain recovers from a panic of the module. Each function that calls a guarded module defers it.
func (c *Call) contain() {
	if p := recover(); p != nil {
		c.noteFault(&ModuleFault{Command: c.spec().Name, Cause: fmt.Sprintf("panicked: %v", p), Panicked: true})
	}
}

// enterModule tells the runner that the module's code runs, until the caller calls LeaveModule of the result.
func (c *Call) enterModule(isReading bool) guard.Watch {
	watch, ok := c.s.env.Turn.(guard.Watch)
	if !ok {
		return noWatch{}
	}
	watch.EnterModule(c.spec().Name, isReading)
	return watch
}

// noWatch is the [guard.Watch] of a session in the simulator.
type noWatch struct{}

func (noWatch) EnterModule(string, bool) {}
func (noWatch) LeaveModule()             {}

func (c *Call) noteFault(f *ModuleFault) {
	c.fault = f
	c.s.env.Hooks.Observe(f)
}

// failureCode is the code of an error that the session answers in place of the module.
func (c *Call) failureCode() Code {
	if c.wrote {
		return DBOpFailed // its outcome is unknown, whereas ERR says that nothing was done
	}
	return Err
}

// checkReply replaces the reply of a guarded module by an error if the module has failed, or if the reply is not one
// value: the client would take the rest for the replies to its next commands.
func (s *Session) checkReply(c *Call) {
	if reply := c.buf[c.start:]; c.fault == nil && len(reply) > 0 {
		switch n, err := resp3.Length(reply); {
		case err != nil:
			c.misuse("built a reply that clients can't read: %v", err)
		case n == 0:
			c.misuse("built an incomplete reply: a map or an array has fewer elements than it announces")
		case n < len(reply):
			c.misuse("built more than one reply: several values need a map or an array, and nothing may follow Fail")
		}
	}
	if c.fault == nil {
		return
	}
	why := &Error{c.failureCode(), c.fault.String()}
	c.Fail(why)
	c.cmd = nil // its state is unknown, so it is not used again
	if (c.fault.Panicked || c.subscribes()) && !s.closing {
		s.closing, s.closeReason = true, why
		s.store.CancelWaits(s.env, true)
	}
}

// subscribes reports whether the module has run ESUB or EPSUB, which only the end of the connection undoes.
func (c *Call) subscribes() bool {
	is := func(q *event.Query) bool { return q != nil && q.Kind == event.Subscribe && isSessions(q.Subscription) }
	return c.subscription != nil || is(c.req.query) || is(c.next.query)
}

// askOwnRefusal calls the Refusal that a module has set in its group request.
func (c *Call) askOwnRefusal(prefix string) (err error) {
	defer c.enterModule(false).LeaveModule()
	defer c.contain()
	err = errModuleFailed // stays if the module panics
	if why := c.req.ownRefusal(prefix); why != nil {
		return &Error{Coded(why).Code, Coded(why).Text} // the store must call no method of the module's error
	}
	return nil
}

var errModuleFailed = Errorf(Err, "the module has failed")
