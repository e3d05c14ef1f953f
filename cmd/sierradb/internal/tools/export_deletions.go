package tools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"

	"sierradb/client"
)

// An export with --after asks the server which streams have lost events since the first export began, and then looks
// at what is left of them. It names events by their ids, because an import may have renumbered them.

// A deletedRef says what a stream has lost: the erased event ID, the events before the event Before, or else all.
type deletedRef struct {
	streamRef
	ID     *uuid.UUID `json:"id,omitempty"`
	Before *uuid.UUID `json:"before,omitempty"`
	Erase  bool       `json:"erase,omitempty"` // without ID: an erasure has taken one of these events, not only a trim
}

// A deletionFinder collects the streams that may have new gaps.
type deletionFinder struct {
	db      *client.Client
	gaps    *gapFinder
	streams []streamStart                // from version 0
	deleted map[client.StreamID][]uint64 // versions; it has all of the streams
	erased  map[client.StreamID]uint64   // of each stream with erasures, the lowest version that one names
}

// findDeletions returns the gaps of the new events, and what the store has deleted since the first export began.
// It leaves these gaps in found, because the read that prints the events sees only some of them.
func (c *exportCall) findDeletions(
	ctx context.Context, reader *boundedReader, earlier frameEnd, found *gapFinder,
) (gapList, []deletedRef, error) {
	f := &deletionFinder{
		db: reader.db, gaps: found, deleted: make(map[client.StreamID][]uint64), erased: make(map[client.StreamID]uint64),
	}
	// The events come first: a stream must not be listed as empty if the export has new events of it.
	if err := c.checkEvents(reader.pages(ctx, earlier.Position), f.takeNew); err != nil {
		return gapList{}, nil, err
	}
	prefixes := []string{""}
	if c.filter.hasPrefixes() {
		prefixes = c.filter.prefixes
	}
	for _, prefix := range prefixes {
		if err := f.listDeleted(ctx, prefix, earlier.Began); err != nil {
			return gapList{}, nil, explainListing(err)
		}
	}
	deleted, err := f.describe(ctx)
	return found.rewind(), deleted, err
}

func explainListing(err error) error {
	if errors.Is(err, client.ErrSyntax) {
		return errors.New("the server is older than 0.12.0, and can't list its deletions: upgrade it, or export " +
			"everything again, without --after")
	}
	return fmt.Errorf("list the deletions since the earlier export: %w", err)
}

func (f *deletionFinder) add(stream client.StreamID, deleted ...uint64) {
	versions, isKnown := f.deleted[stream]
	if !isKnown {
		stream.ID = strings.Clone(stream.ID) // an event shares its page's memory
		f.streams = append(f.streams, streamStart{StreamID: stream})
	}
	if !isKnown || len(deleted) > 0 {
		f.deleted[stream] = append(versions, deleted...)
	}
}

// takeNew notes the streams that the new events continue. One of them may have lost all events before the first
// export, which could not name it then.
func (f *deletionFinder) takeNew(e *client.Event) {
	if e.Version > 0 && !f.gaps.knows(e.Stream, e.PartitionKey) {
		f.add(client.StreamID{ID: e.Stream, PartitionKey: e.PartitionKey})
	}
	f.gaps.take(e)
}

func (f *deletionFinder) listDeleted(ctx context.Context, prefix, since string) error {
	const pageSize = 10_000
	for since != "" {
		page, err := f.db.Do(ctx, "ESTREAMS", "PREFIX", prefix, "DELETED", since, "COUNT", pageSize)
		if err != nil {
			return err
		}
		for _, s := range field(page, "streams").Elems {
			key, err := uuid.Parse(field(s, "partition_key").Text())
			if err != nil {
				return err
			}
			stream := client.StreamID{ID: field(s, "stream_id").Text(), PartitionKey: key}
			version := uint64(field(s, "stream_version").Int)
			f.add(stream, version)
			lowest, isKnown := f.erased[stream]
			if _, isErased := s.Get("erased"); isErased && (!isKnown || version < lowest) {
				f.erased[stream] = version
			}
		}
		since = field(page, "next").Text()
	}
	return nil
}

// describe tells trims from erasures by what is left of the streams, and notes the gaps of both.
func (f *deletionFinder) describe(ctx context.Context) (deleted []deletedRef, _ error) {
	heads, err := firstEvents(ctx, f.db, f.streams)
	if err != nil {
		return nil, err
	}
	var trimmed, erased []streamStart
	for i, s := range f.streams {
		versions := f.deleted[s.StreamID]
		slices.Sort(versions)
		firstLeft := len(versions)
		if head := heads[i]; head != nil {
			firstLeft, _ = slices.BinarySearch(versions, head.Version)
			if head.Version > 0 && !isSnapshot(head) {
				f.gaps.note(head)
			}
		}
		if firstLeft > 0 {
			trimmed = append(trimmed, s)
		}
		for _, v := range slices.Compact(versions[firstLeft:]) {
			erased = append(erased, streamStart{s.StreamID, v})
		}
	}
	found, err := firstEvents(ctx, f.db, erased)
	if err != nil {
		return nil, err
	}
	for i, e := range found {
		if e == nil || e.Version != erased[i].from { // a trim has taken it meanwhile
			trimmed = append(trimmed, streamStart{StreamID: erased[i].StreamID})
		} else if e.IsErased() {
			f.gaps.note(e)
			deleted = append(deleted, deletedRef{streamRef: newStreamRef(e.Stream, e.PartitionKey), ID: &e.ID})
		}
	}
	kept, err := firstUnerased(ctx, f.db, trimmed)
	for i, e := range kept {
		stream := trimmed[i].StreamID
		lowest, hasErasure := f.erased[stream]
		ref := deletedRef{streamRef: newStreamRef(stream.ID, stream.PartitionKey), Erase: hasErasure}
		if e != nil {
			ref.Before, ref.Erase = &e.ID, hasErasure && lowest < e.Version
		}
		deleted = append(deleted, ref)
	}
	return deleted, err
}
