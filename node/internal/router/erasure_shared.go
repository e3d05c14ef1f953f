package router

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"sierradb/core/deletion"
	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/node/internal/await"
)

// The streams a and {a} of one partition key have their snapshots in the same stream, so an erasure in one of them
// erases the snapshots of both. That does no harm while the other stream has all its events.

// checkSharedSnapshots refuses an erasure in a stream if it would destroy the only copy of the other stream's state.
// Corruption must not prevent an erasure.
func (r *Router) checkSharedSnapshots(k *await.Task, p event.PartitionID, stream event.StreamKey) error {
	snapshots := event.StreamKey{Key: stream.Key, ID: route.SnapshotsOf(stream.ID)}
	others := slices.DeleteFunc(deletion.SourcesOf(snapshots.ID), func(id string) bool { return id == stream.ID })
	if len(others) == 0 {
		return nil
	}
	other := event.StreamKey{Key: stream.Key, ID: others[0]}
	isNeeded, err := r.needsSnapshot(k, p, other, snapshots)
	switch {
	case errors.Is(err, event.ErrCorrupt):
		return nil
	case !isNeeded:
		return err
	}
	return fmt.Errorf("%w: the erasure would destroy the only copy of the state of the trimmed stream %q, because both "+
		"have their snapshots in one stream: if that state may go, first send ETRIM %q MAXLEN 0 ERASE PARTITION_KEY %s",
		event.ErrInvalid, other.ID, snapshots.ID, stream.Key)
}

// needsSnapshot says whether a stream is trimmed, and has a snapshot that a client would load. A load needs the last
// event that its snapshot covers, and looks only at the last few snapshots.
func (r *Router) needsSnapshot(k *await.Task, p event.PartitionID, stream, snapshots event.StreamKey) (bool, error) {
	l := r.awaitLookup(k, event.Selection{Kind: event.LastVersion, Partition: p, Stream: stream}, r.Bucket(p))
	if l.Err != nil || !l.Found || l.First == 0 || l.First > l.Last {
		return false, l.Err
	}
	search := snapshotSearch{stream: stream.ID}
	err := r.awaitQuery(k, &event.Query{Sink: &search, Selection: event.Selection{
		Kind: event.ScanStream, Partition: p, Stream: snapshots, To: math.MaxUint64, Limit: firstPage, Reverse: true,
	}})
	return search.isFound, err
}

// A snapshotSearch is a sink that looks for a snapshot of one stream.
type snapshotSearch struct {
	stream  string
	isFound bool
}

// Event takes an event of the stream with the snapshots.
func (s *snapshotSearch) Event(ev *event.Event) bool {
	s.isFound = s.isFound || deletion.IsSnapshotOf(ev.Metadata, s.stream)
	return true
}
