// Package lending has the messages by which sessions borrow memory from the budget of their node, and give it back.
package lending

import "sierradb/core/actor"

// The kinds of event between sessions and the memory budget of their node.
const (
	LoanRequest  actor.Kind = iota + 20 // Body is a *Loan, from the session to the budget
	LoanReply                           // Body is the same *Loan with its result
	LoanReturn                          // a session gives Token bytes back
	LoanRecall                          // others wait for memory: the session should give back what it has borrowed
	SessionEnded                        // From is gone, and with it all that it had borrowed
)

// LoanWithdrawal says that a session does not need what it has asked for. If the request still waits, it is answered
// with nothing.
const LoanWithdrawal actor.Kind = 30

// MemoryBudget is the actor that lends memory.
var MemoryBudget = actor.ID{Role: actor.Budget}

// Loan asks for memory, in bytes. A session has one request at a time; the block belongs to whoever
// received it last.
type Loan struct {
	Least int64 // the answer comes when there is so much; with 0 it comes at once
	Most  int64 // as much as is wanted
	// Leaves is how many eighths of the budget have to stay free, for loans that are more urgent.
	Leaves  int64
	Command bool // it is for a command, of which the store may make copies

	Recalled bool // others wait: give it back soon
	Granted  int64
}
