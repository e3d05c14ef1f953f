package console

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"sierradb/client"
	"sierradb/core/access"
)

// rowsMax is the length of a list on a page.
const rowsMax = 50

// A row is an event in a list.
type row struct {
	Stream        stream
	Version       uint64
	Name, Preview string
	Time          time.Time
	Size          int
	IsErased      bool
}

func rowOf(e *client.Event) row {
	return row{stream{e.Stream, e.PartitionKey}, e.Version, e.Name, preview(e.Payload), e.Time, len(e.Payload),
		e.IsErased()}
}

func (r row) Link() string { return r.Stream.EventLink(r.Version) }

func (r row) place() (stream, uint64) { return r.Stream, r.Version }

// streamsPage finds streams by the beginning of their ids.
type streamsPage struct {
	Prefix  string
	After   stream
	Limits  access.Streams
	Streams []source
	Next    string
}

func parseStreams(q *query) page {
	return &streamsPage{Prefix: q.name("prefix"), After: stream{q.name("after"), q.uuid("key")}}
}

func (p *streamsPage) Title() string { return "Streams" }

// IsID reports whether what was typed may be the id of an event.
func (p *streamsPage) IsID() bool { return uuid.Validate(strings.TrimSpace(p.Prefix)) == nil }

func (p *streamsPage) load(ctx context.Context, v *visit) (err error) {
	p.Streams, err = v.streams(ctx, strings.TrimSuffix(p.Prefix, "*"), p.After, rowsMax+1) // as rights are written
	p.Limits, p.Next = v.limits(), ""
	if len(p.Streams) > rowsMax {
		p.Streams = p.Streams[:rowsMax]
		last := p.Streams[rowsMax-1].Stream
		p.Next = link("./", "prefix", p.Prefix, "after", last.ID, "key", last.PartitionKey)
	}
	return err
}

// streamPage shows a part of a stream, the newest event first. Without from and to, that is its end.
type streamPage struct {
	Stream         stream
	from, to       uint64
	hasFrom, hasTo bool

	Length       uint64 // with the events that were trimmed
	First        uint64 // version that was not
	Rows         []row
	Newer, Older string
	window       client.ScanOptions // that Rows were read with
	readAt       time.Time
}

// rowsFresh is how long a live page shows the rows that it has read: one of them may be erased meanwhile.
var rowsFresh = 5 * time.Second

func parseStream(q *query) page {
	p := &streamPage{Stream: q.stream()}
	p.from, p.hasFrom = q.number("from")
	p.to, p.hasTo = q.number("to")
	return p
}

func (p *streamPage) Title() string { return p.Stream.ID }
func (p *streamPage) Kept() uint64  { return p.Length - p.First }

func (p *streamPage) load(ctx context.Context, v *visit) error {
	s, err := v.find(ctx, p.Stream)
	if err != nil || s.Length == 0 {
		return err
	}
	if p.First, err = v.firstVersion(ctx, s); err != nil {
		return err
	}
	o := client.ScanOptions{From: p.First, Before: s.Length, Limit: rowsMax, Backwards: !p.hasFrom}
	if p.hasFrom {
		o.From = min(max(p.from, p.First), s.Length-1)
		o.Before = min(o.From+rowsMax, s.Length)
	} else if p.hasTo {
		o.Before = min(max(p.to, p.First)+1, s.Length)
	}
	if o != p.window || time.Since(p.readAt) >= rowsFresh {
		var rows []row
		_, err := v.scan(ctx, s, o, func(e *client.Event, _ uint64) bool {
			rows = append(rows, rowOf(e))
			return true
		})
		if err != nil {
			return err
		}
		if !o.Backwards {
			slices.Reverse(rows)
		}
		p.Rows = rows
		p.window = o
		p.readAt = time.Now()
	}
	p.Stream = s.Stream
	p.Length = s.Length
	p.Newer = ""
	p.Older = ""
	if len(p.Rows) == 0 {
		return nil
	}
	if next := p.Rows[0].Version + 1; next < s.Length {
		p.Newer = link(p.Stream.Link(), "from", next)
	}
	if first := p.Rows[len(p.Rows)-1].Version; first > p.First {
		p.Older = link(p.Stream.Link(), "to", first-1)
	}
	return nil
}

