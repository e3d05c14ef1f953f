package client

import (
	"context"

	"github.com/google/uuid"
)

// A Reply is what [Client.Do] would have returned for a command of a pipeline.
type Reply struct {
	Value Value
	Err   error
}

// Pipeline sends commands in order on one connection, without waiting for replies in between, and returns the reply to
// each. So appends to one bucket are stored in that order, and share syncs of the disk. They are no transaction: one
// may fail and the next succeed. Nothing is retried, and a failed command may have been run: see [MayHaveRun].
func (c *Client) Pipeline(ctx context.Context, commands ...[]any) []Reply {
	replies := make([]Reply, len(commands))
	c.pipeline(ctx, otherCall, len(commands), func(i int) (*command, error) { return commandOf(commands[i]) },
		func(i int, v Value, err error) { replies[i] = Reply{v, err} })
	return replies
}

// An AppendReply is the result of one transaction of [Client.PipelineAppends].
type AppendReply struct {
	Events []Appended
	Err    error
}

// PipelineAppends is [Client.Pipeline] for transactions, each of which is as [Client.Commit] takes it. It is the
// fastest way to append many events on one connection. Nothing is retried, and a failed transaction may be stored: see
// [MayHaveRun]. So give each event an ID, which makes it safe to append the transaction again.
func (c *Client) PipelineAppends(ctx context.Context, transactions ...[]NewEvent) []AppendReply {
	replies := make([]AppendReply, len(transactions))
	var firstErr error
	ctx, span := c.startCall(ctx, "append", "")
	defer span.end(&firstErr)
	keys, sent := make([]uuid.UUID, len(transactions)), make([][]NewEvent, len(transactions))
	encode := func(i int) (*command, error) {
		events := transactions[i]
		if err := c.checkEvents(events); err != nil {
			return nil, err
		}
		key, word := keyOfFirst(events)
		cmd := newTransaction(events)
		err := cmd.setEvents(key, word, events)
		cmd.isPipelined = true
		keys[i], sent[i] = key, cmd.events
		return cmd, err
	}
	c.pipeline(ctx, appendCall, len(transactions), encode, func(i int, v Value, err error) {
		replies[i].Err = err
		if err == nil {
			replies[i].Events, replies[i].Err = appendedFrom(v, keys[i], sent[i])
		}
		if firstErr == nil {
			firstErr = replies[i].Err
		}
	})
	return replies
}

// pipeline sends the commands that encode returns for 0 to count-1, and then calls take with the result of each.
func (c *Client) pipeline(
	ctx context.Context, kind callKind, count int,
	encode func(i int) (*command, error), take func(i int, v Value, err error),
) {
	if count == 0 {
		return
	}
	var n *conn
	lost := c.tellTick(ctx)
	if lost == nil {
		n, lost = c.pool.get(ctx, kind)
	}
	if lost == nil {
		n.load.Add(1) // or a connection that is retired would be closed between two commands
		defer n.unload()
	}
	sent := make([]chan result, count)
	for i := range sent {
		cmd, err := encode(i)
		if err == nil && lost != nil {
			err = lost
		} else if err == nil {
			sent[i], err = n.begin(ctx, cmd)
		}
		if err != nil {
			take(i, Value{}, err)
		}
	}
	for i, reply := range sent {
		if reply == nil {
			continue
		}
		v, _, err := n.await(ctx, reply)
		if err == nil && v.IsError() {
			v, err = Value{}, parseError(v.Text())
		}
		take(i, v, err)
	}
}
