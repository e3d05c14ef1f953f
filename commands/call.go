package commands

import (
	"sierradb/commands/resp3"
	"sierradb/core/access"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/internal/base/task"
)

// Call is a command that is being run: it starts the command's requests to the store and builds
// the reply. It belongs to the session and may be used in Run, in Done and in the methods of a
// Sink.
//
// A reply is one RESP value. It may be built in several steps, in Run as well as in a Sink;
// [Call.Fail] discards what was built so far.
type Call struct {
	s      *Session
	seq    uint64 // The commands of a connection are numbered from 0.
	module int    // This is the index of the command's module in the set, or noModule.
	began  actor.Instant
	// user was logged in when the command began. A later AUTH of the pipeline may have changed the login since.
	user *access.User
	code Code // This is the code of the reply, if the reply is an error.
	cmd  Command
	// proto is the protocol of the reply. A HELLO changes only the replies to later commands.
	proto        resp3.Proto
	state        callState
	req          request
	subscription *subscription // The command has opened this subscription, which starts after the reply.
	protoAfter   resp3.Proto   // The connection has this protocol after the command.
	bytes        int           // The command's input, and what its append copies, take so much memory.
	countedEarly int           // This part of bytes is for an append whose request has not been made yet.
	eventBytes   int           // The parsed events of the command take so much memory. See countEvents.
	buf          []byte
	start        int // The reply is buf[start:].

	next     request      // Run or Done has started this request, which is made when that method returns.
	task     *task.Task   // A Func runs as this task.
	requests int          // The command has made so many requests.
	wrote    bool         // One of those requests has changed something, or may have.
	guarded  bool         // The module is not a built-in one, so session_guard.go guards the session against it.
	fault    *ModuleFault // A guarded module has panicked or broken a rule in this way.
	keyless  error        // This says why the append of a Func has got no partition key.

	// These fields serve a request with a large answer. The numbers are bytes.
	page     *Page // This is nil unless the reply is a page.
	reserved int   // So much memory is reserved for the reply.
	missing  int   // The reply needs so much memory, which is worth waiting for. It is 0 if the reply lacks none.
	least    int   // The reply can't do without this part of missing.
	short    bool  // The reply has got less memory than it wanted, and ends where that is used up.
}

// noModule is the module of what is no known command.
const noModule = -1

type callState uint8

const (
	callRunning callState = iota // Run or Done has not returned
	callWaiting                  // its request is held back, see openRequests and fitsOutput
	callSent                     // the store is working on its request
	callDone                     // the reply is complete
)

// RequestsMax is how many requests one run of a [Sequential] command may make. The limit keeps a command that tries
// again and again from holding up its connection, or a shutdown of the node, without end.
const RequestsMax = 64

// Append starts an append; the session calls Done when it is complete. The session sets Token
// and the partition and clears the fields of the answer; the store fills in missing ids and
// timestamps. The caller must not touch a, or anything it refers to, before Done.
//
// Run may start one request, and so may each call of Done of a [Sequential] command.
func (c *Call) Append(a *event.Append) { c.startRequest(request{append: a}) }

// Query starts a query; the session calls Done when it is complete. The session sets Token and
// clears the fields of the answer. The caller must not touch q before Done.
//
// Run may start one request, and so may each call of Done of a [Sequential] command.
func (c *Call) Query(q *event.Query) { c.startRequest(request{query: q}) }

func (c *Call) startRequest(r request) {
	r.sequential = c.spec().Flags&Sequential != 0
	switch {
	case r.none():
		c.misuse("passed nil to Append or Query")
	case c.state != callRunning:
		c.misuse("started a request outside of Run and Done, such as in a callback that gets events")
	case !c.next.none():
		c.misuse("started two requests at once: start the second one in Done, with the flag Sequential")
	case c.requests > 0 && !r.sequential:
		c.misuse("started a request in Done, which needs the flag Sequential in its Spec")
	case c.wrote:
		c.misuse("started a request after a write that has or may have succeeded: a write must be the last request")
	case c.requests == RequestsMax:
		c.misuse("started more than %d requests (commands.RequestsMax)", RequestsMax)
	default:
		c.next = r
	}
}

func (c *Call) spec() *Spec { return &c.s.set.modules[c.module].Spec }

// User returns the user who sent the command, or nil if the client has not logged in. The value is read-only. The
// session checks the rights of all requests itself; User is for rules of the command's own, and for its events.
func (c *Call) User() *access.User { return c.user }

// Partitions is the number of partitions of the node.
func (c *Call) Partitions() int { return c.s.partitions }

// Options returns the session's settings, with defaults filled in. They are read-only.
func (c *Call) Options() *Options { return &c.s.o }

// Conn returns the state of the connection, which commands may change.
func (c *Call) Conn() *Conn { return &c.s.conn }

// Set returns the commands that the session knows.
func (c *Call) Set() *Set { return c.s.set }

// Info describes the node.
func (c *Call) Info() Info { return c.s.store.Info() }

// Env is the environment of the session.
func (c *Call) Env() *actor.Env { return c.s.env }

// Quit closes the connection after the reply to this command. Later commands are not run.
func (c *Call) Quit() { c.s.closing = true }

// reset makes c the call of command number seq.
func (c *Call) reset(s *Session, seq uint64) {
	*c = Call{
		s: s, seq: seq, module: noModule, began: s.env.Now, user: s.login.User, proto: s.conn.Proto, buf: c.buf[:0],
	}
}

// keepReply is the largest reply buffer, in bytes, that is kept for reuse. Replies to appends
// are well below it.
const keepReply = 2048
