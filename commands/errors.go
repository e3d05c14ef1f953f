package commands

import (
	"errors"
	"fmt"
	"strings"

	"sierradb/core/event"
	"sierradb/vfs"
)

// Code is the first word of an error reply. Clients decide by it what to do.
type Code string

// The codes.
const (
	Syntax      Code = "SYNTAX"
	InvalidArg  Code = "INVALIDARG"
	WrongVer    Code = "WRONGVER"
	WrongKey    Code = "WRONGKEY"
	WrongPos    Code = "WRONGPOS"
	IDConflict  Code = "IDCONFLICT"
	Matched     Code = "MATCHED"
	TooLarge    Code = "TOOLARGE"
	TooNew      Code = "TOONEW"
	Busy        Code = "BUSY"
	DiskFull    Code = "DISKFULL"
	ReadOnly    Code = "READONLY"
	NotLeader   Code = "NOTLEADER"
	Unavailable Code = "UNAVAILABLE"
	Loading     Code = "LOADING"
	Timeout     Code = "TIMEOUT"
	ReadErr     Code = "READERR"
	DBOpFailed  Code = "DBOPFAILED"
	NotFound    Code = "NOTFOUND"
	NoProto     Code = "NOPROTO"
	WrongPass   Code = "WRONGPASS"
	NoAuth      Code = "NOAUTH"
	NoPerm      Code = "NOPERM"
	Denied      Code = "DENIED"
	ExecAbort   Code = "EXECABORT"
	Err         Code = "ERR"
)

// Outcome tells what became of a command that was answered with an error.
type Outcome string

// The outcomes.
const (
	NotDone Outcome = "not done" // this attempt changed nothing and never will
	Unknown Outcome = "unknown"  // it may have happened or may still happen; retry with the same EVENT_ID
)

// Outcome returns what the code says about a command. A module's own codes say that nothing was done.
func (c Code) Outcome() Outcome {
	for i := range Codes {
		if Codes[i].Code == c {
			return Codes[i].Outcome
		}
	}
	return NotDone
}

// CodeInfo describes a code.
type CodeInfo struct {
	Code    Code
	Outcome Outcome
	Meaning string
	causes  []error // errors of the store that get this code
}

// Codes lists all codes. It is the only place that maps errors of the store to codes.
var Codes = []CodeInfo{
	{Syntax, NotDone, "An argument is missing, unexpected or repeated.", nil},
	{InvalidArg, NotDone, "An argument has an invalid value.", []error{event.ErrInvalid}},
	{WrongVer, NotDone, "The stream is not at the expected version.", []error{event.ErrWrongVersion}},
	{WrongKey, NotDone, "The command has no PARTITION_KEY, but the stream has events only under an explicit key.",
		[]error{event.ErrElsewhere}},
	{WrongPos, NotDone, "The position is from another store, or lies beyond a loss of events: see [EPREAD](#epread). Or " +
		"the FROM of a condition is beyond the end of its partition.",
		[]error{event.ErrWrongPosition}},
	{IDConflict, NotDone, "The event id already belongs to another event or another transaction.",
		[]error{event.ErrIDConflict}},
	{Matched, NotDone, "An event matches the condition of the append.",
		[]error{event.ErrMatched}},
	{TooLarge, NotDone, "The transaction doesn't fit into a segment, or its condition needs too long a search.",
		[]error{event.ErrTooLarge}},
	{TooNew, NotDone, "Only after [CLIENT ROUTED](#client-routed): the client's usual node may not have heard of an " +
		"event of the reply yet. Send the read to that node.", nil},
	{Busy, NotDone, "The bucket's append queue is full, or other clients are waiting for memory that this client " +
		"holds. Try again later. If the text names a [limit](limits.md), the command fails until there is room under it.",
		[]error{event.ErrBusy}},
	{DiskFull, NotDone, "The disk is full. Appends work again within four seconds after it has " +
		"room.", []error{event.ErrDiskFull}},
	{ReadOnly, NotDone, "An earlier write or sync failed, and the bucket accepts no appends until the process is " +
		"restarted. Or the partition has corrupt events, and accepts no appends until they are " +
		"repaired.", []error{event.ErrReadOnly}},
	{NotLeader, NotDone, "The bucket's leader is another node, or not known yet. Try again.", []error{event.ErrNotLeader}},
	{Unavailable, NotDone, "A bucket that the command needs is not available here, or the node is shutting down. " +
		"Another node of the cluster may serve it at once.", []error{event.ErrUnavailable, event.ErrClosed}},
	{Loading, NotDone, "The node is opening its database. Connect again in a moment.", nil},
	{Timeout, Unknown, "The append did not complete in time.", []error{event.ErrTimeout}},
	{ReadErr, NotDone, "Stored data is corrupt or unreadable, or the requested data may lie in a corrupt range.",
		[]error{event.ErrCorrupt, vfs.ErrIO}},
	{DBOpFailed, Unknown, "The store failed in a way that has no specific code. Or [a " +
		"module](../guides/write-a-command.md) has failed after a write.", nil},
	{NotFound, NotDone, "What the command names does not exist.", []error{event.ErrNoGroup}},
	{NoProto, NotDone, "HELLO asks for a protocol version that the node doesn't support.", nil},
	{WrongPass, NotDone, "There is no such user, or the password is wrong.", nil},
	{NoAuth, NotDone, "The connection has to log in first.", nil},
	{NoPerm, NotDone, "The user lacks the right for the command, or for one of its streams.", nil},
	{Denied, NotDone, "The node does not serve this client. The text says what to set.", nil},
	{ExecAbort, NotDone, "EXEC followed MULTI, and no command between them was run.", nil},
	{Err, NotDone, "The cases in which Redis answers ERR: an unknown command or subcommand, a command after MULTI, " +
		"a command on a subscribed RESP2 connection, or input that is not RESP. Or a module has failed before it " +
		"wrote.", nil},
}

