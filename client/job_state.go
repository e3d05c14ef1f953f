package client

import (
	"context"
	"time"

	"github.com/google/uuid"
)

// JobState says what has become of one event in a group. A field is zero if the server has no value for it.
type JobState struct {
	// State is "unselected", "waiting", "leased", "parked", "discarded", "done", or "unknown" if the event was
	// acknowledged or skipped.
	State string
	// Why is what a waiting event waits for: "worker", "due", "delay", "stream", "parked" or "paused".
	Why string
	// Tries, Receipt, Cause and Reason are as those of a [Job], for a leased, delayed or parked event.
	Tries                  int
	Receipt, Cause, Reason string

	Consumer string        // the name of the worker that has a leased event
	Due      time.Duration // until the lease or the delay ends, or until the event is due
	Run      string        // as that of a [Job]
}

// JobState returns the state of one event in a group. It gives [ErrNotFound] if the group or the event does not exist.
func (c *Client) JobState(ctx context.Context, group string, eventID uuid.UUID) (JobState, error) {
	v, _, err := c.run(ctx, retryRead, newCommand("EGROUP", "STATE", group, "EVENT", eventID.String()))
	r := fieldReader{v: v, err: err}
	s := JobState{
		State: r.text("state"), Why: r.textIfAny("why"), Tries: int(r.countIfAny("tries")),
		Receipt: r.textIfAny("receipt"), Cause: r.textIfAny("cause"), Reason: r.textIfAny("reason"),
		Consumer: r.textIfAny("consumer"), Due: time.Duration(r.countIfAny("due_ms")) * time.Millisecond,
		Run: r.textIfAny("run"),
	}
	return s, r.err
}
