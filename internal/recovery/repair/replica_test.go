package repair

import (
	"testing"

	"sierradb/internal/recovery/inspect"
)

func TestLostEnd(t *testing.T) {
	early := inspect.Corruption{Segment: 1, First: 3, Last: 4, Next: 1}
	beforeHeader := inspect.Corruption{Segment: 1, First: 8, Last: 9, Next: 2}
	open := inspect.Corruption{Segment: 2, First: 10, Last: 10}
	for name, tc := range map[string]struct {
		left       []inspect.Corruption
		last, want uint64
	}{
		"entries follow":                {[]inspect.Corruption{early, beforeHeader}, 10, 0},
		"only a segment header follows": {[]inspect.Corruption{early, beforeHeader}, 9, 8},
		"the next segment is lost, too": {[]inspect.Corruption{early, beforeHeader, open}, 9, 8},
	} {
		got := uint64(0)
		if d := lostEnd(tc.left, tc.last); d != nil {
			got = d.First
		}
		if got != tc.want {
			t.Errorf("%s: the log is cut before entry %d, want %d", name, got, tc.want)
		}
	}
}
