package tools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"sierradb/client"
)

// impossible is a version that no stream has. A node looks for the ids of an append first, so an append that expects
// this version stores nothing: it gets the first result if it is a retry, and WRONGVER if all its ids are new.
var impossible = client.Exactly(1 << 62)

// withoutStored returns the transactions that an earlier import has not stored.
func (im *importer) withoutStored(ctx context.Context, groups []*lineGroup) ([]*lineGroup, error) {
	groups, err := im.findStored(ctx, groups)
	if err != nil {
		return nil, err
	}
	if err := im.checkGaps(ctx, groups); err != nil {
		return nil, err
	}
	if !im.repeats { // else what is there may be an earlier line
		markOvertaken(groups)
	}
	return slices.DeleteFunc(groups, func(g *lineGroup) bool { return g.versions != nil }), nil
}

// findStored gives their versions to the transactions that are stored, and appends nothing. A transaction of which
// only the beginning is stored is returned as two.
func (im *importer) findStored(ctx context.Context, groups []*lineGroup) ([]*lineGroup, error) {
	var doubtful []*lineGroup
	for _, g := range groups {
		if im.repeats || g.streams[0].older {
			g.events[0].Expected = impossible
			doubtful = append(doubtful, g)
		}
	}
	for _, g := range im.send(ctx, doubtful) {
		if !errors.Is(g.refusal, client.ErrWrongVersion) && !errors.Is(g.refusal, client.ErrIDConflict) {
			im.sendAlone(ctx, g)
		}
		if errors.Is(g.refusal, client.ErrIDConflict) {
			rest, err := im.findPart(ctx, g)
			if err != nil {
				return nil, fmt.Errorf("line %d: %w; %w", g.line, g.refusal, err)
			}
			g.refusal = nil
			if rest != nil {
				groups = slices.Insert(groups, slices.Index(groups, g)+1, rest)
			}
		}
		if g.refusal != nil && !errors.Is(g.refusal, client.ErrWrongVersion) {
			return nil, fmt.Errorf("line %d: %w", g.line, g.refusal)
		}
	}
	return groups, nil
}

// findPart looks for the events of a transaction one by one, because the store has them in transactions with other
// bounds. That happens if a deletion or a filter has shortened the transaction in the file, or if an earlier file was
// truncated within it. If only its beginning is stored, g is shortened to that, and the rest is returned.
func (im *importer) findPart(ctx context.Context, g *lineGroup) (rest *lineGroup, err error) {
	var versions []uint64
	for i := range g.events {
		version, found, err := im.storedVersion(ctx, g.events[i], g.streams[i])
		if err != nil {
			return nil, err
		}
		if !found {
			break
		}
		versions = append(versions, version)
	}
	if stored := len(versions); stored < len(g.events) {
		switch taken, err := hasAnyID(ctx, im.db, g.events[stored:]); {
		case err != nil:
			return nil, err
		case taken || stored == 0:
			return nil, fmt.Errorf("the store lacks event %s, but has its id or a later one of its transaction: "+
				"import into a new store", g.events[stored].ID)
		}
		rest = &lineGroup{
			line: g.line, size: g.size, events: g.events[stored:], streams: g.streams[stored:], filtered: g.filtered,
			isRest: true, isLast: g.isLast,
		}
		g.events, g.streams = g.events[:stored], g.streams[:stored]
	}
	for _, version := range versions {
		im.note(g, version)
	}
	return rest, nil
}

// storedVersion returns the version that an event of the file has in the store. For a trimmed event, the store does
// not tell that, and the last trimmed version stands for it.
func (im *importer) storedVersion(
	ctx context.Context, e client.NewEvent, s *importedStream,
) (version uint64, found bool, err error) {
	stored, found, err := im.db.Get(ctx, e.ID)
	switch {
	case err != nil:
		return 0, false, fmt.Errorf("the stored event can't be compared with that of the file: %w", err)
	case !found && s.first == 0:
		return 0, false, nil
	case !found:
		found, err = hasAnyID(ctx, im.db, []client.NewEvent{e})
		return s.first - 1, found, err
	case !isStoredAs(e, &stored):
		return 0, false, fmt.Errorf("event %s differs from the stored one, which is version %d of stream %q: "+
			"give it an id of its own, or import into a new store", e.ID, stored.Version, stored.Stream)
	}
	return stored.Version, true, nil
}

// isStoredAs compares an event of the file with the stored one of its id, as a node does for a retry.
func isStoredAs(e client.NewEvent, stored *client.Event) bool {
	if e.PartitionKey != stored.PartitionKey || e.Stream != stored.Stream {
		return false
	}
	e.Time = e.Time.Truncate(time.Millisecond)
	if e.Time.IsZero() {
		e.Time = stored.Time
	}
	return stored.IsErased() || isSameEvent(e, client.NewEvent{
		ID: stored.ID, Stream: stored.Stream, Name: stored.Name, Time: stored.Time, Payload: stored.Payload,
		Metadata: stored.Metadata, Tags: stored.Tags, Due: stored.Due,
	})
}

// hasAnyID reports whether the partition of some events knows one of their ids, even as that of a trimmed event.
func hasAnyID(ctx context.Context, db *client.Client, events []client.NewEvent) (bool, error) {
	events = slices.Clone(events)
	events[0].Expected = impossible
	_, err := db.AppendTransaction(ctx, events[0].PartitionKey, events...)
	switch {
	case errors.Is(err, client.ErrWrongVersion):
		return false, nil
	case errors.Is(err, client.ErrIDConflict):
		return true, nil
	}
	return err == nil, err
}
