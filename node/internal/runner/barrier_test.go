package runner

import (
	"testing"
	"time"
)

func TestPace_SlowDiskIsNeverQuick(t *testing.T) {
	var p pace
	for i := range 100 {
		took := 2 * time.Millisecond
		if i == 50 { // a sync that had nothing to write
			took = 50 * time.Microsecond
		}
		p.note(took)
		if p.quickest() < syncQuick {
			t.Fatalf("after %d syncs, the quickest ones seem to take %v", i+1, p.quickest())
		}
	}
}

func TestLogSyncs_FitLoop(t *testing.T) {
	const us = time.Microsecond
	for _, c := range []struct {
		name             string
		times            []time.Duration // of the syncs, in a cycle
		open             int32
		alone, inCluster bool
	}{
		{"a quick disk", []time.Duration{200 * us}, 1, true, true},
		{"two syncs on a quick disk", []time.Duration{200 * us}, 2, false, true},
		{"many syncs on a quick disk", []time.Duration{200 * us}, 3, false, false},
		{"one delayed sync", []time.Duration{200 * us, 200 * us, 200 * us, 200 * us, 3000 * us}, 1, true, true},
		{"a quick disk on a busy machine", []time.Duration{200 * us, 3000 * us, 2000 * us}, 1, false, true},
		{"a quick disk that stalls", []time.Duration{200 * us, 20_000 * us}, 1, false, false},
		{"a network disk", []time.Duration{900 * us, 1500 * us}, 1, false, false},
	} {
		var s logSyncs
		for i := range 1000 {
			s.pace.note(c.times[i%len(c.times)])
		}
		s.open.Store(c.open)
		if alone, inCluster := s.fitLoop(false), s.fitLoop(true); alone != c.alone || inCluster != c.inCluster {
			t.Errorf("%s: the loop of a single node syncs: %t; that of a cluster: %t", c.name, alone, inCluster)
		}
	}
}
