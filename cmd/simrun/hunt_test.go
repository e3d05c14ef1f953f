package main

import (
	"math"
	"slices"
	"testing"
)

func TestHuntOrder(t *testing.T) {
	f := func(first, last uint64, begins ...uint64) {
		t.Helper()
		var got []uint64
		next := huntOrder(first, last)
		for seed, ok := next(); ok; seed, ok = next() {
			got = append(got, seed)
		}
		if len(got) < len(begins) || !slices.Equal(got[:len(begins)], begins) {
			t.Errorf("%d..%d: the order is %v, expected %v first", first, last, got, begins)
		}
		slices.Sort(got)
		if n := uint64(len(got)); n != last-first+1 || len(slices.Compact(got)) != int(n) || got[0] != first ||
			got[n-1] != last {
			t.Errorf("%d..%d: the seeds are %v, expected each once", first, last, got)
		}
	}
	f(1, 100, 1, 2, 20, 3, 4, 40)
	f(19, 21, 19, 21, 20)
	f(20, 20, 20)
	f(7, 7, 7)
	f(math.MaxUint64-30, math.MaxUint64)
}

func TestPlanFlags_RepeatWhatIsLeftOut(t *testing.T) {
	f := flags{nodes: 3, journal: true, profile: "workers", without: "pause,D3 reads"}
	if got, want := f.planFlags(), " --nodes 3 --profile workers --without 'pause,D3 reads'"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
