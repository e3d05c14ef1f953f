package client

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/google/uuid"
)

// DecideStream reads the events of a stream, passes them to decide, and appends the events that it returns, unless the
// stream has changed meanwhile. In that case DecideStream reads the stream again and calls decide again, so decide
// should have no side effects. Deleted events are not passed.
//
// At least one new event must be of that stream. DecideStream sets their Expected, and the PartitionKey of all. The
// others may be of any stream with the same partition key.
//
// If decide returns no events or an error, nothing is appended, and DecideStream returns that error. If other writers
// win for as long as [Retry] allows, the error is a [*VersionError]. The other errors are those of [Client.Append].
func (c *Client) DecideStream(
	ctx context.Context, stream StreamID, decide func(history []Event) ([]NewEvent, error),
) (_ []Appended, position string, _ error) {
	var (
		next   uint64 // the version of the stream's next event
		pauses backoff
	)
	for {
		var history []Event
		for e, err := range c.ScanStream(ctx, stream.ID, ScanOptions{PartitionKey: stream.PartitionKey}) {
			if err != nil {
				return nil, "", err
			}
			history = append(history, e)
			next = e.Version + 1
		}
		decision, err := decide(history)
		if err != nil || len(decision) == 0 {
			return nil, "", err
		}
		if decision, err = expecting(stream, next, decision); err != nil {
			return nil, "", err
		}
		placed, position, refusal := c.Commit(ctx, decision...)
		if !errors.Is(refusal, ErrWrongVersion) || errors.Is(refusal, ErrUnknown) {
			return placed, position, refusal
		}
		// A read does not show the version of a stream whose events were all deleted.
		last, found, err := c.KeyedStreamVersion(ctx, stream.ID, stream.PartitionKey)
		if err != nil {
			return nil, "", err
		}
		if !found || last+1 == next {
			return nil, "", refusal // it is about another stream of the decision
		}
		next = last + 1
		if err := c.awaitNextRound(ctx, &pauses, refusal); err != nil {
			return nil, "", err
		}
	}
}

// expecting returns a copy of a decision in which the events of a stream must get the versions from next on. Each of
// them has an expectation, because append.strict_versioning demands that.
func expecting(stream StreamID, next uint64, decision []NewEvent) ([]NewEvent, error) {
	invalid := func(format string, args ...any) error {
		return &Error{Code: "INVALIDARG", Text: fmt.Sprintf(format, args...)}
	}
	if !slices.ContainsFunc(decision, func(e NewEvent) bool { return e.Stream == stream.ID }) {
		return nil, invalid("no event of the decision is of the stream %q, so its version can't be checked: "+
			"correct the stream of the events", stream.ID)
	}
	decision = slices.Clone(decision)
	for i := range decision {
		e := &decision[i]
		if e.PartitionKey != uuid.Nil && e.PartitionKey != stream.PartitionKey {
			return nil, invalid("event %d has a partition key of its own: give the key to DecideStream", i)
		}
		e.PartitionKey = stream.PartitionKey
		if e.Stream != stream.ID {
			continue
		}
		if e.Expected != Any {
			return nil, invalid("event %d has an expected version, which DecideStream sets itself: leave it out", i)
		}
		e.Expected = Empty
		if next > 0 {
			e.Expected = Exactly(next - 1)
		}
		next++
	}
	return decision, nil
}
