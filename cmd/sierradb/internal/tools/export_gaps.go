package tools

import (
	"context"
	"fmt"
	"hash/maphash"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/core/deletion"
	"sierradb/core/route"
	"sierradb/internal/base/wording"
)

// An import renumbers the events of a stream, so its target does not show that some are missing, and an aggregate
// would take the rest for the whole history. Only the export can tell, from the versions.
//
// The import could fill each gap instead of refusing the file. But placeholders that it then trims would need the right
// to delete, and that trim could delete events that the stream had before. Events that look erased would reach readers
// where the source delivers nothing, and would mislead a read from a given time by their timestamp of 0.

// A gapList names the streams of which an export lacks events.
type gapList struct {
	Count   int         `json:"count"`
	Streams []streamGap `json:"streams"` // the first listedGapsMax
}

// listedGapsMax keeps the header of a framed export at a few megabytes.
const listedGapsMax = 10_000

// A streamGap names the event that shows the last gap of a stream: an erased one, or the first after trimmed ones.
type streamGap struct {
	streamRef
	Version uint64    `json:"version"`
	ID      uuid.UUID `json:"id"`
	Name    string    `json:"name"`
}

// IsZero leaves an empty list out of JSON.
func (l gapList) IsZero() bool { return l.Count == 0 }

func (l gapList) equal(other gapList) bool {
	return l.Count == other.Count && slices.Equal(l.Streams, other.Streams)
}

// String counts the streams, and names the first ones.
func (l gapList) String() string {
	const examples = 20
	var names []string
	for _, s := range l.Streams[:min(len(l.Streams), examples)] {
		names = append(names, strconv.Quote(s.Stream))
	}
	if more := l.Count - len(names); more > 0 {
		names = append(names, fmt.Sprintf("%d not shown", more))
	}
	return fmt.Sprintf("%s (%s)", wording.Plural(l.Count, "stream"), strings.Join(names, ", "))
}

// A gapFinder follows the versions of all streams through a read. It knows a stream by a hash, to save memory.
type gapFinder struct {
	seed      maphash.Seed
	next      map[uint64]uint64 // the version that continues each stream
	index     map[uint64]int    // in gaps.Streams, or beyond its end
	gaps      gapList
	versions  int64 // how many events the streams have had, with deleted ones
	continues bool  // the read begins behind an earlier export, so a stream may begin at any version
}

func newGapFinder() *gapFinder {
	return &gapFinder{seed: maphash.MakeSeed(), next: make(map[uint64]uint64), index: make(map[uint64]int)}
}

func (f *gapFinder) hash(stream string, key uuid.UUID) uint64 {
	return maphash.Comparable(f.seed, client.StreamID{ID: stream, PartitionKey: key})
}

func (f *gapFinder) take(e *client.Event) {
	stream := f.hash(e.Stream, e.PartitionKey)
	next, isKnown := f.next[stream]
	if f.continues && !isKnown {
		next = e.Version
	}
	f.next[stream] = e.Version + 1
	f.versions += int64(e.Version + 1 - next)
	if !e.IsErased() && (e.Version == next || isSnapshot(e)) {
		return
	}
	f.note(e)
}

// rewind prepares a second read of the same events, and returns a copy of the gaps so far.
func (f *gapFinder) rewind() gapList {
	clear(f.next)
	f.versions = 0
	return gapList{f.gaps.Count, slices.Clone(f.gaps.Streams)}
}

// knows says whether take has got an event of a stream.
func (f *gapFinder) knows(stream string, key uuid.UUID) bool {
	_, isKnown := f.next[f.hash(stream, key)]
	return isKnown
}

// note takes an event that shows a gap. Of each stream it keeps the one with the highest version.
func (f *gapFinder) note(e *client.Event) {
	stream := f.hash(e.Stream, e.PartitionKey)
	i, known := f.index[stream]
	if !known {
		i = f.gaps.Count
		f.index[stream] = i
		f.gaps.Count++
	}
	// The event shares its page's memory.
	found := streamGap{newStreamRef(strings.Clone(e.Stream), e.PartitionKey), e.Version, e.ID, strings.Clone(e.Name)}
	switch {
	case i >= listedGapsMax:
	case i == len(f.gaps.Streams):
		f.gaps.Streams = append(f.gaps.Streams, found)
	case found.Version > f.gaps.Streams[i].Version:
		f.gaps.Streams[i] = found
	}
}

// countUnseen returns how many events the streams that no read shows have had at least. total is how many events the
// store had at the start, with deleted ones, or 0 if that is not known. The snapshots of streams with gaps don't count,
// since an erasure deletes them all.
func (f *gapFinder) countUnseen(ctx context.Context, db *client.Client, total int64) int64 {
	unseen := total - f.versions
	if unseen <= 0 {
		return 0
	}
	var commands [][]any
	for _, s := range f.gaps.Streams {
		id := route.SnapshotsOf(s.Stream)
		if !f.knows(id, s.key()) {
			commands = append(commands, []any{"ESVER", id, "PARTITION_KEY", s.key().String()})
		}
	}
	return unseen - sumOfNextNumbers(db.Pipeline(ctx, commands...))
}

// sumOfNextNumbers counts the events that some replies to ESVER or EPSEQ stand for. It passes over errors.
func sumOfNextNumbers(replies []client.Reply) (events int64) {
	for _, r := range replies {
		if r.Err == nil && !r.Value.IsNull() {
			events += r.Value.Int + 1
		}
	}
	return events
}

// isSnapshot reports whether an event is the snapshot of an aggregate, or the notice that follows an erasure of such
// snapshots. Neither depends on the events before it.
func isSnapshot(e *client.Event) bool {
	if deletion.IsAdapterSnapshots(e.Stream) {
		return !deletion.IsForeign(e.Stream, e.Name, e.Metadata)
	}
	return strings.HasPrefix(e.Stream, route.SnapshotPrefix) &&
		(e.Name == "Snapshot" || e.Name == deletion.NoticeName(e.Stream))
}
