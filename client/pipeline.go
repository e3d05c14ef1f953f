package client

import "context"

// A Reply is what [Client.Do] would have returned for a command of a pipeline.
type Reply struct {
	Value Value
	Err   error
}

// Pipeline sends commands in order on one connection, without waiting for replies in between, and returns the reply to
// each. So appends to one bucket are stored in that order, and share syncs of the disk. They are no transaction: one
// may fail and the next succeed. Nothing is retried, and after [ErrConnection] a command may have been run.
func (c *Client) Pipeline(ctx context.Context, commands ...[]any) []Reply {
	replies := make([]Reply, len(commands))
	if len(commands) == 0 {
		return replies
	}
	n, lost := c.pool.pickSlot().get(ctx, c)
	sent := make([]chan result, len(commands))
	for i, words := range commands {
		cmd, err := commandOf(words)
		if err == nil && lost != nil {
			err = lost
		} else if err == nil {
			sent[i], err = n.begin(ctx, cmd)
		}
		replies[i].Err = err
	}
	for i, reply := range sent {
		if reply == nil {
			continue
		}
		v, _, err := n.await(ctx, reply)
		if err == nil && v.IsError() {
			v, err = Value{}, parseError(v.Text())
		}
		if replies[i] = (Reply{v, err}); err != nil {
			c.nodes.leaveAfter(err, n)
		}
	}
	return replies
}
