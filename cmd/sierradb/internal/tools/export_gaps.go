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
	// Emptied is how many events the streams that are deleted entirely have had at least. No read names these streams.
	Emptied int64 `json:"emptied,omitempty"`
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
func (l gapList) IsZero() bool { return l.Count == 0 && l.Emptied == 0 }

func (l gapList) equal(other gapList) bool {
	return l.Count == other.Count && l.Emptied == other.Emptied && slices.Equal(l.Streams, other.Streams)
}

// String counts the streams, and names the first ones.
func (l gapList) String() string {
	const examples = 20
	emptied := "streams that are deleted entirely, which had at least " + wording.Plural(int(l.Emptied), "event")
	if l.Count == 0 {
		return emptied
	}
	var names []string
	for _, s := range l.Streams[:min(len(l.Streams), examples)] {
		names = append(names, strconv.Quote(s.Stream))
	}
	if more := l.Count - len(names); more > 0 {
		names = append(names, fmt.Sprintf("%d not shown", more))
	}
	text := fmt.Sprintf("%s (%s)", wording.Plural(l.Count, "stream"), strings.Join(names, ", "))
	if l.Emptied > 0 {
		text += " and of " + emptied
	}
	return text
}

// A gapFinder follows the versions of all streams through a read. It knows a stream by a hash, to save memory.
type gapFinder struct {
	seed      maphash.Seed
	next      map[uint64]uint64 // the version that continues each stream
	index     map[uint64]int    // in gaps.Streams, or beyond its end
	gaps      gapList
	lengths   partitionLengths // from before the read; nil if it has a filter
	versions  int64            // how many of these events the streams have had, with deleted ones
	continues bool             // the read begins behind an earlier export, so a stream may begin at any version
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
	f.versions += int64(e.Version - next)
	if f.lengths.has(e) {
		f.versions++
	}
	if !e.IsErased() && (e.Version == next || isSnapshot(e)) {
		return
	}
	f.note(e)
}

// rewind prepares a second read of the same events, and returns a copy of the gaps so far.
func (f *gapFinder) rewind() gapList {
	clear(f.next)
	f.versions = 0
	return gapList{Count: f.gaps.Count, Streams: slices.Clone(f.gaps.Streams)}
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

// countEmptied sets gaps.Emptied after a read. The snapshots of streams with gaps don't count, since an erasure deletes
// them all. Nor do snapshots that were trimmed behind newer ones while the export ran.
func (f *gapFinder) countEmptied(ctx context.Context, db *client.Client) {
	unseen := f.lengths.sum() - f.versions
	if unseen <= 0 {
		return
	}
	var commands [][]any
	for _, s := range f.gaps.Streams {
		id := route.SnapshotsOf(s.Stream)
		if !f.knows(id, s.key()) {
			commands = append(commands, []any{"ESVER", id, "PARTITION_KEY", s.key().String()})
		}
	}
	for _, r := range db.Pipeline(ctx, commands...) {
		unseen -= nextNumber(r)
	}
	var unread []streamStart
	for s, err := range db.Streams(ctx, "") {
		if err != nil || unseen <= 0 {
			break
		}
		if deletion.IsSnapshots(s.ID) && !f.knows(s.ID, s.PartitionKey) {
			unread = append(unread, streamStart{StreamID: s.StreamID})
		}
	}
	heads, _ := firstEvents(ctx, db, unread) // after an error, these snapshots count
	for _, head := range heads {
		if head != nil { // only the trimmed ones, since a stream that began during the export is not in the lengths
			unseen -= int64(head.Version)
		}
	}
	f.gaps.Emptied = max(unseen, 0)
}

// partitionLengths says how many events each partition has had, with deleted ones, as far as that can be told.
type partitionLengths []int64

func askPartitionLengths(ctx context.Context, db *client.Client) (lengths partitionLengths) {
	node, err := db.Hello(ctx)
	if err != nil {
		return nil
	}
	var commands [][]any
	for p := range node.Partitions {
		commands = append(commands, []any{"EPSEQ", p})
	}
	for _, r := range db.Pipeline(ctx, commands...) {
		lengths = append(lengths, nextNumber(r))
	}
	return lengths
}

func (l partitionLengths) has(e *client.Event) bool {
	return int(e.Partition) < len(l) && int64(e.Sequence) < l[e.Partition]
}

func (l partitionLengths) sum() (events int64) {
	for _, length := range l {
		events += length
	}
	return events
}

// nextNumber counts the events that a reply to ESVER or EPSEQ stands for. It passes over an error.
func nextNumber(r client.Reply) int64 {
	if r.Err != nil || r.Value.IsNull() {
		return 0
	}
	return r.Value.Int + 1
}

// isSnapshot reports whether an event is the snapshot of an aggregate, or the notice that follows an erasure of such
// snapshots. Neither depends on the events before it.
func isSnapshot(e *client.Event) bool {
	if deletion.IsAdapterSnapshots(e.Stream) {
		return !deletion.IsForeign(e.Stream, e.Name, e.Metadata, e.Payload)
	}
	return strings.HasPrefix(e.Stream, route.SnapshotPrefix) &&
		(e.Name == "Snapshot" || e.Name == deletion.NoticeName(e.Stream))
}
