package client

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/google/uuid"
)

// Error is an error that the node returned.
type Error struct {
	Code string // its first word: "WRONGVER"
	Text string // the rest
}

func (e *Error) Error() string {
	if e.Text == "" {
		return e.Code
	}
	return e.Code + " " + e.Text
}

// Is makes errors.Is compare by code: an error matches the sentinel with its code.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Text == "" && t.Code == e.Code
}

// The errors of a node, one for each code, in the order of the table in docs/reference/commands.md. All
// but ErrTimeout and ErrDatabase mean that this attempt changed nothing.
var (
	// ErrSyntax is returned when the arguments don't match the command's usage.
	ErrSyntax error = &Error{Code: "SYNTAX"}
	// ErrInvalidArg is returned when an argument has an invalid value.
	ErrInvalidArg error = &Error{Code: "INVALIDARG"}
	// ErrWrongVersion is returned when a stream is not at the expected version. The error is
	// also a [*VersionError].
	ErrWrongVersion error = &Error{Code: "WRONGVER"}
	// ErrWrongKey is returned when a stream was named without a partition key and has events only under one.
	ErrWrongKey error = &Error{Code: "WRONGKEY"}
	// ErrWrongPosition is returned by Follow for a position that is not one of the store's history: of another store, or
	// of one that was restored from an older backup since. See [Selection.OnLost].
	ErrWrongPosition error = &Error{Code: "WRONGPOS"}
	// ErrIDConflict is returned when the event id already belongs to another event.
	ErrIDConflict error = &Error{Code: "IDCONFLICT"}
	// ErrMatched is returned when an event matches the condition of an append. The error is also a [*MatchedError].
	ErrMatched error = &Error{Code: "MATCHED"}
	// ErrTooLarge is returned when a transaction doesn't fit into a segment, or a condition has too many events to check.
	ErrTooLarge error = &Error{Code: "TOOLARGE"}
	// ErrTooNew refuses a routed read. The client then reads at its usual node, so no call returns this error.
	ErrTooNew error = &Error{Code: "TOONEW"}
	// ErrBusy is returned when a queue of the node is full, or a memory limit is reached. The client retries.
	ErrBusy error = &Error{Code: "BUSY"}
	// ErrDiskFull is returned when the disk is full.
	ErrDiskFull error = &Error{Code: "DISKFULL"}
	// ErrReadOnly is returned after a failed write: the bucket accepts no appends until the
	// node is restarted.
	ErrReadOnly error = &Error{Code: "READONLY"}
	// ErrNotLeader is returned by a node that is not the bucket's leader. The client retries.
	ErrNotLeader error = &Error{Code: "NOTLEADER"}
	// ErrUnavailable is returned when a bucket that the command needs is not available. The
	// client retries.
	ErrUnavailable error = &Error{Code: "UNAVAILABLE"}
	// ErrLoading is returned while a node opens its database. The client retries.
	ErrLoading error = &Error{Code: "LOADING"}
	// ErrTimeout is returned when an append did not complete in time. The client retries.
	ErrTimeout error = &Error{Code: "TIMEOUT"}
	// ErrRead is returned when stored data is corrupt or can't be read.
	ErrRead error = &Error{Code: "READERR"}
	// ErrDatabase is returned when the store failed in a way that has no specific code. The
	// client retries appends.
	ErrDatabase error = &Error{Code: "DBOPFAILED"}
	// ErrNotFound is returned when what the command names does not exist.
	ErrNotFound error = &Error{Code: "NOTFOUND"}
	// ErrNoProto is returned for a node that does not support RESP3, or that is too old for this client.
	ErrNoProto error = &Error{Code: "NOPROTO"}
	// ErrWrongPass is returned when there is no such user, or the password is wrong.
	ErrWrongPass error = &Error{Code: "WRONGPASS"}
	// ErrNoAuth is returned when the node has users, and the client has no password.
	ErrNoAuth error = &Error{Code: "NOAUTH"}
	// ErrNoPerm is returned when the user lacks the right for a command, or for one of its streams.
	ErrNoPerm error = &Error{Code: "NOPERM"}
	// ErrDenied is returned when no node serves such a client. The text says what to set.
	ErrDenied error = &Error{Code: "DENIED"}
	// ErrExecAbort is returned by EXEC.
	ErrExecAbort error = &Error{Code: "EXECABORT"}
	// ErrGeneric is returned where Redis returns ERR: for an unknown command, for input that
	// exceeds a limit, and so on.
	ErrGeneric error = &Error{Code: "ERR"}
)

