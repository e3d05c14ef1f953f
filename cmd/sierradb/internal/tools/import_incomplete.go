package tools

import (
	"context"
	"fmt"

	"sierradb/client"
)

// wrongState is what follows if a store has a stream without some of its events.
const wrongState = "an aggregate of such a stream would load a wrong state, without an error"

// checkIncomplete refuses the streams that a framed export lists as having gaps, unless the user accepts them.
func (c *importCall) checkIncomplete(ctx context.Context, db *client.Client, listed gapList) error {
	gaps, err := unfilledGaps(ctx, db, listed)
	switch {
	case err != nil || gaps.IsZero():
		return withLoginAdvice(err)
	case c.acceptGaps:
		c.warnf("the export lacks deleted events of %s: %s", gaps, wrongState)
		return nil
	}
	return fmt.Errorf("the export lacks deleted events of %s, and the target can't show that, so %s: move the store "+
		"with 'sierradb backup', or pass --accept-gaps if no state depends on the deleted events", gaps, wrongState)
}

// unfilledGaps leaves out the streams whose missing events the target has from an earlier import. In those, the event
// that shows the last gap has the same version as in the source.
func unfilledGaps(ctx context.Context, db *client.Client, listed gapList) (gapList, error) {
	starts := make([]streamStart, len(listed.Streams))
	for i, s := range listed.Streams {
		starts[i] = streamStart{client.StreamID{ID: s.Stream, PartitionKey: s.Key}, s.Version}
	}
	found, err := firstEvents(ctx, db, starts)
	if err != nil {
		return gapList{}, fmt.Errorf("look at the streams of which the export lacks events: %w", err)
	}
	unfilled := gapList{Count: listed.Count}
	for i, s := range listed.Streams {
		if e := found[i]; e != nil && e.Version == s.Version && e.ID == s.ID {
			unfilled.Count--
		} else {
			unfilled.Streams = append(unfilled.Streams, s)
		}
	}
	return unfilled, nil
}
