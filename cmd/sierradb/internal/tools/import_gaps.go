package tools

import (
	"context"
	"fmt"
	"time"

	"sierradb/client"
)

// An import only appends, so a new event can't get its place if the store has a later event of the file. But if the
// stream only ends with events that the file lacks, such as those that the source has deleted since an earlier
// import, the new event may follow them, unless it is older or the file is filtered.
//
// An import never deletes an event that the file lacks, because a filtered export looks exactly like that of a store
// with deletions.

// A gap is the first new event of a stream that does not end with the previous event of the file. If the file has no
// previous event, as in an incremental import, only an event that is older than the stream's last one is a gap.
type gap struct {
	line   int
	event  *client.NewEvent
	stream *importedStream
}

// checkGaps refuses a new event that belongs before a stored one.
func (im *importer) checkGaps(ctx context.Context, groups []*lineGroup) error {
	gaps, err := findGaps(groups)
	if err != nil || len(gaps) == 0 {
		return err
	}
	if err := im.lookAhead(ctx); err != nil {
		return err
	}
	for _, g := range gaps {
		if err := im.checkTime(ctx, g); err != nil {
			return err
		}
	}
	return nil
}

// findGaps follows the streams through some transactions of which it is known whether they are stored. It fails if a
// stored event comes after a new one, and at a gap that a filter may have made.
func findGaps(groups []*lineGroup) (gaps []gap, err error) {
	for _, g := range groups {
		for i, s := range g.streams {
			switch e := &g.events[i]; {
			case !s.older:
			case g.versions == nil && s.firstNew == 0:
				s.firstNew = g.line
				hasOtherEnd := s.found > 0 && s.found < s.length
				if hasOtherEnd && g.filtered {
					return nil, fmt.Errorf("%w, which the filter of the export may have left out: import an export "+
						"without a filter, or into a new store", errGap(g.line, e.Stream))
				}
				if hasOtherEnd || s.found == 0 && isOlder(e, s.lastTime) {
					gaps = append(gaps, gap{g.line, e, s})
				}
			case g.versions != nil && g.versions[i] >= s.found:
				if s.firstNew > 0 {
					return nil, fmt.Errorf("%w, since it has the event of line %d: import into a new store",
						errGap(s.firstNew, e.Stream), g.line)
				}
				s.found = g.versions[i] + 1
			}
		}
	}
	return gaps, nil
}

// isOlder is false for an event without a time, which gets the current one.
func isOlder(e *client.NewEvent, than time.Time) bool {
	return !e.Time.IsZero() && e.Time.Before(than)
}

func errGap(line int, stream string) error {
	return fmt.Errorf("line %d: stream %q has other events where this one belongs", line, stream)
}

// lookAhead checks once that no stored event follows a new one in the rest of the file. It appends nothing.
func (im *importer) lookAhead(ctx context.Context) error {
	if im.reread == nil || im.lookedAhead {
		return nil
	}
	im.lookedAhead = true
	ahead := newImporter(im.db)
	for id, s := range im.streams {
		ahead.streams[id] = &importedStream{
			length: s.length, first: s.first, older: s.older, found: s.found, firstNew: s.firstNew,
		}
	}
	for groups, err := range inBatches(im.reread) {
		for len(groups) > 0 && groups[0].line <= im.lastLine {
			groups = groups[1:]
		}
		if err == nil {
			err = ahead.learnLengths(ctx, groups)
		}
		if err == nil {
			groups, err = ahead.findStored(ctx, groups)
		}
		if err == nil {
			_, err = findGaps(groups)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkTime refuses a new event that is older than the last event of a stream that was imported before. In a pipe,
// that last event may still come, so there the new event must be newer.
func (im *importer) checkTime(ctx context.Context, g gap) error {
	if g.stream.found == 0 {
		return nil
	}
	tail := client.ScanOptions{PartitionKey: g.event.PartitionKey, From: g.stream.found, Backwards: true, Page: 16}
	for last, err := range im.db.ScanStream(ctx, g.event.Stream, tail) {
		remedy := fmt.Sprintf("if the source has deleted event %s (version %d), delete it here too; otherwise",
			last.ID, last.Version)
		switch {
		case err != nil:
			return fmt.Errorf("line %d: the end of stream %q: %w", g.line, g.event.Stream, err)
		case last.IsErased():
			continue
		case isOlder(g.event, last.Time):
			return fmt.Errorf("%w, since it ends with a newer one: %s import into a new store",
				errGap(g.line, g.event.Stream), remedy)
		case im.reread == nil && !g.event.Time.After(last.Time):
			return fmt.Errorf("%w, and a pipe does not show whether later lines have them: %s import from a file",
				errGap(g.line, g.event.Stream), remedy)
		}
		break
	}
	return nil
}