// The codes of errors that the store may return: for lookups in the index, for reads of
// events, to appends. NOTLEADER is none of them while every bucket has one replica, which
// leads.
var (
	readErrors   = []Code{Unavailable, ReadErr, DBOpFailed}
	appendErrors = []Code{
		WrongVer, IDConflict, TooLarge, Busy, DiskFull, ReadOnly, Unavailable, Timeout, ReadErr, DBOpFailed,
	}
)

// StoreErrors returns a list for [Spec.Errors]: the codes of wrong arguments, those with which reads and appends can
// fail, and the command's own.
func StoreErrors(own ...Code) []Code {
	codes := inTableOrder([]Code{Syntax, InvalidArg, WrongKey}, readErrors, appendErrors, own)
	for _, code := range own {
		if !hasCode(codes, code) {
			codes = append(codes, code)
		}
	}
	return codes
}

// inTableOrder merges lists of codes into one in the order of Codes, for a Spec.
func inTableOrder(lists ...[]Code) []Code {
	var out []Code
	for _, row := range Codes {
		for _, list := range lists {
			if hasCode(list, row.Code) {
				out = append(out, row.Code)
				break
			}
		}
	}
	return out
}

func hasCode(list []Code, code Code) bool {
	for _, c := range list {
		if c == code {
			return true
		}
	}
	return false
}

// Error is an error as clients see it: a code and a text.
type Error struct {
	Code Code
	Text string
}

func (e *Error) Error() string { return string(e.Code) + " " + e.Text }

// Errorf returns an error. Text that came from a client must be quoted with %q.
func Errorf(code Code, format string, args ...any) *Error {
	return &Error{code, fmt.Sprintf(format, args...)}
}

// Coded turns any error into what the client is told: an *Error stays as it is, an error of the
// store gets its code from Codes, and any other becomes DBOPFAILED.
func Coded(err error) *Error {
	var coded *Error
	if errors.As(err, &coded) {
		return coded
	}
	for i := range Codes {
		for _, cause := range Codes[i].causes {
			if errors.Is(err, cause) {
				return &Error{Codes[i].Code, strings.TrimPrefix(err.Error(), event.ErrInvalid.Error()+": ")}
			}
		}
	}
	return &Error{DBOpFailed, "the store failed: " + err.Error()}
}
