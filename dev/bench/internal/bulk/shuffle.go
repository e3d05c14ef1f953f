package bulk

import (
	"math/bits"

	"sierradb/core/actor"
)

// A shuffle puts the numbers below n into a random order, without a list of them.
type shuffle struct {
	n, mask uint64
	shift   int
	factors [3]uint64
}

func newShuffle(n int, seed uint64) shuffle {
	width := max(bits.Len64(uint64(n-1)), 1)
	s := shuffle{n: uint64(n), mask: 1<<width - 1, shift: (width + 1) / 2}
	for i := range s.factors {
		s.factors[i] = actor.Mix(seed+uint64(i)) | 1
	}
	return s
}

// at returns the number at place i, which must be below n.
func (s *shuffle) at(i int) int {
	// Each step below can be undone, so no two numbers of that width get the same result. Where it
	// is not below n, its own result follows, and so on: that ends, since i is below n.
	for x := uint64(i); ; {
		for _, f := range s.factors {
			x = (x*f + f>>32) & s.mask
			x ^= x >> s.shift
		}
		if x < s.n {
			return int(x)
		}
	}
}
