package tools

import (
	"context"
	"fmt"
	"slices"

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
	unfilled := gapList{Count: listed.Count}
	for some := range slices.Chunk(listed.Streams, endsAtOnce) {
		commands := make([][]any, len(some))
		for i, s := range some {
			commands[i] = []any{"ESCAN", s.Stream, s.Version, s.Version, "PARTITION_KEY", s.Key}
		}
		for i, r := range db.Pipeline(ctx, commands...) {
			if r.Err != nil {
				r.Value, r.Err = db.Do(ctx, commands[i]...)
			}
			if r.Err != nil {
				return gapList{}, fmt.Errorf("read stream %q, of which the export lacks events: %w", some[i].Stream, r.Err)
			}
			if beginsWithEvent(r.Value, some[i].ID.String()) {
				unfilled.Count--
			} else {
				unfilled.Streams = append(unfilled.Streams, some[i])
			}
		}
	}
	return unfilled, nil
}

func beginsWithEvent(page client.Value, id string) bool {
	events, _ := page.Get("events")
	if len(events.Elems) == 0 {
		return false
	}
	first, _ := events.Elems[0].Get("event_id")
	return first.Text() == id
}
