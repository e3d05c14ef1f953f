package bisect

import "testing"

func TestSearches_FindEachResult(t *testing.T) {
	for hi := range uint64(70) {
		for want := range hi + 1 {
			holds := func(n uint64) bool {
				if n >= hi {
					t.Fatalf("a search below %d probes %d", hi, n)
				}
				return n >= want
			}
			if got := FirstNearEnd(hi, holds); got != want {
				t.Fatalf("FirstNearEnd(%d) = %d, want %d", hi, got, want)
			}
			for lo := range hi + 1 {
				if got := First(lo, hi, holds); got != max(lo, want) {
					t.Fatalf("First(%d, %d) = %d, want %d", lo, hi, got, max(lo, want))
				}
			}
		}
	}
}

func TestFirst_RepeatsItsProbes(t *testing.T) {
	const old = 1_000_000
	probed := make(map[uint64]bool)
	for hi := uint64(old); hi < 5*old; hi += 30_011 {
		First(7, hi, func(n uint64) bool {
			if n < old && hi > old && !probed[n] {
				t.Fatalf("only the search below %d probes %d", hi, n)
			}
			probed[n] = true
			return n >= 654_321
		})
	}
}
