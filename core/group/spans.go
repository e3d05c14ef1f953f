package group

import "slices"

// Span is the numbers from From up to, but not including, To.
type Span struct{ From, To uint64 }

// spans is a set of numbers. The spans ascend, are not empty, and don't touch each other.
type spans []Span

// with returns the set with one more span. It may change the memory of s.
func (s spans) with(added Span) spans {
	first := 0
	for first < len(s) && s[first].To < added.From {
		first++
	}
	end := first
	for ; end < len(s) && s[end].From <= added.To; end++ {
		added = Span{min(added.From, s[end].From), max(added.To, s[end].To)}
	}
	return slices.Replace(s, first, end, added)
}

// without returns the set without a number. It may change the memory of s.
func (s spans) without(n uint64) spans {
	i := slices.IndexFunc(s, func(span Span) bool { return span.From <= n && n < span.To })
	if i < 0 {
		return s
	}
	isEmpty := func(part Span) bool { return part.From == part.To }
	parts := slices.DeleteFunc([]Span{{s[i].From, n}, {n + 1, s[i].To}}, isEmpty)
	return slices.Replace(s, i, i+1, parts...)
}

func (s spans) contains(n uint64) bool { return s.countAbsent(n, n+1) == 0 }

// absent returns the numbers of a span that are not in the set.
func (s spans) absent(within Span) (gaps spans) {
	for _, span := range s {
		if end := min(span.From, within.To); within.From < end {
			gaps = append(gaps, Span{within.From, end})
		}
		within.From = max(within.From, span.To)
	}
	if within.From < within.To {
		gaps = append(gaps, within)
	}
	return gaps
}

// countAbsent returns how many numbers of the span from..to are not in the set.
func (s spans) countAbsent(from, to uint64) uint64 {
	count := to - from
	for _, span := range s {
		if low, high := max(span.From, from), min(span.To, to); low < high {
			count -= high - low
		}
	}
	return count
}

// nthAbsent goes through the numbers from from on that are not in the set, skips n of them, and returns the next.
func (s spans) nthAbsent(from, n uint64) uint64 {
	number := from + n
	for _, span := range s {
		if span.To > from && span.From <= number {
			number += span.To - max(span.From, from)
		}
	}
	return number
}
