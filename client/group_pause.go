package client

import (
	"context"
	"strconv"
	"time"
)

// GroupPause says whether a group is paused.
type GroupPause struct {
	Paused      bool
	PausedUntil time.Time // zero unless the pause ends by itself
}

// PauseGroup stops the deliveries of a group until [Client.ResumeGroup]. Workers may finish the jobs that they have,
// and then wait. They have none left when the Pending of the [GroupState] is 0. A handler uses [LaterForGroup].
func (c *Client) PauseGroup(ctx context.Context, name string) error {
	_, _, err := c.run(ctx, retryRead, newCommand("EGROUP", "PAUSE", name))
	return err
}

// PauseGroupFor is [Client.PauseGroup] for a millisecond to 24 days. It never shortens a pause.
func (c *Client) PauseGroupFor(ctx context.Context, name string, d time.Duration) error {
	if mistake := missingUnit("the duration of a pause", d); mistake != "" {
		return invalidArg("%s", mistake)
	}
	_, _, err := c.run(ctx, retryRead, newCommand("EGROUP", "PAUSE", name, "FOR", millisOf(d)))
	return err
}

// PauseGroupUntil is [Client.PauseGroup] until a time by the clock of the server. It never shortens a pause.
func (c *Client) PauseGroupUntil(ctx context.Context, name string, t time.Time) error {
	until := strconv.FormatInt(t.UnixMilli(), 10)
	_, _, err := c.run(ctx, retryRead, newCommand("EGROUP", "PAUSE", name, "UNTIL", until))
	return err
}

// ResumeGroup ends any pause of a group.
func (c *Client) ResumeGroup(ctx context.Context, name string) error {
	_, _, err := c.run(ctx, retryRead, newCommand("EGROUP", "RESUME", name))
	return err
}

// pause reads the pause of a group. A server of 0.11 has neither field.
func (r *fieldReader) pause() (p GroupPause) {
	if _, has := r.v.Get("paused"); has {
		p.Paused = r.flag("paused")
	}
	if _, has := r.v.Get("paused_until"); has {
		p.PausedUntil = r.time("paused_until")
	}
	return p
}
