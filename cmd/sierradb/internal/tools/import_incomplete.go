package tools

import (
	"context"
	"fmt"

	"sierradb/client"
	"sierradb/core/deletion"
)

// wrongState is what follows if a store has a stream without some of its events.
const wrongState = "an aggregate of such a stream would load a wrong state, without an error"

// checkIncomplete refuses the streams that a framed export lists as having gaps, unless the user accepts them.
func (c *importCall) checkIncomplete(ctx context.Context, db *client.Client, listed gapList) error {
	gaps, err := unfilledGaps(ctx, db, listed)
	if err == nil && c.continues {
		gaps, err = hiddenGaps(ctx, db, gaps)
	}
	return c.refuseGaps(gaps, err)
}

// refuseGaps takes the result of a search for gaps that the target can't show.
func (c *importCall) refuseGaps(gaps gapList, err error) error {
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
		starts[i] = streamStart{s.streamID(), s.Version}
	}
	found, err := firstEvents(ctx, db, starts)
	if err != nil {
		return gapList{}, fmt.Errorf("look at the streams of which the export lacks events: %w", err)
	}
	unfilled := gapList{Count: listed.Count, Emptied: listed.Emptied}
	for i, s := range listed.Streams {
		if e := found[i]; e != nil && e.Version == s.Version && e.ID == s.ID {
			unfilled.Count--
		} else {
			unfilled.Streams = append(unfilled.Streams, s)
		}
	}
	return unfilled, nil
}

// hiddenGaps leaves out the streams of which the target has all earlier events, so that the first new one keeps its
// version. It also leaves out a forgotten stream that the target has, since that has no state. The target shows both
// gaps, because checkDeleted demands the same deletions there.
func hiddenGaps(ctx context.Context, db *client.Client, listed gapList) (gapList, error) {
	commands := make([][]any, len(listed.Streams))
	for i, s := range listed.Streams {
		commands[i] = []any{"ESVER", s.Stream, "PARTITION_KEY", s.key()}
	}
	hidden := gapList{Count: listed.Count}
	failed, err := doAll(ctx, db, commands, func(i int, last client.Value) {
		s := listed.Streams[i]
		keepsVersion := s.Name != client.ErasedName && uint64(last.Int)+1 == s.Version
		if !last.IsNull() && (keepsVersion || s.Name == client.ForgottenName) {
			hidden.Count--
		} else {
			hidden.Streams = append(hidden.Streams, s)
		}
	})
	if err != nil {
		return gapList{}, fmt.Errorf("the version of stream %q: %w", listed.Streams[failed].Stream, err)
	}
	return hidden, nil
}

// unknownStreams returns the streams that the source has deleted entirely, and that the target has never had. The
// target would take them for new ones.
func unknownStreams(ctx context.Context, db *client.Client, deleted []deletedRef) (unknown gapList, _ error) {
	var emptied []streamRef
	var commands [][]any
	for _, d := range deleted {
		if d.ID == nil && d.Before == nil && !deletion.IsSnapshots(d.Stream) {
			emptied = append(emptied, d.streamRef)
			commands = append(commands, []any{"ESVER", d.Stream, "PARTITION_KEY", d.key()})
		}
	}
	failed, err := doAll(ctx, db, commands, func(i int, last client.Value) {
		if last.IsNull() {
			unknown.Count++
			unknown.Streams = append(unknown.Streams, streamGap{streamRef: emptied[i]})
		}
	})
	if err != nil {
		return gapList{}, fmt.Errorf("the version of stream %q: %w", emptied[failed].Stream, err)
	}
	return unknown, nil
}
