package client

import "context"

// ForgottenName is the name of the notice that [Client.Forget] appends.
const ForgottenName = "Forgotten"

// Forget appends a notice for read models, erases the stream's earlier events and its snapshots, and waits until they
// have left all nodes and the archive, or until ctx ends. Repeat a call that has not succeeded.
func (c *Client) Forget(ctx context.Context, stream StreamID) (Deletion, error) {
	// This deletes no event, but fails for a wrong stream or key, or a missing right, before read models are told.
	if _, err := c.TrimBeforeAndErase(ctx, stream, 0); err != nil {
		return Deletion{}, err
	}
	notice := NewEvent{Stream: stream.ID, PartitionKey: stream.PartitionKey, Name: ForgottenName}
	placed, err := c.WithStrict(false).Append(ctx, notice)
	if err != nil {
		return Deletion{}, err
	}
	if _, err := c.TrimBeforeAndErase(ctx, stream, placed.Version); err != nil {
		return Deletion{}, err
	}
	// The snapshots are in the bucket of their stream, so this position covers both erasures.
	last, err := c.EraseSnapshots(ctx, stream)
	if err != nil {
		return Deletion{}, err
	}
	state, _, err := c.run(ctx, retryRead, newCommand("EDELETED", last.Position))
	if err != nil {
		return Deletion{}, err
	}
	if _, hasArchive := state.Get("backup_done"); !hasArchive {
		return c.AwaitDeleted(ctx, last.Position, AwaitOptions{})
	}
	// NOW could compact the trims of others before the archive has their events.
	return c.pollDeleted(ctx, newCommand("EDELETED", last.Position, "ERASED"), AwaitOptions{Erased: true})
}
