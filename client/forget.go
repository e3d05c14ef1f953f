package client

import (
	"context"
	"errors"
)

// ForgottenName is the name of the notice that [Client.Forget] appends.
const ForgottenName = "Forgotten"

// Forget appends a notice for read models, erases the stream's earlier events and its snapshots, and waits until they
// have left all nodes and the archive, or until ctx ends. Repeat a call that has not succeeded. A worker uses
// [Client.BeginForget] instead.
func (c *Client) Forget(ctx context.Context, stream StreamID) (Deletion, error) {
	return c.ForgetAll(ctx, stream)
}

// ForgetAll is [Client.Forget] for several streams, with one proof for all. A proof takes seconds, and rewrites files.
// If one of the streams does not exist, none is forgotten.
func (c *Client) ForgetAll(ctx context.Context, streams ...StreamID) (Deletion, error) {
	if len(streams) == 0 {
		return Deletion{Done: true}, nil
	}
	position, err := c.eraseAll(ctx, streams)
	if err != nil {
		return Deletion{}, err
	}
	cmd, o, err := c.proofOf(ctx, position)
	if err != nil {
		return Deletion{}, err
	}
	return c.pollDeleted(ctx, cmd, o)
}

// BeginForget is [Client.Forget] without the wait, which lasts for as long as any node is down. No reader gets the
// events once it has returned, but they are in the files until [Client.IsForgotten] is true for the position.
func (c *Client) BeginForget(ctx context.Context, stream StreamID) (position string, _ error) {
	return c.eraseAll(ctx, []StreamID{stream})
}

// IsForgotten reports whether the erasure of [Client.BeginForget] has left all nodes and the archive. It also starts
// what remains to be done, and does not wait, so repeat it until it is true.
func (c *Client) IsForgotten(ctx context.Context, position string) (bool, error) {
	cmd, o, err := c.proofOf(ctx, position)
	if err != nil {
		return false, err
	}
	d, err := c.deleted(ctx, cmd)
	return err == nil && o.isProvedBy(&d), err
}

func (c *Client) eraseAll(ctx context.Context, streams []StreamID) (position string, err error) {
	for _, stream := range streams {
		// This deletes no event, but fails for a wrong stream or key, or a missing right, before read models are told.
		if _, err := c.TrimBeforeAndErase(ctx, stream, 0); err != nil {
			return "", err
		}
	}
	for _, stream := range streams {
		if position, err = c.eraseWithNotice(ctx, stream); err != nil {
			return "", err
		}
	}
	if len(streams) > 1 { // the position of an erasure covers only its bucket
		return c.End(ctx)
	}
	return position, nil
}

// proofOf returns the command that drives and checks the erasures up to a position, and what its reply must say.
func (c *Client) proofOf(ctx context.Context, position string) (*command, AwaitOptions, error) {
	state, _, err := c.run(ctx, retryRead, newCommand("EDELETED", position))
	if err != nil {
		return nil, AwaitOptions{}, err
	}
	if _, hasArchive := state.Get("backup_done"); !hasArchive {
		return newCommand("EDELETED", position, "NOW"), AwaitOptions{}, nil
	}
	// NOW could compact the trims of others before the archive has their events.
	return newCommand("EDELETED", position, "ERASED"), AwaitOptions{Erased: true}, nil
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
