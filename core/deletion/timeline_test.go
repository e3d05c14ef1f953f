package deletion

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// TestTimeline_Model compares a timeline with commit times that each record rewrites one by one.
func TestTimeline_Model(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := NewState(1)
		var storedTimes, want []int64
		stored, held := int64(1000), false
		kinds := rapid.SampledFrom([]Kind{"", "", Hold, Clock, Accept, Rewind})
		for _, kind := range rapid.SliceOfN(kinds, 20, 40).Draw(t, "log") {
			stored += rapid.Int64Range(0, 5).Draw(t, "step")
			if kind == Rewind {
				stored -= rapid.Int64Range(0, 9).Draw(t, "back")
			}
			held = kind == Hold || held && !kind.SetsTime()
			storedTimes, want = append(storedTimes, stored), append(want, stored)
			if held {
				want[len(want)-1] = Unknown
			}
			for i := 0; kind.SetsTime() && i < len(want); i++ {
				want[i] = min(want[i], stored)
			}
			before := s.Timeline()
			kept := slices.Clone(before)
			s.Correct(kind, Mark(len(storedTimes)), stored)
			if !slices.Equal(before, kept) {
				t.Fatalf("a %s record has changed a timeline that others may read", kind)
			}
		}
		timeline := DecodeState(s.Append(nil), 1).Timeline()
		for i := range want {
			if got := timeline.Time(Mark(i+1), storedTimes[i]); got != want[i] || timeline.IsHeld() != held {
				t.Fatalf("transaction %d counts as stored at %d, want %d; timeline %v", i+1, got, want[i], timeline)
			}
		}
		first := rapid.IntRange(0, len(want)-1).Draw(t, "first")
		last := rapid.IntRange(first, len(want)-1).Draw(t, "last")
		part := timeline.Between(Mark(first+1), Mark(last+1))
		for i := first; i <= last; i++ {
			if got := part.Time(Mark(i+1), storedTimes[i]); got != want[i] {
				t.Fatalf("transaction %d counts as stored at %d, want %d; part %v of %v", i+1, got, want[i], part, timeline)
			}
		}
	})
}

func TestTimeline_LimitMakesNoEventOlder(t *testing.T) {
	var timeline Timeline
	const holds = 2 * correctionsMax
	for n := range Mark(holds) {
		timeline = timeline.With(Hold, 3*n+1, 1).With(Clock, 3*n+3, int64(10+n))
	}
	for n := range Mark(holds) {
		if got := timeline.Time(3*n+2, 1); got < int64(10+n) || n >= correctionsMax+1 && got != int64(10+n) {
			t.Fatalf("the event in hold %d counts as stored at %d", n, got)
		}
	}
	if len(timeline) != correctionsMax {
		t.Errorf("the timeline has %d corrections", len(timeline))
	}
}
