package tools

import (
	"context"
	"fmt"
	"slices"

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
		return withLoginAdvice(checkDeleted(ctx, db, l.Deleted))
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
	probe := client.NewEvent{Stream: last.Stream, PartitionKey: last.Key, ID: last.ID, Name: "Probe"}
	switch found, err := hasAnyID(ctx, db, []client.NewEvent{probe}); {
	case err != nil:
		return fmt.Errorf("look for the last event of the earlier export: %w", err)
	case !found:
		return fmt.Errorf("the export continues an earlier one, whose last event %s of stream %q is not in this store: "+
			"import the earlier export to its end first", last.ID, last.Stream)
	}
	return nil
}

// checkDeleted refuses to continue an import whose events the source has deleted, while the store still shows them.
func checkDeleted(ctx context.Context, db *client.Client, deleted []eventRef) error {
	for some := range slices.Chunk(deleted, endsAtOnce) {
		commands := make([][]any, len(some))
		for i, e := range some {
			commands[i] = []any{"EGET", e.ID, "PARTITION_KEY", e.Key}
		}
		for i, r := range db.Pipeline(ctx, commands...) {
			if r.Err != nil {
				r.Value, r.Err = db.Do(ctx, commands[i]...)
			}
			if r.Err != nil {
				return fmt.Errorf("look for event %s, which the source has deleted: %w", some[i].ID, r.Err)
			}
			if name, _ := r.Value.Get("event_name"); !r.Value.IsNull() && name.Text() != client.ErasedName {
				return fmt.Errorf("the source has deleted event %s of stream %q, but this store still has it: delete "+
					"the events that the export lists, see Migrate with little downtime in docs/guides/import-export.md",
					some[i].ID, some[i].Stream)
			}
		}
	}
	return nil
}
