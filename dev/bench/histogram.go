package main

import (
	"math/bits"
	"time"
)

// A histogram counts latencies in buckets whose width is at most 1/32 of their value. Latencies
// above latencyMax count as latencyMax. The buckets are those of HDR histograms: 32 of equal
// width in each power of two.
type histogram struct {
	counts [steps]uint64
	n      uint64
	max    time.Duration
}

const (
	stepBits   = 5
	latencyMax = time.Duration(1<<40 - 1) // 18 minutes
	steps      = (40 - stepBits + 1) << stepBits
)

// record adds a latency. A negative one counts as 0.
func (h *histogram) record(d time.Duration) {
	d = min(max(d, 0), latencyMax)
	h.counts[step(d)]++
	h.n++
	h.max = max(h.max, d)
}

// step returns the index of the bucket that d belongs to.
func step(d time.Duration) int {
	v := uint64(d)
	shift := max(bits.Len64(v)-stepBits-1, 0)
	return shift<<stepBits + int(v>>shift)
}

// stepEnd returns the longest latency in bucket i.
func stepEnd(i int) time.Duration {
	shift := max(i>>stepBits-1, 0)
	v := uint64(i - shift<<stepBits)
	return time.Duration((v+1)<<shift - 1)
}

// merge adds the counts of other.
func (h *histogram) merge(other *histogram) {
	for i, n := range other.counts {
		h.counts[i] += n
	}
	h.n += other.n
	h.max = max(h.max, other.max)
}

// quantile returns the latency that a share q of the recorded ones does not exceed, or 0 if
// there are none.
func (h *histogram) quantile(q float64) time.Duration {
	want := uint64(q*float64(h.n) + 0.5)
	want = min(max(want, 1), h.n)
	var seen uint64
	for i, n := range h.counts {
		seen += n
		if n > 0 && seen >= want {
			return min(stepEnd(i), h.max)
		}
	}
	return 0
}