// The errors of the client itself.
var (
	// ErrClosed is returned once the client is closed.
	ErrClosed = errors.New("client: closed")
	// ErrConnection matches every failure to connect and every loss of a connection.
	ErrConnection = errors.New("connection failed")
	// ErrCertificate is returned when the client trusts the certificate of no node. The error is also a
	// [*crypto/tls.CertificateVerificationError].
	ErrCertificate = errors.New("certificate refused")
	// ErrReply is returned when a reply is not one that the command can have. The server is not
	// SierraDB, or a newer version.
	ErrReply = errors.New("client: unexpected reply")
	// ErrUnknown matches every [*UnknownError]. For [Client.Do] and pipelines, see [MayHaveRun].
	ErrUnknown = errors.New("outcome unknown")
	// ErrGap is returned by Follow when the node skipped an event that was not trimmed, and did so again
	// after reconnecting.
	ErrGap = errors.New("client: the node left out events")
	// ErrIncompleteHistory is returned when a state depends on events that are trimmed or erased.
	ErrIncompleteHistory = errors.New("client: incomplete history")
)

// VersionError is returned when the stream of an append is not at the expected version. It
// tells the actual one. errors.Is matches it with [ErrWrongVersion].
type VersionError struct {
	Empty   bool   // the stream has no event
	Version uint64 // of its last event, unless it is Empty
	Err     *Error // the error as the node returned it
}

func (e *VersionError) Error() string { return e.Err.Error() }

// Unwrap returns the error as the node returned it.
func (e *VersionError) Unwrap() error { return e.Err }

// MatchedError is returned when an event matches the condition of an append. errors.Is matches it with [ErrMatched].
type MatchedError struct {
	Sequence uint64 // of a matching event
	Err      *Error // the error as the node returned it
}

func (e *MatchedError) Error() string { return e.Err.Error() }

// Unwrap returns the error as the node returned it.
func (e *MatchedError) Unwrap() error { return e.Err }

// UnknownError is the error of an append that may have succeeded, or may still succeed. All
// attempts used the same event ids. So it is safe to append events with these ids and the same
// content again, and the result tells what happened. errors.Is matches it with [ErrUnknown] and with what ended the
// attempts, such as context.Canceled or [ErrConnection], but with no error of a node: those say that nothing was
// appended.
type UnknownError struct {
	IDs      []uuid.UUID // of the events, in order; none for a command that is no append
	Attempts int         // how many were made
	Err      error       // the last failure
}

func (e *UnknownError) Error() string {
	if len(e.IDs) == 0 {
		return fmt.Sprintf("outcome of the command unknown after %d attempts: %v", e.Attempts, e.Err)
	}
	return fmt.Sprintf("outcome of the append unknown after %d attempts (first event id %s): %v",
		e.Attempts, e.IDs[0], e.Err)
}

// Is makes errors.Is(err, ErrUnknown) true.
func (e *UnknownError) Is(target error) bool {
	_, ofNode := target.(*Error)
	return target == ErrUnknown || !ofNode && errors.Is(e.Err, target)
}

// connError is a failure of the network.
type connError struct {
	addr string
	err  error
}

func (e *connError) Error() string        { return "connection to " + e.addr + ": " + e.err.Error() }
func (e *connError) Is(target error) bool { return target == ErrConnection }
func (e *connError) Unwrap() error        { return e.err }

// parseError parses the text of an error reply.
func parseError(line string) error {
	code, text, _ := strings.Cut(line, " ")
	e := &Error{Code: code, Text: text}
	if code == "MATCHED" {
		matched := &MatchedError{Err: e}
		if _, err := fmt.Sscanf(text, "the event with sequence %d", &matched.Sequence); err == nil {
			return matched
		}
	}
	if code != "WRONGVER" {
		return e
	}
	rest, ok := strings.CutPrefix(text, "current stream version is ")
	word, _, _ := strings.Cut(rest, " ")
	if ok && word == "empty" {
		return &VersionError{Err: e, Empty: true}
	}
	if n, err := strconv.ParseUint(word, 10, 64); ok && err == nil {
		return &VersionError{Err: e, Version: n}
	}
	return e
}

// codeOf returns the code of an error that the node returned, or "".
func codeOf(err error) string {
	var e *Error
	if errors.As(err, &e) {
		return e.Code
	}
	return ""
}

// invalidArg is the error for a call that the client refuses itself.
func invalidArg(format string, args ...any) error {
	return &Error{Code: "INVALIDARG", Text: fmt.Sprintf(format, args...)}
}

// unexpected is the error for a reply of the wrong form.
func unexpected(what string, v Value) error {
	text := v.String()
	if len(text) > 200 {
		text = text[:200] + "..."
	}
	return fmt.Errorf("%w: expected %s, got %s", ErrReply, what, text)
}
