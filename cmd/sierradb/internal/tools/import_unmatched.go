package tools

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/google/uuid"

	"sierradb/client"
)

// A second import can't repeat what the source has deleted since the first, but it counts the stored events that the
// file no longer has.

// A versionSet is ascending ranges of versions that do not overlap.
type versionSet []versionRange

type versionRange struct{ from, before uint64 }

// find returns the index of the range that has a version.
func (set versionSet) find(version uint64) (int, bool) {
	return slices.BinarySearchFunc(set, version, func(r versionRange, version uint64) int {
		if r.from <= version && version < r.before {
			return 0
		}
		return cmp.Compare(r.from, version)
	})
}

// remove takes a version out, and reports whether the set had it.
func (set *versionSet) remove(version uint64) bool {
	i, found := set.find(version)
	if !found {
		return false
	}
	old := (*set)[i]
	parts := slices.DeleteFunc([]versionRange{{old.from, version}, {version + 1, old.before}},
		func(r versionRange) bool { return r.from == r.before })
	*set = slices.Replace(*set, i, i+1, parts...)
	return true
}

// unmatchedEvents are the events of a stream that are neither deleted nor in the file.
type unmatchedEvents struct {
	stream  client.StreamID
	count   int
	version uint64    // of the first one
	id      uuid.UUID // of the first one
}

// unmatchedReaders is how many streams are read at a time, so that a distant server does not cost a round trip for
// each.
const unmatchedReaders = 16

// countUnmatched counts the events that the file lacks, in the streams that had some of its events.
func (im *importer) countUnmatched(ctx context.Context) error {
	if im.continues { // such a file lacks all earlier events on purpose, and lists the deleted ones itself
		return nil
	}
	var streams []unmatchedEvents
	for id, s := range im.streams {
		if s.found > 0 && len(s.unmatched) > 0 {
			streams = append(streams, unmatchedEvents{stream: id})
		}
	}
	var readers sync.WaitGroup
	errs := make([]error, unmatchedReaders)
	for r := range unmatchedReaders {
		readers.Go(func() {
			for i := r; i < len(streams) && errs[r] == nil; i += unmatchedReaders {
				errs[r] = im.readUnmatched(ctx, &streams[i])
			}
		})
	}
	readers.Wait()
	im.unmatched = slices.DeleteFunc(streams, func(u unmatchedEvents) bool { return u.count == 0 })
	slices.SortFunc(im.unmatched, func(a, b unmatchedEvents) int { return cmp.Compare(a.stream.ID, b.stream.ID) })
	for _, u := range im.unmatched {
		im.NotInFile += u.count
	}
	return cmp.Or(errs...)
}

// readUnmatched reads the events, because only that shows which of them the store has erased.
func (im *importer) readUnmatched(ctx context.Context, u *unmatchedEvents) error {
	set := im.streams[u.stream].unmatched
	span := client.ScanOptions{PartitionKey: u.stream.PartitionKey, From: set[0].from, Before: &set[len(set)-1].before}
	for e, err := range im.db.ScanStream(ctx, u.stream.ID, span) {
		if err != nil {
			return fmt.Errorf("look for events of stream %q that the file lacks: %w", u.stream.ID, err)
		}
		if _, found := set.find(e.Version); !found || e.IsErased() {
			continue
		}
		if u.count == 0 {
			u.version, u.id = e.Version, e.ID
		}
		u.count++
	}
	return nil
}
