package repair

import (
	"testing"

	"sierradb/core/inspect"
)

func TestLostEnd(t *testing.T) {
	early := inspect.Damage{Segment: 1, First: 3, Last: 4, Next: 1}
	beforeHeader := inspect.Damage{Segment: 1, First: 8, Last: 9, Next: 2}
	open := inspect.Damage{Segment: 2, First: 10, Last: 10}
	for name, tc := range map[string]struct {
		left       []inspect.Damage
		last, want uint64
	}{
		"entries follow":                {[]inspect.Damage{early, beforeHeader}, 10, 0},
		"only a segment header follows": {[]inspect.Damage{early, beforeHeader}, 9, 8},
		"the next segment is lost, too": {[]inspect.Damage{early, beforeHeader, open}, 9, 8},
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
