package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// notShared lists commands that change the connection, which other goroutines use too.
var notShared = []string{
	"HELLO", "RESET", "QUIT", "MULTI", "EXEC", "DISCARD", "SELECT", "AUTH", "ESUB", "EPSUB", "EACK", "EUNSUB",
}

// Do sends any other command, such as that of a module. Words of type []byte are sent as they are, all others as
// fmt.Sprint formats them. An error reply is returned as an error, any other reply as the node sent it. If the command
// blocks, later commands on the same connection wait too.
//
// The command is retried only if it did not reach the node. If it may have been carried out, errors.Is matches the
// error with [ErrUnknown] as well as with its cause.
func (c *Client) Do(ctx context.Context, words ...any) (Value, error) {
	cmd, err := commandOf(words)
	if err != nil {
		return Value{}, err
	}
	return c.runRaw(ctx, retryUnsent, cmd)
}

// DoRepeatable is [Client.Do] for a command that is safe to send twice, because it only reads or carries the ids of its
// events. It is retried as an append is. A refusal does not undo an earlier attempt, so after an attempt that may have
// been carried out, the refusal is only the Err of an [*UnknownError].
//
// DBOPFAILED is not retried: a module may have failed after its append, and a retry would report success.
func (c *Client) DoRepeatable(ctx context.Context, words ...any) (Value, error) {
	cmd, err := commandOf(words)
	if err != nil {
		return Value{}, err
	}
	cmd.late = 0
	cmd.seeksNewer = true
	return c.runRaw(ctx, retryRead, cmd)
}

func (c *Client) runRaw(ctx context.Context, k retryMode, cmd *command) (Value, error) {
	if err := c.tellTick(ctx); err != nil {
		return Value{}, err
	}
	v, a, err := c.run(ctx, k, cmd)
	switch {
	case err == nil || !a.uncertain:
		return v, err
	case codeOf(err) == "" || isInconclusive(err):
		return v, unknownOutcome{err}
	}
	return v, &UnknownError{Attempts: a.n, Err: err}
}

// isInconclusive reports whether an error reply leaves open if the command was carried out.
func isInconclusive(err error) bool { return errors.Is(err, ErrTimeout) || errors.Is(err, ErrDatabase) }

// unknownOutcome makes an error match [ErrUnknown] too.
type unknownOutcome struct{ error }

func (e unknownOutcome) Is(target error) bool { return target == ErrUnknown }
func (e unknownOutcome) Unwrap() error        { return e.error }

// commandOf encodes the words of a command for a connection that is shared.
func commandOf(words []any) (*command, error) {
	if len(words) == 0 {
		return nil, &Error{Code: "SYNTAX", Text: "no command"}
	}
	cmd, name := newCommand(), ""
	for i, w := range words {
		text, ok := w.([]byte)
		if !ok {
			text = fmt.Append(nil, w)
		}
		cmd.bytes(text)
		if i == 0 {
			name = strings.ToUpper(string(text))
		}
	}
	if slices.Contains(notShared, name) {
		return nil, &Error{Code: "INVALIDARG", Text: name + " is not for connections that are shared"}
	}
	return cmd, nil
}
