package client

import (
	"context"
	"errors"
)

// ForgottenName is the name of the notice that [Client.Forget] appends.
const ForgottenName = "Forgotten"

// Forget appends a notice for read models, erases the stream's earlier events and its snapshots, and waits until they
// have left all nodes and the archive, or until ctx ends. Repeat a call that has not succeeded.
func (c *Client) Forget(ctx context.Context, stream StreamID) (Deletion, error) {
	return c.ForgetAll(ctx, stream)
}

// ForgetAll is [Client.Forget] for several streams, with one proof for all. A proof takes seconds, and rewrites files.
// If one of the streams does not exist, none is forgotten.
func (c *Client) ForgetAll(ctx context.Context, streams ...StreamID) (_ Deletion, err error) {
	if len(streams) == 0 {
		return Deletion{Done: true}, nil
	}
	for _, stream := range streams {
		// This deletes no event, but fails for a wrong stream or key, or a missing right, before read models are told.
		if _, err := c.TrimBeforeAndErase(ctx, stream, 0); err != nil {
			return Deletion{}, err
		}
	}
	var position string
	for _, stream := range streams {
		if position, err = c.eraseWithNotice(ctx, stream); err != nil {
			return Deletion{}, err
		}
	}
	if len(streams) > 1 { // the position of an erasure covers only its bucket
		if position, err = c.End(ctx); err != nil {
			return Deletion{}, err
		}
	}
	state, _, err := c.run(ctx, retryRead, newCommand("EDELETED", position))
	if err != nil {
		return Deletion{}, err
	}
	if _, hasArchive := state.Get("backup_done"); !hasArchive {
		return c.AwaitDeleted(ctx, position, AwaitOptions{})
	}
	// NOW could compact the trims of others before the archive has their events.
	return c.pollDeleted(ctx, newCommand("EDELETED", position, "ERASED"), AwaitOptions{Erased: true})
}

func (c *Client) eraseWithNotice(ctx context.Context, stream StreamID) (position string, err error) {
	notice := NewEvent{Stream: stream.ID, PartitionKey: stream.PartitionKey, Name: ForgottenName}
	version, err := c.appendNotice(ctx, notice)
	if err != nil {
		return "", err
	}
	cmd := newCommand("ETRIM", stream.ID, "MINVERSION").number(version).key(stream.PartitionKey)
	v, _, err := c.run(ctx, retryRead, cmd.word("ERASE"))
	if err != nil {
		return "", err
	}
	if _, hasErasedSnapshots := v.Get("snapshots"); hasErasedSnapshots { // a server of 0.11.0 has not
		r := fieldReader{v: v}
		position = r.text("position")
		return position, r.err
	}
	// The snapshots are in the bucket of their stream, so this position covers both erasures.
	last, err := c.EraseSnapshots(ctx, stream)
	return last.Position, err
}

// appendNotice appends at any version, and returns it. If append.strict_versioning demands an exact one, WRONGVER
// supplies that, because the user may lack the right to read.
func (c *Client) appendNotice(ctx context.Context, notice NewEvent) (uint64, error) {
	const maxTries = 10
	for tries := 1; ; tries++ {
		placed, err := c.WithStrict(false).Append(ctx, notice)
		wrong, isWrong := errors.AsType[*VersionError](err)
		switch {
		case isWrong && !wrong.Empty && tries < maxTries:
			notice.Expected = Exactly(wrong.Version)
		case codeOf(err) == "INVALIDARG" && tries == 1:
			notice.Expected = Empty
		default:
			return placed.Version, err
		}
	}
}
