package console

import (
	"context"

	"sierradb/client"
	"sierradb/core/access"
)

// nearby is how many events of each source the first search reads, a quarter of them before the time of its event.
const nearby = 1000

// relatedPage searches for the cause and the effects of an event, and for those with its correlation id. Nothing
// indexes them, so it reads for one turn, and the link to the next page says where it stopped.
type relatedPage struct {
	address address
	scope   string // "all", or "" for what is nearby
	at      source
	from    uint64 // in at

	row
	lineage
	id            reference
	Limits        access.Streams
	Rows          []relatedRow
	Read, Earlier uint64 // events, on this page and those before it
	Skipped       uint64 // as not nearby, on all of these pages
	Stopped       *source
	Next, All     string
}

type relatedRow struct {
	row
	Relation string
}

func parseRelated(q *query) page {
	p := &relatedPage{address: parseAddress(q), scope: q.oneOf("scope", "all")}
	p.at.Stream = stream{q.name("in"), q.uuid("in-key")}
	p.at.Partition, _ = q.number("partition")
	p.from, _ = q.number("from")
	p.Earlier, _ = q.number("read")
	p.Skipped, _ = q.number("skipped")
	return p
}

func (p *relatedPage) Title() string { return "Related to " + p.Name }

func (p *relatedPage) load(ctx context.Context, v *visit) error {
	e, err := p.address.get(ctx, v)
	if err != nil {
		return err
	}
	p.row = rowOf(&e)
	p.lineage = lineageOf(&e)
	p.id = reference(e.ID.String())
	self := link("related?"+p.Stream.Query(), "version", p.Version)
	begun := false
	for s, err := range v.sources(ctx, "", p.at) {
		whole := false
		if err == nil && (!begun || !v.spent()) {
			whole, err = p.search(ctx, v, s)
		}
		if err != nil {
			return err
		}
		if !whole {
			p.Stopped = &s
			p.Next = link(self, "scope", p.scope, "in", s.Stream.ID, "in-key", s.Stream.PartitionKey,
				"partition", s.Partition, "from", p.from, "read", p.Earlier+p.Read, "skipped", p.Skipped)
			break
		}
		p.from, begun = 0, true
	}
	p.Limits, p.All = v.limits(), link(self, "scope", "all")
	p.Rows, err = inOrder(ctx, v, p.Rows)
	return err
}

// search reads a source from p.from on, which it advances, and reports whether it is done with it.
func (p *relatedPage) search(ctx context.Context, v *visit, s source) (whole bool, err error) {
	first, end := uint64(0), s.Length
	if p.scope == "" && s.Length > nearby {
		at, err := p.bisect(ctx, v, s)
		if err != nil {
			return false, err
		}
		first = min(at-min(at, nearby/4), s.Length-nearby)
		end = first + nearby
	}
	if p.from == 0 {
		p.from, p.Skipped = first, p.Skipped+first
	}
	whole = p.from >= end
	if !whole {
		rest := client.ScanOptions{From: p.from, Before: &end}
		whole, err = v.scan(ctx, s, rest, func(e *client.Event, n uint64) bool {
			if relation := p.relationOf(e); relation != "" {
				p.Rows = append(p.Rows, relatedRow{rowOf(e), relation})
			}
			p.Read, p.from = p.Read+1, n+1
			return len(p.Rows) < rowsMax
		})
	}
	if whole {
		p.Skipped += s.Length - end
	}
	return whole, err
}

// bisect returns about where a source reaches the time of the event. It is a guess, since times need not rise.
func (p *relatedPage) bisect(ctx context.Context, v *visit, s source) (uint64, error) {
	low, high := uint64(0), s.Length
	for high-low > nearby/10 {
		middle, earlier := low+(high-low)/2, false
		_, err := v.scan(ctx, s, client.ScanOptions{From: middle, Limit: 1}, func(e *client.Event, _ uint64) bool {
			earlier = e.Time.Before(p.Time)
			return false
		})
		if err != nil {
			return 0, err
		}
		if earlier {
			low = middle
		} else {
			high = middle
		}
	}
	return low, nil
}

func (p *relatedPage) relationOf(e *client.Event) string {
	switch id, l := reference(e.ID.String()), lineageOf(e); {
	case id == p.id:
		return "this event"
	case id == p.Causation:
		return "cause"
	case l.Causation == p.id:
		return "effect"
	case l.Correlation == p.id, p.Correlation != "" && (l.Correlation == p.Correlation || id == p.Correlation):
		return "correlated"
	}
	return ""
}
