package client

import (
	"cmp"
	"context"
	"slices"

	"sierradb/core/event"
)

const (
	// probeName is the name of the connections that look for missing events. A node does not take a connection with such
	// a name for a reader that falls behind.
	probeName = "read-models:probe"
	probePage = 100
)

// A modelBacklog is the events that existed at one moment, and that a read model may still lack. It may be copied.
type modelBacklog struct {
	m       *ReadModel
	what    *Selection    // nil: that of the model
	until   string        // a position without a filter, which a node translates after a split; empty: the end
	key     Partition     // of the only partition that counts; nil: all count
	ends    []event.Place // by bucket
	isExact bool          // each end is that of a selected event, which the checkpoint reaches unless it is deleted
	first   *Event        // the first that was missing at the last search; nil: none

	reported string // the failure of another process, while the checkpoint has stood still
}

// measure finds what the model lacks now. Unless that is more than a page, it asks each bucket once.
func (m *ReadModel) measure(ctx context.Context, key Partition) (modelBacklog, error) {
	b := modelBacklog{m: m, key: key}
	err := m.fromCheckpoint(ctx, b.selector(), func(at string) error { return b.measureFrom(ctx, at) })
	return b, err
}

func (b *modelBacklog) measureFrom(ctx context.Context, at string) error {
	page, places, err := b.read(ctx, b.selector(), at, probePage)
	if err != nil {
		return err
	}
	if page.More {
		if err := b.readEnds(ctx); err != nil {
			return err
		}
		return b.search(ctx, at, b.m.selects)
	}
	b.ends = make([]event.Place, len(places))
	b.isExact = true
	for _, e := range page.Events {
		if !b.m.selects(&e) {
			continue
		}
		b.first = cmp.Or(b.first, &e)
		b.ends[b.bucketOf(e.Partition)] = b.placeOf(&e)
	}
	return nil
}

// checkAhead looks for trimmed events behind the first missing one. The runner applies nothing of a page that has some,
// so the checkpoint may never get close to them. The filter has a rare name, since only its prefixes count for that.
func (b *modelBacklog) checkAhead(ctx context.Context, at string) error {
	if b.m.allowDeleted {
		return nil
	}
	plain, err := Refilter(at)
	if err != nil {
		return err
	}
	what := All().Query(Query{Prefixes: b.m.filter.Prefixes, Items: []QueryItem{{Names: []string{ForgottenName}}}})
	cmd := what.filter(newCommand("EPREAD", b.selector(), "FROM", cmp.Or(plain, "0"))).word("COUNT").number(pageDefault)
	_, err = b.m.readPage(ctx, cmd, true)
	return err
}

// readEnds takes the present end of each bucket, or its place in until.
func (b *modelBacklog) readEnds(ctx context.Context) error {
	v, err := b.m.probe(ctx, newCommand("EPREAD", b.selector(), "FROM", cmp.Or(b.until, Latest), "COUNT", "0"))
	if err != nil {
		return err
	}
	end, err := positionIn(v)
	if err != nil {
		return err
	}
	b.isExact = false
	b.ends, err = event.PlacesOf(end)
	return err
}

// search sets first to the first event between a checkpoint and the ends. It leaves out each bucket that it has read
// to its end, so that later appends can't prolong the search.
func (b *modelBacklog) search(ctx context.Context, checkpoint string, counts func(*Event) bool) error {
	var unread Selection
	for selector, at, count := b.selector(), checkpoint, uint64(1); ; count = probePage {
		page, places, err := b.read(ctx, selector, at, count)
		if err != nil {
			return err
		}
		if len(places) != len(b.ends) { // the buckets were split, and the new ends cover all that the old ones did
			if err := b.readEnds(ctx); err != nil {
				return err
			}
			return b.search(ctx, checkpoint, counts)
		}
		for _, e := range page.Events {
			if counts(&e) && b.placeOf(&e).Compare(b.ends[b.bucketOf(e.Partition)]) <= 0 {
				b.first = &e
				return nil
			}
		}
		at = page.Position
		if !page.More || b.isReachedBy(at) {
			b.first = nil
			return nil
		}
		if b.key != nil {
			continue
		}
		if unread.partitions == nil {
			node, err := b.m.c.Hello(ctx)
			if err != nil {
				return err
			}
			for p := range node.Partitions {
				unread.partitions = append(unread.partitions, PartitionID(p))
			}
		}
		unread.partitions = slices.DeleteFunc(unread.partitions, func(p Partition) bool {
			bucket := b.bucketOf(p.(PartitionID))
			return places[bucket].Compare(b.ends[bucket]) >= 0
		})
		selector = unread.selector(0)
	}
}

// isReachedBy reports whether a position is at or behind all ends.
func (b *modelBacklog) isReachedBy(position string) bool {
	places, _ := event.PlacesOf(position) // a search reports a wrong position
	return slices.EqualFunc(places, b.ends, func(at, end event.Place) bool { return at.Compare(end) >= 0 })
}

// mayEndBefore reports whether a position has passed some end, or has another number of buckets.
func (b *modelBacklog) mayEndBefore(position string) bool {
	places, _ := event.PlacesOf(position)
	return !slices.EqualFunc(places, b.ends, func(at, end event.Place) bool { return at.Compare(end) <= 0 })
}

// read returns a page and the places of its position.
func (b *modelBacklog) read(ctx context.Context, selector, at string, count uint64) (Page, []event.Place, error) {
	what := cmp.Or(b.what, &b.m.what)
	cmd := what.filter(newCommand("EPREAD", selector, "FROM", cmp.Or(at, "0"))).word("COUNT").number(count)
	if at == Start || b.ends != nil {
		// BLOCK bounds the time for passing over trimmed events, but an empty page then asks each bucket twice.
		cmd.word("BLOCK").number(1)
	}
	page, err := b.m.readPage(ctx, cmd, b.what == nil && !b.m.allowDeleted)
	if err != nil {
		return Page{}, nil, err
	}
	places, err := event.PlacesOf(page.Position)
	return page, places, err
}

func (m *ReadModel) readPage(ctx context.Context, cmd *command, mustBeComplete bool) (Page, error) {
	from := puller{ask: m.probe, positions: true, mustBeComplete: mustBeComplete}
	r := from.send(ctx, cmd)
	if r.err == nil {
		r.page.Events, r.err = unpack(r.packed)
	}
	return r.page, r.err
}

func (b *modelBacklog) selector() string {
	if b.key == nil {
		return "*"
	}
	return b.key.selector() + "," + b.key.selector() // of a list EPREAD returns positions
}

func (b *modelBacklog) bucketOf(p PartitionID) int { return int(p) % len(b.ends) }

func (b *modelBacklog) placeOf(e *Event) event.Place {
	places, _ := event.PlacesOf(e.Position) // it has the form of its page's position, which read has checked
	return places[b.bucketOf(e.Partition)]
}

func (m *ReadModel) probe(ctx context.Context, cmd *command) (Value, error) {
	v, _, err := m.c.probes.run(ctx, retryRead, cmd)
	return v, err
}
