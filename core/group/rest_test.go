package group_test

import (
	"testing"

	"sierradb/core/event"
	"sierradb/core/group"
)

// TestGroup_LagAfterResume: the events that an earlier leader has left in the log count as lag.
func TestGroup_LagAfterResume(t *testing.T) {
	w := offered(8, 3, "aaaa")
	rest := group.Open{Ref: event.Ref{Sequence: 1}, Rest: true, From: 1}
	w.g = group.Resume(w.o, &group.Progress{Head: w.event(3).Place, Open: []group.Open{rest}})
	w.g.Restore(&rest, w.event(1), w.now, 0)
	lag := func() uint64 { return w.g.State(0, func(event.Place, int64) int64 { return 0 }).Lag }
	streams := w.g.Unmeasured()
	if len(streams) != 1 || lag() != 1 {
		t.Fatalf("the lag is %d, and the group asks for the length of %v", lag(), streams)
	}
	w.g.Measured(*streams[0].Stream, 4)
	if lag() != 3 || w.g.Unmeasured() != nil {
		t.Errorf("the lag is %d, expected 3", lag())
	}
}

// TestGroup_ThroughAfterResume: a delayed stream has left events in the log, of which some were only read ahead. The
// next leader must know where they begin, also from the progress of a release that named a later event.
func TestGroup_ThroughAfterResume(t *testing.T) {
	w := offered(8, 3, "aaaa")
	for _, anchor := range []event.Sequence{1, 3} {
		rest := group.Open{Ref: event.Ref{Sequence: anchor}, Rest: true, From: 1}
		w.g = group.Resume(w.o, &group.Progress{Head: w.event(3).Place, Open: []group.Open{rest}})
		w.g.Restore(&rest, w.event(anchor), w.now, 0)
		if through := w.g.Through(); through.Compare(w.event(1).Place) >= 0 {
			t.Errorf("with the anchor %d, the position %v has passed event 1, which is open", anchor, through)
		}
	}
}
