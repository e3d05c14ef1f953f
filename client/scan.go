package client

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/google/uuid"
)

// ScanOptions say which events a scan returns. The zero value means all.
type ScanOptions struct {
	PartitionKey uuid.UUID // that the stream's events were appended with, if any; a partition is read with all keys
	From         uint64    // the first version or sequence
	Before       *uint64   // the version or sequence after the last one, as in new(last.Version); nil: no end
	Limit        int       // maximum number of events; 0: no limit
	Page         int       // maximum number of events per request; 0: 1,000
	Backwards    bool      // the last event first; with Limit 1 there is no other
}

// mistake describes a range that is valid but probably not meant, or returns "".
func (o *ScanOptions) mistake() string {
	if o.Before == nil || o.From <= *o.Before {
		return ""
	}
	return fmt.Sprintf("the range is empty, because From is above Before; From is the lower end, also with Backwards: "+
		"got %d and %d", o.From, *o.Before)
}

// pageDefault is how many events a scan requests at a time. A node returns fewer if they are
// large.
const pageDefault = 1000

// Get returns an event by its id. found is false if there is no such event.
func (c *Client) Get(ctx context.Context, id uuid.UUID) (e Event, found bool, err error) {
	return c.get(ctx, id, uuid.Nil)
}

// get searches only the partition of key, unless that is Nil.
func (c *Client) get(ctx context.Context, id, key uuid.UUID) (e Event, found bool, err error) {
	v, _, err := c.run(ctx, retryRead, newCommand("EGET", id.String()).key(key))
	if err != nil || v.IsNull() {
		return Event{}, false, err
	}
	e, err = eventFrom(v)
	return e, err == nil, err
}

// ScanStream returns an iterator over events of a stream, ordered by version. It requests one
// page at a time and stops after an error.
func (c *Client) ScanStream(ctx context.Context, stream string, o ScanOptions) iter.Seq2[Event, error] {
	return scan(o, versionOf, func(o ScanOptions) (Page, error) {
		return c.StreamPage(ctx, stream, o)
	})
}

// ScanPartition returns an iterator over events of a partition, ordered by sequence. It
// requests one page at a time and stops after an error.
func (c *Client) ScanPartition(ctx context.Context, p Partition, o ScanOptions) iter.Seq2[Event, error] {
	return scan(o, sequenceOf, func(o ScanOptions) (Page, error) {
		return c.PartitionPage(ctx, p, o)
	})
}

// StreamPage returns the first page of the range that o selects of a stream.
func (c *Client) StreamPage(ctx context.Context, stream string, o ScanOptions) (Page, error) {
	return readStream(c, StreamID{ID: stream, PartitionKey: o.PartitionKey}, func(ask asker) (Page, error) {
		return c.page(ctx, ask, o.command("EREAD", "ESCAN", stream).key(o.PartitionKey), o, versionOf)
	})
}

// PartitionPage returns the first page of the range that o selects of a partition.
func (c *Client) PartitionPage(ctx context.Context, p Partition, o ScanOptions) (Page, error) {
	return c.page(ctx, c.askOwnNode, o.command("EPREAD", "EPSCAN", p.selector()), o, sequenceOf)
}

func versionOf(e *Event) uint64  { return e.Version }
func sequenceOf(e *Event) uint64 { return e.Sequence }

// needsScan reports whether a range has a direction or an end, which a read does not take. Only a read can be packed.
func (o *ScanOptions) needsScan() bool { return o.Backwards || o.Before != nil }

// command begins the read or the scan of a range in a stream or a partition.
func (o *ScanOptions) command(readName, scanName, target string) *command {
	if !o.needsScan() {
		return newCommand(readName, target, "FROM").number(o.From)
	}
	cmd := newCommand(scanName, target)
	if !o.Backwards {
		cmd.number(o.From)
	}
	if o.Before != nil {
		cmd.number(*o.Before - 1)
	} else {
		cmd.word("+")
	}
	if o.Backwards {
		cmd.word("-") // two numbers are never read backwards
	}
	return cmd
}

// page completes the command for a range, and sends it.
func (c *Client) page(
	ctx context.Context, ask asker, cmd *command, o ScanOptions, position func(*Event) uint64,
) (Page, error) {
	if err := c.suspect(o.mistake()); err != nil {
		return Page{}, err
	}
	if o.Before != nil && *o.Before == 0 { // no command can name this range
		return Page{}, nil
	}
	count := o.Page
	if count <= 0 {
		count = pageDefault
	}
	if o.Limit > 0 {
		count = min(count, o.Limit)
	}
	cmd.word("COUNT").number(uint64(count))
	p := new(Page)
	if o.needsScan() {
		cmd.read = p.read
	} else {
		cmd.word("PACKED").read = p.readPacked
	}
	v, err := ask(ctx, cmd)
	if err != nil {
		return Page{}, err
	}
	if v.Kind != 0 { // it was not read into p
		if *p, err = pageFrom(v); err != nil {
			return Page{}, err
		}
		if p.More && len(p.Events) == 0 { // a scan has no position, so only an event can say where it goes on
			return Page{}, unexpected("events before there are more", v)
		}
	}
	if o.Backwards && o.From > 0 {
		inside := slices.IndexFunc(p.Events, func(e Event) bool { return position(&e) <= o.From })
		if inside >= 0 {
			if position(&p.Events[inside]) == o.From {
				inside++
			}
			p.Events, p.More = p.Events[:inside], false
		}
	}
	return *p, nil
}

// scan returns an iterator over the pages of a range.
func scan(o ScanOptions, position func(*Event) uint64, page func(ScanOptions) (Page, error)) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		at := o // so that the iterator can be used again
		for {
			p, err := page(at)
			if err != nil {
				yield(Event{}, err)
				return
			}
			for i := range p.Events {
				if !yield(p.Events[i], nil) {
					return
				}
			}
			n := len(p.Events)
			if !p.More || at.Limit > 0 && n >= at.Limit {
				return
			}
			if last := position(&p.Events[n-1]); o.Backwards {
				at.Before = &last
			} else {
				at.From = last + 1
			}
			if at.Limit > 0 {
				at.Limit -= n
			}
		}
	}
}
