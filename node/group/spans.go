package group

import "slices"

// Span is the numbers from From on that are below To.
type Span struct{ From, To uint64 }

// spans is a set of numbers. Its spans ascend, and neither are empty nor touch each other.
type spans []Span

// with adds a span. It may change the memory of s.
func (s spans) with(add Span) spans {
	first := 0
	for first < len(s) && s[first].To < add.From {
		first++
	}
	last := first
	for ; last < len(s) && s[last].From <= add.To; last++ {
		add = Span{min(add.From, s[last].From), max(add.To, s[last].To)}
	}
	return slices.Replace(s, first, last, add)
}

// others counts the numbers of a range that are not in the set.
func (s spans) others(from, to uint64) uint64 {
	n := to - from
	for _, o := range s {
		if lo, hi := max(o.From, from), min(o.To, to); lo < hi {
			n -= hi - lo
		}
	}
	return n
}

// nthOther returns the number that is not in the set and has n such numbers before it, counted from another one on.
func (s spans) nthOther(from, n uint64) uint64 {
	at := from + n
	for _, o := range s {
		if o.To > from && o.From <= at {
			at += o.To - max(o.From, from)
		}
	}
	return at
}