// watchedMax is how many streams or partitions a latestPage watches. Tests lower it.
var watchedMax = 1024

// latestPage shows the last events of many streams. It goes round its sources, and reads the end of those that grew.
// If it would have to watch too many streams, it searches the partitions by their prefixes instead.
type latestPage struct {
	Prefix  string
	Limits  access.Streams
	Rows    []row
	Cut     *source // the first one that is not watched
	Reading bool    // the round goes on in the next turn

	readAt          time.Time // when all of Rows were as they are
	fresh           []row     // events that were read, and have yet to be merged into Rows
	next            source
	lengths, before map[source]uint64 // in this round and the last one, by sources without their Length
	searches        []*lastSearch     // in place of the streams with some prefixes; nil while streams are watched
	searched        int               // how many of them are done in this round
}

// freshMax is how many events a latestPage reads before it merges them into its rows.
const freshMax = 1000

func parseLatest(q *query) page {
	return &latestPage{Prefix: q.name("prefix"), lengths: make(map[source]uint64)}
}

func (p *latestPage) Title() string { return "Latest events" }

func (p *latestPage) load(ctx context.Context, v *visit) error {
	sources, err := p.chooseSources(ctx, v)
	if err != nil {
		return err
	}
	for p.searched < len(p.searches) {
		if err := p.search(ctx, v); err != nil {
			return err
		}
		if v.spent() {
			p.Limits, p.Reading = v.limits(), true
			return p.mergeFresh(ctx, v)
		}
	}
	for s, err := range sources {
		if err != nil {
			return err
		}
		p.next = source{Stream: s.Stream, Partition: s.Partition}
		if _, done := p.lengths[p.next]; done {
			continue
		}
		if len(p.lengths) == watchedMax {
			p.Cut = &s
			break
		}
		if err := p.read(ctx, v, s, p.before[p.next]); err != nil {
			return err
		}
		p.lengths[p.next] = s.Length
		if v.spent() {
			p.Limits, p.Reading = v.limits(), true
			return p.mergeFresh(ctx, v)
		}
	}
	if err := p.mergeFresh(ctx, v); err != nil {
		return err
	}
	if err := p.dropDeleted(ctx, v); err != nil {
		return err
	}
	p.Limits = v.limits()
	p.Reading = false
	p.next = source{}
	p.before, p.lengths = p.lengths, make(map[source]uint64)
	p.searched = 0
	return nil
}

// dropDeleted reads the rows again now and then, and leaves out what was deleted since.
func (p *latestPage) dropDeleted(ctx context.Context, v *visit) error {
	if p.before == nil { // the first round
		p.readAt = time.Now()
	}
	if time.Since(p.readAt) < rowsFresh {
		return nil
	}
	var rows []row
	for _, r := range p.Rows {
		o := client.ScanOptions{From: r.Version, Before: r.Version + 1}
		_, err := v.scan(ctx, source{Stream: r.Stream}, o, func(e *client.Event, _ uint64) bool {
			rows = append(rows, rowOf(e))
			return false
		})
		if err != nil {
			return err
		}
	}
	p.Rows, p.readAt = rows, time.Now()
	return nil
}

func (p *latestPage) read(ctx context.Context, v *visit, s source, from uint64) error {
	if s.Length <= from {
		return nil
	}
	o := client.ScanOptions{Before: s.Length, Limit: int(min(s.Length-from, rowsMax)), Backwards: true}
	_, err := v.scan(ctx, s, o, func(e *client.Event, _ uint64) bool {
		p.fresh = append(p.fresh, rowOf(e))
		return true
	})
	if err != nil || len(p.fresh) < freshMax {
		return err
	}
	return p.mergeFresh(ctx, v)
}

// mergeFresh makes Rows the last of all events that were read. Those that it has are ordered again, because a round may
// find an effect in one source after it has passed the source of the cause.
func (p *latestPage) mergeFresh(ctx context.Context, v *visit) error {
	if len(p.fresh) == 0 {
		return nil
	}
	rows, err := inOrder(ctx, v, slices.Concat(p.fresh, p.Rows))
	if err != nil {
		return err
	}
	slices.Reverse(rows)
	p.Rows, p.fresh = slices.Clone(rows[:min(len(rows), rowsMax)]), nil
	return nil
}
