package client

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/google/uuid"
)

// DecideStream reads the events of a stream, passes them to decide, and appends the events that it returns, unless the
// stream has changed meanwhile. In that case DecideStream reads the stream again and calls decide again, so decide
// should have no side effects. If events are trimmed or erased, the error is [ErrIncompleteHistory]: see
// [Client.AllowDeleted].
//
// At least one new event must be of that stream. DecideStream sets their Expected, and the PartitionKey of all. The
// others may be of any stream with the same partition key, if the decision expects a version of that stream.
//
// If decide returns no events or an error, nothing is appended, and DecideStream returns that error. If other writers
// win for as long as [Retry] allows, the error is a [*VersionError]. The other errors are those of [Client.Append].
func (c *Client) DecideStream(
	ctx context.Context, stream StreamID, decide func(history []Event) ([]NewEvent, error),
) (_ []Appended, position string, _ error) {
	read := func() (history []Event, next uint64, err error) {
		next, err = c.visitHistory(ctx, stream, nil, math.MaxUint64, historyVisitor{
			onEvent: func(e Event) error {
				history = append(history, e)
				return nil
			},
			onDeleted: func(what string) error {
				if c.allowsDeleted {
					return nil
				}
				return incompleteHistory(what, allowInCall)
			},
		})
		return history, next, err
	}
	return decideStreamOn(ctx, c, stream, read, decide)
}

// decideStreamOn is the loop of [Client.DecideStream]. read also returns the version of the stream's next event.
func decideStreamOn[T any](
	ctx context.Context, c *Client, stream StreamID, read func() (T, uint64, error), decide decider[T],
) (_ []Appended, position string, err error) {
	ctx, span := c.startCall(ctx, "decide", stream.ID)
	defer span.end(&err)
	defer c.losers.wakeOne(stream)
	var pauses backoff
	var wake <-chan struct{}
	for {
		input, next, err := read()
		if err != nil {
			return nil, "", err
		}
		decision, err := decide(input)
		if err != nil || len(decision) == 0 {
			return nil, "", err
		}
		if decision, err = expecting(stream, next, decision); err != nil {
			return nil, "", err
		}
		if err := c.suspect(unguardedIn(decision, func(NewEvent) bool { return false })); err != nil {
			return nil, "", err
		}
		placed, position, refusal := c.Commit(ctx, decision...)
		if !errors.Is(refusal, ErrWrongVersion) {
			return placed, position, refusal
		}
		last, found, err := c.KeyedStreamVersion(ctx, stream.ID, stream.PartitionKey)
		if err != nil {
			return nil, "", err
		}
		if !found || last+1 == next {
			return nil, "", refusal // it is about another stream of the decision
		}
		if wake == nil {
			wake = c.losers.enter(stream)
			defer c.losers.leave(stream)
		}
		if err := c.awaitNextRound(ctx, &pauses, wake, refusal); err != nil {
			return nil, "", err
		}
	}
}

// expecting returns a copy of a decision in which the events of a stream must get the versions from next on. Each of
// them has an expectation, because append.strict_versioning demands that.
func expecting(stream StreamID, next uint64, decision []NewEvent) ([]NewEvent, error) {
	if !slices.ContainsFunc(decision, func(e NewEvent) bool { return e.Stream == stream.ID }) {
		return nil, invalidArg("no event of the decision is of the stream %q, so its version can't be checked: "+
			"correct the stream of the events", stream.ID)
	}
	decision = slices.Clone(decision)
	for i := range decision {
		e := &decision[i]
		if e.PartitionKey != uuid.Nil && e.PartitionKey != stream.PartitionKey {
			return nil, invalidArg("event %d has a partition key of its own: give the key to DecideStream", i)
		}
		e.PartitionKey = stream.PartitionKey
		if e.Stream != stream.ID {
			continue
		}
		if e.Expected != Any {
			return nil, invalidArg("event %d has an expected version, which DecideStream sets itself: leave it out", i)
		}
		e.Expected = expectedBefore(next)
		next++
	}
	return decision, nil
}
