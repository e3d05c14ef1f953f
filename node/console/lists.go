package console

import (
	"context"
	"errors"
	"slices"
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

// listedEvent returns those fields of an event in a reply that lists need.
func listedEvent(v client.Value) (client.Event, error) {
	var problems []error
	id := func(name string) uuid.UUID {
		parsed, err := uuid.Parse(textOf(v, name))
		problems = append(problems, err)
		return parsed
	}
	e := client.Event{
		ID: id("event_id"), TransactionID: id("transaction_id"), PartitionKey: id("partition_key"),
		Stream: textOf(v, "stream_id"), Version: uint64(field(v, "stream_version").Int),
		Sequence: uint64(field(v, "partition_sequence").Int), Name: textOf(v, "event_name"),
		Time: time.UnixMilli(field(v, "timestamp").Int), CommitTime: timeOf(v, "commit_time"),
		Payload: field(v, "payload").Str, Metadata: field(v, "metadata").Str,
	}
	return e, errors.Join(problems...)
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

	FirstAppend string // the command, for an empty store
}

var streamsParameters = []string{"prefix", "after", "key"}

func parseStreams(q *query) page {
	return &streamsPage{Prefix: q.name("prefix"), After: stream{q.name("after"), q.uuid("key")}}
}

func (p *streamsPage) Title() string { return "Streams" }

func (p *streamsPage) load(ctx context.Context, v *visit) (err error) {
	p.Streams, err = v.streams(ctx, prefixIn(p.Prefix), p.After, rowsMax+1)
	p.FirstAppend = firstAppend(ctx, v)
	p.Limits, p.Next = v.limits(), ""
	if len(p.Streams) > rowsMax {
		p.Streams = p.Streams[:rowsMax]
		last := p.Streams[rowsMax-1].Stream
		p.Next = link("streams", "prefix", p.Prefix, "after", last.ID, "key", last.PartitionKey)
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
	window       rowWindow // that Rows were read with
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
	w := rowWindow{from: p.First, before: s.Length, isBackwards: !p.hasFrom}
	if p.hasFrom {
		w.from = min(max(p.from, p.First), s.Length-1)
		w.before = min(w.from+rowsMax, s.Length)
	} else if p.hasTo {
		w.before = min(max(p.to, p.First)+1, s.Length)
	}
	if w != p.window || time.Since(p.readAt) >= rowsFresh {
		o := client.ScanOptions{From: w.from, Before: &w.before, Limit: rowsMax, Backwards: w.isBackwards}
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
		p.window = w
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

// A rowWindow is the range of versions that the page of a stream shows.
type rowWindow struct {
	from, before uint64
	isBackwards  bool
}
