package tools

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"sierradb/client"
	"sierradb/core/deletion"
	"sierradb/core/event"
)

// A boundedReader reads up to the end that the store had at the start, so that an export ends although writers are
// faster. It stops at the first end of a transaction behind which no bucket has a selected event of that time. Newer
// events before that place are read too, so no effect lacks its cause, and one position says where to continue.
type boundedReader struct {
	db         *client.Client
	filter     *filterFlags
	partitions int
	began      string        // the position of the store's end at the start
	ends       []event.Place // the same by bucket
	reached    string        // the position behind the events that pages has last returned
}

// An oldEvent is the place of an event from before the start. The zero oldEvent is none.
type oldEvent struct {
	bucket int
	at     event.Place
}

func newBoundedReader(ctx context.Context, db *client.Client, filter *filterFlags) (*boundedReader, error) {
	node, err := db.Hello(ctx)
	if err != nil {
		return nil, err
	}
	end, err := db.End(ctx)
	if err != nil {
		return nil, err
	}
	ends, err := event.PlacesOf(end)
	return &boundedReader{db: db, filter: filter, partitions: node.Partitions, began: end, ends: ends}, err
}

func (r *boundedReader) placesOf(position string) ([]event.Place, error) {
	places, err := event.PlacesOf(position)
	if err == nil && len(places) != len(r.ends) {
		err = fmt.Errorf("%w the number of buckets has changed during the export", client.ErrWrongPosition)
	}
	return places, err
}

func (r *boundedReader) bucketOf(p client.PartitionID) int { return int(p) % len(r.ends) }

func (r *boundedReader) isNew(places []event.Place, bucket int) bool {
	return places[bucket].Compare(r.ends[bucket]) > 0
}

func (r *boundedReader) isAnyNew(places []event.Place) bool {
	return !slices.EqualFunc(places, r.ends, func(at, end event.Place) bool { return at.Compare(end) <= 0 })
}

// pages returns the events behind a position. Pages are faster than events with positions, so it takes them until one
// has a new event.
func (r *boundedReader) pages(ctx context.Context, from string) iter.Seq2[client.Page, error] {
	return func(yield func(client.Page, error) bool) {
		r.reached = from
		hasRest := false
		for page, err := range r.db.Pages(ctx, r.filter.narrow(client.All()).UntilEnd(), from) {
			var places []event.Place
			if err == nil {
				places, err = r.placesOf(page.Position)
			}
			hasRest = err == nil && r.isAnyNew(places)
			if hasRest || !yield(page, err) || err != nil {
				break
			}
			r.reached = page.Position
		}
		if !hasRest {
			return
		}
		for e, err := range r.events(ctx, r.reached, func(passed string) { r.reached = passed }) {
			if !yield(client.Page{Events: []client.Event{e}}, err) {
				return
			}
			r.reached = e.Position
		}
	}
}

// errEnough ends a read from within.
var errEnough = errors.New("the read has come far enough")

// events returns the events behind a position. passed gets the positions behind events that the filter leaves out.
func (r *boundedReader) events(ctx context.Context, at string, passed func(string)) iter.Seq2[client.Event, error] {
	return func(yield func(client.Event, error) bool) {
		var bucket int          // of the last event
		var frame deletion.Mark // which has its transaction
		var awaited oldEvent
		what := r.filter.narrow(client.All()).UntilEnd().OnPassed(func(position string) error {
			passed(position)
			places, err := r.placesOf(position)
			if err != nil || !r.isAnyNew(places) || r.isNew(places, bucket) && deletion.MarkOf(places[bucket]) == frame {
				return err
			}
			return r.checkEnd(ctx, position, &awaited)
		})
		for e, err := range r.db.Follow(ctx, what, at) {
			var places []event.Place
			if err == nil {
				places, err = r.placesOf(e.Position)
			}
			if b := r.bucketOf(e.Partition); err == nil && (b != bucket || deletion.MarkOf(places[b]) != frame) {
				bucket, frame = b, deletion.MarkOf(places[b])
				if r.isNew(places, b) {
					err = r.checkEnd(ctx, e.Position, &awaited)
				}
			}
			if errors.Is(err, errEnough) || !yield(e, err) || err != nil {
				return
			}
		}
	}
}

// checkEnd returns errEnough if no old event follows a position. Comparing it with the ends would not do, because a
// position stays at the last event of an idle bucket, whose log may end with other entries. awaited keeps the
// event that was found, so that no further search is needed before it.
func (r *boundedReader) checkEnd(ctx context.Context, at string, awaited *oldEvent) error {
	for at != "" {
		places, err := r.placesOf(at)
		if err != nil || places[awaited.bucket].Compare(awaited.at) < 0 {
			return err
		}
		var open []client.Partition
		for p := range r.partitions {
			if id := client.PartitionID(p); !r.isNew(places, r.bucketOf(id)) {
				open = append(open, id)
			}
		}
		if len(open) == 0 {
			break
		}
		*awaited, at, err = r.searchPage(ctx, open, at)
		if err != nil || *awaited != (oldEvent{}) {
			return err
		}
	}
	return errEnough
}

// searchPage looks for an old event in one page of some partitions. next is "" if nothing follows the position.
func (r *boundedReader) searchPage(
	ctx context.Context, partitions []client.Partition, at string,
) (_ oldEvent, next string, _ error) {
	what := r.filter.narrow(client.Partitions(partitions...)).UntilEnd().OnPassed(func(position string) error {
		next = position
		return errEnough
	})
	for e, err := range r.db.Follow(ctx, what, at) {
		if errors.Is(err, errEnough) {
			break
		}
		if err != nil {
			return oldEvent{}, "", err
		}
		places, err := r.placesOf(e.Position)
		if err != nil {
			return oldEvent{}, "", err
		}
		if b := r.bucketOf(e.Partition); !r.isNew(places, b) {
			return oldEvent{bucket: b, at: places[b]}, e.Position, nil
		}
		if !e.More {
			return oldEvent{}, e.Position, nil
		}
	}
	return oldEvent{}, next, nil
}
