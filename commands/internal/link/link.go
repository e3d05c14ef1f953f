// Package link is what connects a command that is being run with its session: the state that both work on, and what the
// command needs of the session. The package link uses it, and commands/session implements it, so that modules see
// neither.
package link

import (
	"github.com/google/uuid"

	"sierradb/commands/internal/encode"
	"sierradb/commands/resp3"
	"sierradb/core/access"
	"sierradb/core/actor"
	"sierradb/core/event"
	"sierradb/core/status"
	"sierradb/internal/base/load"
)

// Call is the state of a running command that both its commands.Call and its session work on.
type Call struct {
	Module int // the index of the command's module in the set
	// User was logged in when the command began. A later AUTH of the pipeline may have changed the login since.
	User    *access.User
	Guarded bool  // the module is not a built-in one, so the session guards the node against it
	Keyless error // why the append of a Func has got no partition key

	IsDisconnected bool // the connection is lost

	// Form is that of the reply. HELLO and CLIENT COMMIT-TIMES change only the replies to later commands.
	encode.Form

	Buf      []byte
	Start    int    // the reply is Buf[Start:]
	Code     string // of the reply, if that is an error
	Reserved int    // bytes of memory that are reserved for the reply
}

// Parsed is what the session has to know of a command's arguments.
type Parsed struct {
	AfterTick   int64              // the value of AFTER_TICK, which the session waits for
	Transaction *event.Transaction // of a built-in append
	// TooManyEvents is the number of that transaction's events, if they are more than there was memory for. They were only
	// counted then, so the command has to be parsed again.
	TooManyEvents int
	RunsAgain     bool // the reply has to be made anew when it is sent
}

// ReplyMark is the state of a reply at the start of a request.
type ReplyMark struct {
	Length int
	Events int // of its page, as is Cut
	Cut    bool
}

// Session is the session as one of its commands sees it.
type Session interface {
	Requests
	Replies
	Connection
	Subscriptions
}

// Requests lets a command use the store, and reports the faults of its module.
type Requests interface {
	// Env returns the environment of the present step.
	Env() *actor.Env
	// Append starts an append, which is made when Run or Done returns.
	Append(a *event.Append)
	// Query does that for a query.
	Query(q *event.Query)
	// Go runs the function of a Func as the task of the command.
	Go(run func())
	// Await pauses that task until Resume. It returns an error at once if the task can't wait, as in a sink.
	Await() error
	// Resume continues the task.
	Resume()
	// Misuse fails the command, because its module has broken a rule of the API.
	Misuse(format string, args ...any)
	// HasFault reports whether the module has panicked or broken such a rule.
	HasFault() bool
}

// Replies has the memory of a reply, and takes note of the pages that the client reads.
type Replies interface {
	// Reserve makes sure that the reply may grow to n bytes. If it returns false, the query should end. The session
	// repeats it when there is memory.
	Reserve(n int) bool
	// ReservePage is Reserve for a page that has events already. Such a page may end instead of being repeated.
	ReservePage(n int) bool
	// LacksMemory reports whether the session will repeat the query, because a reservation has failed.
	LacksMemory() bool
	// GrowReply gives a page that begins a buffer of the size of recent replies.
	GrowReply()
	// HasGivenUp reports whether the client has probably timed out.
	HasGivenUp() bool
	// PositionMax returns the most bytes that a position of some sources takes in a reply, with its name.
	PositionMax(sources []event.Source) int
	// PositionText returns the text of a position, which is valid until the next call.
	PositionText(p *event.Position) []byte
	// NotePageRequest takes a request for the next page as the confirmation of the last one.
	NotePageRequest(p *event.Pull)
	// NotePage remembers a page with a position, which has so many events and begins with the event first.
	NotePage(p *event.Pull, events int, first uuid.UUID, hasMore bool)
}

// Connection is for the built-in commands that concern the connection.
type Connection interface {
	// HasUsers reports whether the node has users.
	HasUsers() bool
	// LogIn makes the client a user. After an error it is who it was.
	LogIn(name, password string) error
	// Greet admits a client whose HELLO gives the connection a name, or "", or returns why it may not go on.
	Greet(name string) error
	// Reset ends all subscriptions, and the login.
	Reset()
	// Quit closes the connection after the reply to this command.
	Quit()
	// Limits returns the limits of the client's next command.
	Limits() resp3.Limits
	// Describe returns what the client is now, and what the session holds for it.
	Describe() (*status.Client, Buffers)
	// Meter returns the meter of the session.
	Meter() *load.Meter
}

// Buffers is what a session holds for its client.
type Buffers struct {
	Open int // commands without a reply

	// These are bytes.
	Input    int // that is not parsed yet
	Commands int // of the open commands
	Unsent   int // that the runner has not sent yet
	Complete int // of replies that wait for an earlier one
}

// Subscriptions is for the built-in commands that open, acknowledge and end subscriptions.
type Subscriptions interface {
	// OpenSubscription returns the subscription for a query of the kind Subscribe, which is the request with a sink. The
	// window is how many events may be unacknowledged, or 0. With isSingle, the cursor is a version or a sequence.
	OpenSubscription(request event.Subscription, window uint64, isSingle bool) (*event.Subscription, error)
	// StartSubscription lets it start after the reply to the command, and returns its id.
	StartSubscription(opened *event.Subscription) uuid.UUID
	// DropSubscription undoes OpenSubscription if the query has failed.
	DropSubscription(opened *event.Subscription)
	// Acknowledge takes the cursor of EACK, and reports whether the connection has the subscription.
	Acknowledge(id uuid.UUID, cursor uint64) bool
	// Unsubscribe ends a subscription, and reports whether the connection had it.
	Unsubscribe(id uuid.UUID) bool
}
