package client

import "context"

// A GroupMove says where [Client.MoveGroup] puts a group.
type GroupMove struct {
	// From is Beginning, Latest, a position, or Since with the time at which the jobs became due.
	From string
	// Again names a run, in at most 64 bytes. The jobs that come again get a new [Job.IdempotencyKey], so that their
	// effects happen again. Without a run, [Client.Once] takes those jobs for repeats.
	Again string
	// Discard also gives up the parked events. Otherwise they stay parked, and their streams stay held.
	Discard bool
}

// MoveEffect is what a move of a group would do now.
type MoveEffect struct {
	Repeated uint64 // jobs that would come again
	Skipped  uint64 // unfinished jobs that would be given up
	Parked   uint64
	More     bool // a bucket has stopped counting, so the numbers are too low
}

// MoveGroup moves a group, also while its workers run. The events after From come again, and unfinished jobs before it
// are given up. Running handlers are not stopped: [Client.PauseGroup] first to avoid an overlap. It needs admin=yes.
//
// Each move delivers the events again, so the call is retried only if it did not reach the node. If the group may have
// moved, the error is an [*UnknownError].
func (c *Client) MoveGroup(ctx context.Context, name string, m GroupMove) error {
	cmd, err := m.command(name)
	if err != nil {
		return err
	}
	_, tried, err := c.run(ctx, retryUnsent, cmd)
	if err != nil && tried.uncertain {
		return &UnknownError{Attempts: tried.n, Err: err}
	}
	return err
}

// DryRunMove counts what [Client.MoveGroup] would do, and changes nothing.
func (c *Client) DryRunMove(ctx context.Context, name string, m GroupMove) (MoveEffect, error) {
	cmd, err := m.command(name)
	if err != nil {
		return MoveEffect{}, err
	}
	v, _, err := c.run(ctx, retryRead, cmd.word("DRYRUN"))
	r := fieldReader{v: v, err: err}
	effect := MoveEffect{
		Repeated: r.count("repeated"), Skipped: r.count("skipped"), Parked: r.count("parked"), More: r.flag("more"),
	}
	return effect, r.err
}

func (m *GroupMove) command(group string) (*command, error) {
	if m.From == Start {
		return nil, invalidArg("a move needs From: give client.Beginning, client.Latest, client.Since or a position")
	}
	cmd := newCommand("EGROUP", "MOVE", group).groupStart(m.From)
	if m.Again != "" {
		cmd.word("AGAIN").word(m.Again)
	}
	if m.Discard {
		cmd.word("DISCARD")
	}
	return cmd, nil
}
