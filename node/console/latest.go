package console

import (
	"context"
	"slices"
	"time"

	"sierradb/client"
	"sierradb/core/access"
)

// latestPage shows the last events of many streams. It goes round its sources, and reads the end of those that grew.
// If it would have to watch too many streams, it searches the partitions by their prefixes instead.
type latestPage struct {
	Prefix  string
	Limits  access.Streams
	Rows    []row
	Cut     *source // the first one that is not watched
	Reading bool    // the round goes on in the next turn

	limit           int          // of Rows
	sampleSize      int          // how many of its last events each source gives at first
	readAt          time.Time    // when all of Rows were as they are
	fresh           []row        // events that were read, and have yet to be merged into Rows
	rests           []sourceRest // of this round
	next            source
	lengths, before map[source]uint64 // in this round and the last one, by sources without their Length
	searches        []*lastSearch     // in place of the streams with some prefixes; nil while streams are watched
	searched        int               // how many of them are done in this round
}

// freshMax is how many events a latestPage reads before it merges them into its rows.
const freshMax = 1000

// A sourceRest stands for the new events of a source that have not been read.
type sourceRest struct {
	source source // its Length ends with them
	from   uint64
	oldest row // that was read
}

func parseLatest(q *query) page {
	return new(newLatest(q.name("prefix"), rowsMax, 4))
}

// newLatest takes a sampleSize of so many events that few sources can have them all among the rows.
func newLatest(prefix string, limit, sampleSize int) latestPage {
	return latestPage{Prefix: prefix, limit: limit, sampleSize: sampleSize, lengths: make(map[source]uint64)}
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
		if err := p.read(ctx, v, s, p.before[p.next], p.sampleSize); err != nil {
			return err
		}
		p.lengths[p.next] = s.Length
		if v.spent() {
			p.Limits, p.Reading = v.limits(), true
			return p.mergeFresh(ctx, v)
		}
	}
	if err := p.readRests(ctx, v); err != nil || len(p.rests) > 0 {
		p.Limits, p.Reading = v.limits(), true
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
		o := client.ScanOptions{From: r.Version, Before: new(r.Version + 1)}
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

// readRests goes on with the sources that may have more of the latest events, until the turn is spent.
func (p *latestPage) readRests(ctx context.Context, v *visit) error {
	for isSpent := false; ; {
		if err := p.mergeFresh(ctx, v); err != nil || isSpent || len(p.rests) == 0 {
			return err
		}
		rest := p.rests[0]
		p.rests = p.rests[1:]
		if err := p.read(ctx, v, rest.source, rest.from, p.limit); err != nil {
			p.rests = append(p.rests, rest)
			return err
		}
		isSpent = v.spent()
	}
}

// read reads the last events of a source, at most limit.
func (p *latestPage) read(ctx context.Context, v *visit, s source, from uint64, limit int) error {
	if s.Length <= from {
		return nil
	}
	o := client.ScanOptions{Before: &s.Length, Limit: int(min(s.Length-from, uint64(limit))), Backwards: true}
	rest := sourceRest{source: s, from: from}
	_, err := v.scan(ctx, s, o, func(e *client.Event, at uint64) bool {
		rest.source.Length, rest.oldest = at, rowOf(e)
		p.fresh = append(p.fresh, rest.oldest)
		return true
	})
	if from < rest.source.Length && rest.source.Length < s.Length {
		p.rests = append(p.rests, rest)
	}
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
	p.Rows, p.fresh = slices.Clone(rows[:min(len(rows), p.limit)]), nil
	for _, tooOld := range rows[len(p.Rows):] {
		p.rests = slices.DeleteFunc(p.rests, func(r sourceRest) bool {
			return r.oldest.Version == tooOld.Version && r.oldest.Stream == tooOld.Stream
		})
	}
	return nil
}
