package session

import (
	"fmt"

	"sierradb/commands"
	"sierradb/commands/resp3"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/internal/base/guard"
)

// The session guards the node against the modules that a program has added to the built-in ones. The store never gets
// such a module's own request, but a checked copy of it. A module that misuses the API fails its command, and one that
// panics also ends its connection. That is safe because a module can change only its own command and connection.
//
// Built-in commands are not guarded. They change the state of the session, so their panics end the process.
//
// The API makes the obvious way to write a module the correct one. A Func gets copies of events, and not views of a
// read buffer, although that allocates for each event. A session gives up its turn to read whenever the module's own
// code goes on after a read, and a timer takes the turn from a callback that hangs. Go can't end a goroutine from
// outside, so a module that hangs keeps its connection and its memory until the process ends.

// Misuse fails the command, because its module has broken a rule of the API.
func (c *call) Misuse(format string, args ...any) {
	f := &fact.ModuleFault{Command: c.spec().Name, Cause: fmt.Sprintf(format, args...)}
	if !c.Guarded {
		panic("commands: " + f.String())
	}
	if c.fault == nil {
		c.noteFault(f)
	}
}

// contain recovers from a panic of the module. Each function that calls a guarded module defers it.
func (c *call) contain() {
	if p := recover(); p != nil {
		c.noteFault(&fact.ModuleFault{Command: c.spec().Name, Cause: fmt.Sprintf("panicked: %v", p), Panicked: true})
	}
}

// enterModule tells the runner that the module's code runs, until the caller calls LeaveModule of the result.
func (c *call) enterModule(isReading bool) guard.Watch {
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

func (c *call) noteFault(f *fact.ModuleFault) {
	c.fault = f
	c.s.env.Hooks.Observe(f)
}

// failureCode is the code of an error that the session answers in place of the module.
func (c *call) failureCode() commands.Code {
	if c.wrote {
		return commands.DBOpFailed // its outcome is unknown, whereas ERR says that nothing was done
	}
	return commands.Err
}

// checkReply replaces the reply of a guarded module by an error if the module has failed, or if the reply is not one
// value: the client would take the rest for the replies to its next commands.
func (s *Session) checkReply(c *call) {
	if reply := c.Buf[c.Start:]; c.fault == nil && len(reply) > 0 {
		switch n, err := resp3.Length(reply); {
		case err != nil:
			c.Misuse("built a reply that clients can't read: %v", err)
		case n == 0:
			c.Misuse("built an incomplete reply: a map or an array has fewer elements than it announces")
		case n < len(reply):
			c.Misuse("built more than one reply: several values need a map or an array, and nothing may follow Fail")
		}
	}
	if c.fault == nil {
		return
	}
	why := &commands.Error{Code: c.failureCode(), Text: c.fault.String()}
	c.api.Fail(why)
	c.cmd = nil // its state is unknown, so it is not used again
	if (c.fault.Panicked || c.subscribes()) && !s.closing {
		s.closing, s.closeReason = true, why
		s.store.CancelWaits(s.env, true)
	}
}

// subscribes reports whether the module has run ESUB or EPSUB, which only the end of the connection undoes.
func (c *call) subscribes() bool {
	is := func(q *event.Query) bool { return q != nil && q.Kind == event.Subscribe && isSessions(q.Subscription) }
	return c.subscription != nil || is(c.req.query) || is(c.next.query)
}

// askOwnRefusal calls the Refusal that a module has set in its group request.
func (c *call) askOwnRefusal(prefix string) (err error) {
	defer c.enterModule(false).LeaveModule()
	defer c.contain()
	err = errModuleFailed // stays if the module panics
	if why := c.req.ownRefusal(prefix); why != nil {
		return &commands.Error{Code: commands.Coded(why).Code,
			Text: commands.Coded(why).Text} // the store must call no method of the module's error
	}
	return nil
}

var errModuleFailed = commands.Errorf(commands.Err, "the module has failed")

func (c *call) HasFault() bool { return c.fault != nil }
