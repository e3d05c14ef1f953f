package tools

import (
	"context"
	"fmt"

	"github.com/google/uuid"

	"sierradb/client"
)

// An export with --after fits only a store that has all of the earlier export, but none of the events that the source
// has deleted since.

// checkFrameLine refuses an export that does not fit the store.
func (c *importCall) checkFrameLine(ctx context.Context, db *client.Client, l frameLine) error {
	switch {
	case l.End != nil:
		return c.checkIncomplete(ctx, db, l.End.Gaps)
	case l.Export == nil:
		if err := checkDeleted(ctx, db, l.Deleted); err != nil {
			return withLoginAdvice(err)
		}
		gaps, err := unknownStreams(ctx, db, l.Deleted)
		return c.refuseGaps(gaps, err)
	}
	if err := checkEarlierImport(ctx, db, l.Export.After); err != nil {
		return withLoginAdvice(err)
	}
	return c.checkIncomplete(ctx, db, l.Export.Gaps)
}

// checkEarlierImport looks for the last event of the earlier export, which an import stores only after all others.
func checkEarlierImport(ctx context.Context, db *client.Client, last *eventRef) error {
	if last == nil {
		return nil
	}
	switch found, err := hasEvent(ctx, db, *last); {
	case err != nil:
		return fmt.Errorf("look for the last event of the earlier export: %w", err)
	case !found:
		return fmt.Errorf("the export continues an earlier one, whose last event %s of stream %q is not in this store: "+
			"import the earlier export to its end first", last.ID, last.Stream)
	}
	return nil
}

// checkDeleted refuses to continue an import whose events the source has deleted, while the store still shows them.
func checkDeleted(ctx context.Context, db *client.Client, deleted []deletedRef) error {
	var erased, trimmed []deletedRef
	for _, d := range deleted {
		if d.ID != nil {
			erased = append(erased, d)
		} else {
			trimmed = append(trimmed, d)
		}
	}
	if err := checkErased(ctx, db, erased); err != nil {
		return err
	}
	return checkTrimmed(ctx, db, trimmed)
}

func errNotDeleted(id uuid.UUID, stream string) error {
	return fmt.Errorf("the source has deleted event %s of stream %q, but this store still has it: repeat the deletions "+
		"that the export lists, see Migrate with little downtime in docs/guides/import-export.md; if you have done that, "+
		"the stream was trimmed while the export ran: export again", id, stream)
}

func checkErased(ctx context.Context, db *client.Client, erased []deletedRef) (refusal error) {
	commands := make([][]any, len(erased))
	for i, d := range erased {
		commands[i] = []any{"EGET", *d.ID, "PARTITION_KEY", d.key()}
	}
	failed, err := doAll(ctx, db, commands, func(i int, e client.Value) {
		if refusal == nil && !e.IsNull() && field(e, "event_name").Text() != client.ErasedName {
			refusal = errNotDeleted(*erased[i].ID, erased[i].Stream)
		}
	})
	if err != nil {
		return fmt.Errorf("look for event %s, which the source has deleted: %w", erased[failed].ID, err)
	}
	return refusal
}

func checkTrimmed(ctx context.Context, db *client.Client, trimmed []deletedRef) error {
	starts := make([]streamStart, len(trimmed))
	for i, d := range trimmed {
		starts[i].StreamID = d.streamID()
	}
	heads, err := firstUnerased(ctx, db, starts)
	if err != nil {
		return fmt.Errorf("look at the streams that the source has trimmed: %w", err)
	}
	for i, head := range heads {
		if head == nil {
			continue
		}
		switch isKept, err := isKeptBy(ctx, db, trimmed[i], head); {
		case err != nil:
			return fmt.Errorf("look for the first event that the source has kept of stream %q: %w", head.Stream, err)
		case !isKept:
			return errNotDeleted(head.ID, head.Stream)
		}
	}
	return nil
}

// isKeptBy says whether a trim of the source has spared the first event that a stream shows here. That event may come
// after the source's first one, because this store may have deleted more.
func isKeptBy(ctx context.Context, db *client.Client, trim deletedRef, head *client.Event) (bool, error) {
	if trim.Before == nil || *trim.Before == head.ID {
		return trim.Before != nil, nil
	}
	first, err := db.Do(ctx, "EGET", *trim.Before, "PARTITION_KEY", trim.key())
	if err != nil {
		return false, err
	}
	if !first.IsNull() {
		return uint64(field(first, "stream_version").Int) < head.Version, nil
	}
	return hasEvent(ctx, db, eventRef{trim.streamRef, *trim.Before})
}

// hasEvent also finds an event that is trimmed.
func hasEvent(ctx context.Context, db *client.Client, e eventRef) (bool, error) {
	return hasAnyID(ctx, db, []client.NewEvent{{Stream: e.Stream, PartitionKey: e.key(), ID: e.ID, Name: "Probe"}})
}
