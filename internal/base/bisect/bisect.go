// Package bisect has binary searches for a range whose end grows. A lookup that meets a cold block is repeated once
// the block is loaded. If its probes depended on the end of the log, each repetition would meet other cold blocks.
package bisect

import "math/bits"

// Pivot returns the number from lo to hi-1 that has the most trailing zero bits. lo must be below hi.
func Pivot(lo, hi uint64) uint64 {
	if lo == 0 {
		return 0
	}
	last := hi - 1
	highestDifference := bits.Len64((lo-1)^last) - 1
	return last >> highestDifference << highestDifference
}

// First returns the first number from lo on for which a condition holds, or hi if it holds for none below that. The
// condition must also hold for all later numbers. With a higher hi, the search probes the same numbers, and new ones.
func First(lo, hi uint64, holds func(uint64) bool) uint64 {
	for lo < hi {
		if n := Pivot(lo, hi); holds(n) {
			hi = n
		} else {
			lo = n + 1
		}
	}
	return lo
}

// FirstNearEnd is First from 0 on, with fewer probes if the result is near hi. It goes back from there in steps that
// double, and rounds each probe down to a multiple of its step.
func FirstNearEnd(hi uint64, holds func(uint64) bool) uint64 {
	for step := uint64(1); hi > 0; step *= 2 {
		n := (hi - 1) &^ (step - 1)
		if !holds(n) {
			return First(n+1, hi, holds)
		}
		hi = n
	}
	return 0
}
