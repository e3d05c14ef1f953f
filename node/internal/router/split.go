package router

import (
	"errors"
	"fmt"
	"slices"

	"sierradb/core/event"
	"sierradb/core/route"
	"sierradb/internal/base/logpoint"
	"sierradb/internal/base/split"
	"sierradb/node/internal/await"
)

// A position from before a split is translated by ordinary reads (decision 0292). The outline of an old log names the
// last event of each partition before the old place, and the last of these events in a new log is the new place. A
// translation reads one event at a time, so it takes no more memory than any other query.

func (r *Router) mayPrecede(p *event.Position) bool {
	return split.MayPrecede(p, event.ClusterOf(r.o.Cluster()))
}

// openTranslated opens a subscription that begins at such a position.
func (r *Router) openTranslated(k *await.Task, sub *subscription) {
	clear(sub.Behind.Places)
	sub.openErr = r.translate(k, sub.beforeSplit, sub.Sources, sub.Behind.Places)
	sub.beforeSplit = nil
	if sub.page != nil && sub.openErr == nil {
		sub.page.Pull.At = *sub.Behind
		sub.page.Pull.At.Places = slices.Clone(sub.Behind.Places)
	}
	sub.cursors = r.cursorsOf(sub)
	for i := range sub.cursors {
		r.openCursor(k.Env, &sub.cursors[i], false, logpoint.ReadIndex{})
	}
}

// translate sets the places from which a reader of some sources goes on.
func (r *Router) translate(k *await.Task, p *event.Position, sources []event.Source, places []event.Place) error {
	old, err := r.oldPlaces(k, p, r.Bucket(sources[0].Partition))
	if err != nil {
		return err
	}
	isRead := make([]bool, r.o.Partitions)
	for _, source := range sources {
		isRead[source.Partition] = true
	}
	partitions := make([][]event.PartitionID, len(old)) // by old bucket
	for i := range isRead {
		if id := event.PartitionID(i); isRead[i] {
			b := route.BucketOf(id, len(old))
			partitions[b] = append(partitions[b], id)
		}
	}
	for b, at := range old {
		if len(partitions[b]) == 0 {
			continue
		}
		next, err := r.searchOutline(k, p.Cluster, event.BucketID(b), at)
		if err != nil {
			return err
		}
		for _, id := range partitions[b] {
			if last, found := next.Last(id, len(old)); found {
				if err := r.advanceTo(k, last, &places[r.Bucket(id)]); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// advanceTo moves a place behind an event, unless it is there already.
func (r *Router) advanceTo(k *await.Task, ref event.Ref, place *event.Place) error {
	s := event.Selection{Kind: event.RecallEvents, Partition: ref.Partition, From: uint64(ref.Sequence)}
	at, _, err := r.readOne(k, r.Bucket(ref.Partition), s)
	if at.Compare(*place) > 0 {
		*place = at
	}
	return err
}

// translateDeletion replaces the position of a deletion by that of the split's markers, which stand behind all
// deletions and retention policies of the old logs. The present ends would move with each poll, and BACKUP would then
// make later deletions final.
func (r *Router) translateDeletion(k *await.Task, p *event.Position) error {
	old, err := r.oldPlaces(k, p, 0)
	for b := 0; b < len(old) && err == nil; b++ {
		_, err = r.searchOutline(k, p.Cluster, event.BucketID(b), old[b])
	}
	translated := r.beginning()
	for b := 0; b < r.o.Buckets && err == nil; b++ {
		if old[b%len(old)].Segment > 0 {
			translated.Places[b], _, err = r.readOne(k, event.BucketID(b), r.ownEvent(split.MarkerStream, 0))
		}
	}
	if errors.Is(err, event.ErrWrongPosition) {
		return fmt.Errorf("%w: it is one of another store, or the source of this store's split lacked the deletion: "+
			"delete again, which returns a new one", event.ErrWrongPosition)
	} else if err != nil {
		return err
	}
	only := p.OnlyBuckets(len(old))
	for id := range r.o.Partitions {
		if slices.Contains(only, route.BucketOf(event.PartitionID(id), len(old))) {
			translated.Partitions = append(translated.Partitions, event.PartitionID(id))
		}
	}
	*p = translated
	return nil
}

// oldPlaces returns the places of a position by old bucket. It reads the marker of bucket b.
func (r *Router) oldPlaces(k *await.Task, p *event.Position, b event.BucketID) ([]event.Place, error) {
	_, payload, err := r.readOne(k, b, r.ownEvent(split.MarkerStream, 0))
	if errors.Is(err, errLacksEvent) {
		return nil, split.ErrOtherStore
	} else if err != nil {
		return nil, err
	}
	marker, err := split.DecodeMarker(payload)
	if err != nil {
		return nil, err
	}
	return marker.OldPlaces(p, r.o.Buckets)
}

// searchOutline returns the sequences behind a place in a bucket of an ancestor.
func (r *Router) searchOutline(k *await.Task, of uint32, b event.BucketID, at event.Place) (split.Sequences, error) {
	stream := split.OutlineStream(of)
	last := r.ownEvent(stream, 0)
	last.Kind = event.LastVersion
	l := r.awaitLookup(k, last, b)
	if l.Err != nil {
		return nil, l.Err
	}
	outline := split.Outline{Read: func(n int) ([]byte, error) {
		_, chunk, err := r.readOne(k, b, r.ownEvent(stream, n))
		return chunk, err
	}}
	if l.Found {
		outline.Chunks = int(l.Last) + 1
	}
	return outline.Behind(at)
}

// ownEvent selects an event of a bucket's own partition.
func (r *Router) ownEvent(stream string, version int) event.Selection {
	return event.Selection{
		Kind: event.ScanStream, Partition: event.PartitionID(r.o.Partitions),
		Stream: event.StreamKey{Key: route.HomeOf(stream), ID: stream}, From: uint64(version),
	}
}

var errLacksEvent = fmt.Errorf("%w: it is from before the buckets were split, and the store has lost events of that "+
	"time: rebuild the read model with FROM 0", event.ErrWrongPosition)
