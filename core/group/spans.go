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

func (s spans) contains(n uint64) bool { return s.countAbsent(n, n+1) == 0 }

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
