package commands

import (
	"sierradb/commands/internal/link"
	"sierradb/core/access"
	"sierradb/core/actor"
	"sierradb/core/event"
)

// Call is a command that is being run: it starts the command's requests to the store and builds
// the reply. It belongs to the session and may be used in Run, in Done and in the methods of a
// Sink.
//
// A reply is one RESP value. It may be built in several steps, in Run as well as in a Sink;
// [Call.Fail] discards what was built so far.
type Call struct {
	link    *Link
	session link.Session
	state   *link.Call
	page    *Page // nil unless the reply is a page
}

// RequestsMax is how many requests one run of a [Sequential] command may make. The limit keeps a command that tries
// again and again from holding up its connection, or a shutdown of the node, without end.
const RequestsMax = 64

// Append starts an append; the session calls Done when it is complete. The session sets Token
// and the partition and clears the fields of the answer; the store fills in missing ids and
// timestamps. The caller must not touch a, or anything it refers to, before Done.
//
// Run may start one request, and so may each call of Done of a [Sequential] command.
func (c *Call) Append(a *event.Append) { c.session.Append(a) }

// Query starts a query; the session calls Done when it is complete. The session sets Token and
// clears the fields of the answer. The caller must not touch q before Done.
//
// Run may start one request, and so may each call of Done of a [Sequential] command.
func (c *Call) Query(q *event.Query) { c.session.Query(q) }

func (c *Call) spec() *Spec { return &c.link.set.modules[c.state.Module].Spec }

// User returns the user who sent the command, or nil if the client has not logged in. The value is read-only. The
// session checks the rights of all requests itself; User is for rules of the command's own, and for its events.
func (c *Call) User() *access.User { return c.state.User }

// Partitions is the number of partitions of the node.
func (c *Call) Partitions() int { return c.link.partitions }

// Options returns the session's settings, with defaults filled in. They are read-only.
func (c *Call) Options() *Options { return c.link.options }

// Conn returns the state of the connection, which commands may change.
func (c *Call) Conn() *Conn { return c.link.conn }

// Set returns the commands that the session knows.
func (c *Call) Set() *Set { return c.link.set }

// Info describes the node.
func (c *Call) Info() Info { return c.link.node.Info() }

// isUpgraded says whether the store has format 8. A refusal that a correct program for 0.11.0 can meet begins only
// then, so that a team can upgrade its servers first, then its programs, and last send ECLUSTER UPGRADE.
func (c *Call) isUpgraded() bool { return c.link.node.Format() >= event.Format8 }

// Env is the environment of the session.
func (c *Call) Env() *actor.Env { return c.session.Env() }

// Quit closes the connection after the reply to this command. Later commands are not run.
func (c *Call) Quit() { c.session.Quit() }
