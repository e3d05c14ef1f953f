package session

import (
	"sierradb/commands"
	"sierradb/commands/internal/encode"
	"sierradb/commands/internal/link"
	"sierradb/commands/resp3"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/fact"
	"sierradb/internal/base/guard"
	"sierradb/internal/base/task"
)

// call is a command in the pipeline of a session. It is the [link.Session] of that command.
type call struct {
	link.Call
	api commands.Call // what the module gets

	s            *Session
	seq          uint64 // The commands of a connection are numbered from 0.
	began        actor.Instant
	cmd          commands.Command
	runsAgain    bool // The reply is made anew when it is sent: see renewReply.
	state        callState
	req          request
	extent       extent        // The request writes or can show this part of its bucket.
	unrelated    uint64        // The request need not wait for so many commands directly before it. See followsAny.
	subscription *subscription // The command has opened this subscription, which starts after the reply.
	protoAfter   resp3.Proto   // The connection has this protocol after the command.
	usualNode    *uint32       // The connection had this [commands.Conn.UsualNode] before the command.
	bytes        int           // The command's input, and what its append copies, take so much memory.
	countedEarly int           // This part of bytes is for an append whose request has not been made yet.
	eventBytes   int           // The parsed events of the command take so much memory. See countEvents.

	next      request           // Run or Done has started this request, which is made when that method returns.
	task      *task.Task        // A Func runs as this task.
	unwinding guard.Watch       // This is of the deferred calls of that task, if the command has ended during a request.
	requests  int               // The command has made so many requests.
	wrote     bool              // One of those requests has changed something, or may have.
	fault     *fact.ModuleFault // A guarded module has panicked or broken a rule in this way.

	// These fields serve a request with a large answer. The numbers are bytes.
	missing int  // The reply needs so much memory, which is worth waiting for. It is 0 if the reply lacks none.
	least   int  // The reply can't do without this part of missing.
	short   bool // The reply has got less memory than it wanted, and ends where that is used up.
}

var _ link.Session = (*call)(nil)

// noModule is the module of what is no known command.
const noModule = -1

type callState uint8

const (
	callRunning callState = iota // Run or Done has not returned
	callWaiting                  // its request is held back, see openRequests and fitsOutput
	callSent                     // the store is working on its request
	callDone                     // the reply is complete
)

// reset makes c the call of command number seq.
func (c *call) reset(s *Session, seq uint64) {
	form := encode.Form{Proto: s.conn.Proto, CommitTimes: s.conn.CommitTimes}
	state := link.Call{Module: noModule, User: s.login.User, Form: form, Buf: c.Buf[:0]}
	*c = call{Call: state, s: s, seq: seq, began: s.env.Now, usualNode: s.conn.UsualNode}
	c.api = s.link.NewCall(c, &c.Call)
}

func (c *call) spec() *commands.Spec { return &c.s.set.All()[c.Module].Spec }

func (c *call) Env() *actor.Env { return c.s.env }

func (c *call) Append(a *event.Append) { c.startRequest(request{append: a}) }

func (c *call) Query(q *event.Query) { c.startRequest(request{query: q}) }

func (c *call) startRequest(r request) {
	r.sequential = c.spec().Flags&commands.Sequential != 0
	switch {
	case r.none():
		c.Misuse("passed nil to Append or Query")
	case c.state != callRunning:
		c.Misuse("started a request outside of Run and Done, such as in a callback that gets events")
	case !c.next.none():
		c.Misuse("started two requests at once: start the second one in Done, with the flag Sequential")
	case c.requests > 0 && !r.sequential:
		c.Misuse("started a request in Done, which needs the flag Sequential in its Spec")
	case c.wrote:
		c.Misuse("started a request after a write that has or may have succeeded: a write must be the last request")
	case c.requests == commands.RequestsMax:
		c.Misuse("started more than %d requests (commands.RequestsMax)", commands.RequestsMax)
	default:
		c.next = r
	}
}

// keepReply is the largest reply buffer, in bytes, that is kept for reuse. Replies to appends
// are well below it.
const keepReply = 2048
