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
// The command is retried only if it did not reach the node. After an error, [MayHaveRun] tells whether its outcome is
// unknown.
func (c *Client) Do(ctx context.Context, words ...any) (Value, error) {
	cmd, err := commandOf(words)
	if err != nil {
		return Value{}, err
	}
	if err := c.tellTick(ctx); err != nil {
		return Value{}, err
	}
	v, _, err := c.run(ctx, retryUnsent, cmd)
	return v, err
}

// DoRepeatable is [Client.Do] for a command that is safe to send twice, because it only reads or carries the ids of its
// events. It is retried as an append is. After an attempt that may have been carried out, its error is an
// [*UnknownError], since a later refusal does not undo that attempt.
//
// DBOPFAILED is not retried: a module may have failed after its append, and a retry would report success.
func (c *Client) DoRepeatable(ctx context.Context, words ...any) (Value, error) {
	cmd, err := commandOf(words)
	if err != nil {
		return Value{}, err
	}
	if err := c.tellTick(ctx); err != nil {
		return Value{}, err
	}
	cmd.late = 0
	v, a, err := c.run(ctx, retryRead, cmd)
	if err != nil && a.uncertain {
		err = &UnknownError{Attempts: a.n, Err: err}
	}
	return v, err
}

// MayHaveRun reports whether a command of [Client.Do], [Client.DoRepeatable] or a pipeline may have been carried out
// in spite of its error. Only a refusal rules that out, so a failure to connect counts, too. ctx is that of the call:
// the call returns the cause of its end, which may be the refusal of another command.
func MayHaveRun(ctx context.Context, err error) bool {
	if err == nil {
		return false
	}
	return codeOf(err) == "" || isInconclusive(err) || errors.Is(err, context.Cause(ctx))
}

// isInconclusive reports whether an error reply leaves open if the command was carried out.
func isInconclusive(err error) bool { return errors.Is(err, ErrTimeout) || errors.Is(err, ErrDatabase) }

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
