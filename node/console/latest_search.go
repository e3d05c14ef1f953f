package console

import (
	"context"
	"iter"
	"slices"

	"sierradb/core/event"
)

// A latestPage prefers to watch streams, because their ends are found at once whatever the prefix is. A search by a
// prefix that the index does not know may have to pass over many events, but it serves any number of streams.

// A lastSearch finds the last events of one partition whose stream ids have some prefixes, in each round anew.
type lastSearch struct {
	partition int
	prefixes  []string
	seen      int64 // the sequences below it were searched in earlier rounds

	start any   // the sequence at which the next page begins; nil: the round has not begun
	end   int64 // where the partition ended when the round began
	found int   // events in this round
}

// chooseSources returns the sources that the page has yet to watch in this round. At the beginning of a round it counts
// the streams, and replaces them by searches if they are too many.
func (p *latestPage) chooseSources(ctx context.Context, v *visit) (iter.Seq2[source, error], error) {
	prefix := prefixIn(p.Prefix)
	patterns, err := v.readableWith(prefix)
	if err != nil {
		return nil, err
	}
	prefixes, exact := splitPatterns(patterns)
	watchesStreams := p.searches == nil && (prefix != "" || v.limits() != nil)
	if watchesStreams && len(p.lengths) == 0 {
		streams, err := v.streams(ctx, prefix, stream{}, watchedMax+1)
		if err == nil && len(streams) > watchedMax {
			err = p.beginSearches(ctx, v, prefixes)
		}
		if err != nil {
			return nil, err
		}
	}
	if p.searches == nil {
		return v.sources(ctx, prefix, p.next), nil
	}
	return func(yield func(source, error) bool) {
		for _, pattern := range exact {
			s, err := v.find(ctx, stream{ID: pattern.Text})
			if !yield(s, err) {
				return
			}
		}
	}, nil
}

func (p *latestPage) beginSearches(ctx context.Context, v *visit, prefixes []string) error {
	node, err := v.db.Hello(ctx)
	if err != nil {
		return err
	}
	p.Cut = nil
	for some := range slices.Chunk(prefixes, event.FilterPrefixesMax) {
		for partition := range int(node.Partitions) {
			p.searches = append(p.searches, &lastSearch{partition: partition, prefixes: some})
		}
	}
	return nil
}

// search reads one page of the search whose turn it is.
func (p *latestPage) search(ctx context.Context, v *visit) error {
	s := p.searches[p.searched]
	words := []any{"EPSCAN", s.partition, "+", s.seen, "COUNT", p.limit - s.found}
	if s.start != nil {
		words[2], words[3] = s.start, "-"
	}
	for _, prefix := range s.prefixes {
		words = append(words, "PREFIX", prefix)
	}
	reply, err := v.db.Do(ctx, words...)
	if err != nil {
		return err
	}
	if s.start == nil {
		s.end = field(reply, "next_sequence").Int
	}
	for _, value := range field(reply, "events").Elems {
		e, err := listedEvent(value)
		if err != nil {
			return err
		}
		v.count(&e)
		s.found++
		p.fresh = append(p.fresh, rowOf(&e))
	}
	more, _ := field(reply, "has_more").Bool()
	if next := field(reply, "next_start").Int; more && next >= s.seen && s.found < p.limit {
		s.start = next
	} else {
		*s = lastSearch{partition: s.partition, prefixes: s.prefixes, seen: s.end}
		p.searched++
	}
	if len(p.fresh) < freshMax {
		return nil
	}
	return p.mergeFresh(ctx, v)
}
