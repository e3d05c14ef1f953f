package loop

import (
	"slices"
	"testing"
	"time"
)

func TestSaturation(t *testing.T) {
	full := load{period: time.Second, busy: time.Second, writes: 1000, switches: 900}
	half := load{period: time.Second, busy: time.Second / 2, writes: 600, switches: 500}
	alone := load{period: time.Second, busy: time.Second, writes: 1000, switches: 4}
	calm := slices.Repeat([]load{{period: time.Second, writes: 400, switches: 400}}, calmPeriods)
	f := func(name string, want bool, cores int, each coreTimes, loads ...load) {
		t.Helper()
		var sum coreTimes
		s := saturation{cores: cores, readTimes: func() coreTimes { return sum }}
		got := false
		for _, l := range loads {
			sum = coreTimes{sum.used + each.used, sum.idle + each.idle}
			if s.note(l) {
				got = !got
			}
		}
		if got != want {
			t.Errorf("%s: handed over: %t", name, got)
		}
	}
	free := coreTimes{used: 1, idle: 7}
	f("saturated", true, 8, free, full, full)
	f("idle time unknown", true, 8, coreTimes{used: 1}, full, full)
	f("bursts", false, 8, free, full, half, full, half)
	f("one client", false, 8, free, alone, alone)
	f("two cores", false, 2, coreTimes{used: 0.4, idle: 1.6}, full, full)
	f("busy machine", false, 8, coreTimes{used: 1, idle: 1}, full, full)
	f("busy container", false, 4, coreTimes{used: 3, idle: 60}, full, full)
	twice := []load{full, full}
	f("load has fallen", false, 8, free, slices.Concat(twice, calm)...)
	f("one client is left", false, 8, free, slices.Concat(twice, slices.Repeat([]load{alone}, calmPeriods))...)
	f("pauses", true, 8, free, slices.Concat(twice, calm[1:], []load{half}, calm[1:])...)
	f("saturated again", true, 8, free, slices.Concat(twice, calm, twice)...)
}
